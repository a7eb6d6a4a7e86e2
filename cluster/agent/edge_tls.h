/* SPDX-License-Identifier: Apache-2.0
 *
 * edge_tls: TLS between two edges, by the keys and certificates that make them members. The other
 * side is let in if the cluster's authority has made it an edge, and that has not ended. A
 * connection outlives that moment: edge_tls_holds() is for each use. Any thread.
 */
#pragma once

#include "cluster/agent/cluster.h"
#include "core/tls/tls.h"

/* What conn_vouched() says of such a connection. */
struct edge_peer {
	struct member_id id;
	char name[VIEW_NAME_MAX];
	int64_t until_s;
};

/* It outlives the cluster. Errors: -ENOMEM, -EIO. */
int edge_tls_new(const struct cluster *cluster, bool is_server, struct tls_context **ret_tls);
/* The server's name by which a client demands this member, and in this region. */
enum { EDGE_TLS_NAME_MAX = 2 * MEMBER_ID_BYTES + 1 + VIEW_NAME_MAX };
void edge_tls_name(const struct member_id *id, const char *region,
		   char ret_name[EDGE_TLS_NAME_MAX]);

static inline bool edge_tls_holds(const struct edge_peer *peer, struct span evicted, int64_t wall_s)
{
	return wall_s <= peer->until_s && !member_ids_have(evicted, &peer->id);
}
