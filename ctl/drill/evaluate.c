/* SPDX-License-Identifier: Apache-2.0
 *
 * evaluate: traffic is tracked per client, because each caches its own DNS answer. Stamps thus need
 * no averaging window, and are late by at most the 1 s between two requests.
 */
#include "ctl/drill/evaluate.h"

#include <math.h>
#include <stdio.h>

#include "ctl/drill/gtm_status.h"
#include "ctl/drill/objectives.h"

enum {
	MAX_CLIENTS = DRILL_MAX_OBSERVERS * SCRIPT_MAX_CLIENTS,
	BASELINE_MAX_FAILED_PCT = 10,
	STEADY_PCT = 5,
	LAST_VISITS_MS = 1000,
	IN_THE_POST_MS = 2000, /* from the end of one request until the next is reported */
};

bool judge_baseline(struct record *record)
{
	const char *error = json_object_iter_key(json_object_iter(record->errors));
	struct window window = record_baseline(record);
	uint32_t n_at_target = 0;

	for (size_t i = 0; i < record->drill->n_observers; i++) {
		window.observer = &record->drill->observers[i];
		const struct tally tally = record_tally(record, window);

		n_at_target += tally.n_at_target;
		if (tally.n_visits > 0 &&
		    tally_pct(&tally, tally.n_failed) <= BASELINE_MAX_FAILED_PCT)
			continue;
		snprintf(record->inconclusive, sizeof(record->inconclusive),
			 "only %u of %u baseline requests from %s succeeded%s%s; check the URL %s, "
			 "or give another with --url",
			 tally.by_fate[OUTCOME_SERVED], tally.n_visits, window.observer->name,
			 error ? "; the first error: " : "", error ? error : "",
			 record->drill->clients.url);
		return false;
	}
	if (n_at_target > 0 || !plan_targets_edges(record->plan))
		return true;
	snprintf(record->inconclusive, sizeof(record->inconclusive),
		 "no synthetic client uses the target, so the fault cannot be measured; add an "
		 "observer near the target");
	return false;
}

/* Returns NULL if the fault ran in full. A process that was really killed has no history. */
static const char *why_spared(const struct drill *drill, const char *id, const json_t *last)
{
	if (strcmp(string_at(last, "id"), id) != 0)
		return drill->fault.real ? NULL : "the member was restarted or upgraded";
	if (!flag_at(last, "began"))
		return "the fault never started; check that the member can connect to the "
		       "coordinating GTM";
	return drill->fault.real ? "the process did not exit"
				 : json_string_value(json_object_get(last, "cut_short"));
}

void judge_target(struct record *record, const char *id, const json_t *said)
{
	const char *why = why_spared(record->drill, id, json_object_get(said, "last"));

	if (why && !record->inconclusive[0])
		snprintf(record->inconclusive, sizeof(record->inconclusive),
			 "the fault did not run to completion on %s: %s", string_at(said, "member"),
			 why);
}

static size_t client_of(const struct entry *entry)
{
	return (size_t)entry->observer * SCRIPT_MAX_CLIENTS + entry->client;
}

/* Counts each client's last request in the window, or its last successful one. */
static struct tally last_visits(const struct record *record, struct window window, bool only_served)
{
	bool is_counted[MAX_CLIENTS] = { false };
	struct tally tally = { 0 };

	for (size_t i = record->n_entries; i-- > 0;) {
		const struct entry *entry = &record->entries[i];
		const bool is_served = entry->fate == OUTCOME_SERVED;

		if (is_counted[client_of(entry)] || entry->at_ms < window.from_ms ||
		    entry->at_ms >= window.until_ms || (only_served && !is_served))
			continue;
		is_counted[client_of(entry)] = true;
		tally.n_visits++;
		tally.n_failed += !is_served;
		tally.by_region[entry->region] += is_served;
	}
	return tally;
}

bool judge_is_steady(const struct record *record, int64_t now_ms)
{
	const struct window lately = {
		.from_ms = MAX(now_ms - record->drill->clients.timeout_ms - IN_THE_POST_MS,
			       record->stamps_ms[STAMP_RESTORED]),
		.until_ms = NEVER_MS,
	};
	const struct tally before = last_visits(record, record_baseline(record), true);
	const struct tally now = last_visits(record, lately, false);

	for (size_t i = 0; i < ARRAY_LEN(now.by_region); i++) {
		if (now.by_region[i] < before.by_region[i] &&
		    tally_pct(&before, before.by_region[i] - now.by_region[i]) > STEADY_PCT)
			return false;
	}
	return now.n_visits >= before.n_visits && tally_pct(&now, now.n_failed) <= STEADY_PCT &&
	       sights_are_as_before(record);
}

