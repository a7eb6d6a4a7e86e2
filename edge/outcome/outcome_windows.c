/* SPDX-License-Identifier: Apache-2.0
 *
 * outcome_windows: each service has an array of samples, in a hash table.
 */
#include "edge/outcome/outcome_windows.h"

#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "edge/outcome/slowdown.h"
#include "edge/outcome/suspects.h"

enum { MAX_SAMPLES = 4096, RECENT_S = 10, FORGET_S = 24 * 3600, PATTERN_BITS = 4096 };

struct outcome_window {
	UT_hash_handle hh;
	uint32_t service, last_second;
	uint32_t ignores_stalls_until; /* a second */
	struct window_sample {
		uint32_t second;
		enum outcome_class class;
		struct error_sample request;
		enum outcome_evidence evidence;
		uint32_t pool;
	} * samples; /* owned; the oldest first */
	size_t n, max;
	/* The last two paths that succeeded and have not failed since. They stand for "other paths"
	 * when the window has none: those may be rare, or served from the cache. */
	struct window_sample successes[2];
	struct client_impact impact;
	struct outcome_totals totals;
	struct slowdown slowdown;
	struct suspects suspects; /* of OUTCOME_ORIGIN */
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
	if (TABLE_ADD(windows->table, span_of(&window->service, sizeof(service)), window))
		return window;
	free(window);
	return NULL;
}

