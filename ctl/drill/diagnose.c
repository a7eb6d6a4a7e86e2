/* SPDX-License-Identifier: Apache-2.0
 *
 * diagnose: an explanation states how far the measure is from its limit, and then the cause.
 */
#include "ctl/drill/diagnose.h"

#include "ctl/drill/gtm_status.h"

enum { LAST_VISITS_MS = 1000 };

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
	for (enum fate fate = FATE_SERVED + 1; fate < N_FATES; fate++) {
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
		   tally.by_fate[FATE_SERVED], words_ms(tally.p50_ms).text,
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

json_t *diagnose(const struct record *record, const json_t *objective, const json_t *measures)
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
