/* SPDX-License-Identifier: Apache-2.0
 *
 * targets: the regions that one worker takes requests to. Each is a pool whose origins are that
 * region's edges, so that a fetch asks them as it asks any. Part of a world; the worker's thread.
 */
#pragma once

#include "cluster/agent/edge_tls.h"
#include "edge/fetch/worker_context.h"
#include "edge/rescue/budget.h"
#include "edge/rescue/target_snapshot.h"

/* What a head may have grown by when it goes from edge to edge. */
enum { HAVEN_MORE_HEAD_BYTES = 32 * 1024 };
/* So long a connection is kept unused: less than firewalls between regions remember it. */
enum { HAVEN_IDLE_MS = 2 * 60 * 1000 };

struct havens;

/* Lives as long as the world. */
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
	const struct exchange_world *world; /* with its pools */
	size_t n_services;
	size_t max_head_bytes; /* of an origin's response */
	struct tls_context *tls;
	struct budget *budget;
};
/* All is borrowed. Errors: -ENOMEM. */
int havens_new(const struct havens_setup *setup, struct havens **ret_havens);
void havens_free(struct havens *havens); /* NULL is fine */
/* A reference is taken. Errors: -ENOMEM (some regions are not asked). */
int havens_set_chart(struct havens *havens, struct chart *chart);

/* ---- who asks; `service` is its place in the configuration ---- */

bool havens_is_drained(const struct havens *havens, size_t service);  /* the edge, or its region */
uint32_t havens_excess(const struct havens *havens, size_t service);  /* as budget_excess() */
uint32_t havens_forward(const struct havens *havens, size_t service); /* as rescue_row.forward */

/* Where one request has been. */
struct havens_tried {
	struct haven *at[RESCUE_MAX_TARGETS + 1];
	size_t n;
};
/* The best that has room and was not tried, which it is from now on; NULL: none. For an edge that
 * is drained by itself that is its own region. One that could not be reached a moment ago is only
 * for who `is_lost` otherwise. */
struct haven *havens_next(struct havens *havens, size_t service, bool is_lost,
			  struct havens_tried *tried);
void haven_shun(struct haven *haven, mono_t now); /* it could not be reached */

/* ---- who is asked ---- */

bool havens_believe(const struct havens *havens, const struct edge_peer *peer);
/* Is one more request of another edge's served here? */
bool havens_take(struct havens *havens, size_t service);
