/* SPDX-License-Identifier: Apache-2.0
 *
 * listener_quic: the UDP side of a listener.
 */
#include "edge/listen/listener.h"

bool listener_quic_is_built(void)
{
	return true;
}
