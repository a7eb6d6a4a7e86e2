/* SPDX-License-Identifier: Apache-2.0
 *
 * abort_rules: a sample holds the results received since the last one, so slow failures count.
 */
#include "ctl/drill/abort_rules.h"

#include <stdio.h>

#include "ctl/drill/gtm_decision_tracker.h"

enum { N_SAMPLES = 5, N_TOO_MANY = 3 };

struct abort_sample {
	const struct record *record;
	struct drill_stats stats;
	double max_p99_ms;
};

__attribute__((format(printf, 2, 3))) static bool set_reason(char *ret_reason, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	vsnprintf(ret_reason, RECORD_REASON_MAX, fmt, args);
	va_end(args);
	return true;
}

static bool errors_too_high(const struct abort_sample *sample, char *ret_reason)
{
	const double pct = stats_pct(&sample->stats, sample->stats.n_failed);
	const double max_pct = sample->record->drill->abort.errors;

	return pct > max_pct &&
	       set_reason(ret_reason, "%s of the synthetic requests failed (abort.errors: %g)",
			  human_pct(pct).text, max_pct);
}

static bool latency_too_high(const struct abort_sample *sample, char *ret_reason)
{
	return sample->stats.p99_ms > sample->max_p99_ms &&
	       set_reason(ret_reason,
			  "the p99 latency is %s, above the limit of %s (abort.p99_factor, "
			  "abort.p99_floor)",
			  human_ms(sample->stats.p99_ms).text, human_ms(sample->max_p99_ms).text);
}

static bool is_drill_region(const struct record *record, const char *region)
{
	return span_eq(span_str(region), span_str(record->drill->target.region));
}

static bool region_is_overloaded(const struct abort_sample *sample, char *ret_reason)
{
	const struct record *record = sample->record;
	const char *gtm = string_at(record->plan, "gtm");

	for (size_t i = 0; i < record_n_regions(record); i++) {
		const char *name = record_region_name(record, i);
		const long long pct = number_at(gtm_region(record->gtms, gtm, name), "full_pct");

		if (!is_drill_region(record, name) && pct > record->drill->abort.utilization)
			return set_reason(ret_reason,
					  "%s is at %lld%% utilization (abort.utilization: %u)",
					  name, pct, record->drill->abort.utilization);
	}
	return false;
}

/* Checks every steered name on every GTM. */
static bool region_is_down(const struct abort_sample *sample, char *ret_reason)
{
	const struct record *record = sample->record;
	const char *gtm;
	json_t *status;

	JSON_EACH (region, json_object_get(record->plan, "regions")) {
		const char *name = string_at(region, "region");

		if (is_drill_region(record, name) || !flag_at(region, "up_after"))
			continue;
		json_object_foreach (record->gtms_before, gtm, status) {
			if (number_at(gtm_region(record->gtms, gtm, name), "names_down") >
			    number_at(gtm_region(record->gtms_before, gtm, name), "names_down"))
				return set_reason(ret_reason,
						  "%s went down unexpectedly, according to %s",
						  name, gtm);
		}
	}
	return false;
}

static bool observer_timed_out(const struct record *record, int64_t now_ms, char *ret_reason)
{
	const struct drill *drill = record->drill;
	const int64_t since_ms = now_ms - drill->abort.blind_ms;
	const char *source =
		record->gtm_seen_ms <= since_ms ? string_at(record->plan, "gtm") : NULL;

	for (size_t i = 0; !source && i < drill->n_observers; i++) {
		if (record->received_ms[i] <= since_ms)
			source = drill->observers[i].name;
	}
	return source &&
	       set_reason(ret_reason, "no data received from %s (abort.observer_timeout: %s)",
			  source, human_ms((double)drill->abort.blind_ms).text);
}

struct abort_rules abort_rules_init(const struct record *record)
{
	const struct drill_abort *conf = &record->drill->abort;
	const double p99_ms = record_stats(record, record_baseline(record)).p99_ms;

	return (struct abort_rules){
		.first_entry = record->n_entries,
		.max_p99_ms = MAX(conf->p99_factor * p99_ms, (double)conf->p99_floor_ms),
	};
}

bool abort_rules_check(struct abort_rules *rules, const struct record *record, int64_t now_ms,
		       char *ret_reason)
{
	/* Causes are checked before their symptoms. */
	static bool (*const conditions[ABORT_N_CONDITIONS])(const struct abort_sample *, char *) = {
		region_is_down,
		region_is_overloaded,
		errors_too_high,
		latency_too_high,
	};
	const struct window recent = { .until_ms = NEVER_MS, .first_entry = rules->first_entry };
	const struct abort_sample sample = { record, record_stats(record, recent),
					     rules->max_p99_ms };

	rules->first_entry = record->n_entries;
	for (size_t i = 0; i < ARRAY_LEN(conditions); i++) {
		const bool is_met = conditions[i](&sample, ret_reason);

		rules->history[i] = (rules->history[i] << 1 | is_met) % (1U << N_SAMPLES);
		if (is_met && __builtin_popcount(rules->history[i]) >= N_TOO_MANY)
			return true;
	}
	return observer_timed_out(record, now_ms, ret_reason);
}
