/* SPDX-License-Identifier: Apache-2.0
 *
 * verdict: compares the measures with the objectives, and explains each one that was missed.
 */
#include "ctl/drill/verdict.h"

#include <stdio.h>

#include "core/base/url_redact.h"
#include "ctl/drill/gtm_decision_tracker.h"
#include "ctl/drill/objective_limits.h"

enum {
	BASELINE_MAX_FAILED_PCT = 10,
	STEADY_PCT = 5,
	LAST_SECOND_MS = 1000,
	REPORT_DELAY_MS = 2000, /* from the end of one request until the next is reported */
};

bool evaluate_baseline(struct record *record)
{
	const char *error = json_object_iter_key(json_object_iter(record->errors));
	struct window window = record_baseline(record);
	uint32_t n_at_target = 0;

	for (size_t i = 0; i < record->drill->n_observers; i++) {
		window.observer = &record->drill->observers[i];
		const struct drill_stats stats = record_stats(record, window);

		n_at_target += record_stats(record, window_of_kind(window, CLIENTS_RECONNECTING))
				       .n_at_target;
		if (stats.n_requests > 0 &&
		    stats_pct(&stats, stats.n_failed) <= BASELINE_MAX_FAILED_PCT)
			continue;
		snprintf(record->inconclusive, sizeof(record->inconclusive),
			 "only %u of %u baseline requests from %s succeeded%s%s; check the URL "
			 "%.300s, "
			 "or give another with --url",
			 stats.by_outcome[OUTCOME_SERVED], stats.n_requests, window.observer->name,
			 error ? "; the first error: " : "", error ? error : "",
			 url_redacted(record->drill->clients.url).text);
		return false;
	}
	if (n_at_target > 0 || !plan_targets_edges(record->plan))
		return true;
	snprintf(record->inconclusive, sizeof(record->inconclusive),
		 "no synthetic client uses the target for new connections, so the fault cannot be "
		 "measured; add clients, or an observer near the target");
	return false;
}

/* Returns NULL if the fault ran in full. A process that was really killed has no history. */
static const char *why_fault_incomplete(const struct drill *drill, const char *id,
					const json_t *last)
{
	if (strcmp(string_at(last, "id"), id) != 0)
		return drill->fault.real ? NULL : "the member was restarted or upgraded";
	if (!flag_at(last, "began"))
		return "the fault never started; check that the member can connect to the "
		       "coordinating GTM";
	return drill->fault.real ? "the process did not exit"
				 : json_string_value(json_object_get(last, "cut_short"));
}

void evaluate_target_fault(struct record *record, const char *id, const json_t *response)
{
	const char *why =
		why_fault_incomplete(record->drill, id, json_object_get(response, "last"));

	if (why && !record->inconclusive[0])
		snprintf(record->inconclusive, sizeof(record->inconclusive),
			 "the fault did not run to completion on %s: %s",
			 string_at(response, "member"), why);
}

/* Counts each client's last request in the window, or its last successful one. */
static struct drill_stats last_requests(const struct record *record, struct window window,
					bool only_served)
{
	bool is_counted[RECORD_MAX_CLIENTS] = { false };
	struct drill_stats stats = { 0 };

	for (size_t i = record->n_entries; i-- > 0;) {
		const struct drill_entry *entry = &record->entries[i];
		const bool is_served = entry->outcome == OUTCOME_SERVED;

		if (is_counted[client_index(entry)] || !window_selects(record, window, entry) ||
		    (only_served && !is_served))
			continue;
		is_counted[client_index(entry)] = true;
		stats.n_requests++;
		stats.n_failed += !is_served;
		stats.by_region[entry->region] += is_served;
	}
	return stats;
}

bool evaluate_recovered(const struct record *record, enum client_kind kind, int64_t now_ms)
{
	const struct window recent = {
		.from_ms = MAX(now_ms - record->drill->clients.timeout_ms - REPORT_DELAY_MS,
			       record->stamps_ms[STAMP_RESTORED]),
		.until_ms = NEVER_MS,
		.kind = kind,
	};
	const struct drill_stats before =
		last_requests(record, window_of_kind(record_baseline(record), kind), true);
	const struct drill_stats now = last_requests(record, recent, false);

	for (size_t i = 0; i < ARRAY_LEN(now.by_region); i++) {
		if (now.by_region[i] < before.by_region[i] &&
		    stats_pct(&before, before.by_region[i] - now.by_region[i]) > STEADY_PCT)
			return false;
	}
	return now.n_requests >= before.n_requests && stats_pct(&now, now.n_failed) <= STEADY_PCT &&
	       gtm_status_recovered(record);
}

