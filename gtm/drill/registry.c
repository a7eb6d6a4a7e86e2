/* SPDX-License-Identifier: Apache-2.0
 *
 * registry: wall clocks only order updates, and each update is stamped later than its predecessor.
 * Leases use the monotonic clock of their holder.
 */
#include "gtm/drill/registry.h"

#include "core/log/log.h"

#define KV_DRILL(drill)                                                                            \
	kv_str("id", (drill)->texts[DRILL_ID]), kv_str("name", (drill)->texts[DRILL_NAME])

static bool runs(const struct drill *drill, mono_t now)
{
	return !drill->ended_at_ms && mono_before(now, drill->leased_until);
}

struct drill *board_find(struct board *board, const char *id)
{
	for (size_t i = 0; id && i < board->n_drills; i++) {
		if (strcmp(board->drills[i].texts[DRILL_ID], id) == 0)
			return &board->drills[i];
	}
	return NULL;
}

struct drill *board_running(struct board *board, mono_t now)
{
	for (size_t i = 0; i < board->n_drills; i++) {
		if (runs(&board->drills[i], now))
			return &board->drills[i];
	}
	return NULL;
}

/* Inserts in order. A full registry drops the oldest drill, which may be this one. */
static void add(struct board *board, const struct drill *drill)
{
	size_t at = 0;

	while (at < board->n_drills && board->drills[at].began_at_ms >= drill->began_at_ms)
		at++;
	if (at == BOARD_DRILLS)
		return;
	board->n_drills += board->n_drills < BOARD_DRILLS;
	memmove(board->drills + at + 1, board->drills + at,
		(board->n_drills - at - 1) * sizeof(*drill));
	board->drills[at] = *drill;
	if (!drill->ended_at_ms)
		LOG_INFO("drill.began", KV_DRILL(drill), kv_str("owner", drill->texts[DRILL_OWNER]),
			 kv_str("target", drill->texts[DRILL_TARGET]),
			 kv_str("fault", drill->texts[DRILL_FAULT]),
			 kv_str("gtm", drill->texts[DRILL_GTM]));
}

static void extend(struct drill *drill, const char *phase, mono_t now)
{
	drill->leased_until = mono_min(mono_add_ms(now, DRILL_LEASE_MS), drill->ends_at);
	if (!phase || strcmp(phase, drill->texts[DRILL_PHASE]) == 0)
		return;
	drill_text_set(drill->texts[DRILL_PHASE], phase);
	LOG_INFO("drill.phase", KV_DRILL(drill), kv_str("phase", drill->texts[DRILL_PHASE]));
}

bool board_take(struct board *board, const struct drill *drill, int64_t for_ms,
		struct moment moment)
{
	struct drill ours = { .began_at_ms = MAX(moment.wall_ms, board->drills[0].began_at_ms + 1),
			      .is_ours = true,
			      .ends_at = mono_add_ms(moment.now, for_ms) };

	if (board->incident.is_open || board_running(board, moment.now))
		return false;
	memcpy(ours.texts, drill->texts, sizeof(ours.texts));
	extend(&ours, NULL, moment.now);
	add(board, &ours);
	return true;
}

bool drill_renew(struct drill *drill, const char *phase, mono_t now)
{
	if (!drill->is_ours || !runs(drill, now))
		return false;
	extend(drill, phase, now);
	return true;
}

static void set_end(struct drill *drill, const char *outcome, const char *reason, int64_t at_ms)
{
	drill_text_set(drill->texts[DRILL_OUTCOME], outcome);
	drill_text_set(drill->texts[DRILL_REASON], reason);
	if (!drill->ended_at_ms)
		LOG_INFO("drill.ended", KV_DRILL(drill), kv_str("outcome", outcome),
			 kv_str("reason", drill->texts[DRILL_REASON]));
	drill->ended_at_ms = at_ms;
}

void drill_end(struct drill *drill, const char *outcome, const char *reason, struct moment moment)
{
	if (!drill->ended_at_ms)
		set_end(drill, outcome, reason, MAX(moment.wall_ms, drill->began_at_ms));
}

int64_t drill_fault_lease_ms(const struct drill *drill, mono_t now)
{
	if (!drill || !drill->is_ours || !runs(drill, now) ||
	    names_have("restore,verify,report", span_str(drill->texts[DRILL_PHASE])))
		return 0;
	return mono_diff_ms(drill->leased_until, now);
}

/* Of two drills that start at once, one or both end: no GTM waits for the other to yield. */
static const char *why_abort(const struct board *board, const struct drill *ours, mono_t now)
{
	if (!runs(ours, now))
		return mono_before(now, ours->ends_at) ? "its lease was not renewed"
						       : "its maximum duration has ended";
	for (size_t i = 0; i < board->n_drills; i++) {
		if (&board->drills[i] != ours && runs(&board->drills[i], now))
			return "another drill started at the same time";
	}
	return board->incident.is_open ? "an incident was opened" : NULL;
}

void board_review(struct board *board, struct moment moment)
{
	for (struct drill *drill = board->drills; drill < board->drills + board->n_drills;
	     drill++) {
		const char *why = drill->is_ours ? why_abort(board, drill, moment.now) : NULL;

		if (why)
			drill_end(drill, "aborted", why, moment);
	}
}

/* `sender` is NULL unless it is another live GTM. Of two reported ends, the earlier wins. */
static void board_hear_drill(struct board *board, const struct drill *heard, const char *teller,
			     mono_t now)
{
	struct drill *known = board_find(board, heard->texts[DRILL_ID]), news = *heard;

	if (!heard->ended_at_ms && (!teller || strcmp(teller, heard->texts[DRILL_GTM]) != 0))
		return;
	if (!known) {
		news.ends_at = MONO_NEVER;
		extend(&news, NULL, now);
		add(board, &news);
	} else if (!heard->ended_at_ms) {
		if (!known->ended_at_ms && !known->is_ours)
			extend(known, heard->texts[DRILL_PHASE], now);
	} else if (!known->ended_at_ms || heard->ended_at_ms < known->ended_at_ms) {
		drill_text_set(known->texts[DRILL_PHASE], heard->texts[DRILL_PHASE]);
		set_end(known, heard->texts[DRILL_OUTCOME], heard->texts[DRILL_REASON],
			heard->ended_at_ms);
	}
}

static void board_hear_incident(struct board *board, const struct incident *heard)
{
	const struct incident *known = &board->incident;

	if (heard->at_ms < known->at_ms ||
	    (heard->at_ms == known->at_ms && heard->is_open <= known->is_open))
		return;
	if (heard->is_open)
		LOG_WARN("drill.incident_opened", kv_str("reason", heard->reason),
			 kv_str("by", heard->by));
	else if (known->is_open)
		LOG_INFO("drill.incident_closed", kv_str("by", heard->by));
	board->incident = *heard;
}

void board_flag(struct board *board, struct incident incident, struct moment moment)
{
	incident.at_ms = MAX(moment.wall_ms, board->incident.at_ms + 1);
	board_hear_incident(board, &incident);
}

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
