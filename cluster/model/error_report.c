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
enum { SUSPECTS_KEY = INT32_MAX };

uint32_t error_service_key(const char *service)
{
	return (uint32_t)hash_fixed(span_str(service), 0);
}

/* ---- from samples ---- */

enum group_by { BY_NETWORK, BY_PATH, BY_PATTERN };

static uint32_t sample_key(const struct error_sample *sample, enum group_by by)
{
	if (by == BY_NETWORK)
		return sample->is_suspect ? SUSPECTS_KEY : sample->network;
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
		    (samples[i].failed &&
		     sample_key(&samples[i], BY_NETWORK) == counts->worst_network.key))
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
		counts.n_slow += samples[i].is_slow;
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
	       counts->n_slow <= counts->all.failures && counts->load_rps <= MAX_REQUESTS &&
	       !(counts->failed_networks & ~counts->networks);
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

void error_counts_add(struct error_counts *counts, const struct error_counts *more)
{
	struct error_counts sum = *counts;

	sum.load_rps += more->load_rps;
	add_error_ratio(&sum.all, more->all);
	(void)merge_worst_group(&sum.worst_network, more->worst_network);
	add_error_ratio(&sum.other_paths, merge_worst_group(&sum.worst_path, more->worst_path));
	add_error_ratio(&sum.other_paths, more->other_paths);
	sum.n_slow += more->n_slow;
	sum.networks |= more->networks;
	sum.failed_networks |= more->failed_networks;
	if (error_counts_valid(&sum))
		*counts = sum;
}

/* ---- rows ---- */

static struct error_counts take_error_row(struct error_report *report, size_t at)
{
	const struct error_counts row = report->rows[at];

	for (report->n_rows--; at < report->n_rows; at++)
		report->rows[at] = report->rows[at + 1];
	return row;
}

/* Returns `n_rows` if there is no row with the same service and edge. */
static size_t find_error_row(const struct error_report *report, const struct error_counts *like)
{
	size_t at = 0;

	while (at < report->n_rows &&
	       (report->rows[at].service != like->service || report->rows[at].edge != like->edge))
		at++;
	return at;
}

/* A full report drops the row with the fewest failures. */
static void insert_error_row(struct error_report *report, struct error_counts row)
{
	size_t at = find_error_row(report, &row);

	if (at < report->n_rows) {
		const struct error_counts more = row;

		row = take_error_row(report, at);
		error_counts_add(&row, &more);
	} else if (at == ERROR_MAX_SERVICES) {
		report->is_truncated = true;
		if (row.all.failures <= report->rows[at - 1].all.failures)
			return;
		report->n_rows--;
	}
	for (at = report->n_rows++; at > 0 && report->rows[at - 1].all.failures < row.all.failures;
	     at--)
		report->rows[at] = report->rows[at - 1];
	report->rows[at] = row;
}

static size_t count_service_rows(const struct error_report *report, uint32_t service)
{
	size_t n = 0;

	for (size_t i = 0; i < report->n_rows; i++)
		n += report->rows[i].service == service;
	return n;
}

/* Merges the service's edges with the fewest failures, until it has at most `max` rows. */
static void merge_edge_rows(struct error_report *report, uint32_t service, size_t max)
{
	while (count_service_rows(report, service) > max) {
		size_t at = report->n_rows - 1;

		while (at > 0 && (report->rows[at].service != service || !report->rows[at].edge))
			at--;
		struct error_counts row = take_error_row(report, at);
		row.edge = 0;
		insert_error_row(report, row);
	}
}

/* False: no service has two rows. */
static bool merge_any_rows(struct error_report *report)
{
	for (size_t i = report->n_rows; i-- > 0;) {
		size_t n = report->rows[i].edge
				   ? count_service_rows(report, report->rows[i].service)
				   : 0;

		if (n > 1) {
			merge_edge_rows(report, report->rows[i].service, n - 1);
			return true;
		}
	}
	return false;
}

void error_report_shrink(struct error_report *report)
{
	if (report->n_rows && !merge_any_rows(report)) {
		report->n_rows--;
		report->is_truncated = true;
	}
}

void error_report_set_edge(struct error_report *report, uint64_t edge)
{
	while (merge_any_rows(report))
		continue;
	for (size_t i = 0; i < report->n_rows; i++)
		report->rows[i].edge = edge;
}

void error_report_add_row(struct error_report *report, const struct error_counts *counts)
{
	struct error_counts row = *counts;

	if (report->n_rows == ERROR_MAX_SERVICES && !merge_any_rows(report)) {
		error_report_set_edge(report, 0); /* there is room for one row per service */
		row.edge = 0;
	}
	insert_error_row(report, row);
	merge_edge_rows(report, row.service, ERROR_MAX_EDGES + 1);
}

void error_report_add(struct error_report *report, const struct error_report *more)
{
	report->is_present |= more->is_present;
	report->is_truncated |= more->is_truncated;
	for (size_t i = 0; i < more->n_rows; i++)
		error_report_add_row(report, &more->rows[i]);
}
