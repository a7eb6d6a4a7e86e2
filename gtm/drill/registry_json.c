/* SPDX-License-Identifier: Apache-2.0
 *
 * registry_json: a board as text: for the operator, and nearly the same for other GTMs and the
 * disk.
 */
#include "gtm/drill/registry.h"

#define LATEST_MS (INT64_C(1) << 52)

const char *const drill_text_keys[N_DRILL_TEXTS] = { "id",    "name", "owner",   "target", "fault",
						     "phase", "gtm",  "outcome", "reason" };

_Static_assert((BOARD_DRILLS + 1) * (N_DRILL_TEXTS + 2) * (DRILL_TEXT_BYTES + 16) < NOTE_MAX_BYTES,
	       "a board fits a note, since no text has anything that JSON would escape");

void drill_text_set(char *ret_text, const char *text)
{
	size_t len = text ? strnlen(text, DRILL_TEXT_BYTES - 1) : 0;

	while (len > 0 && ((uint8_t)text[len] & 0xc0) == 0x80) /* inside a UTF-8 sequence */
		len--;
	CLEANUP(json_drop) json_t *utf8 = json_stringn(text, len);
	for (size_t i = 0; i < len; i++) {
		uint8_t byte = text[i] == '"' ? '\'' : (uint8_t)text[i];
		bool is_shown =
			byte >= ' ' && byte != '\\' && byte != 0x7f && (utf8 || byte < 0x80);

		ret_text[i] = (char)(is_shown ? byte : '?');
	}
	ret_text[len] = '\0';
}

static json_t *drill_to_json(const struct drill *drill)
{
	json_t *json = json_object();

	for (size_t i = 0; i < (drill->ended_at_ms ? N_DRILL_TEXTS : DRILL_OUTCOME); i++)
		json_object_set_new(json, drill_text_keys[i], json_string(drill->texts[i]));
	json_object_set_new(json, "began_at_ms", json_integer(drill->began_at_ms));
	if (drill->ended_at_ms)
		json_object_set_new(json, "ended_at_ms", json_integer(drill->ended_at_ms));
	return json;
}

static json_t *incident_to_json(const struct incident *incident)
{
	return json_pack("{s:b, s:s, s:s, s:I}", "open", incident->is_open, "reason",
			 incident->reason, "by", incident->by, "at_ms",
			 (json_int_t)incident->at_ms);
}

void board_pack(const struct board *board, struct buf *out)
{
	if (!board->n_drills && !board->incident.at_ms)
		return;
	json_t *drills = json_array();
	for (size_t i = 0; i < board->n_drills; i++) {
		if (board->drills[i].is_ours || board->drills[i].ended_at_ms)
			json_array_append_new(drills, drill_to_json(&board->drills[i]));
	}
	CLEANUP(json_drop)
	json_t *note = json_pack("{s:o, s:o}", "drills", drills, "incident",
				 incident_to_json(&board->incident));
	json_into(out, note);
}

/* A drill that is no longer reported has not ended: this GTM may be the isolated one. */
static json_t *past_to_json(const struct drill *drill)
{
	json_t *json = drill_to_json(drill);

	if (!drill->ended_at_ms)
		json_object_update_new(json,
				       json_pack("{s:s, s:s}", "outcome", "inconclusive", "reason",
						 "its coordinating GTM stopped reporting it"));
	return json;
}

json_t *board_to_json(struct board *board, mono_t now)
{
	const struct drill *running = board_running(board, now);
	json_t *history = json_array(), *drill = running ? drill_to_json(running) : NULL;

	if (running && running->is_ours)
		json_object_set_new(drill, "lease_ms",
				    json_integer(mono_diff_ms(running->leased_until, now)));
	for (size_t i = 0; i < board->n_drills; i++) {
		if (&board->drills[i] != running)
			json_array_append_new(history, past_to_json(&board->drills[i]));
	}
	return json_pack("{s:o?, s:o?, s:o}", "drill", drill, "incident",
			 board->incident.is_open ? incident_to_json(&board->incident) : NULL,
			 "history", history);
}

/* Returns 0 for a missing or invalid time. */
static int64_t time_of(const json_t *json, const char *key)
{
	int64_t at_ms = json_integer_value(json_object_get(json, key));

	return at_ms > 0 && at_ms < LATEST_MS ? at_ms : 0;
}

static void read_text(const json_t *json, const char *key, char *ret_text)
{
	drill_text_set(ret_text, json_string_value(json_object_get(json, key)));
}

/* A non-zero `lost_at_ms` ends the unfinished drills at that time. */
static void hear_note(struct board *board, struct span note, const char *teller, mono_t now,
		      int64_t lost_at_ms)
{
	char wrong[160];
	CLEANUP(json_drop)
	json_t *root = note.len ? json_from(note, NOTE_MAX_BYTES, wrong, sizeof(wrong)) : NULL;
	const json_t *drills = json_object_get(root, "drills"),
		     *flag = json_object_get(root, "incident");
	struct incident incident = { .is_open = json_is_true(json_object_get(flag, "open")),
				     .at_ms = time_of(flag, "at_ms") };

	read_text(flag, "reason", incident.reason);
	read_text(flag, "by", incident.by);
	if (incident.at_ms)
		board_hear_incident(board, &incident);
	for (size_t i = 0; i < BOARD_DRILLS && i < json_array_size(drills); i++) {
		const json_t *json = json_array_get(drills, i);
		struct drill drill = { .began_at_ms = time_of(json, "began_at_ms"),
				       .ended_at_ms = time_of(json, "ended_at_ms") };

		for (size_t k = 0; k < N_DRILL_TEXTS; k++)
			read_text(json, drill_text_keys[k], drill.texts[k]);
		if (!drill.began_at_ms || !drill.texts[DRILL_ID][0])
			continue;
		if (lost_at_ms)
			drill_end(&drill, "aborted",
				  "its coordinating GTM was restarted or upgraded",
				  (struct moment){ now, lost_at_ms });
		board_hear_drill(board, &drill, teller, now);
	}
}

void board_merge(struct board *board, struct span note, const char *teller, mono_t now)
{
	hear_note(board, note, teller, now, 0);
}

void board_recall(struct board *board, struct span note, struct moment moment)
{
	hear_note(board, note, NULL, moment.now, moment.wall_ms);
}
