/* SPDX-License-Identifier: Apache-2.0
 *
 * edge_tls_context: mutual TLS between two edges, with their member keys and certificates. A peer
 * needs an unexpired edge certificate from the cluster CA. A connection can outlive its peer's
 * certificate, so call edge_tls_peer_is_valid() on each use. Any thread.
 */
#pragma once

#include "cluster/agent/cluster.h"
#include "cluster/identity/retirement.h"
#include "core/tls/tls.h"

/* The authenticated peer of such a connection. */
struct edge_peer {
	struct member_id id;
	bool has_issuer;
	struct member_id issuer;
	struct kept_mark mark;
	char name[VIEW_NAME_MAX], region[VIEW_NAME_MAX];
	int64_t until_s;
};

/* The context may outlive the cluster. Errors: -ENOMEM, -EIO. */
int edge_tls_new(const struct cluster *cluster, bool is_server, struct tls_context **ret_tls);
/* The server name with which a client requires this member in this region. */
enum { EDGE_TLS_NAME_MAX = 2 * MEMBER_ID_BYTES + 1 + VIEW_NAME_MAX };
void edge_tls_name(const struct member_id *id, const char *region,
		   char ret_name[EDGE_TLS_NAME_MAX]);

static inline bool edge_tls_peer_is_valid(const struct edge_peer *peer, struct span evicted,
					  const struct retirement *retirement, int64_t wall_s)
{
	return wall_s <= peer->until_s && !member_ids_contain(evicted, &peer->id) &&
	       !(peer->has_issuer && (member_ids_contain(evicted, &peer->issuer) ||
				      retirement_rejects(retirement, &peer->issuer, peer->mark)));
}