static void track_successes(struct outcome_window *window, const struct window_sample *sample)
{
	struct window_sample *last = window->successes;

	for (size_t i = 0; sample->request.failed && i < ARRAY_LEN(window->successes); i++) {
		if (last[i].request.path == sample->request.path)
			last[i].request.path = 0;
	}
	if (sample->request.failed || !sample->request.path)
		return;
	if (last[0].request.path && last[0].request.path != sample->request.path)
		last[1] = last[0];
	last[0] = *sample;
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

static enum outcome_evidence ignored_evidence(const struct outcome_window *window, uint32_t second)
{
	return second < window->ignores_stalls_until ? OUTCOME_STALL : OUTCOME_AFTER_STALL;
}

static void add_to_totals(struct outcome_totals *totals, const struct outcome_sample *sample,
			  bool is_slow)
{
	bool is_late = is_slow || sample->is_abandoned || sample->evidence == OUTCOME_STALL;

	if (sample->weight == 0 || sample->evidence == OUTCOME_AFTER_STALL)
		return;
	totals->n++;
	totals->n_late += is_late;
	totals->n_errors += sample->request.failed && !is_late;
	if (sample->request.failed || is_late)
		totals->n_estimated += sample->weight;
}

/* Compares a request with the past of its URL and of its client. */
static void judge_origin_request(struct outcome_window *window, const struct outcome_sample *sample,
				 struct error_sample *request)
{
	const struct slowdown_response response = { request->pattern, sample->took_ms,
						    sample->min_slow_ms };
	bool is_known = slowdown_knows(&window->slowdown, request->pattern), is_slow = false;

	if (!request->failed) {
		request->failed = request->is_slow =
			slowdown_add(&window->slowdown, response, window->last_second);
		is_slow =
			request->is_slow || (is_known && slowdown_last_was_slow(&window->slowdown));
	}
	add_to_totals(&window->totals, sample, is_slow);
	if (!sample->is_unsteered &&
	    sample->evidence != ignored_evidence(window, window->last_second))
		request->is_suspect = suspects_add(
			&window->suspects, request,
			slowdown_knows(&window->slowdown, request->pattern), window->last_second);
}

void outcome_windows_add(struct outcome_windows *windows, const struct outcome_sample *samples,
			 size_t n)
{
	for (size_t i = 0; i < n; i++) {
		struct outcome_window *window = outcome_window_get(windows, samples[i].service);
		struct window_sample sample = { windows->second, samples[i].class,
						samples[i].request, samples[i].evidence,
						samples[i].pool };

		if (!window)
			continue;
		window->last_second = windows->second;
		if (sample.class == OUTCOME_ORIGIN)
			judge_origin_request(window, &samples[i], &sample.request);
		if (samples[i].is_unsteered)
			continue;
		/* A URL that was never answered may be a long poll. */
		bool is_abandoned = samples[i].is_abandoned &&
				    slowdown_knows(&window->slowdown, sample.request.pattern);
		if (sample.evidence != OUTCOME_STALL &&
		    (sample.class == OUTCOME_ORIGIN || sample.request.failed))
			client_impact_add(&window->impact, &sample.request, is_abandoned,
					  windows->second);
		track_successes(window, &sample);
		outcome_window_append(window, &sample);
	}
}

/* True if, while requests stall, their pools answer mostly other paths. A hung origin stalls all
 * paths alike. Only the last two seconds count: older responses may precede the hang. */
static bool stalls_are_selective(const struct outcome_window *window, uint32_t second)
{
	uint64_t patterns[PATTERN_BITS / 64] = { 0 }, pools = 0;
	int balance = 0;

	for (size_t i = 0; i < window->n; i++) {
		const struct window_sample *sample = &window->samples[i];
		uint32_t bit = sample->request.pattern % PATTERN_BITS;

		if (sample->evidence != OUTCOME_STALL)
			continue;
		patterns[bit / 64] |= UINT64_C(1) << bit % 64;
		pools |= UINT64_C(1) << sample->pool % 64;
	}
	for (size_t i = 0; pools && i < window->n; i++) {
		const struct window_sample *sample = &window->samples[i];
		uint32_t bit = sample->request.pattern % PATTERN_BITS;

		if (sample->class == OUTCOME_ORIGIN && !sample->request.failed &&
		    sample->evidence == OUTCOME_FINAL && second - sample->second < 2 &&
		    (pools >> sample->pool % 64 & 1))
			balance += patterns[bit / 64] >> bit % 64 & 1 ? -1 : 1;
	}
	return balance > 0;
}

/* When the other clients fail too, the suspects' failures are not their own. */
static bool others_mostly_fail(const struct outcome_window *window, uint32_t second)
{
	unsigned n = 0, n_failed = 0;

	for (size_t i = 0; i < window->n; i++) {
		const struct window_sample *sample = &window->samples[i];

		if (sample->class == OUTCOME_ORIGIN && !sample->request.is_suspect &&
		    sample->evidence != ignored_evidence(window, second)) {
			n++;
			n_failed += sample->request.failed;
		}
	}
	return 2 * n_failed > n;
}

static struct error_counts count_class(const struct outcome_window *window,
				       enum outcome_class class, uint32_t second)
{
	struct error_sample samples[MAX_SAMPLES];
	bool has_suspects = class == OUTCOME_ORIGIN && !others_mostly_fail(window, second) &&
			    suspects_are_few(&window->suspects, second);
	size_t n = 0;

	for (size_t i = 0; i < window->n; i++) {
		if (window->samples[i].class != class ||
		    window->samples[i].evidence == ignored_evidence(window, second))
			continue;
		samples[n] = window->samples[i].request;
		samples[n++].is_suspect &= has_suspects;
	}
	return error_counts_of(samples, n);
}

static double failure_ratio(const struct error_counts *counts)
{
	return (double)counts->all.failures / MAX(counts->all.requests, 1U);
}

bool outcome_windows_count(struct outcome_windows *windows, const char *service,
			   struct error_counts *ret_counts)
{
	struct outcome_window *window = outcome_window_find(windows, error_service_key(service));

	if (!window || !window->n)
		return false;
	if (stalls_are_selective(window, windows->second))
		window->ignores_stalls_until = windows->second + RECENT_S;
	const struct error_counts origin = count_class(window, OUTCOME_ORIGIN, windows->second),
				  edge = count_class(window, OUTCOME_EDGE, windows->second);
	struct error_counts counts = failure_ratio(&edge) > failure_ratio(&origin) ? edge : origin;
	if (!counts.all.failures)
		return false;
	for (size_t i = 0; i < ARRAY_LEN(window->successes) && !counts.other_paths.requests; i++) {
		const struct window_sample *success = &window->successes[i];

		counts.other_paths.requests = success->request.path &&
					      success->request.path != counts.worst_path.key &&
					      windows->second - success->second < RECENT_S;
	}
	counts.service = window->service;
	*ret_counts = counts;
	return true;
}

struct client_impact_verdict outcome_windows_impact(struct outcome_windows *windows,
						    const char *service)
{
	const struct outcome_window *window =
		outcome_window_find(windows, error_service_key(service));

	return window ? client_impact_judge(&window->impact, &window->suspects, windows->second)
		      : (struct client_impact_verdict){ 0 };
}

const struct outcome_totals *outcome_windows_totals(struct outcome_windows *windows,
						    const char *service)
{
	const struct outcome_window *window =
		outcome_window_find(windows, error_service_key(service));

	return window ? &window->totals : NULL;
}

static void outcome_window_free(struct outcome_windows *windows, struct outcome_window *window)
{
	/* The analyzer assumes that a table that is not empty may have no first item. */
	TABLE_DELETE(windows->table, window); /* NOLINT(clang-analyzer-*) */
	free(window->samples);
	free(window);
}

void outcome_windows_advance(struct outcome_windows *windows)
{
	struct outcome_window *window, *next;

	windows->second++;
	TABLE_FOREACH (windows->table, window, next) {
		size_t n_old = 0;

		while (n_old < window->n &&
		       windows->second - window->samples[n_old].second >= ERROR_WINDOW_S)
			n_old++;
		window->n -= n_old;
		if (n_old)
			memmove(window->samples, window->samples + n_old,
				window->n * sizeof(*window->samples));
		if (windows->second - window->last_second == RECENT_S) {
			free(TAKE(window->samples));
			window->max = 0;
		}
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
