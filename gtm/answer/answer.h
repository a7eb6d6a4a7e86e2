/* SPDX-License-Identifier: Apache-2.0
 *
 * answer: builds the DNS response to a query. RRsets are copied in their precompiled wire form; the
 * header, question and OPT are composed. No allocation, no lock; any worker.
 */
#pragma once

#include "core/event/loop.h"
#include "core/event/sampler.h"
#include "core/metrics/metrics.h"
#include "daemon/requests/recorder.h"
#include "gtm/answer/cookie.h"
#include "gtm/answer/dnstap.h"
#include "gtm/answer/query_log.h"
#include "gtm/answer/query_parse.h"
#include "gtm/answer/query_stats.h"
#include "gtm/answer/rrl.h"
#include "gtm/answer/stale_view.h"
#include "gtm/answer/tsig.h"
#include "gtm/dnssec/online_nsec_sign.h"
#include "gtm/steer/alias_answers.h"
#include "gtm/steer/steer.h"
#include "gtm/zone/zone.h"

struct answer_trace;
struct deferred_queue;
struct deferred_zones;
struct overlay;
struct tls_context;
struct xfr_rules;
struct notify_wakeup;

/* The server's identity and cookie secrets. A span has at most 255 bytes; empty: not set. */
struct server_identity {
	struct span nsid;              /* RFC 5001 */
	struct span identity;          /* id.server and hostname.bind in class CH (RFC 4892) */
	struct span version;           /* version.server and version.bind */
	struct cookie_secrets cookies; /* if n is 0, the process's secrets apply */
};

static inline const struct cookie_secrets *server_cookies(const struct server_identity *self)
{
	return self->cookies.n ? &self->cookies : cookie_secrets_now();
}

/* RFC 7766 6.2. A reload changes these for all connections. */
struct dns_tcp_limits {
	uint32_t max_conns;        /* per worker and address; idle ones are closed first */
	uint32_t max_client_conns; /* per IPv4 address or IPv6 /64, on all workers; 0: no limit */
	int64_t idle_timeout_ms;   /* without a complete query, or without reading a response */
};

struct query_sinks {
	struct dnstap *tap;    /* NULL: none */
	struct query_log *log; /* NULL: none */
};

/* What a worker answers from. It changes only between iterations of the event loop. */
struct answer_context {
	struct snapshot *snapshot; /* owns this data; take a reference to keep it longer */
	const struct zone_set *zones;
	const struct steer_table *steer;
	const struct overlay *overlay;     /* NULL: none */
	const struct alias_table *aliases; /* NULL: none */
	const struct server_identity *self;
	const struct tsig_keys *keys;
	const struct xfr_rules *transfers;
	const struct xfr_rules *primaries; /* the allowed senders of NOTIFY */
	struct notify_wakeup *wakeup;
	struct rrl *limit;               /* NULL: none */
	const struct query_sinks *sinks; /* NULL: none */
	struct online_denial *online;    /* NULL: no zone signs denials online */
	const struct dns_tcp_limits *tcp;
	struct tls_context *tls; /* NULL: none */
	const struct loop *loop; /* for the time */
	struct metric_block *metrics;
	struct query_stats *stats;
	struct sampler *sampler;
	struct askers *askers;                  /* NULL: none */
	struct recorder *recorder;              /* NULL: none */
	const struct stale_view *stale;         /* NULL: no cluster, and the next two are unused */
	const struct view_secret *secrets;      /* see struct gtm_worker_config */
	const _Atomic int64_t *yields_until_ns; /* see struct gtm_config */
	bool truncates_clients;
	struct answer_trace *trace; /* only in a replay, where it replaces the counters */
	const struct deferred_zones *update_zones; /* NULL: none */
	struct deferred_queue *deferred;           /* NULL: nothing is deferred */
};

enum answer_transport { ANSWER_UDP, ANSWER_TCP, ANSWER_TLS };
enum { ANSWER_MAX = 65535 };

/* A parsed query and the state of its zone lookup. It must not move in memory. */
struct dns_request {
	enum query_outcome outcome;
	struct zone_seek seek; /* .zone NULL: no loaded zone has the name */
	bool is_absent;        /* the zone is configured, but has no data */
	struct query query;
};

/* Three steps let a batch overlap its cache misses: read all queries, seek all names, then write
 * all responses. `packet` and the context's data must stay valid until the last step. */
void answer_read(const struct answer_context *ctx, struct span packet,
		 struct dns_request *question);
void answer_seek(const struct dns_request *question);
/* Writes the response into `out` (out_len is at least 1232, or 65535 for TCP). Returns its length,
 * or 0 to send nothing. `from` is the resolver's address. */
size_t answer_write(const struct answer_context *ctx, const struct dns_request *question,
		    const struct addr *from, enum answer_transport transport, uint8_t *out,
		    size_t out_len);
