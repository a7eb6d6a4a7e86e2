/* SPDX-License-Identifier: Apache-2.0
 *
 * history_marks: failovers and drills come from the event timeline, and rollouts from the members'
 * revisions. Steering logs an event for each name, so a mark that repeats its region's last one is
 * dropped.
 */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/rollout/rollout_record.h"
#include "core/base/json_fields.h"
#include "core/log/event_timeline.h"
#include "daemon/history/history_keeper.h"

#define MOVED_TEXT    "DNS moves clients away"
#define RETURNED_TEXT "DNS sends all clients again"

static const char *history_last_text(const struct history *history, const char *region)
{
	for (size_t i = history->n_marks; i-- > 0;) {
		if (strcmp(history->marks[i].region, region) == 0)
			return history->marks[i].text;
	}
	return "";
}

static void history_marks_add(struct history_keeper *keeper, uint32_t at_s, const char *kind,
			      const char *region, const char *text)
{
	struct history_mark mark = { .at_s = at_s };

	snprintf(mark.kind, sizeof(mark.kind), "%s", kind);
	snprintf(mark.region, sizeof(mark.region), "%s", region);
	snprintf(mark.text, sizeof(mark.text), "%s", text);
	history_mark(&keeper->history, &mark);
	keeper->is_unsaved = true;
}

/* NULL: the event is no failover. */
static const char *failover_text(const json_t *event, const char *last)
{
	const json_t *fields = json_object_get(event, "fields");

	if (has_text(event, "event", "steer.region_down") && !flag_at(fields, "passive"))
		return "removed from DNS";
	if (has_text(event, "event", "steer.region_up") && flag_at(fields, "added"))
		return "added to DNS";
	if (!has_text(event, "event", "steer.admits"))
		return NULL;
	if (number_at(fields, "own_pct") == 100)
		return strcmp(last, MOVED_TEXT) == 0 ? RETURNED_TEXT : NULL;
	return MOVED_TEXT;
}

static void history_marks_read(struct history_keeper *keeper, const json_t *event)
{
	const json_t *fields = json_object_get(event, "fields");
	const char *region = string_at(fields, "region");
	const char *last = history_last_text(&keeper->history, region);
	const char *text = failover_text(event, last);
	uint32_t at_s = (uint32_t)(number_at(event, "at_us") / (MS_PER_S * MS_PER_S));
	char drill[sizeof(keeper->history.marks->text)];

	if (text && strcmp(text, last) != 0)
		history_marks_add(keeper, at_s, "failover", region, text);
	if (has_text(event, "event", "config.loaded") && !keeper->revision)
		history_marks_add(keeper, at_s, "reload", "", "configuration reloaded");
	if (has_text(event, "event", "drill.began")) {
		snprintf(drill, sizeof(drill), "drill: %s of %s", string_at(fields, "fault"),
			 string_at(fields, "target"));
		history_marks_add(keeper, at_s, "drill", "", drill);
	}
}

static void history_marks_revision(struct history_keeper *keeper, const struct view *view,
				   uint32_t now_s)
{
	uint32_t highest = 0;
	char text[64];

	for (size_t i = 0; i < view->n_members; i++) {
		struct rollout_record record;

		if (member_is_known_live(&view->members[i]) &&
		    rollout_record_read(&view->members[i], &record))
			highest = MAX(highest, record.running_number);
	}
	if (!highest || highest == keeper->revision)
		return;
	snprintf(text, sizeof(text),
		 highest > keeper->revision ? "rollout of revision %" PRIu32
					    : "revision %" PRIu32 " rolled back",
		 MAX(highest, keeper->revision));
	if (keeper->revision)
		history_marks_add(keeper, now_s, "rollout", "", text);
	keeper->revision = highest;
}

void history_marks_update(struct history_keeper *keeper, uint32_t now_s)
{
	const struct view *view = *keeper->gatherer.env->view;
	CLEANUP(json_drop)
	json_t *events = timeline_to_json(keeper->events_read_us, TIMELINE_MAX_EVENTS);

	if (view)
		history_marks_revision(keeper, view, now_s);
	JSON_EACH (event, events) {
		keeper->events_read_us = number_at(event, "at_us");
		history_marks_read(keeper, event);
	}
}
