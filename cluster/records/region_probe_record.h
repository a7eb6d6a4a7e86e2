/* SPDX-License-Identifier: Apache-2.0
 *
 * region_probe_record: the gossip records of HTTP probes of regions. GTMs request probes
 * (RECORD_PROBE_REQUESTS), a few members in other regions run them, and GTMs count the results
 * (RECORD_PROBE_RESULTS). Vantage points need no configuration or file. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/arena.h"
#include "core/base/buf.h"

enum {
	PROBE_MAX_ADDRESSES = 6,
	PROBE_MAX_TARGETS = 64,
	PROBE_MAX_STATUSES = 16,
	PROBE_MAX_HOST_BYTES = 253,
	PROBE_MAX_PATH_BYTES = 512,
	PROBE_MAX_BODY_BYTES = 5120, /* that are searched */
	PROBE_MAX_VANTAGE_POINTS = 32,
	PROBE_MIN_MS = 100, /* of interval and timeout */
	PROBE_MAX_MS = 60000,
};

struct probe_target {
	const char *region;
	struct addr addresses[PROBE_MAX_ADDRESSES]; /* at least one; port 0 */
	size_t n_addresses;
};

/* The probe of one service, in all its regions. */
struct probe_request {
	const char *service, *host, *path;
	const char *body;           /* must occur in the response, or NULL; only for local probes */
	const char *const *headers; /* "Name: value", which may be secret; likewise */
	size_t n_headers;
	uint16_t port;
	bool tls, verify;
	struct span ca_pem; /* empty: the system's CAs */
	/* those that pass (core/conf/status_set.h); none: 200 to 399 */
	const char *const *statuses;
	size_t n_statuses;
	uint32_t interval_ms, timeout_ms, n_vantage_points;
	const struct probe_target *targets[PROBE_MAX_TARGETS];
	size_t n_targets;
};

/* True if the text is safe in a URL without escaping. */
bool probe_host_ok(const char *host);
bool probe_path_ok(const char *path);

/* Appends a GTM's record to `out`. Errors: -ENOMEM, -EMSGSIZE. */
int probe_requests_pack(const struct probe_request *requests, size_t n, struct buf *out);

/* Calls fn for each valid request of a record. Requests live in `arena`, and are skipped if it is
 * full. */
typedef void (*probe_request_fn)(const struct probe_request *request, void *arg);
void probe_requests_read(struct span record, struct arena *arena, probe_request_fn fn, void *arg);

/* ---- results ---- */

enum { PROBE_MAX_FAILED = 3 };

struct probe_result {
	const char *service, *region;
	uint32_t n_failed; /* consecutive failures, at most PROBE_MAX_FAILED; 0: passing */
};

/* Appends a member's record to `out`. Errors: -ENOMEM, -EMSGSIZE. */
int probe_results_pack(const struct probe_result *results, size_t n, struct buf *out);

/* Calls fn for each result; an invalid record has none. Duplicates of a service and region are
 * dropped, so a member has one vote. The strings are valid during the call. */
typedef void (*probe_result_fn)(const struct probe_result *result, void *arg);
void probe_results_read(struct span record, probe_result_fn fn, void *arg);
