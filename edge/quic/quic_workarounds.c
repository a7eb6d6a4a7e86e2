/* SPDX-License-Identifier: Apache-2.0
 *
 * quic_workarounds: both faults are in ngtcp2_conn.c, and are fixed in version 1.
 */
#include "edge/quic/quic_workarounds.h"

#include "core/base/obj.h"

/* An assertion fails if the client returns to its previous address while the MTU of the new path is
 * being probed. A client limit of 1,200 bytes leaves nothing to probe, and there is no other way to
 * turn probing off for an existing connection. */
void quic_before_new_path(ngtcp2_conn *conn)
{
	union {
		const ngtcp2_transport_params *in;
		ngtcp2_transport_params *out;
	} client = { .in = ngtcp2_conn_get_remote_transport_params(conn) };

	if (QUIC_OLD_API)
		client.out->max_udp_payload_size = NGTCP2_MAX_UDP_PAYLOAD_SIZE;
}

/* If a client migrates while a NAT rebinding is being validated, the connection ID that both old
 * paths share is retired although one of them still uses it. Its second retirement can abort. */
bool quic_after_new_path(ngtcp2_conn *conn)
{
#if QUIC_OLD_API
	ngtcp2_cid_token ids[8];

	MUST(ngtcp2_conn_get_num_active_dcid(conn) <= ARRAY_LEN(ids));
	size_t n = ngtcp2_conn_get_active_dcid(conn, ids);

	for (size_t i = 0; i < n; i++) {
		for (size_t k = 0; k < i; k++) {
			if (ids[i].seq == ids[k].seq)
				return false;
		}
	}
#else
	(void)conn;
#endif
	return true;
}