struct way {
	bool was_at_target;
	int64_t last_at_target_ms, moved_ms;
};

/* A client has moved at its first request elsewhere after which it does not return. */
static void follow_clients(const struct record *record, struct way *ways)
{
	const struct window fault = record_fault(record);

	for (size_t i = 0; i < record->n_entries; i++) {
		const struct entry *entry = &record->entries[i];
		struct way *way = &ways[client_of(entry)];

		if (entry->is_at_target && entry->at_ms >= fault.from_ms - MS_PER_S &&
		    entry->at_ms < fault.until_ms)
			*way = (struct way){ true, MAX(way->last_at_target_ms, entry->at_ms),
					     NEVER_MS };
	}
	for (size_t i = 0; i < record->n_entries; i++) {
		const struct entry *entry = &record->entries[i];
		struct way *way = &ways[client_of(entry)];

		if (entry->fate != OUTCOME_DNS && entry->at_ms > way->last_at_target_ms &&
		    entry->at_ms >= fault.from_ms && entry->at_ms < fault.until_ms)
			way->moved_ms = MIN(way->moved_ms, entry->at_ms);
	}
}

static int by_moved(const void *a, const void *b)
{
	const struct way *left = a, *right = b;

	return (left->moved_ms > right->moved_ms) - (left->moved_ms < right->moved_ms);
}

static void stamp_moves(struct record *record)
{
	static const size_t pcts[] = { 50, 90, 95, 99 }; /* as in milestones.def */
	struct way ways[MAX_CLIENTS] = { 0 };
	size_t n = 0;

	follow_clients(record, ways);
	for (size_t i = 0; i < ARRAY_LEN(ways); i++) {
		if (ways[i].was_at_target)
			ways[n++] = ways[i];
	}
	if (n == 0)
		return;
	qsort(ways, n, sizeof(*ways), by_moved);
	record_stamp(record, STAMP_ANSWER, ways[0].moved_ms);
	for (unsigned i = 0; i < ARRAY_LEN(pcts); i++)
		record_stamp(record, STAMP_MOVED_50 + i,
			     ways[percentile_index(n, pcts[i])].moved_ms);
}

void judge_stamps(struct record *record)
{
	int64_t last_error_ms = -1;

	stamp_moves(record);
	for (size_t i = 0; i < record->n_entries; i++) {
		if (record->entries[i].fate != OUTCOME_SERVED)
			last_error_ms = MAX(last_error_ms, record->entries[i].at_ms);
	}
	if (last_error_ms >= record->stamps_ms[STAMP_INJECTED])
		record_stamp(record, STAMP_LAST_ERROR, last_error_ms);
}

double judge_outage_ms(const struct record *record)
{
	const struct window since = { .from_ms = record->stamps_ms[STAMP_INJECTED],
				      .until_ms = NEVER_MS };
	double visits_per_ms = 0;

	for (size_t i = 0; i < record->drill->n_observers; i++)
		visits_per_ms += record->drill->observers[i].clients / 1e3;
	return record_tally(record, since).n_failed / visits_per_ms;
}

static struct words since_fault(const struct record *record, enum stamp stamp)
{
	return words_ms((double)(record->stamps_ms[stamp] - record->stamps_ms[STAMP_INJECTED]));
}

static void explain_decided(struct buf *out, const struct record *record)
{
	const char *gtm;
	json_t *sight;

	if (record->stamps_ms[STAMP_EVIDENCE] == NEVER_MS)
		buf_add_str(out, "; no GTM saw a sign of the fault");
	else
		buf_printf(out, "; a GTM saw the first sign after %s",
			   since_fault(record, STAMP_EVIDENCE).text);
	json_object_foreach(record->sights, gtm, sight)
	{
		if (!json_object_get(record->decided, gtm))
			buf_printf(out, "; %s did not steer away", gtm);
		else
			buf_printf(out, "; %s steered away after %s", gtm,
				   words_ms((double)(number_at(record->decided, gtm) -
						     record->stamps_ms[STAMP_INJECTED]))
					   .text);
	}
}

static void explain_steering(struct buf *out, const struct record *record)
{
	if (record->stamps_ms[STAMP_ALL_DECIDED] == NEVER_MS)
		explain_decided(out, record);
	else
		buf_printf(out, "; all GTMs had steered away after %s, and the TTL is %lld s",
			   since_fault(record, STAMP_ALL_DECIDED).text,
			   number_at(record->plan, "ttl_s"));
}

