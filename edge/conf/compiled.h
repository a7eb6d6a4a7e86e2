/* SPDX-License-Identifier: Apache-2.0
 *
 * compiled: the validated and compiled configuration, which the control thread publishes to the
 * workers as an immutable snapshot. The last reference frees it, on any thread.
 */
#pragma once

#include "core/event/snapshot.h"
#include "edge/balance/wait_queue.h"
#include "edge/conf/listener_certs.h"
#include "edge/log/access_log.h"
#include "edge/log/request_rate.h"
#include "edge/tcp/sni_routes.h"

struct edge_config {
	struct snapshot snapshot;
	struct conf *conf; /* owned; holds all memory that `edge` points to */
	const struct edge_conf *edge;
	struct cache **caches;                /* references, one per entry of edge->stores */
	struct country_map *countries;        /* a reference; NULL without a GeoIP database */
	struct guard **guards;                /* one per entry of edge->guards */
	struct guard_chain **listener_guards; /* per listener; NULL: no guards */
	struct service_map *services;
	struct brownout *brownouts;             /* per service: faults that a drill injects */
	struct request_rate *demand;            /* per service: the workers' request counts */
	struct repeat_budget *repeat_budgets;   /* per service */
	struct map_set *maps;                   /* NULL without `maps` */
	struct error_pages **error_pages;       /* global, then per service; NULL: none */
	struct access_log_rules *logs;          /* per access log */
	struct tls_context **pool_tls;          /* per pool; NULL: no TLS */
	struct var_template **pool_keys;        /* per pool: `hash.key`, or NULL */
	struct tcp_routes **tcp;                /* per listener; NULL for HTTP */
	struct wait_queue_shared **pool_queues; /* references to each pool's wait queue */
	struct edge_certs *certs;               /* a reference */
	struct tls_tickets *tickets;            /* a reference, kept across reloads */
	/* Set by the control thread before publishing. All NULL without a `rescue` listener. */
	struct edge_config_rescue {
		struct tls_context *server, *client; /* references */
		struct budget *budget;
	} rescue;
	struct tracer tracer; /* also set before publishing */
	bool is_revert;       /* likewise; see reload_may_refuse() */
};

enum edge_config_outcome {
	EDGE_CONFIG_OK = 0,
	EDGE_CONFIG_INVALID = 1, /* `conf` has the errors */
};

/* Loads all that a parsed file names. `conf` may have errors, and is moved. State that survives a
 * reload is taken from `before`, which may be NULL. Runs on any thread, one call at a time, even
 * while `before` is in use. Returns an outcome, -ENOMEM or -ECANCELED. The caller owns one
 * reference. */
int edge_config_compile(struct conf *conf, const struct edge_config *before,
			struct edge_certs_reload certs, struct edge_config **ret_config);
static inline struct edge_config *edge_config_ref(struct edge_config *config)
{
	snapshot_ref(&config->snapshot);
	return config;
}
static inline void edge_config_unref(struct edge_config *config)
{
	if (config)
		snapshot_unref(&config->snapshot);
}
