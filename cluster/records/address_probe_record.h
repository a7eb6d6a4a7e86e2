/* SPDX-License-Identifier: Apache-2.0
 *
 * address_probe_record: the gossip record of per-address probes (RECORD_REACH), and the targets
 * that a request implies. A GTM publishes a request. Vantage points expand it with the edges in
 * their own view, so its size does not depend on the number of edges. They publish one result for
 * each target that they probe.
 *
 * A GTM's own copy of its request also has *local* probes, which gossip does not carry. Every GTM
 * sends those itself, and names their results by a hash of the probe. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/arena.h"
#include "core/base/buf.h"

enum {
	REACH_MAX_REGIONS = 64,
	REACH_MAX_CHECKS = 256,
	REACH_MAX_REQUEST_BYTES = 24 * 1024,
	REACH_ARENA_BYTES = 1024 * 1024, /* holds any request once it is read */
	REACH_MAX_RESULTS = 4096,        /* per member */
	REACH_MAX_CHECK_TARGETS = 32768, /* of gossiped checks, and of local ones at edges */
};

/* ---- the request ---- */

struct reach_region {
	const char *name;
	const struct prefix *prefixes; /* an edge's other addresses are never probed */
	size_t n_prefixes;
	const struct addr *static_addresses;
	size_t n_static_addresses;
	bool has_default_static_probe; /* some service here has no explicit probe */
	bool has_standby;              /* not gossiped; see reach_target */
};

struct probe_request;

/* The explicit `probe` of a service or an endpoint. */
struct reach_check {
	const char *service;
	uint16_t port;
	bool is_http; /* the HTTP request is in the GTM's RECORD_PROBE_REQUESTS */
	uint32_t interval_ms, timeout_ms, n_vantage_points;
	uint64_t regions; /* bit i: the request's i-th region */
	/* Not gossiped: */
	bool has_standby;  /* see reach_target */
	uint64_t local_id; /* of a local probe, the same for equal ones; 0: it is gossiped */
	const struct probe_request *http;
	uint32_t fall, rise;
	bool is_inverted;
};

/* The addresses that a steered name has in a region instead of edges. Only its probe tests them. */
struct reach_endpoints {
	size_t region;                /* index in the request */
	const char *service;          /* of one of the checks; NULL: the default probe */
	const struct addr *addresses; /* an empty one stands for a target that does not resolve */
	size_t n_addresses;
	/* Not gossiped: */
	bool is_local, has_standby;
	const struct reach_check *local_check; /* replaces `service` */
	uint64_t name_id;  /* of its service, if that has only endpoints; else 0 */
	uint64_t id;       /* of the one endpoint whose own probe this is; else 0 */
	const char *owner; /* that endpoint, if its probe has a `target` */
	/* For each address: a hash of the host name that resolves to it, or 0. May be NULL. */
	const uint64_t *hosts;
	bool is_pending; /* the first lookup of that `target` has not finished */
};

struct reach_request {
	struct reach_region regions[REACH_MAX_REGIONS];
	size_t n_regions;
	/* For static addresses, and edges that publish no ports. None: the default probe is off. */
	uint16_t default_ports[MAX_PUBLIC_PORTS];
	size_t n_default_ports;
	struct reach_check checks[REACH_MAX_CHECKS];
	size_t n_checks;
	const struct reach_check *local_checks; /* of services */
	size_t n_local_checks;
	const struct reach_endpoints *endpoints;
	size_t n_endpoints;
};

/* The gossiped checks, and then the local ones. */
static inline const struct reach_check *reach_check_at(const struct reach_request *request,
						       size_t i)
{
	return i < request->n_checks ? &request->checks[i]
				     : &request->local_checks[i - request->n_checks];
}

/* Appends to `out`. Errors: -ENOMEM, -EMSGSIZE (over REACH_MAX_REQUEST_BYTES). */
int reach_request_pack(const struct reach_request *request, struct buf *out);
/* The result is in `arena`. NULL: the bytes are empty or invalid, or the arena is full. */
const struct reach_request *reach_request_read(struct span bytes, struct arena *arena);

/* ---- targets ---- */

/* What a target tests. The number is part of its key. */
enum reach_layer {
	LAYER_BASIC = 0,       /* a half-open connect, or a service's explicit probe */
	LAYER_CLEARTEXT = 1,   /* the client probes: a worker's response without TLS, */
	LAYER_TLS = 2,         /* the same with TLS, */
	LAYER_CERTIFICATE = 3, /* the certificate of that handshake, */
	LAYER_QUIC = 4,        /* and Version Negotiation over UDP */
};

