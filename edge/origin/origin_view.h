/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_view: the control thread's snapshot of all origins and their health, for the workers.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/arena.h"
#include "core/event/snapshot.h"
#include "edge/health/rise_fall.h"
#include "edge/origin/origin_stats.h"

/* One address of one server. */
struct origin_info {
	uint64_t id;        /* a stable hash of the pool, server and address */
	const char *server; /* host:port as configured or discovered; in the arena */
	struct addr addr;
	const char *listed_by; /* "configuration", "operator", or a source's name; static */
	uint32_t weight, max_connections;
	bool backup, far, draining;
	uint64_t sticky; /* its value in a sticky cookie; 0: none */
	enum origin_state state;
	bool held; /* new, and unused until its first check ends, because others work */
	enum ejection_state ejection;
	enum origin_fault fault;    /* only in a pool without health checks */
	const char *reason;         /* why it is down or has a fault, otherwise ""; in the arena */
	struct origin_stats *stats; /* the view's reference; NULL: each worker counts alone */
};

struct origin_pool_info {
	const char *name;
	struct origin_info *origins;
	size_t n_origins;
	uint32_t n_servers_unresolved; /* listed, but no address is known */
	uint32_t unresolved_weight;
	struct origin_stats *stats; /* of the whole pool; owned like an origin's */
	bool checked;               /* it has health checks, so "unknown" means "not checked yet" */
	bool panics;                /* panic mode: so few origins are up that all are used */
	bool is_resolving;          /* a new origin's name or discovery source has no answer yet */
	bool close_on_down, close_on_failback; /* as in pool_conf */
};

struct origin_view {
	struct snapshot snapshot;
	struct arena arena;
	size_t n_pools;
	const struct origin_pool_info **by_name; /* NULL: not indexed */
	struct origin_pool_info *pools;          /* in the order of the configuration */
};

/* Returns an empty view; the caller owns the reference. NULL: out of memory. */
struct origin_view *origin_view_new(size_t n_pools);
static inline void origin_view_unref(struct origin_view *view)
{
	if (view)
		snapshot_unref(&view->snapshot);
}
/* Call it once the pool has all its origins. If no origin is left in rotation, it cancels the
 * ejections. If less than panic_below_pct of the weight is up, it sets panic mode. */
void origin_pool_complete(struct origin_pool_info *pool, uint32_t panic_below_pct);
/* Makes origin_view_pool() a binary search. Call it once all pools have their names. */
void origin_view_index(struct origin_view *view);
const struct origin_pool_info *origin_view_pool(const struct origin_view *view, const char *name);
uint64_t origin_id(const char *pool, const char *server, const struct addr *addr);
uint64_t origin_pool_id(const char *pool); /* the key of the pool's origin_stats */
/* An origin's sticky cookie value. Without the secret, a client learns nothing from it and cannot
 * forge another. 0: it could not be derived. */
uint64_t origin_sticky(struct span secret, uint64_t id);

/* Does it count as up? A half-open origin does, or no client might arrive to test it. */
static inline bool origin_usable(const struct origin_info *info)
{
	return info->state != ORIGIN_DOWN && !info->held && info->ejection != ORIGIN_EJECTED;
}
/* May it receive ordinary requests? */
static inline bool origin_is_active(const struct origin_info *info)
{
	return info->state != ORIGIN_DOWN && !info->held && info->ejection == ORIGIN_ACTIVE;
}

/* The healthy share of one or more pools. */
struct origin_share {
	uint32_t n_origins, n_up;
	uint32_t n_pending; /* waiting for their first check */
	uint64_t weight, weight_up;
};
/* An empty pool counts as one origin that is down. A held origin is not counted. */
void origin_share_add(struct origin_share *share, const struct origin_pool_info *pool);
/* 0 to 100, rounded down; 100 for no origins at all. */
uint16_t origin_share_pct(const struct origin_share *share);
