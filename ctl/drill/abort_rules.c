/* SPDX-License-Identifier: Apache-2.0
 *
 * abort_rules: a sample holds the results received since the last one, so slow failures count.
 */
#include "ctl/drill/abort_rules.h"

#include <stdio.h>

#include "ctl/drill/gtm_status.h"

enum { N_SAMPLES = 5, N_TOO_MANY = 3 };

struct sample {
	const struct record *record;
	struct tally tally;
	double max_p99_ms;
};

__attribute__((format(printf, 2, 3))) static bool because(char *ret_reason, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	vsnprintf(ret_reason, RECORD_REASON_MAX, fmt, args);
	va_end(args);
	return true;
}

static bool visits_fail(const struct sample *sample, char *ret_reason)
{
	const double pct = tally_pct(&sample->tally, sample->tally.n_failed);
	const double max_pct = sample->record->drill->abort.errors;

	return pct > max_pct &&
	       because(ret_reason, "%s of the synthetic requests failed (abort.errors: %g)",
		       words_pct(pct).text, max_pct);
}

static bool visits_are_slow(const struct sample *sample, char *ret_reason)
{
	return sample->tally.p99_ms > sample->max_p99_ms &&
	       because(ret_reason,
		       "the p99 latency is %s, above the limit of %s (abort.p99_factor, "
		       "abort.p99_floor)",
		       words_ms(sample->tally.p99_ms).text, words_ms(sample->max_p99_ms).text);
}

static bool is_the_target(const struct record *record, const char *region)
{
	return span_eq(span_str(region), span_str(record->drill->target.region));
}

static bool region_is_full(const struct sample *sample, char *ret_reason)
{
	const struct record *record = sample->record;
	const char *gtm = string_at(record->plan, "gtm");

	for (size_t i = 0; i < record_n_regions(record); i++) {
		const char *name = record_region_name(record, i);
		const long long pct =
			number_at(sights_region(record->sights, gtm, name), "full_pct");

		if (!is_the_target(record, name) && pct > record->drill->abort.full)
			return because(ret_reason,
				       "%s is at %lld%% utilization (abort.utilization: %u)", name,
				       pct, record->drill->abort.full);
	}
	return false;
}

/* Checks every steered name on every GTM. */
static bool region_is_down(const struct sample *sample, char *ret_reason)
{
	const struct record *record = sample->record;
	const char *gtm;
	json_t *sight;

	JSON_EACH (region, json_object_get(record->plan, "regions")) {
		const char *name = string_at(region, "region");

		if (is_the_target(record, name) || !flag_at(region, "up_after"))
			continue;
		json_object_foreach(record->sights_before, gtm, sight)
		{
			if (number_at(sights_region(record->sights, gtm, name), "names_down") >
			    number_at(sights_region(record->sights_before, gtm, name),
				      "names_down"))
				return because(ret_reason,
					       "%s went down unexpectedly, according to %s", name,
					       gtm);
		}
	}
	return false;
}

static bool is_blind(const struct record *record, int64_t now_ms, char *ret_reason)
{
	const struct drill *drill = record->drill;
	const int64_t since_ms = now_ms - drill->abort.blind_ms;
	const char *who = record->sight_ms <= since_ms ? string_at(record->plan, "gtm") : NULL;

	for (size_t i = 0; !who && i < drill->n_observers; i++) {
		if (record->heard_ms[i] <= since_ms)
			who = drill->observers[i].name;
	}
	return who && because(ret_reason, "no data received from %s (abort.observer_timeout: %s)",
			      who, words_ms((double)drill->abort.blind_ms).text);
}

struct aborts aborts_begin(const struct record *record)
{
	const struct drill_abort *conf = &record->drill->abort;
	const double p99_ms = record_tally(record, record_baseline(record)).p99_ms;

	return (struct aborts){
		.first_entry = record->n_entries,
		.max_p99_ms = MAX(conf->p99_factor * p99_ms, (double)conf->p99_floor_ms),
	};
}

bool aborts_sample(struct aborts *aborts, const struct record *record, int64_t now_ms,
		   char *ret_reason)
{
	/* Causes are checked before their symptoms. */
	static bool (*const conditions[ABORTS_N_CONDITIONS])(const struct sample *, char *) = {
		region_is_down,
		region_is_full,
		visits_fail,
		visits_are_slow,
	};
	const struct window news = { .until_ms = NEVER_MS, .first_entry = aborts->first_entry };
	const struct sample sample = { record, record_tally(record, news), aborts->max_p99_ms };

	aborts->first_entry = record->n_entries;
	for (size_t i = 0; i < ARRAY_LEN(conditions); i++) {
		const bool holds = conditions[i](&sample, ret_reason);

		aborts->held[i] = (aborts->held[i] << 1 | holds) % (1U << N_SAMPLES);
		if (holds && __builtin_popcount(aborts->held[i]) >= N_TOO_MANY)
			return true;
	}
	return is_blind(record, now_ms, ret_reason);
}
