/* SPDX-License-Identifier: Apache-2.0
 *
 * outcome_windows: each service has an array of judged samples, in a hash table.
 */
#include "edge/outcome/outcome_windows.h"

#include <string.h>

#include "cluster/model/thresholds.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "edge/outcome/suspects.h"

enum { MAX_SAMPLES = 4096, FORGET_S = 7 * 24 * 3600 };

struct window_sample {
	uint32_t second, network, kind, directory;
	uint32_t group; /* of a failure: as from usual_group() */
	enum outcome_class class;
	enum standing standing;
	enum failure_kind failure; /* N_FAILURE_KINDS: it succeeded */
};

struct outcome_window {
	UT_hash_handle hh;
	uint32_t service, last_second;
	struct window_sample *samples; /* owned; the oldest first */
	size_t n, max;
	struct watched_group {
		uint32_t key, until;
		float share; /* the highest of any edge's requests that fail in it; it decays */
	} watched[ERROR_MAX_GROUPS];
	struct client_impact impact;
	struct outcome_totals totals;
	struct usual usual;
	struct suspects suspects;
};

static struct outcome_window *outcome_window_find(struct outcome_windows *windows, uint32_t service)
{
	struct outcome_window *window;

	TABLE_FIND(windows->table, span_of(&service, sizeof(service)), window);
	return window;
}

static struct outcome_window *outcome_window_get(struct outcome_windows *windows, uint32_t service)
{
	struct outcome_window *window = outcome_window_find(windows, service);

	if (window)
		return window;
	window = calloc(1, sizeof(*window));
	if (!window)
		return NULL;
	window->service = service;
	window->last_second = windows->second;
	if (TABLE_ADD(windows->table, span_of(&window->service, sizeof(service)), window))
		return window;
	free(window);
	return NULL;
}

static void outcome_window_append(struct outcome_window *window, const struct window_sample *sample)
{
	if (window->n == window->max) {
		size_t max = MAX(2 * window->max, (size_t)8);
		struct window_sample *more =
			max <= MAX_SAMPLES ? realloc(window->samples, max * sizeof(*more)) : NULL;

		if (!more)
			return;
		window->samples = more;
		window->max = max;
	}
	window->samples[window->n++] = *sample;
}

/* ---- judging a sample ---- */

/* Returns ERROR_MAX_GROUPS if the group is not watched. */
static size_t watched_slot(const struct outcome_window *window, uint32_t key)
{
	for (size_t i = error_slots_begin(key); key && i < error_slots_end(key); i++) {
		if (window->watched[i].key == key)
			return i;
	}
	return ERROR_MAX_GROUPS;
}

static size_t watched_kind(const struct outcome_window *window, uint32_t kind, uint32_t directory)
{
	size_t slot = watched_slot(window, kind);

	return slot < ERROR_MAX_GROUPS ? slot : watched_slot(window, directory);
}

static bool is_stray(const struct outcome_window *window, const struct outcome_sample *sample)
{
	return sample->class == OUTCOME_ORIGIN && sample->result != OUTCOME_ANSWERED &&
	       usual_is_settled(&window->usual.any) && !usual_has_worked(&window->usual, sample) &&
	       watched_kind(window, sample->kind, sample->directory) == ERROR_MAX_GROUPS;
}

/* The 4xx responses of an ignored client are its own, and teach nothing. An edge that was idle must
 * not learn as usual what fails at the edge whose clients it gets. */
static enum usual_verdict judge_sample(struct outcome_window *window,
				       const struct outcome_sample *sample, enum standing standing)
{
	const struct usual_kind *any = &window->usual.any;
	bool is_inherited =
		(sample->result == OUTCOME_REFUSED || sample->result == OUTCOME_ABANDONED) &&
		(any->n_answers < WATCH_S || window->last_second < any->settled_at + WATCH_S) &&
		!usual_has_worked(&window->usual, sample) &&
		watched_kind(window, sample->kind, sample->directory) < ERROR_MAX_GROUPS;

	if (sample->class == OUTCOME_ORIGIN && !is_inherited &&
	    (sample->result != OUTCOME_REFUSED || standing != STANDING_IGNORED))
		return usual_judge(&window->usual, sample, window->last_second + 1);
	return sample->result == OUTCOME_ANSWERED ? USUAL_SUCCESS : USUAL_FAILURE;
}

