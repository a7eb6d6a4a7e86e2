/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_request: the gossip record in which a GTM requests HTTP probes of regions
 * (RECORD_PROBE_REQUESTS). Vantage points need no configuration or file. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/arena.h"
#include "core/base/buf.h"

enum {
	ASK_MAX_ADDRESSES = 6,
	ASK_MAX_TARGETS = 64,
	ASK_MAX_STATUSES = 16,
	ASK_MAX_HOST_BYTES = 253,
	ASK_MAX_PATH_BYTES = 512,
	ASK_MAX_VANTAGE_POINTS = 32,
	ASK_MIN_MS = 100, /* of interval and timeout */
	ASK_MAX_MS = 60000,
};

struct ask_target {
	const char *region;
	struct addr addresses[ASK_MAX_ADDRESSES]; /* at least one; port 0 */
	size_t n_addresses;
};

/* The probe of one service, in all its regions. */
struct ask {
	const char *service, *host, *path;
	uint16_t port;
	bool tls, verify;
	struct span ca_pem; /* empty: the system's CAs */
	/* those that pass (core/conf/status_set.h); none: all below 500 */
	const char *const *statuses;
	size_t n_statuses;
	uint32_t interval_ms, timeout_ms, n_vantage_points;
	const struct ask_target *targets[ASK_MAX_TARGETS];
	size_t n_targets;
};

/* True if the text is safe in a URL without escaping. */
bool ask_host_ok(const char *host);
bool ask_path_ok(const char *path);

/* Appends a GTM's record to `out`. Errors: -ENOMEM, -EMSGSIZE. */
int asks_pack(const struct ask *asks, size_t n, struct buf *out);

/* Calls fn for each valid request of a record. Requests live in `arena`, and are skipped if it is
 * full. */
typedef void (*ask_fn)(const struct ask *ask, void *arg);
void asks_read(struct span note, struct arena *arena, ask_fn fn, void *arg);
