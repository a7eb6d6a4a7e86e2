/* SPDX-License-Identifier: Apache-2.0
 *
 * pool_conf: what a configuration says of one pool and its origins. edge/edge_conf.c binds it; what
 * is here was checked. Borrowed from the configuration by all that use it.
 */
#pragma once

#include "edge/discover/discover_conf.h"
#include "edge/health/health_conf.h"
#include "edge/origin/outlier_conf.h"

enum pool_protocol {
	POOL_HTTP1,
	POOL_HTTP2, /* over TLS by ALPN, else by prior knowledge */
	POOL_AUTO,  /* what the origin chooses by ALPN; without TLS HTTP/1.1 */
	POOL_TCP,   /* no HTTP: for connections that pass as they are */
};

struct pool_tls_conf {
	bool set, enabled;
	const char *ca;          /* file; NULL: the system's */
	const char *server_name; /* NULL: the origin's host */
	bool verify;
	const char *certificate, *key; /* ours, if they ask; key NULL: it stands beside it */
	int min_version, max_version;  /* 0x0303, 0x0304 */
};

struct pool_hash_conf {
	const char *key;      /* a template; NULL: not `balance: hash` */
	int table;            /* enum pool_table */
	uint32_t load_factor; /* percent; 0: no bound */
	uint32_t load_floor;
};

enum same_site { SAME_SITE_LAX, SAME_SITE_STRICT, SAME_SITE_NONE };
struct pool_sticky_conf {
	bool set;
	const char *cookie, *path;
	int64_t ttl_ms; /* 0: of the browser's session */
	bool secure, http_only;
	int same_site;      /* enum same_site */
	const char *secret; /* NULL: the process's */
};

/* For requests that find every origin with as many in hand as it may. */
struct pool_queue_conf {
	uint32_t max; /* 0: none waits */
	int64_t timeout_ms;
};

/* What a failed request is sent to another origin for. */
struct pool_retry_conf {
	const char **on; /* words of edge/fetch/retry.h, and statuses; none: the usual ones */
	size_t n_on;
	const char **methods; /* none: the idempotent ones */
	size_t n_methods;
	int64_t try_timeout_ms; /* 0: none */
	uint64_t max_body_bytes;
	uint32_t budget; /* percent */
	uint32_t budget_floor;
};

/* When a second origin is asked beside the first. */
struct pool_hedge_conf {
	bool set;
	uint32_t percentile;
	int64_t min_delay_ms;
};

/* Limits of one origin, over all workers; 0: none. */
struct pool_breaker_conf {
	bool set;
	uint32_t connections, connecting, requests, retries;
};

struct pool_conf {
	const char *name;
	int balance; /* enum pool_policy */
	struct pool_hash_conf hash;
	struct pool_sticky_conf sticky;
	int64_t slow_start_ms;
	uint32_t zone_min_up; /* percent */
	struct origin_conf *origins;
	size_t n_origins;
	struct discover_conf discover; /* where to hear of more */
	int64_t connect_timeout_ms, send_timeout_ms, first_byte_timeout_ms, read_timeout_ms;
	struct pool_queue_conf queue;
	uint32_t retries; /* at other origins */
	struct pool_retry_conf retry;
	struct pool_hedge_conf hedge;
	struct pool_breaker_conf breaker;
	uint32_t max_idle_connections; /* to one origin, of one worker */
	int64_t idle_timeout_ms;
	int protocol;       /* enum pool_protocol */
	int proxy_protocol; /* enum proxy_version */
	bool accept_invalid_responses;
	struct pool_tls_conf tls;
	struct health_check_conf health_check;
	/* Passive health: what requests tell. */
	uint32_t max_fails; /* within fail_timeout_ms; 0: any number */
	int64_t fail_timeout_ms;
	struct outliers_conf outliers;
	uint32_t panic_below_pct; /* with less of it up all are used; 0: never */
};

/* Is anybody of it ever ejected? */
static inline bool pool_ejects(const struct pool_conf *pool)
{
	const struct outliers_conf *by = &pool->outliers;

	return pool->max_fails || by->consecutive_5xx || by->consecutive_gateway_errors ||
	       by->consecutive_unanswered || by->failure_rate.set || by->latency.set;
}

static inline bool pool_uses_tls(const struct pool_conf *pool)
{
	return pool->tls.set && pool->tls.enabled;
}
