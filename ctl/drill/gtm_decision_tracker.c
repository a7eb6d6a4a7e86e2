/* SPDX-License-Identifier: Apache-2.0
 *
 * gtm_decision_tracker: a GTM decides and swaps its answers in one loop iteration, so a status
 * shows both.
 */
#include "ctl/drill/gtm_decision_tracker.h"

enum { MAX_EVENTS = 1000, TOLERANCE_PCT = 5 };

/* The transition between two statuses of one GTM. */
struct status_change {
	struct record *record;
	const char *gtm;
	int64_t at_ms;
	bool is_in_fault;
};

const json_t *gtm_region(const json_t *gtms, const char *gtm, const char *region)
{
	return json_object_get(json_object_get(json_object_get(gtms, gtm), "regions"), region);
}

/* Takes ownership of `text`. */
static void add_gtm_event(const struct status_change *change, const char *subject, json_t *text,
			  const char *why)
{
	CLEANUP(json_drop)
	json_t *event = json_pack("{s:I, s:s, s:s, s:o, s:s*}", "at_ms", (json_int_t)change->at_ms,
				  "gtm", change->gtm, "subject", subject, "text", text, "why", why);

	if (json_array_size(change->record->events) < MAX_EVENTS)
		json_array_append(change->record->events, event);
}

/* Also sets the earlier stamps, because several stages may pass between two polls. */
static void stamp_up_to(const struct status_change *change, enum stamp last)
{
	for (enum stamp stamp = STAMP_EVIDENCE; change->is_in_fault && stamp <= last; stamp++)
		record_stamp(change->record, stamp, change->at_ms);
}

static void stamp_decision(const struct status_change *change)
{
	struct record *record = change->record;

	if (!change->is_in_fault || json_object_get(record->decided, change->gtm))
		return;
	json_object_set_new(record->decided, change->gtm, json_integer(change->at_ms));
	stamp_up_to(change, json_object_size(record->decided) < json_object_size(record->gtms)
				    ? STAMP_DECIDED
				    : STAMP_ALL_DECIDED);
}

static void diff_member_states(const struct status_change *change, json_t *old, json_t *now)
{
	const char *member;
	json_t *state;

	json_object_foreach (now, member, state) {
		const char *state_name = string_at(now, member);

		if (json_equal(state, json_object_get(old, member)))
			continue;
		add_gtm_event(change, member, json_sprintf("is %s", state_name), NULL);
		if (plan_targets(change->record->plan, member))
			stamp_up_to(change, strcmp(state_name, "suspect") == 0 ? STAMP_EVIDENCE
									       : STAMP_QUORUM);
	}
	json_object_foreach (old, member, state) {
		if (!json_object_get(now, member))
			add_gtm_event(change, member, json_string("is healthy again"), NULL);
	}
}

static bool key_differs(const json_t *old, const json_t *now, const char *key)
{
	return !json_equal(json_object_get(old, key), json_object_get(now, key));
}

static bool has_fallen(const json_t *old, const json_t *now, const char *key)
{
	return number_at(now, key) < number_at(old, key);
}

static void add_region_event(const struct status_change *change, const char *name,
			     const json_t *old, const json_t *now)
{
	const bool is_new = key_differs(old, now, "up") || key_differs(old, now, "why");

	if (!flag_at(now, "up")) {
		if (is_new)
			add_gtm_event(change, name, json_string("gets no clients"),
				      string_at(now, "why"));
	} else if (is_new || key_differs(old, now, "admits_pct") ||
		   key_differs(old, now, "edges")) {
		add_gtm_event(change, name,
			      json_sprintf("gets %lld%% of its clients, on %lld edge%s",
					   number_at(now, "admits_pct"), number_at(now, "edges"),
					   number_at(now, "edges") == 1 ? "" : "s"),
			      string_at(now, "why"));
	}
}

static void stamp_target(const struct status_change *change, const json_t *old, const json_t *now)
{
	if (has_fallen(now, old, "eyes_failing"))
		stamp_up_to(change, number_at(now, "eyes_failing") > number_at(now, "eyes") / 2
					    ? STAMP_QUORUM
					    : STAMP_EVIDENCE);
	/* If the target is a whole region, the loss of one edge is not yet a decision. */
	if (has_fallen(old, now, "admits_pct") ||
	    (!change->record->drill->target.region && has_fallen(old, now, "edges")))
		stamp_decision(change);
}

static void compare_gtm_status(const struct status_change *change, const json_t *old_status,
			       const json_t *status)
{
	diff_member_states(change, json_object_get(old_status, "unwell"),
			   json_object_get(status, "unwell"));
	JSON_EACH (region, json_object_get(change->record->plan, "regions")) {
		const char *name = string_at(region, "region");
		const json_t *old = json_object_get(json_object_get(old_status, "regions"), name);
		const json_t *now = json_object_get(json_object_get(status, "regions"), name);

		if (!old || !now)
			continue;
		add_region_event(change, name, old, now);
		if (flag_at(region, "targeted"))
			stamp_target(change, old, now);
	}
}

static void store_region_loads(struct record *record, const char *gtm, int64_t now_ms)
{
	CLEANUP(json_drop) json_t *loads = json_array();

	for (size_t i = 0; i < record_n_regions(record); i++) {
		const json_t *region = gtm_region(record->gtms, gtm, record_region_name(record, i));

		json_array_append_new(loads, json_integer(number_at(region, "load_rps")));
	}
	for (int64_t s = (int64_t)json_array_size(record->loads); s <= now_ms / MS_PER_S; s++)
		json_array_append(record->loads, s < now_ms / MS_PER_S ? json_null() : loads);
}

void gtm_status_update(struct record *record, const char *gtm, json_t *status, int64_t now_ms)
{
	const struct window fault = record_fault(record);
	const struct status_change change = { record, gtm, now_ms,
					      now_ms >= fault.from_ms && now_ms < fault.until_ms };
	const json_t *old = json_object_get(record->gtms, gtm);

	if (old)
		compare_gtm_status(&change, old, status);
	json_object_set(record->gtms, gtm, status);
	if (now_ms < fault.from_ms)
		json_object_set(record->gtms_before, gtm, status);
	if (strcmp(gtm, string_at(record->plan, "gtm")) == 0) {
		record->gtm_seen_ms = now_ms;
		store_region_loads(record, gtm, now_ms);
	}
}

static bool gtm_has_recovered(const struct record *record, const char *gtm)
{
	const json_t *was = json_object_get(json_object_get(record->gtms_before, gtm), "unwell");
	json_t *unhealthy = json_object_get(json_object_get(record->gtms, gtm), "unwell"), *state;
	const char *member;

	json_object_foreach (unhealthy, member, state) {
		if (plan_targets(record->plan, member) && key_differs(was, unhealthy, member))
			return false;
	}
	for (size_t i = 0; i < record_n_regions(record); i++) {
		const char *name = record_region_name(record, i);

		if (real_at(gtm_region(record->gtms, gtm, name), "admits_pct") + TOLERANCE_PCT <
		    real_at(gtm_region(record->gtms_before, gtm, name), "admits_pct"))
			return false;
	}
	return true;
}

bool gtm_status_recovered(const struct record *record)
{
	const char *gtm;
	json_t *status;

	json_object_foreach (record->gtms, gtm, status) {
		if (!gtm_has_recovered(record, gtm))
			return false;
	}
	return true;
}
