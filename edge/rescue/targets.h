/* SPDX-License-Identifier: Apache-2.0
 *
 * targets: the regions that one worker forwards requests to. Each is a pool whose origins are that
 * region's edges, so fetches need no special case. Part of a worker_config; the worker's thread.
 */
#pragma once

#include "cluster/agent/edge_tls.h"
#include "edge/fetch/worker_context.h"
#include "edge/rescue/budget.h"
#include "edge/rescue/target_snapshot.h"

/* How much a head may grow when it is forwarded to another edge. */
enum { HAVEN_MORE_HEAD_BYTES = 32 * 1024 };
/* The keep-alive timeout, shorter than that of firewalls between regions. */
enum { HAVEN_IDLE_MS = 2 * 60 * 1000 };

struct havens;

/* Lives as long as the worker_config. */
struct haven {
	SLIST_ENTRY(haven) link;
	char region[VIEW_NAME_MAX];
	char name[sizeof("rescue:") + VIEW_NAME_MAX];
	struct pool_conf conf;
	struct exchange_pool pool;
	mono_t shunned_until;
};

struct havens_setup {
	const struct exchange_env *env;
	const struct exchange_world *world; /* its pools must be set up */
	size_t n_services;
	size_t max_head_bytes; /* of an origin's response */
	struct tls_context *tls;
	struct budget *budget;
};
/* Borrows everything in `setup`. Errors: -ENOMEM. */
int havens_new(const struct havens_setup *setup, struct havens **ret_havens);
void havens_free(struct havens *havens); /* accepts NULL */
/* Takes a reference. Errors: -ENOMEM (some regions are then not used). */
int havens_set_chart(struct havens *havens, struct chart *chart);

/* ---- sending; `service` is an index into the configuration ---- */

bool havens_is_drained(const struct havens *havens, size_t service);  /* the edge, or its region */
uint32_t havens_excess(const struct havens *havens, size_t service);  /* as budget_excess() */
uint32_t havens_forward(const struct havens *havens, size_t service); /* as rescue_row.forward */

struct havens_tried {
	struct haven *at[RESCUE_MAX_TARGETS + 1];
	size_t n;
};
/* Returns the best untried target with spare capacity, or NULL, and adds it to `tried`. An edge
 * that is drained individually prefers its own region. A target that was recently unreachable is
 * returned only if `is_last_resort`. */
struct haven *havens_next(struct havens *havens, size_t service, bool is_lost,
			  struct havens_tried *tried);
void haven_shun(struct haven *haven, mono_t now); /* it was unreachable */

/* ---- receiving ---- */

bool havens_believe(const struct havens *havens, const struct edge_peer *peer);
/* Returns true, and takes a token, if this edge accepts one more rescued request. */
bool havens_take(struct havens *havens, size_t service);
