/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_offer: selects the client probes that an edge invites, and the host name that they use. A
 * listener that may reject a vantage point on purpose invites none. Pure; any thread.
 */
#pragma once

#include "edge/conf/listener_certs.h"

/* Returns edge_conf_public_ports() with its `offer`. `certs` were loaded for `edge`. */
struct public_ports probe_offer_ports(const struct edge_conf *edge, const struct edge_certs *certs);
