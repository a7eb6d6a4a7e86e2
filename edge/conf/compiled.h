/* SPDX-License-Identifier: Apache-2.0
 *
 * compiled: the validated and compiled configuration, which the control thread publishes to the
 * workers as an immutable snapshot. The last reference frees it, on any thread.
 */
#pragma once

#include "core/event/snapshot.h"
#include "edge/balance/wait_queue.h"
#include "edge/conf/listener_certs.h"
#include "edge/log/access_log_rules.h"
#include "edge/log/request_rate.h"
#include "edge/tcp/sni_routes.h"

struct edge_plan {
	struct snapshot snapshot;
	struct conf *conf; /* owned; holds all memory that `edge` points to */
	const struct edge_conf *edge;
	struct cache **caches;         /* references, one per entry of edge->stores */
	struct country_map *countries; /* a reference; NULL without a GeoIP database */
	struct guard **guards;         /* one per entry of edge->guards */
	struct guard_chain **doors;    /* per listener; NULL: no guards */
	struct service_map *services;
	struct brownout *brownouts;       /* per service: faults that a drill injects */
	struct demand *demand;            /* per service: the workers' request counts */
	struct map_set *maps;             /* NULL without `maps` */
	struct error_pages **error_pages; /* global, then per service; NULL: none */
	struct access_log_rules *logs;    /* per access log */
	struct tls_context **pool_tls;    /* per pool; NULL: no TLS */
	struct var_template **pool_keys;  /* per pool: `hash.key`, or NULL */
	struct tcp_routes **tcp;          /* per listener; NULL for HTTP */
	struct queue_hall **pool_halls;   /* references to each pool's wait queue */
	struct edge_certs *certs;         /* a reference */
	struct tls_tickets *tickets;      /* a reference, kept across reloads */
	/* Set by the control thread before publishing. All NULL without a `rescue` listener. */
	struct plan_rescue {
		struct tls_context *server, *client; /* references */
		struct budget *budget;
	} rescue;
	struct tracer tracer; /* also set before publishing */
};

enum edge_plan_outcome {
	EDGE_PLAN_MADE = 0,  /* `errors` has the warnings, one per line */
	EDGE_PLAN_WRONG = 1, /* `errors` has the warnings and the errors */
};

/* Reads the file and all files that it names. State that survives a reload is taken from `before`,
 * which may be NULL. Returns an outcome or -ENOMEM. The caller owns one reference. */
int edge_plan_read(const char *path, const struct edge_plan *before, struct buf *errors,
		   struct edge_plan **ret_plan);
/* The same for a parsed file, which may have errors. Takes ownership of `conf`. Runs on any thread,
 * one call at a time, even while `before` is in use. May also return -ECANCELED. */
int edge_plan_make(struct conf *conf, const struct edge_plan *before,
		   struct edge_certs_reload certs, struct buf *errors, struct edge_plan **ret_plan);
static inline struct edge_plan *edge_plan_ref(struct edge_plan *plan)
{
	snapshot_ref(&plan->snapshot);
	return plan;
}
static inline void edge_plan_unref(struct edge_plan *plan)
{
	if (plan)
		snapshot_unref(&plan->snapshot);
}