struct reach_target {
	uint64_t key;       /* names it in a GTM's state, and in results unless it is local */
	uint64_t local_key; /* names a local probe's results, which targets may share; else 0 */
	uint64_t host_key;  /* as `key`, for all of a host name's addresses of one family; else 0 */
	struct addr addr;   /* with the port */
	size_t region;      /* index in the request */
	const char *region_name;
	const struct view_member *edge;          /* NULL: a static address */
	const struct reach_check *check;         /* NULL: the default probe */
	const struct reach_endpoints *endpoints; /* that it belongs to, or NULL */
	/* Its clients can move to an endpoint that the same probe does not test. */
	bool has_standby;
	bool is_first_port; /* of the default probe at this address */
	bool is_probed; /* false: the edge is dead or draining, or the check's service is down */
	/* Of an HTTP check, although not `is_probed`: no edge of the region sends gossip, so only
	 * the probe can show that it still serves. */
	bool is_silent;
	enum reach_layer layer;
	const char *host; /* of LAYER_TLS and LAYER_CERTIFICATE, in `edge`; NULL: none */
};

/* Calls fn for each target: static addresses and endpoints first, then the edges from the view's
 * member `first` on, wrapping around. A key repeats when edges share an address. Returns false if
 * targets of explicit probes were left out because of REACH_MAX_CHECK_TARGETS. */
typedef void (*reach_target_fn)(const struct reach_target *target, void *arg);
bool reach_targets_each(const struct reach_request *request, const struct view *view, size_t first,
			reach_target_fn fn, void *arg);
/* A 40-bit hash. `service` is NULL for the default probe. */
uint64_t reach_key(const struct addr *addr, const char *service);
/* The same for a client probe. `host` matters only for LAYER_CERTIFICATE. */
uint64_t reach_layer_key(const struct addr *addr, enum reach_layer layer, const char *host);

/* ---- the record ---- */

/* The number is on the wire. */
enum reach_outcome {
	REACH_OK = 0,
	REACH_TIMEOUT = 1,
	REACH_REFUSED = 2,
	REACH_NO_ROUTE = 3,
	REACH_HTTP_FAILED = 4, /* no valid response */
	REACH_BAD_STATUS = 5,
	/* Only for client probes. */
	REACH_STALLED = 6, /* connected, and then timed out */
	REACH_RESET = 7,
	REACH_UNRELIABLE = 8, /* some probes pass, but too many are late */
	REACH_CERT_EXPIRED = 9,
	REACH_CERT_NOT_YET_VALID = 10,
	REACH_CERT_WRONG_NAME = 11,
	REACH_NO_QUIC = 12,
	/* Only for local probes: */
	REACH_BAD_BODY = 13,
	REACH_INVERTED = 14,
	REACH_UNRESOLVED = 15,
	N_REACH_OUTCOMES
};
const char *reach_outcome_text(enum reach_outcome outcome);

static inline bool reach_is_connect_failure(enum reach_outcome outcome)
{
	return outcome == REACH_TIMEOUT || outcome == REACH_REFUSED || outcome == REACH_NO_ROUTE;
}

static inline bool reach_is_timeout(enum reach_outcome outcome)
{
	return outcome == REACH_TIMEOUT || outcome == REACH_STALLED;
}

struct reach_result {
	uint64_t key;
	enum reach_outcome outcome;
	bool has_worked; /* from this vantage point, at some time */
	/* While the target was failing, the same kind of probe passed at another address of the
	 * family. The vantage point's own network is therefore working. */
	bool is_confirmed;
	/* A client probe still passes, but has failed several times of late. An HTTP probe still
	 * fails, but has passed within its last `fall` attempts. */
	bool is_suspect;
};

struct reach_results {
	const struct reach_result *all;
	size_t n;
};

struct reach_record {
	bool has_ipv6;
	struct span request, results;
};

/* The number of results that fit beside a request. */
size_t reach_record_capacity(size_t request_len);
/* Appends to `out`. Results that do not fit beside the request are left out, the last first; the
 * others are sorted in place. Returns the number left out. Errors: -ENOMEM. */
int reach_record_pack(bool has_ipv6, struct span request, struct reach_result *results, size_t n,
		      struct buf *out);
/* The spans are in `arena`. False: the member has no valid record, and so runs no such probes. */
bool reach_record_read(struct span bytes, struct arena *arena, struct reach_record *ret_record);
/* Calls fn for each result of a record. No key repeats: a member has one vote. */
typedef void (*reach_result_fn)(const struct reach_result *result, void *arg);
void reach_results_each(struct span results, reach_result_fn fn, void *arg);
