/* SPDX-License-Identifier: Apache-2.0
 *
 * compiled: a configuration that was read, checked and made ready for use: the snapshot that the
 * control thread hands to the workers. Immutable; freed with its last reference, on any thread.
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
	struct conf *conf; /* owned; all that `edge` points to */
	const struct edge_conf *edge;
	struct cache **caches;         /* references: one for each of edge->stores */
	struct country_map *countries; /* a reference; NULL: nobody knows them */
	struct guard **guards;         /* of each of edge->guards */
	struct guard_chain **doors;    /* of each listener; NULL: all may come */
	struct service_map *services;
	struct brownout *brownouts;       /* for its services: what a drill does to them */
	struct demand *demand;            /* for its services: what workers count */
	struct map_set *maps;             /* NULL: none */
	struct error_pages **error_pages; /* of the edge, then of each service; NULL: none */
	struct access_log_rules *logs;    /* of each access log */
	struct tls_context **pool_tls;    /* of each pool; NULL: plain */
	struct var_template **pool_keys;  /* of each pool: what it hashes; NULL: nothing */
	struct tcp_routes **tcp;          /* of each listener; NULL: it speaks HTTP */
	struct queue_hall **pool_halls;   /* references: where each pool's requests wait */
	struct edge_certs *certs;         /* a reference */
	struct tls_tickets *tickets;      /* a reference; the same for all plans of a process */
	/* The control thread adds it before workers see the plan; all NULL: no listener has it. */
	struct plan_rescue {
		struct tls_context *server, *client; /* references */
		struct budget *budget;
	} rescue;
	struct tracer tracer; /* likewise */
};

enum edge_plan_outcome {
	EDGE_PLAN_MADE = 0,  /* `errors` says what is odd, a line each */
	EDGE_PLAN_WRONG = 1, /* the file is: `errors` says it, likewise */
};

/* Reads the file and every other that it names. What outlives a configuration is taken over from
 * the one `before` (NULL: there is none). One reference is the caller's. Errors: -ENOMEM. */
int edge_plan_read(const char *path, const struct edge_plan *before, struct buf *errors,
		   struct edge_plan **ret_plan);
/* The same of a file that was read, with or without errors. `conf` is moved. Any thread, one at a
 * time; `before` may be in use. Also -ECANCELED. */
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