/* Rollouts compare 4xx responses by their own counters. */
static void add_to_totals(struct outcome_totals *totals, enum failure_kind failure, float weight)
{
	if (weight == 0)
		return;
	totals->n++;
	totals->n_late += failure == FAILURE_LATE;
	totals->n_errors += failure < FAILURE_LATE;
	totals->n_estimated += failure <= FAILURE_LATE ? (double)weight : 0;
}

/* An origin's error counts only if the client gets it, which rescue and stale responses prevent.
 * Whether it is a scanner's shows only in the origin's sample, which has the URL. */
static void add_to_impact(struct outcome_window *window, const struct window_sample *sample,
			  float weight, bool is_unsteered)
{
	window->impact.n_responses += sample->class == OUTCOME_EDGE ? weight : 0;
	if (sample->failure == N_FAILURE_KINDS)
		return;
	struct failure_count *count = &window->impact.failures[sample->failure];

	if (sample->class == OUTCOME_EDGE || sample->failure != FAILURE_ERROR) {
		count->n_failed += weight;
		count->n_recent += weight;
		count->gap_s = sample->second - count->failed_at;
		count->failed_at = sample->second;
	}
	if (!is_unsteered && sample->standing == STANDING_IGNORED)
		count->n_own += weight;
}

static void outcome_window_add(struct outcome_window *window, const struct outcome_sample *sample)
{
	static const enum failure_kind failures[] = {
		[OUTCOME_ANSWERED] = FAILURE_LATE, [OUTCOME_REFUSED] = FAILURE_REFUSED,
		[OUTCOME_STALLED] = FAILURE_LATE,  [OUTCOME_ABANDONED] = FAILURE_LATE,
		[OUTCOME_BROKEN] = FAILURE_BROKEN, [OUTCOME_ERROR] = FAILURE_ERROR,
	};
	uint32_t second = window->last_second;
	bool is_origin = sample->class == OUTCOME_ORIGIN;
	bool is_counted = usual_had_stalled(&window->usual, sample);
	struct window_sample judged = {
		second,
		sample->network,
		sample->kind,
		sample->directory,
		.class = sample->class,
		.standing = suspects_standing(&window->suspects, sample->network,
					      is_stray(window, sample), second),
	};

	if (sample->is_drill_client)
		judged.standing = STANDING_ORDINARY;
	enum usual_verdict verdict = judge_sample(window, sample, judged.standing);
	bool failed = verdict == USUAL_FAILURE;

	judged.failure = failed ? failures[sample->result] : N_FAILURE_KINDS;
	if (is_counted || (sample->result == OUTCOME_STALLED && !failed))
		return; /* the request counts once, by its other sample */
	if (is_origin)
		add_to_totals(&window->totals, judged.failure, sample->weight);
	if ((is_origin && sample->is_unsteered) || verdict == USUAL_DOUBTFUL)
		return;
	if (!sample->is_unsteered)
		suspects_add(&window->suspects, sample->network, failed, second);
	if (judged.failure == FAILURE_REFUSED && judged.standing == STANDING_IGNORED)
		return;
	add_to_impact(window, &judged, sample->weight, sample->is_unsteered);
	judged.failure = sample->is_unsteered ? N_FAILURE_KINDS : judged.failure;
	judged.group = failed ? usual_group(&window->usual, sample) : 0;
	outcome_window_append(window, &judged);
}

void outcome_windows_add(struct outcome_windows *windows, const struct outcome_sample *samples,
			 size_t n)
{
	for (size_t i = 0; i < n; i++) {
		struct outcome_window *window = outcome_window_get(windows, samples[i].service);

		if (!window)
			continue;
		window->last_second = windows->second;
		outcome_window_add(window, &samples[i]);
	}
}

/* ---- the groups to count ---- */