static void explain_moved(struct buf *out, const struct record *record)
{
	struct window last = record_fault(record);

	last.from_ms = last.until_ms - LAST_VISITS_MS;
	const struct tally tally = record_tally(record, last);
	if (tally.n_at_target)
		buf_printf(
			out,
			"; %u of %u requests in the fault's last second still went to the target",
			tally.n_at_target, tally.n_visits);
	explain_steering(out, record);
}

static void add_failures(struct buf *out, const struct tally *tally, const char *when)
{
	buf_printf(out, "; %u of %u requests failed %s the fault", tally->n_failed, tally->n_visits,
		   when);
	for (enum fate fate = OUTCOME_SERVED + 1; fate < N_OUTCOMES; fate++) {
		if (tally->by_fate[fate])
			buf_printf(out, ", %s: %u", fate_text(fate), tally->by_fate[fate]);
	}
}

static void explain_failures(struct buf *out, const struct record *record)
{
	const struct window recovery = { .from_ms = record->stamps_ms[STAMP_RESTORED],
					 .until_ms = NEVER_MS };
	const struct tally during = record_tally(record, record_fault(record));
	const struct tally after = record_tally(record, recovery);

	add_failures(out, &during, "during");
	if (after.n_failed)
		add_failures(out, &after, "after");
	if (plan_targets_edges(record->plan))
		explain_steering(out, record);
}

static void explain_latency(struct buf *out, const struct record *record)
{
	const struct tally tally = record_tally(record, record_fault(record));

	buf_printf(out, "; %u requests were served, with a p50 of %s; the baseline's p99 was %s",
		   tally.by_fate[OUTCOME_SERVED], words_ms(tally.p50_ms).text,
		   words_ms(record_tally(record, record_baseline(record)).p99_ms).text);
}

/* Names the first GTM that still gives this region fewer clients than before the fault. */
static void explain_admitted(struct buf *out, const struct record *record, const char *region)
{
	const char *gtm;
	json_t *sight;

	json_object_foreach(record->sights, gtm, sight)
	{
		const json_t *now = sights_region(record->sights, gtm, region);

		if (number_at(now, "admits_pct") >=
		    number_at(sights_region(record->sights_before, gtm, region), "admits_pct"))
			continue;
		buf_printf(out, "; %s gave %s only %lld%% of its clients (%s)", gtm, region,
			   number_at(now, "admits_pct"), string_at(now, "why"));
		return;
	}
}

static void explain_recovery(struct buf *out, const struct record *record)
{
	const char *gtm = string_at(record->plan, "gtm");
	json_t *unwell = json_object_get(json_object_get(record->sights, gtm), "unwell");
	const int64_t until_ms = record->end_ms - record->drill->clients.timeout_ms;
	const struct tally before = record_tally(record, record_baseline(record));
	const struct tally last =
		record_tally(record, (struct window){ .from_ms = until_ms - LAST_VISITS_MS,
						      .until_ms = until_ms });
	const char *member;
	json_t *state;

	if (record->stamps_ms[STAMP_BACK] == NEVER_MS)
		buf_add_str(out, "; not all targets confirmed the end of the fault");
	for (size_t i = 0; i < record_n_regions(record); i++)
		explain_admitted(out, record, record_region_name(record, i));
	json_object_foreach(unwell, member, state)
	{
		if (plan_targets(record->plan, member)) {
			buf_printf(out, "; %s was still %s", member, string_at(unwell, member));
			break;
		}
	}
	buf_printf(
		out,
		"; at the end %s of the requests went to the target (baseline: %s) and %s failed",
		words_pct(tally_pct(&last, last.n_at_target)).text,
		words_pct(tally_pct(&before, before.n_at_target)).text,
		words_pct(tally_pct(&last, last.n_failed)).text);
}

static void explain_distance(struct buf *out, const struct record *record, const json_t *objective,
			     const json_t *measures)
{
	const char *measure = string_at(objective, "measure");
	const double over = real_at(measures, measure) - real_at(objective, "wanted");
	const bool is_recovery = strcmp(measure, "recovered_ms") == 0;
	const int64_t *at_ms = record->stamps_ms;

	if (!has_number_at(measures, measure))
		buf_printf(out, "not reached %s %s",
			   is_recovery ? "after waiting for" : "during a fault of",
			   words_ms((double)(is_recovery ? record->end_ms - at_ms[STAMP_RESTORED]
							 : at_ms[STAMP_RESTORED] -
								   at_ms[STAMP_INJECTED]))
				   .text);
	else if (over < 0)
		buf_printf(out, "measured %s, %.2f points under the limit",
			   words_at(measures, measure).text, -over);
	else
		buf_printf(out, "measured %s, %s over the limit", words_at(measures, measure).text,
			   words_ms(over).text);
	if (real_at(objective, "derived_value") > real_at(objective, "wanted"))
		buf_printf(out, "; the cluster's settings allow up to %s",
			   words_ms(real_at(objective, "derived_value")).text);
}

