/* SPDX-License-Identifier: Apache-2.0
 *
 * events_apply: passes each issuer's events to the handler in order, and fetches missing ones. If
 * no member has them, or the issuer lost its log, the whole cache is revalidated. That covers all
 * earlier events, so only the newest one still has to be applied.
 */
#include "cluster/events/events_priv.h"

enum { WANT_FIRST_MS = 20 /* datagrams may be reordered */ };

/* ---- dispatch ---- */

static void todo_add(struct events *events, const struct events_todo *todo)
{
	MUST(events->n_todo < MAX_TODO);
	events->todo[events->n_todo++] = *todo;
}

/* The last slot is reserved for a revalidation without an event. */
static bool has_room(const struct events *events)
{
	return events->n_todo + 1 < MAX_TODO;
}

static void give(struct events *events, struct owner *owner, struct kept_event *kept,
		 enum events_doubt doubt)
{
	const struct events_todo todo = { .doubt = doubt,
					  .event = &kept->said,
					  .after = owner->given,
					  .token = TAKE(kept->token) };

	todo_add(events, &todo);
	owner->given = kept->said.number;
	owner->reached = MAX(owner->reached, owner->given);
	owner->behind_since = MONO_NEVER;
	owner->n_ahead++;
}

/* No local event is skipped, because a caller may be waiting for it. */
static void give_doubted(struct events *events, struct owner *owner, struct kept_event *next,
			 enum events_doubt doubt)
{
	bool is_ours = owner == &events->owners[0];

	give(events, owner, is_ours ? next : event_log_newest(&owner->log), doubt);
}

static void give_due(struct events *events, struct owner *owner)
{
	struct kept_event *next;

	while (has_room(events) && owner->n_ahead < MAX_AHEAD &&
	       (next = event_log_behind(&owner->log, owner->given))) {
		if (next->said.after == owner->given)
			give(events, owner, next, EVENTS_SURE);
		else if (next->said.after < owner->given)
			give_doubted(events, owner, next, EVENTS_UNPROVEN);
		else if (next->said.after <= owner->lost)
			give_doubted(events, owner, next, EVENTS_BEHIND);
		else
			return;
	}
}

/* ---- gaps ---- */

/* Sets *ret_next to the first event after the gap, if there is one. */
static bool is_behind(struct owner *owner, const struct kept_event **ret_next)
{
	const struct kept_event *next;

	while ((next = event_log_behind(&owner->log, owner->reached)) &&
	       next->said.after <= owner->reached)
		owner->reached = next->said.number;
	*ret_next = next;
	return next || owner->told > owner->reached;
}

static void doubt(struct events *events, enum events_doubt why)
{
	events->doubt = why;
	events->doubt_at = events->now;
}

/* An advertised event that no peer can supply may have purged anything. */
static void lose(struct events *events, struct owner *owner, const struct kept_event *next)
{
	if (next) {
		owner->lost = MAX(owner->lost, next->said.after);
		return;
	}
	if (owner->told > owner->settled)
		doubt(events, EVENTS_BEHIND);
	owner->settled = owner->told; /* the position still needs the event */
}

/* Rotates between the issuer, the peer that advertised the event, and a random peer. */
static const struct peer *whom_to_ask(struct events *events, const struct owner *owner)
{
	const struct peer *peer = NULL;

	if (owner->n_wants % 3 < 2)
		peer = events_peer(events, owner->n_wants % 3 ? &owner->teller : &owner->id);
	return is_at_hand(peer) ? peer : events_draw(events, NULL);
}

static void want(struct events *events, struct owner *owner)
{
	const struct peer *peer = whom_to_ask(events, owner);

	bool settled = owner->told <= owner->settled;

	owner->n_wants++;
	owner->want_at =
		mono_add_ms(events->now, (int64_t)events->conf->want_ms * (settled ? 8 : 1));
	if (peer)
		talk_want(events, peer, owner);
}

static mono_t look_for_missing(struct events *events, struct owner *owner)
{
	const struct kept_event *next;

	if (!is_behind(owner, &next)) {
		owner->behind_since = MONO_NEVER;
		return MONO_NEVER;
	}
	if (owner->behind_since.ns == MONO_NEVER.ns) {
		owner->behind_since = events->now;
		owner->want_at = mono_add_ms(events->now, WANT_FIRST_MS);
		owner->n_wants = 0;
	}
	mono_t until = mono_add_ms(owner->behind_since, events->conf->patience_ms);
	if (is_due(events, until)) {
		lose(events, owner, next);
		give_due(events, owner);
		owner->behind_since = MONO_NEVER;
		return mono_add_ms(events->now, 1);
	}
	if (is_due(events, owner->want_at))
		want(events, owner);
	return mono_min(until, owner->want_at);
}

/* ---- step ---- */

mono_t do_watch(struct events *events)
{
	uint32_t strict_ms = events->conf->strict_ms;

	if (!strict_ms || (!events->has_far && !events->told_of_far))
		return MONO_NEVER;
	events->sure_at = mono_max(events->sure_at, events->heard_far_at);
	if (is_due(events, mono_add_ms(events->sure_at, strict_ms))) {
		doubt(events, EVENTS_ISOLATED);
		events->sure_at = events->now; /* repeats every strict_ms */
	}
	return mono_add_ms(events->sure_at, strict_ms);
}

static mono_t give_doubt(struct events *events)
{
	const struct events_todo todo = { .doubt = events->doubt };

	if (events->doubt == EVENTS_SURE)
		return MONO_NEVER;
	if (is_due(events, events->doubt_at)) {
		todo_add(events, &todo);
		events->doubt_at = MONO_NEVER; /* until the handler reports the result */
	}
	return events->doubt_at;
}

static mono_t run_owner(struct events *events, struct owner *owner)
{
	if (!is_due(events, owner->retry_at))
		return owner->retry_at;
	give_due(events, owner);
	return look_for_missing(events, owner);
}

mono_t do_run(struct events *events)
{
	mono_t next_at = MONO_NEVER;

	for (size_t i = 0; i < events->n_owners; i++)
		next_at = mono_min(next_at, run_owner(events, &events->owners[i]));
	if (!has_room(events))
		next_at = mono_add_ms(events->now, 1);
	return mono_min(next_at, give_doubt(events));
}

void do_done(struct events *events, const struct events_event *event)
{
	struct owner *owner = events_owner(events, &event->owner);

	if (event->number == 0) {
		events->doubt = EVENTS_SURE;
		return;
	}
	if (!owner || event->number <= owner->done || event->number > owner->given)
		return;
	owner->done = event->number;
	if (owner->n_ahead)
		owner->n_ahead--;
	owner->confirms = true;
	events->confirmed |= owner == &events->owners[0];
}

void do_failed(struct events *events, const struct events_event *event)
{
	struct owner *owner = events_owner(events, &event->owner);
	mono_t retry_at = mono_add_ms(events->now, events->conf->retry_ms);

	if (event->number == 0) {
		events->doubt = events->doubt ? events->doubt : EVENTS_BEHIND;
		events->doubt_at = retry_at;
		return;
	}
	if (!owner || event->number > owner->given)
		return;
	owner->given = owner->done;
	owner->n_ahead = 0;
	owner->retry_at = retry_at;
}
