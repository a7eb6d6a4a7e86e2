/* SPDX-License-Identifier: Apache-2.0
 *
 * history_marks: failovers and drills come from the event timeline, and rollouts from the
 * rollout log. Steering logs an event for each name, so a mark that repeats its region's last one
 * is dropped.
 */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/rollout/rollout_log.h"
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
	if (has_text(event, "event", "config.loaded") && !*keeper->gatherer.env->rollout_log)
		history_marks_add(keeper, at_s, "reload", "", "configuration reloaded");
	if (has_text(event, "event", "drill.began")) {
		snprintf(drill, sizeof(drill), "drill: %s of %s", string_at(fields, "fault"),
			 string_at(fields, "target"));
		history_marks_add(keeper, at_s, "drill", "", drill);
	}
}

static void history_marks_rollout(struct history_keeper *keeper, int64_t at_s, const char *text)
{
	const struct history *history = &keeper->history;

	if (history->n_marks == HISTORY_MAX_MARKS && at_s <= history->marks[0].at_s)
		return; /* it has been dropped */
	for (size_t i = 0; i < history->n_marks; i++) {
		if (history->marks[i].at_s == at_s && strcmp(history->marks[i].text, text) == 0)
			return;
	}
	history_marks_add(keeper, (uint32_t)at_s, "rollout", "", text);
}

static void history_marks_rollouts(struct history_keeper *keeper, const struct rollout_log *log)
{
	char text[64];

	for (size_t i = log->n_entries; i-- > 0;) {
		const struct revision *revision = &log->entries[i]->revision;
		const struct rollout_status *status = &log->entries[i]->status;

		if (revision->plan_serial || status->phase == ROLLOUT_CHECKING ||
		    status->phase == ROLLOUT_REFUSED)
			continue;
		snprintf(text, sizeof(text), "rollout of revision %" PRIu32, revision->number);
		history_marks_rollout(keeper, revision->created_s, text);
		snprintf(text, sizeof(text), "revision %" PRIu32 " rolled back", revision->number);
		if (status->phase == ROLLOUT_ROLLED_BACK)
			history_marks_rollout(keeper, status->at_s, text);
	}
	keeper->log_digest = rollout_log_digest(log);
}

void history_marks_update(struct history_keeper *keeper)
{
	const struct rollout_log *log = *keeper->gatherer.env->rollout_log;
	CLEANUP(json_drop)
	json_t *events = timeline_to_json(keeper->events_read_us, TIMELINE_MAX_EVENTS);

	if (log && rollout_log_digest(log) != keeper->log_digest)
		history_marks_rollouts(keeper, log);
	JSON_EACH (event, events) {
		keeper->events_read_us = number_at(event, "at_us");
		history_marks_read(keeper, event);
	}
}
