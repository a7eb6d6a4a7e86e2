/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster_purge: encodes a purge as a cluster event. It holds the operator's URL or tag and not a
 * cache key, because each edge has its own routes and keys. Any thread.
 */
#pragma once

#include "cluster/agent/cluster.h"
#include "core/base/buf.h"
#include "daemon/problems/problem.h"
#include "edge/control/purge_url_keys.h"

/* After a start, the wait for other members to report the purges that this edge has missed. */
struct purge_catch_up {
	char awaited[CLUSTER_AWAITED_BYTES]; /* empty: the wait is over */
	bool is_logged;                      /* with the current `awaited` */
	mono_t until;
	struct loop_timer timer;
	struct problem_source problems;
};

/* Writes scopes, kind, mode and text. The event itself supplies the source and the number. */
void purge_event_put(struct buf *out, const struct edge_purge *purge);
/* False if the bytes are invalid or from a later version. The text is borrowed from `bytes`. */
bool purge_event_read(struct span bytes, struct edge_purge *ret_purge);
