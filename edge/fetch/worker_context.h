/* SPDX-License-Identifier: Apache-2.0
 *
 * worker_context: what an exchange is lent by its worker, which it never sees. One an env worker;
 * touched by that worker's thread alone.
 *
 * What a reload changes is in a world. Each exchange and each fetch holds the world that it began
 * in, so a new configuration changes nothing under their feet; the count is plain, for a world is
 * the worker's own.
 */
#pragma once

#include "core/conf/variables.h"
#include "core/event/thread_pool.h"
#include "edge/balance/latency_histogram.h"
#include "edge/balance/pool.h"
#include "edge/balance/wait_queue.h"
#include "edge/cache/disk_load.h"
#include "edge/fetch/retry.h"
#include "edge/files/open_file_cache.h"
#include "edge/filter/encoder_pool.h"
#include "edge/guard/guard.h"
#include "edge/guard/load_shed.h"
#include "edge/http/proxy_headers.h"
#include "edge/log/access_log.h"
#include "edge/log/request_rate.h"
#include "edge/origin/origin.h"
#include "edge/origin/pool_conf.h"
#include "edge/route/map.h"
#include "edge/route/service.h"

#include <bsd/sys/queue.h>

struct exchange_pool {
	const struct pool_conf *conf;
	struct pool *pool;
	struct queue *queue; /* NULL: who finds no room is refused */
	struct retry_rules retry;
	struct retry_budget budget;
	struct latencies *latencies; /* owned; NULL: no second origin is asked beside a slow one */
	const struct var_template *hash_key; /* of edge_vars; NULL: it hashes none */
	struct origin_set *origins;
	bool is_failing;  /* nobody was up, or could be asked, and none has answered since */
	bool is_of_edges; /* they may decline a request: edge/rescue/targets.h */
};
/* These are its origins from now on. Errors: -ENOMEM. */
int exchange_pool_set(struct exchange_pool *pool, const struct origin_pool_fact *facts);

struct exchange_world {
	uint32_t n_refs;
	void (*free)(struct exchange_world *world);
	const struct service_map *services;
	const struct forward_conf *forward;
	struct error_pages *const *error_pages; /* of the edge, then of each service; NULL: none */
	const struct service_conf *service_confs; /* in that order */
	const struct brownout *brownouts;         /* likewise */
	_Atomic uint32_t *demand;                 /* likewise: edge/log/request_rate.h */
	struct outcome_rate *outcome_rates;       /* owned; likewise, for each outcome_class */
	struct metric_block **service_metrics;    /* owned; of the first so many: */
	size_t n_service_metrics;
	const struct tracer *tracer; /* NULL: requests are not traced */
	const struct map_set *maps;  /* NULL: none */
	struct access_logs *logs;    /* owned; NULL: none */
	int64_t total_timeout_ms;    /* of an exchange; 0: none */
	int64_t tunnel_idle_ms;
	int64_t max_lag_us; /* over it requests are turned away; 0: never */
	struct exchange_pool *pools;
	size_t n_pools;
	struct havens *havens;         /* owned; NULL: this edge has no part in rescue */
	struct regex_scratch *scratch; /* of this worker; NULL: no route has an expression */
};

static inline struct exchange_world *exchange_world_ref(struct exchange_world *world)
{
	world->n_refs++;
	return world;
}
static inline void exchange_world_unref(struct exchange_world *world)
{
	if (world && --world->n_refs == 0)
		world->free(world);
}

/* Exchanges and fetches that have ended, with their memory, for the next ones: in steady state
 * nothing is allocated. */
SLIST_HEAD(exchange_stock, exchange);
SLIST_HEAD(fetch_stock, fetch);
LIST_HEAD(fetch_list, fetch);
LIST_HEAD(fill_list, fill);
LIST_HEAD(mirror_list, mirror);

struct exchange_env {
	struct loop *loop;
	struct slab *slab;
	struct splice_pool *pipes; /* NULL: none */
	struct coder_pool *coders;
	struct metric_block *metrics;
	requester_begin_fn begin_requester;
	const char *node, *region;
	int origin_max_fd;            /* see origin_setup.max_fd */
	struct rng rng;               /* of requests' ids */
	struct exchange_world *world; /* the present one: a reference */
	struct snapshot *acme_tokens; /* likewise; edge/acme/http01_tokens.h; NULL: none */
	struct exchange_stock exchanges;
	struct fetch_stock fetches;
	uint32_t n_stocked_exchanges, n_stocked_fetches;
	struct guard_site guard_site;
	struct overload overload;
	struct outcome_recorder *outcomes; /* the worker's; NULL: the edge is in no cluster */
	struct mailbox *mailbox;           /* the worker's: other threads wake what waits here */
	struct errands *errands;           /* owned; what may wait for a disk */
	struct errands *toil;              /* owned; what takes CPU */
	struct errands *inspect;           /* owned; likewise, but never long */
	struct file_shelf *shelf;          /* owned; files that were sent lately */
	struct cache_loads loads;          /* responses on their way out of a disk */
	struct fill_list fills;            /* responses on their way into a cache */
	struct fetch_list alone; /* tunnels whose last bytes are on their way to an origin */
	struct mirror_list mirrors;
	uint32_t n_mirrors;
};

/* Frees the stock; no exchange may be open, no fetch running. The world is the worker's to unref.
 */
void exchange_env_fini(struct exchange_env *env);
