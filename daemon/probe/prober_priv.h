/* SPDX-License-Identifier: Apache-2.0
 *
 * prober_priv: the state that prober.c and prober_assign.c share.
 */
#pragma once

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "core/base/rng.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "daemon/probe/client_probe.h"
#include "daemon/probe/http_probe.h"
#include "daemon/probe/probe_history.h"
#include "daemon/probe/probe_protocol.h"
#include "daemon/probe/prober.h"
#include "daemon/probe/tcp_probe.h"
#include "daemon/probe/vantage_points.h"

#define PROBER_KIND  OBJ_KIND('p', 'r', 'b', 'r')
#define MONITOR_KIND OBJ_KIND('p', 'm', 'o', 'n')
#define RUN_KIND     OBJ_KIND('p', 'r', 'u', 'n')

enum {
	MAX_LISTED_MONITORS = 1024, /* in /status */
	BURST_MS = 100,             /* of the rate limits */
	LOCAL_BURST_MS = 20,
	BATCH_MS = 50, /* results that change together are published together */
	RETRY_MS = 10000,
	N_PEER_SLOTS = 1024,
	MAX_UNDISPUTED = 512, /* passing local results that are published */
	ARENA_BYTES = 32 * 1024 * 1024,
};

enum {
	HTTP_PROBES,
	HTTP_FAILED,
	HTTP_INCONCLUSIVE,
	HTTP_DELAYED,
	HTTP_TARGETS,
	HTTP_FAILING,
	ADDRESS_PROBES,
	ADDRESS_FAILED,
	ADDRESS_TARGETS,
	ADDRESS_LEFT_OUT,
	N_METRICS
};

enum queue_kind {
	QUEUE_TCP,
	QUEUE_HTTP,
	QUEUE_CLIENT,
	QUEUE_FOLLOW_UP,
	QUEUE_LOCAL,
	QUEUE_LOCAL_DEFAULT,
	N_QUEUES
};

struct queue_limits {
	size_t max_open;
	int64_t max_per_s;
};

struct probe_queue {
	struct prober *prober;
	struct queue_limits limits;
	TAILQ_HEAD(, monitor) waiting;
	size_t n_open;
	mono_t next_at; /* the earliest time that the rate limit allows */
	struct loop_timer timer;
};

/* One probe in flight. */
struct probe_run {
	uint32_t kind;
	LIST_ENTRY(probe_run) link;
	struct monitor *mon;
	struct probe_queue *queue;
	mono_t began_at;
	struct http_probe *http;
	struct loop_timer halfway; /* to the timeout of an HTTP probe */
	bool has_stalled;          /* this process did not run from then until the timeout */
	struct tcp_probe tcp;
	struct client_probe client;
};

struct monitor {
	uint32_t kind;
	UT_hash_handle hh;
	uint64_t key;
	struct prober *prober;
	struct monitor_set *set;
	bool is_assigned;
	const struct probe_request *request; /* in the set's arena; NULL: not an HTTP probe */
	uint32_t interval_ms, timeout_ms;
	struct loop_timer due, expiry;
	struct probe_queue *waits_in; /* NULL: not waiting */
	TAILQ_ENTRY(monitor) link;
	LIST_HEAD(, probe_run) runs;
	size_t n_runs;
	struct probe_history history;
	struct addr addr;
	char host[OFFER_HOST_MAX], region[VIEW_NAME_MAX];
	bool may_refuse;   /* see OFFER_MAY_REFUSE */
	uint64_t host_key; /* the same for one local probe at all addresses of a host name; or 0 */
	bool is_inverted;
	bool is_disputed;                   /* another GTM reports that this local probe fails */
	bool is_blind;                      /* it gets no result, which has been logged */
	bool is_failing;                    /* of an HTTP probe; likewise */
	char reason[HTTP_PROBE_REASON_MAX]; /* of its last failure, until it passes */
};

/* The gossiped or the local monitors. */
struct monitor_set {
	struct prober *prober;
	struct monitor *monitors;
	uint64_t inputs_hash; /* of the inputs that selected them */
	int64_t n_assigned, n_http;
	struct arena arena;
	struct loop_timer publish;
};

struct prober {
	uint32_t kind;
	struct loop *loop;
	prober_fn fn;
	void *arg;
	struct probe_sender sender;
	struct tls_context *tls;
	struct metric_block *metrics;
	struct rng rng;
	struct monitor_set addresses, local;
	struct buf local_results; /* of struct reach_result */
	size_t n_local_published;
	uint64_t disputes_hash;
	struct probe_queue queues[N_QUEUES];
	struct buf request;
	struct assignment assignment;
	bool has_ipv6;
	struct loop_timer route_check;
	struct probe_peers
		peers[N_PEER_SLOTS]; /* by a hash of the address family, layer and service */
};

static inline mono_t prober_in_ms(const struct prober *prober, int64_t ms)
{
	return mono_add_ms(loop_now(prober->loop), ms);
}

struct monitor *monitor_find(const struct monitor_set *set, uint64_t key);
struct monitor *monitor_new(struct monitor_set *set, uint64_t key);
void monitor_free(struct monitor_set *set, struct monitor *mon);
void monitor_set_publish_soon(struct monitor_set *set);
void monitor_set_begin_update(struct monitor_set *set, uint64_t inputs_hash);
void monitor_set_end_update(struct monitor_set *set);
void prober_check_route(void *arg); /* a timer callback, with the prober */