static struct human_text since_fault(const struct record *record, enum stamp stamp)
{
	return human_ms((double)(record->stamps_ms[stamp] - record->stamps_ms[STAMP_INJECTED]));
}

static void explain_decided(struct buf *out, const struct record *record)
{
	const char *gtm;
	json_t *status;

	if (record->stamps_ms[STAMP_EVIDENCE] == NEVER_MS)
		buf_add_str(out, "; no GTM saw a sign of the fault");
	else
		buf_printf(out, "; a GTM saw the first sign after %s",
			   since_fault(record, STAMP_EVIDENCE).text);
	json_object_foreach (record->gtms, gtm, status) {
		if (!json_object_get(record->decided, gtm))
			buf_printf(out, "; %s did not steer away", gtm);
		else
			buf_printf(out, "; %s steered away after %s", gtm,
				   human_ms((double)(number_at(record->decided, gtm) -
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
	if (record->recovery_tests.is_over_margin)
		buf_printf(out, "; %d clients returned for %d requests, more than a recovery test",
			   record->recovery_tests.n_clients, record->recovery_tests.n_requests);
}

static void explain_moved(struct buf *out, const struct record *record)
{
	struct window last = window_of_kind(record_fault(record), CLIENTS_RECONNECTING);

	last.from_ms = last.until_ms - LAST_SECOND_MS;
	const struct drill_stats stats = record_stats(record, last);
	if (stats.n_at_target)
		buf_printf(
			out,
			"; %u of %u requests in the fault's last second still went to the target",
			stats.n_at_target, stats.n_requests);
	explain_steering(out, record);
}

static void add_failures(struct buf *out, const struct drill_stats *stats, const char *when)
{
	buf_printf(out, "; %u of %u requests failed %s the fault", stats->n_failed,
		   stats->n_requests, when);
	for (enum request_outcome outcome = OUTCOME_SERVED + 1; outcome < N_OUTCOMES; outcome++) {
		if (stats->by_outcome[outcome])
			buf_printf(out, ", %s: %u", outcome_text(outcome),
				   stats->by_outcome[outcome]);
	}
}

static void explain_failures(struct buf *out, const struct record *record)
{
	const struct window recovery = { .from_ms = record->stamps_ms[STAMP_RESTORED],
					 .until_ms = NEVER_MS };
	const struct drill_stats during = record_stats(record, record_fault(record));
	const struct drill_stats after = record_stats(record, recovery);

	add_failures(out, &during, "during");
	if (after.n_failed)
		add_failures(out, &after, "after");
	if (plan_targets_edges(record->plan))
		explain_steering(out, record);
}

static void explain_latency(struct buf *out, const struct record *record)
{
	const struct drill_stats stats = record_stats(record, record_fault(record));

	buf_printf(out, "; %u requests were served, with a p50 of %s; the baseline's p99 was %s",
		   stats.by_outcome[OUTCOME_SERVED], human_ms(stats.p50_ms).text,
		   human_ms(record_stats(record, record_baseline(record)).p99_ms).text);
}

/* Names the first GTM that still gives this region fewer clients than before the fault. */
static void explain_admitted(struct buf *out, const struct record *record, const char *region)
{
	const char *gtm;
	json_t *status;

	json_object_foreach (record->gtms, gtm, status) {
		const json_t *now = gtm_region(record->gtms, gtm, region);

		if (number_at(now, "admits_pct") >=
		    number_at(gtm_region(record->gtms_before, gtm, region), "admits_pct"))
			continue;
		buf_printf(out, "; %s gave %s only %lld%% of its clients (%s)", gtm, region,
			   number_at(now, "admits_pct"), string_at(now, "why"));
		return;
	}
}

static void explain_recovery(struct buf *out, const struct record *record)
{
	const char *gtm = string_at(record->plan, "gtm");
	json_t *unhealthy = json_object_get(json_object_get(record->gtms, gtm), "unwell");
	const int64_t until_ms = record->end_ms - record->drill->clients.timeout_ms;
	const struct drill_stats before = record_stats(record, record_baseline(record));
	const struct drill_stats last =
		record_stats(record, (struct window){ .from_ms = until_ms - LAST_SECOND_MS,
						      .until_ms = until_ms });
	const char *member;
	json_t *state;

	if (record->stamps_ms[STAMP_BACK] == NEVER_MS)
		buf_add_str(out, "; not all targets confirmed the end of the fault");
	for (size_t i = 0; i < record_n_regions(record); i++)
		explain_admitted(out, record, record_region_name(record, i));
	json_object_foreach (unhealthy, member, state) {
		if (plan_targets(record->plan, member)) {
			buf_printf(out, "; %s was still %s", member, string_at(unhealthy, member));
			break;
		}
	}
	buf_printf(
		out,
		"; at the end %s of the requests went to the target (baseline: %s) and %s failed",
		human_pct(stats_pct(&last, last.n_at_target)).text,
		human_pct(stats_pct(&before, before.n_at_target)).text,
		human_pct(stats_pct(&last, last.n_failed)).text);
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
			   human_ms((double)(is_recovery ? record->end_ms - at_ms[STAMP_RESTORED]
							 : at_ms[STAMP_RESTORED] -
								   at_ms[STAMP_INJECTED]))
				   .text);
	else if (over < 0)
		buf_printf(out, "measured %s, %.2f points under the limit",
			   human_at(measures, measure).text, -over);
	else
		buf_printf(out, "measured %s, %s over the limit", human_at(measures, measure).text,
			   human_ms(over).text);
	if (real_at(objective, "derived_value") > real_at(objective, "wanted"))
		buf_printf(out, "; the cluster's settings allow up to %s",
			   human_ms(real_at(objective, "derived_value")).text);
}

/* Explains a missed objective: its distance from the limit, then the cause. NULL: no memory. */
static json_t *explain_objective(const struct record *record, const json_t *objective,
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
					    explain_objective(record, objective, measures));
	}
	return objectives;
}

static json_t *set_verdict(json_t *verdict, const char *outcome, const char *reason)
{
	json_object_set_new(verdict, "outcome", json_string(outcome));
	json_set_span(verdict, "reason", span_str(reason));
	return verdict;
}

/* A drain must move both kinds of client, whatever its objectives. Returns false if it did. */
static bool explain_drain(struct buf *out, const struct record *record)
{
	const struct client_moves kept = evaluate_moves(record, CLIENTS_KEEP_ALIVE);
	const int64_t *at_ms = record->stamps_ms;

	if (at_ms[STAMP_MOVED_95] == NEVER_MS) {
		buf_printf(out, "not met: reconnecting clients leave the target within %s",
			   since_fault(record, STAMP_RESTORED).text);
		explain_moved(out, record);
		return true;
	}
	if (kept.n > 0 && at_ms[STAMP_KEEP_ALIVE_MOVED] == NEVER_MS)
		buf_printf(out,
			   "not met: keep-alive clients leave the target: %zu of %zu were still "
			   "there after %s",
			   kept.n - kept.n_left, kept.n, since_fault(record, STAMP_RESTORED).text);
	else if (kept.n > 0 && at_ms[STAMP_KEEP_ALIVE_STEADY] == NEVER_MS)
		buf_printf(out, "not met: keep-alive clients return to the baseline within %s",
			   human_ms((double)record->drill->max_return_ms).text);
	else
		return false;
	buf_add_str(out, "; they move only when the edge closes their connections, so check for a "
			 "proxy in front of it");
	return true;
}

json_t *evaluate_verdict(const struct record *record)
{
	json_t *measures = evaluate_measures(record);
	json_t *verdict = json_pack("{s:o, s:o}", "measures", measures, "objectives",
				    objectives_json(record, measures));
	CLEANUP(buf_fini) struct buf missed;

	buf_init(&missed, COMMAND_MAX_OUTPUT_BYTES);
	if (record->aborted[0])
		return set_verdict(verdict, "aborted", record->aborted);
	if (record->inconclusive[0])
		return set_verdict(verdict, "inconclusive", record->inconclusive);
	JSON_EACH (objective, json_object_get(verdict, "objectives")) {
		if (flag_at(objective, "ok"))
			continue;
		buf_printf(&missed, "not met: %s: %s", string_at(objective, "text"),
			   string_at(objective, "why"));
		return set_verdict(verdict, "fail", buf_text(&missed));
	}
	if (record->drill->fault.kind == FAULT_DRAIN && plan_has_keep_alive(record->plan) &&
	    explain_drain(&missed, record))
		return set_verdict(verdict, "fail", buf_text(&missed));
	return set_verdict(verdict, "pass", "all objectives are met");
}
