/* SPDX-License-Identifier: Apache-2.0
 *
 * quic_workarounds: avoids the assertions in ngtcp2 0.12 that changing client addresses can reach.
 * With a later version, these functions do nothing.
 */
#pragma once

#include "edge/quic/ngtcp2_compat.h"

/* Call them around the reading of a packet that is not from the connection's current path. If the
 * second returns false, the connection must be closed. */
void quic_before_new_path(ngtcp2_conn *conn);
bool quic_after_new_path(ngtcp2_conn *conn);
