/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_result: the gossip record of region probe results (RECORD_PROBE_RESULTS). GTMs request
 * probes, a few members in other regions run them, and GTMs count the results. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/buf.h"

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
