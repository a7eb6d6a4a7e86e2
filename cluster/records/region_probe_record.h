/* SPDX-License-Identifier: Apache-2.0
 *
 * region_probe_record: the HTTP requests of a GTM's gossiped probes (RECORD_PROBE_REQUESTS), so
 * that vantage points need no configuration or file. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/arena.h"
#include "core/base/buf.h"

enum {
	PROBE_MAX_STATUSES = 16,
	PROBE_MAX_HOST_BYTES = 253,
	PROBE_MAX_PATH_BYTES = 512,
	PROBE_MAX_BODY_BYTES = 5120, /* that are searched */
	PROBE_MAX_VANTAGE_POINTS = 32,
	PROBE_MIN_MS = 100, /* of interval and timeout */
	PROBE_MAX_MS = 60000,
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
