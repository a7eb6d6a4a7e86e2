/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_relay: carries the usage of `scope: cluster` limits from each edge to all others, once. The
 * edges of a region form a tree, whose root exchanges reports with the other regions' roots. In a
 * small cluster every edge is a root. No I/O and no clock; one thread at a time.
 */
#pragma once

#include "cluster/limits/limit_buckets.h"
#include "cluster/model/view.h"

enum { LIMIT_TICK_MS = 100, LIMIT_FANOUT = 32, LIMIT_MAX_MESH = 16 };

struct limit_relay;

typedef void (*limit_send_fn)(const struct member_id *to, const struct addr *addr,
			      const struct limit_report *report, void *arg);

/* Errors: -ENOMEM. */
int limit_relay_new(limit_send_fn send, void *arg, struct limit_relay **ret_relay);
void limit_relay_free(struct limit_relay *relay); /* NULL is fine */

/* Borrowed until the next call, and sorted in place. An edge without limits only relays. */
void limit_relay_set_limits(struct limit_relay *relay, struct cluster_limit *limits, size_t n);

struct limit_cluster {
	/* The live edges in this edge's gossip groups. Sorted in place. */
	const struct view_member **peers;
	size_t n_peers;
	const struct view_member *self; /* one of `peers` */
	size_t n_edges;                 /* all live edges in the view */
	uint8_t secret[SIPHASH_KEY_BYTES];
};
/* Borrowed for the call. Without memory, the previous neighbours stay. */
void limit_relay_set_cluster(struct limit_relay *relay, const struct limit_cluster *cluster);

/* False: the report is ignored, because it was held up or its sender is not a neighbour. */
bool limit_relay_receive(struct limit_relay *relay, const struct member_id *from,
			 const struct limit_report *report, mono_t now);

struct limit_stats {
	uint64_t n_dropped;            /* rows, since the last tick */
	size_t n_links, n_silent;      /* neighbours, and those that have not reported lately */
	struct member_id first_silent; /* the one that has been silent longest */
};
/* Sends the reports. Call every LIMIT_TICK_MS while there are limits, and that long at most after
 * receiving. `due` is when the call should have happened. */
struct limit_stats limit_relay_tick(struct limit_relay *relay, mono_t due, mono_t now);