static void watch_group(struct outcome_window *window, uint32_t key, float share, uint32_t second)
{
	struct watched_group *least = &window->watched[error_slots_begin(key)];

	for (size_t i = error_slots_begin(key); i < error_slots_end(key); i++) {
		struct watched_group *slot = &window->watched[i];

		if (key && slot->key == key) {
			*slot = (struct watched_group){ key, second + WATCH_S,
							MAX(share, slot->share) };
			return;
		}
		least = slot->share < least->share ? slot : least;
	}
	if (key && share > least->share)
		*least = (struct watched_group){ key, second + WATCH_S, share };
}

void outcome_windows_watch(struct outcome_windows *windows, const struct error_report *report)
{
	for (size_t i = 0; i < report->n_rows && report->rows[i].all.failures; i++) {
		const struct error_counts *row = &report->rows[i];
		struct outcome_window *window =
			error_counts_ask(row) ? outcome_window_find(windows, row->service) : NULL;

		/* The number of windows bounds what reports of unknown services can allocate. */
		if (!window && error_counts_ask(row) &&
		    TABLE_COUNT(windows->table) < windows->n_services + ERROR_MAX_SERVICES)
			window = outcome_window_get(windows, row->service);

		for (size_t k = 0; window && k < ERROR_MAX_GROUPS; k++) {
			if (row->groups[k].count.failures)
				watch_group(window, row->groups[k].key,
					    (float)row->groups[k].count.failures /
						    (float)row->all.requests,
					    windows->second);
		}
	}
}

static bool sample_is_evidence(const struct window_sample *sample)
{
	return sample->class == OUTCOME_ORIGIN && sample->failure != N_FAILURE_KINDS &&
	       sample->standing != STANDING_IGNORED;
}

/* Takes the groups of a few failures as candidates. Those with many are likely to be among them. */
static void watch_own_failures(struct outcome_window *window, const struct error_counts *counts,
			       uint32_t second)
{
	const struct window_sample *end = window->samples + window->n;
	size_t stride = 1 + (counts->all.failures - counts->ignored.failures) / ERROR_MAX_GROUPS;
	size_t n_seen = second;

	for (const struct window_sample *one = window->samples; one < end; one++) {
		unsigned of_kind = 0, of_network = 0;

		if (!sample_is_evidence(one) || n_seen++ % stride)
			continue;
		for (const struct window_sample *other = window->samples; other < end; other++) {
			if (!sample_is_evidence(other))
				continue;
			of_kind +=
				other->group == one->group && other->standing == STANDING_ORDINARY;
			of_network += other->network == one->network;
		}
		watch_group(window, one->group, (float)of_kind / (float)counts->all.requests,
			    second);
		watch_group(window, one->network, (float)of_network / (float)counts->all.requests,
			    second);
	}
}

/* ---- counting ---- */

static void count_sample(struct error_ratio *count, const struct window_sample *sample)
{
	count->requests++;
	count->failures += sample->failure != N_FAILURE_KINDS;
}

static void count_classes(const struct outcome_window *window, struct error_counts *classes)
{
	for (size_t i = 0; i < window->n; i++) {
		const struct window_sample *sample = &window->samples[i];
		struct error_counts *counts = &classes[sample->class];
		uint64_t bit = UINT64_C(1) << sample->network / 2 % 64;

		count_sample(&counts->all, sample);
		if (sample->standing != STANDING_ORDINARY)
			count_sample(sample->standing == STANDING_SUSPECT ? &counts->suspects
									  : &counts->ignored,
				     sample);
		counts->n_slow += sample->failure == FAILURE_LATE;
		counts->n_refused += sample->failure == FAILURE_REFUSED;
		counts->networks |= bit;
		counts->failed_networks |= sample->failure != N_FAILURE_KINDS ? bit : 0;
	}
}

static void count_groups(const struct outcome_window *window, enum outcome_class class,
			 struct error_counts *counts)
{
	struct error_ratio slots[ERROR_MAX_GROUPS + 1] = { 0 };

