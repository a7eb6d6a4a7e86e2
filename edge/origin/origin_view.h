/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_view: all origins of all pools and how they are, at one moment: the snapshot that the
 * control thread hands to the workers.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/arena.h"
#include "core/event/snapshot.h"
#include "edge/health/rise_fall.h"
#include "edge/origin/origin_stats.h"

/* One address of one server. */
struct origin_fact {
	uint64_t id;        /* the same for the same pool, server and address, for ever */
	const char *server; /* host:port as configured or discovered; of the view */
	struct addr addr;
	const char *by; /* who says so: "configuration", "operator", or a source's name; static */
	uint32_t weight, max_connections;
	bool backup, far, draining;
	uint64_t sticky; /* what a cookie says of it; 0: nothing */
	enum origin_state state;
	bool held; /* it has just come, its first check is under way, and others work */
	enum origin_standing standing;
	const char *reason; /* why it is down; "" else; of the view */
	struct origin_stats
		*stats; /* a reference, the view's; NULL: each worker counts for itself */
};

struct origin_pool_fact {
	const char *name;
	struct origin_fact *origins;
	size_t n_origins;
	uint32_t n_servers_unresolved; /* configured, and no address is known */
	uint32_t unresolved_weight;
	struct origin_stats *stats; /* of the whole pool; otherwise as an origin's */
	bool checked;               /* its origins' health is asked for: unknown means not yet */
	bool panics;                /* so little of it is up that all are used */
};

struct origin_view {
	struct snapshot snapshot;
	struct arena arena; /* of all that is in it */
	size_t n_pools;
	const struct origin_pool_fact **by_name; /* NULL: not indexed */
	struct origin_pool_fact *pools;          /* in the order of the configuration */
};

/* Empty, with one reference, the caller's. NULL without memory. */
struct origin_view *origin_view_new(size_t n_pools);
static inline void origin_view_unref(struct origin_view *view)
{
	if (view)
		snapshot_unref(&view->snapshot);
}
/* All its origins are there. When nobody is left but who is ejected, these are in; and when less
 * than so much of its weight is up, it panics. */
void origin_pool_complete(struct origin_pool_fact *pool, uint32_t panic_below_pct);
/* Makes origin_view_pool() a binary search. Call it once all pools have their names. */
void origin_view_index(struct origin_view *view);
const struct origin_pool_fact *origin_view_pool(const struct origin_view *view, const char *name);
uint64_t origin_id(const char *pool, const char *server, const struct addr *addr);
uint64_t origin_pool_id(const char *pool); /* of the line that counts for all of it */
/* What a cookie says of an origin: who has not the secret learns nothing from it, and cannot name
 * another. 0: it could not be made. */
uint64_t origin_sticky(struct span secret, uint64_t id);

/* Does it count as up? Who is on trial does: if it did not, no client might come who tries it. */
static inline bool origin_usable(const struct origin_fact *fact)
{
	return fact->state != ORIGIN_DOWN && !fact->held && fact->standing != ORIGIN_EJECTED;
}
/* May any request go there? */
static inline bool origin_is_in(const struct origin_fact *fact)
{
	return fact->state != ORIGIN_DOWN && !fact->held && fact->standing == ORIGIN_IN;
}

/* How much of some pools' capacity works. */
struct origin_share {
	uint32_t n_origins, n_up;
	uint32_t n_pending; /* will be checked, and were not yet */
	uint64_t weight, weight_up;
};
/* A pool without anybody counts as one that is missing; who is held takes nothing away. */
void origin_share_add(struct origin_share *share, const struct origin_pool_fact *pool);
/* 0 to 100, rounded down; 100 for no origins at all. */
uint16_t origin_share_pct(const struct origin_share *share);
