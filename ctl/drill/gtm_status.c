/* SPDX-License-Identifier: Apache-2.0
 *
 * gtm_status: a GTM decides and swaps its answers in one loop iteration, so a status shows both.
 */
#include "ctl/drill/gtm_status.h"

enum { MAX_EVENTS = 1000, TOLERANCE_PCT = 5 };

/* The transition between two statuses of one GTM. */
struct step {
	struct record *record;
	const char *gtm;
	int64_t at_ms;
	bool is_in_fault;
};

const json_t *sights_region(const json_t *sights, const char *gtm, const char *region)
{
	return json_object_get(json_object_get(json_object_get(sights, gtm), "regions"), region);
}

/* Takes ownership of `text`. */
static void add_event(const struct step *step, const char *subject, json_t *text, const char *why)
{
	CLEANUP(json_drop)
	json_t *event = json_pack("{s:I, s:s, s:s, s:o, s:s*}", "at_ms", (json_int_t)step->at_ms,
				  "gtm", step->gtm, "subject", subject, "text", text, "why", why);

	if (json_array_size(step->record->events) < MAX_EVENTS)
		json_array_append(step->record->events, event);
}

/* Also sets the earlier stamps, because several stages may pass between two polls. */
static void reach(const struct step *step, enum stamp last)
{
	for (enum stamp stamp = STAMP_EVIDENCE; step->is_in_fault && stamp <= last; stamp++)
		record_stamp(step->record, stamp, step->at_ms);
}

static void decide(const struct step *step)
{
	struct record *record = step->record;

	if (!step->is_in_fault || json_object_get(record->decided, step->gtm))
		return;
	json_object_set_new(record->decided, step->gtm, json_integer(step->at_ms));
	reach(step, json_object_size(record->decided) < json_object_size(record->sights)
			    ? STAMP_DECIDED
			    : STAMP_ALL_DECIDED);
}

static void compare_members(const struct step *step, json_t *old, json_t *now)
{
	const char *member;
	json_t *state;

	json_object_foreach(now, member, state)
	{
		const char *word = string_at(now, member);

		if (json_equal(state, json_object_get(old, member)))
			continue;
		add_event(step, member, json_sprintf("is %s", word), NULL);
		if (plan_targets(step->record->plan, member))
			reach(step, strcmp(word, "suspect") == 0 ? STAMP_EVIDENCE : STAMP_QUORUM);
	}
	json_object_foreach(old, member, state)
	{
		if (!json_object_get(now, member))
			add_event(step, member, json_string("is healthy again"), NULL);
	}
}

static bool differs(const json_t *old, const json_t *now, const char *key)
{
	return !json_equal(json_object_get(old, key), json_object_get(now, key));
}

static bool has_fallen(const json_t *old, const json_t *now, const char *key)
{
	return number_at(now, key) < number_at(old, key);
}

static void tell_region(const struct step *step, const char *name, const json_t *old,
			const json_t *now)
{
	const bool is_new = differs(old, now, "up") || differs(old, now, "why");

	if (!flag_at(now, "up")) {
		if (is_new)
			add_event(step, name, json_string("gets no clients"),
				  string_at(now, "why"));
	} else if (is_new || differs(old, now, "admits_pct") || differs(old, now, "edges")) {
		add_event(step, name,
			  json_sprintf("gets %lld%% of its clients, on %lld edge%s",
				       number_at(now, "admits_pct"), number_at(now, "edges"),
				       number_at(now, "edges") == 1 ? "" : "s"),
			  string_at(now, "why"));
	}
}

static void stamp_target(const struct step *step, const json_t *old, const json_t *now)
{
	if (has_fallen(now, old, "eyes_failing"))
		reach(step, number_at(now, "eyes_failing") > number_at(now, "eyes") / 2
				    ? STAMP_QUORUM
				    : STAMP_EVIDENCE);
	/* If the target is a whole region, the loss of one edge is not yet a decision. */
	if (has_fallen(old, now, "admits_pct") ||
	    (!step->record->drill->target.region && has_fallen(old, now, "edges")))
		decide(step);
}

static void compare(const struct step *step, const json_t *old_sight, const json_t *sight)
{
	compare_members(step, json_object_get(old_sight, "unwell"),
			json_object_get(sight, "unwell"));
	JSON_EACH (region, json_object_get(step->record->plan, "regions")) {
		const char *name = string_at(region, "region");
		const json_t *old = json_object_get(json_object_get(old_sight, "regions"), name);
		const json_t *now = json_object_get(json_object_get(sight, "regions"), name);

		if (!old || !now)
			continue;
		tell_region(step, name, old, now);
		if (flag_at(region, "targeted"))
			stamp_target(step, old, now);
	}
}

static void keep_loads(struct record *record, const char *gtm, int64_t now_ms)
{
	CLEANUP(json_drop) json_t *loads = json_array();

	for (size_t i = 0; i < record_n_regions(record); i++) {
		const json_t *region =
			sights_region(record->sights, gtm, record_region_name(record, i));

		json_array_append_new(loads, json_integer(number_at(region, "load_rps")));
	}
	for (int64_t s = (int64_t)json_array_size(record->loads); s <= now_ms / MS_PER_S; s++)
		json_array_append(record->loads, s < now_ms / MS_PER_S ? json_null() : loads);
}

void sights_take(struct record *record, const char *gtm, json_t *sight, int64_t now_ms)
{
	const struct window fault = record_fault(record);
	const struct step step = { record, gtm, now_ms,
				   now_ms >= fault.from_ms && now_ms < fault.until_ms };
	const json_t *old = json_object_get(record->sights, gtm);

	if (old)
		compare(&step, old, sight);
	json_object_set(record->sights, gtm, sight);
	if (now_ms < fault.from_ms)
		json_object_set(record->sights_before, gtm, sight);
	if (strcmp(gtm, string_at(record->plan, "gtm")) == 0) {
		record->sight_ms = now_ms;
		keep_loads(record, gtm, now_ms);
	}
}

static bool gtm_is_as_before(const struct record *record, const char *gtm)
{
	const json_t *was = json_object_get(json_object_get(record->sights_before, gtm), "unwell");
	json_t *unwell = json_object_get(json_object_get(record->sights, gtm), "unwell"), *state;
	const char *member;

	json_object_foreach(unwell, member, state)
	{
		if (plan_targets(record->plan, member) && differs(was, unwell, member))
			return false;
	}
	for (size_t i = 0; i < record_n_regions(record); i++) {
		const char *name = record_region_name(record, i);

		if (real_at(sights_region(record->sights, gtm, name), "admits_pct") +
			    TOLERANCE_PCT <
		    real_at(sights_region(record->sights_before, gtm, name), "admits_pct"))
			return false;
	}
	return true;
}

bool sights_are_as_before(const struct record *record)
{
	const char *gtm;
	json_t *sight;

	json_object_foreach(record->sights, gtm, sight)
	{
		if (!gtm_is_as_before(record, gtm))
			return false;
	}
	return true;
}
