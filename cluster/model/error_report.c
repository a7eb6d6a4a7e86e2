/* SPDX-License-Identifier: Apache-2.0
 *
 * error_report: counts and merges request failures. When two edges name different worst groups, the
 * sum keeps the one with more failures.
 */
#include "cluster/model/error_report.h"

#include <stdlib.h>

#include "core/base/hash.h"
#include "core/base/obj.h"

enum { MAX_REQUESTS = 1 << 30 }; /* so that two rows add up without overflow */

uint32_t error_service_key(const char *service)
{
	return (uint32_t)hash_fixed(span_str(service), 0);
}

/* ---- from samples ---- */

enum group_by { BY_NETWORK, BY_PATH, BY_PATTERN };

static uint32_t sample_key(const struct error_sample *sample, enum group_by by)
{
	if (by == BY_NETWORK)
		return sample->network;
	return by == BY_PATH ? sample->path : sample->pattern;
}

static int compare_sample_keys(const void *a, const void *b, void *by)
{
	uint32_t x = sample_key(a, *(enum group_by *)by), y = sample_key(b, *(enum group_by *)by);

	return (x > y) - (x < y);
}

static struct error_group find_worst_group(struct error_sample *samples, size_t n, enum group_by by)
{
	struct error_group worst = { 0 }, group = { 0 };

	qsort_r(samples, n, sizeof(*samples), compare_sample_keys, &by);
	for (size_t i = 0; i < n; i++) {
		if (sample_key(&samples[i], by) != group.key)
			group = (struct error_group){ .key = sample_key(&samples[i], by) };
		group.count.requests++;
		group.count.failures += samples[i].failed;
		if (group.key == worst.key || group.count.failures > worst.count.failures)
			worst = group;
	}
	return worst;
}

/* True: the failures are confined to the worst path. */
static bool count_paths(struct error_sample *samples, size_t n, enum group_by by,
			struct error_counts *counts)
{
	const struct error_ratio *worst = &counts->worst_path.count;
	struct error_ratio *others = &counts->other_paths;

	counts->worst_path = find_worst_group(samples, n, by);
	*others = (struct error_ratio){ 0 };
	for (size_t i = 0; i < n; i++) {
		if (!samples[i].path || sample_key(&samples[i], by) == counts->worst_path.key ||
		    (samples[i].failed && samples[i].network == counts->worst_network.key))
			continue;
		others->requests++;
		others->failures += samples[i].failed;
	}
	return error_is_one_path((double)worst->failures / MAX(worst->requests, 1U),
				 others->requests, others->failures);
}

struct error_counts error_counts_of(struct error_sample *samples, size_t n)
{
	struct error_counts counts = { .all.requests = (uint32_t)n };

	for (size_t i = 0; i < n; i++) {
		uint64_t bit = UINT64_C(1) << samples[i].network % 64;

		counts.all.failures += samples[i].failed;
		counts.networks |= bit;
		counts.failed_networks |= samples[i].failed ? bit : 0;
	}
	if (!counts.all.failures)
		return counts;
	counts.worst_network = find_worst_group(samples, n, BY_NETWORK);

	/* /orders/1 and /orders/2 count as one path if that accounts for more of the failures. */
	struct error_counts by_pattern = counts;
	(void)count_paths(samples, n, BY_PATH, &counts);
	return counts.other_paths.failures && count_paths(samples, n, BY_PATTERN, &by_pattern)
		       ? by_pattern
		       : counts;
}

static bool is_subset_count(struct error_ratio part, struct error_ratio all)
{
	return part.failures <= part.requests && part.requests <= all.requests &&
	       part.failures <= all.failures;
}

bool error_counts_valid(const struct error_counts *counts)
{
	const struct error_ratio max = { MAX_REQUESTS, MAX_REQUESTS };

	return is_subset_count(counts->all, max) && is_subset_count(counts->other_paths, max) &&
	       is_subset_count(counts->worst_network.count, counts->all) &&
	       is_subset_count(counts->worst_path.count, counts->all) &&
	       counts->load_rps <= MAX_REQUESTS && !(counts->failed_networks & ~counts->networks);
}

/* ---- sums ---- */

static void add_error_ratio(struct error_ratio *sum, struct error_ratio more)
{
	sum->requests += more.requests;
	sum->failures += more.failures;
}

/* Returns the counts of the group that is no longer the worst. */
static struct error_ratio merge_worst_group(struct error_group *worst, struct error_group more)
{
	struct error_ratio lesser = { 0 };

	if (worst->key == more.key) {
		add_error_ratio(&worst->count, more.count);
	} else if (more.count.failures > worst->count.failures) {
		lesser = worst->count;
		*worst = more;
	} else {
		lesser = more.count;
	}
	return lesser;
}

static void add_error_counts(struct error_counts *counts, const struct error_counts *more)
{
	struct error_counts sum = *counts;

	sum.load_rps += more->load_rps;
	add_error_ratio(&sum.all, more->all);
	(void)merge_worst_group(&sum.worst_network, more->worst_network);
	add_error_ratio(&sum.other_paths, merge_worst_group(&sum.worst_path, more->worst_path));
	add_error_ratio(&sum.other_paths, more->other_paths);
	sum.networks |= more->networks;
	sum.failed_networks |= more->failed_networks;
	if (error_counts_valid(&sum))
		*counts = sum;
}

const struct error_counts *error_report_find(const struct error_report *report, uint32_t service)
{
	for (size_t i = 0; i < report->n_rows; i++) {
		if (report->rows[i].service == service)
			return &report->rows[i];
	}
	return NULL;
}

void error_report_add_row(struct error_report *report, const struct error_counts *counts)
{
	const struct error_counts *found = error_report_find(report, counts->service);
	struct error_counts row = found ? *found : *counts;
	size_t at = ERROR_MAX_SERVICES - 1;

	if (found) {
		add_error_counts(&row, counts);
		at = (size_t)(found - report->rows);
	} else if (report->n_rows < ERROR_MAX_SERVICES) {
		at = report->n_rows++;
	} else {
		report->is_truncated = true;
		if (row.all.failures <= report->rows[at].all.failures)
			return;
	}
	for (; at > 0 && report->rows[at - 1].all.failures < row.all.failures; at--)
		report->rows[at] = report->rows[at - 1];
	report->rows[at] = row;
}

void error_report_add(struct error_report *report, const struct error_report *more)
{
	report->is_present |= more->is_present;
	report->is_truncated |= more->is_truncated;
	for (size_t i = 0; i < more->n_rows; i++)
		error_report_add_row(report, &more->rows[i]);
}
