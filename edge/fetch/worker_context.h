/* SPDX-License-Identifier: Apache-2.0
 *
 * worker_context: the resources that a worker lends to its exchanges, on its thread only.
 *
 * What a reload changes is in a worker_config. Each exchange and fetch holds the one that it began
 * with, so a reload does not affect it. The reference count is per worker, and so is not atomic.
 */
#pragma once

#include "core/conf/variable_template.h"
#include "core/event/sampler.h"
#include "core/event/thread_pool.h"
#include "edge/balance/pool_pick.h"
#include "edge/balance/wait_queue.h"
#include "edge/bucket/sigv4.h"
#include "edge/cache/load_from_disk.h"
#include "edge/fetch/fetch_hedge.h"
#include "edge/fetch/open_traffic.h"
#include "edge/fetch/retry.h"
#include "edge/files/open_file.h"
#include "edge/filter/encoder.h"
#include "edge/guard/guard_chain.h"
#include "edge/guard/load_shed.h"
#include "edge/http/forwarded_headers.h"
#include "edge/log/access_log.h"
#include "edge/log/request_rate.h"
#include "edge/origin/origin.h"
#include "edge/origin/pool_conf.h"
#include "edge/route/map.h"
#include "edge/route/virtual_hosts.h"

#include <bsd/sys/queue.h>

struct worker_pool {
	const struct pool_conf *conf;
	struct pool *pool;
	struct wait_queue *queue; /* NULL: requests fail while all origins are full */
	struct retry_rules retry;
	struct retry_budget budget;
	struct latency_hist *latencies;      /* owned; NULL: no hedging */
	const struct var_template *hash_key; /* of edge_vars; NULL: none */
	struct origin_set *origins;
	bool is_failing;        /* no origin was up or reachable, and none has responded since */
	bool has_stalled;       /* a fetch has moved away from a silent, removed origin */
	bool origins_are_edges; /* they may decline a request: edge/rescue/target_selection.h */
	struct sigv4_day_key day_key; /* of conf->bucket */
};
/* Replaces the pool's origins. Errors: -ENOMEM. */
int worker_pool_set(struct worker_pool *pool, const struct origin_pool_info *pool_info);

struct worker_config {
	uint32_t n_refs;
	void (*free)(struct worker_config *config);
	const struct service_map *services;
	const struct forward_conf *forward;
	struct error_pages *const *error_pages;   /* the edge's, then each service's; NULL: none */
	const struct service_conf *service_confs; /* per service */
	size_t n_services;
	const struct brownout *brownouts;     /* per service */
	_Atomic uint32_t *request_rates;      /* per service: edge/log/request_rate.h */
	struct outcome_rate *outcome_rates;   /* owned; per service and outcome_class */
	struct repeat_budget *repeat_budgets; /* per service */
	uint64_t *n_finished; /* owned; per service, as in open_traffic_list; may be NULL */
	struct metric_block **service_metrics; /* owned; per service; NULL until it is needed */
	size_t n_service_metrics;
	const struct prefix *purge_allow; /* the clients that may send PURGE */
	size_t n_purge_allow;
	const struct tracer *tracer; /* NULL: requests are not traced */
	const struct map_set *maps;  /* NULL: none */
	struct access_logs *logs;    /* owned; NULL: none */
	int64_t total_timeout_ms;    /* of an exchange; 0: none */
	int64_t tunnel_idle_ms;
	int64_t max_lag_us;  /* load is shed above this; 0: never */
	bool is_revert;      /* it may have replaced a configuration whose origins hang */
	uint64_t revision;   /* a hash of the rollout revision's files; 0: none */
	uint64_t unrecorded; /* a hash of the services whose requests are not recorded; 0: none */
	bool truncates_clients; /* in records, because a log does */
	bool has_customer_hosts;
	struct worker_pool *pools;
	size_t n_pools;
	struct rescue_targets *rescue_targets; /* owned; NULL: rescue is off */
	struct owners *owners;                 /* owned; NULL: rescue is off */
	struct regex_scratch *scratch;         /* NULL: no route has a regular expression */
};

static inline struct worker_config *worker_config_ref(struct worker_config *config)
{
	config->n_refs++;
	return config;
}
static inline void worker_config_unref(struct worker_config *config)
{
	if (config && --config->n_refs == 0)
		config->free(config);
}

/* Free lists keep ended exchanges and fetches, so that the steady state allocates nothing. */
SLIST_HEAD(exchange_free_list, exchange_machine);
SLIST_HEAD(fetch_free_list, fetch);
LIST_HEAD(fetch_list, fetch);
LIST_HEAD(fill_list, fill);
LIST_HEAD(mirror_list, mirror);

struct worker_context {
	struct loop *loop;
	struct slab *slab;
	struct splice_pool *pipes; /* NULL: none */
	struct encoder_pool *encoders;
	struct metric_block *metrics;
	requester_begin_fn begin_requester;
	const char *node, *region;
	int origin_max_fd;                 /* see origin_setup.max_fd */
	struct rng rng;                    /* for request ids */
	struct worker_config *config;      /* the current one; a reference */
	struct snapshot *acme_tokens;      /* a reference; edge/acme/http01_tokens.h; NULL: none */
	struct snapshot *probe_trust;      /* a reference; struct probe_trust; NULL: no cluster */
	struct snapshot *dns_moves;        /* a reference; struct follow_moves; NULL: none */
	struct host_cache *customer_hosts; /* the worker's */
	struct exchange_free_list free_exchanges;
	struct fetch_free_list free_fetches;
	uint32_t n_free_exchanges, n_free_fetches;
	struct guard_worker guard_site;
	struct load_shed overload;
	struct outcome_recorder *outcomes; /* the worker's; NULL: the edge is in no cluster */
	struct recorder *recorder;         /* the worker's; NULL: none */
	struct mailbox *mailbox;           /* the worker's, for wake-ups from other threads */
	struct purge_inbox *purge_inbox;   /* the control thread's */
	struct taken_addresses *taken;     /* the control thread's; NULL: none */
	struct thread_pool *disk_pool;     /* owned; jobs that may block on a disk */
	struct thread_pool *cpu_pool;      /* owned; CPU-bound jobs */
	struct thread_pool *inspect_pool;  /* owned; short CPU-bound jobs */
	struct file_cache *open_files;     /* owned; recently sent files */
	struct cache_loads loads;          /* responses being read from disk */
	struct fill_list fills;            /* responses being stored in a cache */
	struct fetch_list detached;        /* tunnels that flush their last bytes to an origin */
	LIST_HEAD(, primary_out) held;     /* requests that wait for a primary */
	struct mirror_list mirrors;
	uint32_t n_mirrors;
	struct open_traffic_list traffic;
	struct sampler sampler; /* of struct request_sample */
};

/* Empties the free lists. No exchange or fetch may be active. The worker releases `config`. */
void worker_context_fini(struct worker_context *ctx);