/* Explains a missed objective: its distance from the limit, then the cause. NULL: no memory. */
static json_t *diagnose(const struct record *record, const json_t *objective,
			const json_t *measures)
{
	static const struct {
		const char *measure;
		void (*explain)(struct buf *out, const struct record *record);
	} causes[] = {
		{ "decided_ms", explain_decided },     { "moved_ms", explain_moved },
		{ "errors_end_ms", explain_failures }, { "availability_pct", explain_failures },
		{ "p99_ms", explain_latency },         { "recovered_ms", explain_recovery },
	};
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, COMMAND_MAX_OUTPUT_BYTES);
	if (record->stamps_ms[STAMP_RESTORED] == NEVER_MS)
		return json_string("no fault was injected");
	explain_distance(&text, record, objective, measures);
	for (size_t i = 0; i < ARRAY_LEN(causes); i++) {
		if (strcmp(causes[i].measure, string_at(objective, "measure")) == 0)
			causes[i].explain(&text, record);
	}
	return json_string(buf_text(&text));
}

/* Returns NAN, which meets no objective, if either stamp is unset. */
static double between_ms(const struct record *record, enum stamp from, enum stamp to)
{
	const int64_t *at_ms = record->stamps_ms;

	return at_ms[from] == NEVER_MS || at_ms[to] == NEVER_MS ? NAN
								: (double)(at_ms[to] - at_ms[from]);
}

/* json_real() returns NULL for NAN. */
static json_t *measures_json(const struct record *record)
{
	const struct tally tally = record_tally(record, record_fault(record));
	const uint32_t n_served = tally.by_fate[OUTCOME_SERVED];
	const bool is_clean = tally.n_visits > 0 && record->stamps_ms[STAMP_LAST_ERROR] == NEVER_MS;

	return json_pack(
		"{s:o?, s:o?, s:o?, s:o?, s:o?, s:o?}", "decided_ms",
		json_real(between_ms(record, STAMP_INJECTED, STAMP_ALL_DECIDED)), "moved_ms",
		json_real(between_ms(record, STAMP_INJECTED, STAMP_MOVED_95)), "errors_end_ms",
		json_real(is_clean ? 0 : between_ms(record, STAMP_INJECTED, STAMP_LAST_ERROR)),
		"availability_pct", json_real(tally.n_visits ? tally_pct(&tally, n_served) : NAN),
		"p99_ms", json_real(n_served ? tally.p99_ms : NAN), "recovered_ms",
		json_real(between_ms(record, STAMP_RESTORED, STAMP_STEADY)));
}

static json_t *objectives_json(const struct record *record, const json_t *measures)
{
	json_t *objectives = objectives_list(record->drill, record->plan);

	JSON_EACH (objective, objectives) {
		const char *measure = string_at(objective, "measure");
		const double found = real_at(measures, measure);
		const double wanted = real_at(objective, "wanted");
		const bool is_met = has_number_at(measures, measure) &&
				    (strcmp(measure, "availability_pct") == 0 ? found >= wanted
									      : found <= wanted);

		json_object_set_new(objective, "ok", json_boolean(is_met));
		if (!is_met)
			json_object_set_new(objective, "why",
					    diagnose(record, objective, measures));
	}
	return objectives;
}

static json_t *conclude(json_t *verdict, const char *outcome, const char *reason)
{
	json_object_set_new(verdict, "outcome", json_string(outcome));
	json_set_span(verdict, "reason", span_str(reason));
	return verdict;
}

json_t *judge_verdict(const struct record *record)
{
	json_t *measures = measures_json(record);
	json_t *verdict = json_pack("{s:o, s:o}", "measures", measures, "objectives",
				    objectives_json(record, measures));
	char missed[RECORD_REASON_MAX];

	if (record->aborted[0])
		return conclude(verdict, "aborted", record->aborted);
	if (record->inconclusive[0])
		return conclude(verdict, "inconclusive", record->inconclusive);
	JSON_EACH (objective, json_object_get(verdict, "objectives")) {
		if (flag_at(objective, "ok"))
			continue;
		snprintf(missed, sizeof(missed), "not met: %s: %s", string_at(objective, "text"),
			 string_at(objective, "why"));
		return conclude(verdict, "fail", missed);
	}
	return conclude(verdict, "pass", "all objectives are met");
}
