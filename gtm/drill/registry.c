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

/* Of two reported ends, the earlier wins. */
void board_hear_drill(struct board *board, const struct drill *heard, const char *teller,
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

void board_hear_incident(struct board *board, const struct incident *heard)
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