	for (size_t i = 0; i < window->n; i++) {
		const struct window_sample *sample = &window->samples[i];

		if (sample->class != class)
			continue;
		count_sample(&slots[watched_slot(window, sample->network)], sample);
		if (sample->standing == STANDING_ORDINARY)
			count_sample(&slots[watched_kind(window, sample->kind, sample->directory)],
				     sample);
	}
	for (size_t i = 0; i < ERROR_MAX_GROUPS; i++) {
		if (slots[i].requests)
			error_counts_add_group(
				counts, (struct error_group){ window->watched[i].key, slots[i] });
	}
}

static double failure_ratio(const struct error_counts *counts)
{
	return (double)counts->all.failures / MAX(counts->all.requests, 1U);
}

bool outcome_windows_count(struct outcome_windows *windows, const char *service,
			   struct error_counts *ret_counts)
{
	struct outcome_window *window = outcome_window_find(windows, error_service_key(service));
	struct error_counts classes[N_OUTCOME_CLASSES] = { 0 };
	bool is_watching = false;

	if (!window)
		return false;
	count_classes(window, classes);
	enum outcome_class class =
		failure_ratio(&classes[OUTCOME_EDGE]) > failure_ratio(&classes[OUTCOME_ORIGIN])
			? OUTCOME_EDGE
			: OUTCOME_ORIGIN;
	struct error_counts *counts = &classes[class];

	if (class == OUTCOME_ORIGIN && error_counts_ask(counts))
		watch_own_failures(window, counts, windows->second);
	for (size_t i = 0; i < ERROR_MAX_GROUPS; i++)
		is_watching |= window->watched[i].key != 0;
	/* Without a row, its load would count as successes. */
	if (!counts->all.failures && !is_watching)
		return false;
	count_groups(window, class, counts);
	counts->service = window->service;
	*ret_counts = *counts;
	return true;
}

enum impact outcome_windows_impact(struct outcome_windows *windows, const char *service,
				   enum failure_kind failure)
{
	const struct outcome_window *window =
		outcome_window_find(windows, error_service_key(service));

	return window ? client_impact_of(&window->impact, failure, windows->second) : IMPACT_NONE;
}

const struct outcome_totals *outcome_windows_totals(struct outcome_windows *windows,
						    const char *service)
{
	const struct outcome_window *window =
		outcome_window_find(windows, error_service_key(service));

	return window ? &window->totals : NULL;
}

struct usual *outcome_windows_usual(struct outcome_windows *windows, const char *service,
				    bool may_add)
{
	struct outcome_window *window = (may_add ? outcome_window_get : outcome_window_find)(
		windows, error_service_key(service));

	return window ? &window->usual : NULL;
}

/* ---- time ---- */

static void outcome_window_free(struct outcome_windows *windows, struct outcome_window *window)
{
	/* The analyzer assumes that a table that is not empty may have no first item. */
	TABLE_DELETE(windows->table, window); /* NOLINT(clang-analyzer-*) */
	free(window->samples);
	free(window);
}

static void outcome_window_advance(struct outcome_window *window, uint32_t second)
{
	size_t n_old = 0;

	while (n_old < window->n && second - window->samples[n_old].second >= ERROR_WINDOW_S)
		n_old++;
	window->n -= n_old;
	if (n_old)
		memmove(window->samples, window->samples + n_old,
			window->n * sizeof(*window->samples));
	if (second - window->last_second == WATCH_S) {
		free(TAKE(window->samples));
		window->max = 0;
	}
	for (size_t i = 0; i < ERROR_MAX_GROUPS; i++) {
		window->watched[i].share *= 1 - 1.0F / EVIDENCE_S;
		if (window->watched[i].until <= second)
			window->watched[i] = (struct watched_group){ 0 };
	}
	client_impact_decay(&window->impact);
}

void outcome_windows_advance(struct outcome_windows *windows)
{
	struct outcome_window *window, *next;

	windows->second++;
	TABLE_FOREACH (windows->table, window, next) {
		outcome_window_advance(window, windows->second);
		if (windows->second - window->last_second >= FORGET_S)
			outcome_window_free(windows, window);
	}
}

void outcome_windows_fini(struct outcome_windows *windows)
{
	struct outcome_window *window, *next;

	TABLE_FOREACH (windows->table, window, next)
		outcome_window_free(windows, window);
}
