/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_apply: passes each issuer's events to the handler in order, and fetches missing ones. If
 * no member has them, or the issuer lost its log, the whole cache is revalidated. That covers all
 * earlier events, so only the newest one still has to be applied.
 */
#include "cluster/events/events_priv.h"

enum { FETCH_DELAY_MS = 20 /* datagrams may be reordered */ };

/* ---- dispatch ---- */

static void add_event_task(struct events *events, const struct events_task *task)
{
	MUST(events->n_tasks < MAX_TASKS);
	events->tasks[events->n_tasks++] = *task;
}

/* The last slot is reserved for a revalidation without an event. */
static bool has_task_space(const struct events *events)
{
	return events->n_tasks + 1 < MAX_TASKS;
}

static void dispatch_event(struct events *events, struct event_issuer *issuer,
			   struct stored_event *stored, enum events_revalidate reason)
{
	const struct events_task task = { .revalidate = reason,
					  .event = &stored->event,
					  .after = issuer->dispatched,
					  .token = TAKE(stored->token) };

	add_event_task(events, &task);
	issuer->dispatched = stored->event.number;
	issuer->contiguous = MAX(issuer->contiguous, issuer->dispatched);
	issuer->behind_since = MONO_NEVER;
	issuer->n_dispatched++;
}

/* No local event is skipped, because a caller may be waiting for it. */
static void dispatch_after_gap(struct events *events, struct event_issuer *issuer,
			       struct stored_event *next, enum events_revalidate reason)
{
	bool is_local = issuer == &events->issuers[0];

	dispatch_event(events, issuer, is_local ? next : event_log_newest(&issuer->log), reason);
}

static void dispatch_ready_events(struct events *events, struct event_issuer *issuer)
{
	struct stored_event *next;

	while (has_task_space(events) && issuer->n_dispatched < MAX_DISPATCHED &&
	       (next = event_log_after(&issuer->log, issuer->dispatched))) {
		if (next->event.previous == issuer->dispatched)
			dispatch_event(events, issuer, next, EVENTS_NO_GAP);
		else if (next->event.previous < issuer->dispatched)
			dispatch_after_gap(events, issuer, next, EVENTS_UNPROVEN);
		else if (next->event.previous <= issuer->lost)
			dispatch_after_gap(events, issuer, next, EVENTS_BEHIND);
		else
			return;
	}
}

/* ---- gaps ---- */

/* Sets *ret_next to the first event after the gap, if there is one. */
static bool has_event_gap(struct event_issuer *issuer, const struct stored_event **ret_next)
{
	const struct stored_event *next;

	while ((next = event_log_after(&issuer->log, issuer->contiguous)) &&
	       next->event.previous <= issuer->contiguous)
		issuer->contiguous = next->event.number;
	*ret_next = next;
	return next || issuer->advertised > issuer->contiguous;
}

static void request_revalidation(struct events *events, enum events_revalidate reason)
{
	events->revalidate = reason;
	events->revalidate_at = events->now;
}

/* An advertised event that no peer can supply may have purged anything. */
static void give_up_on_gap(struct events *events, struct event_issuer *issuer,
			   const struct stored_event *next)
{
	if (next) {
		issuer->lost = MAX(issuer->lost, next->event.previous);
		return;
	}
	if (issuer->advertised > issuer->written_off)
		request_revalidation(events, EVENTS_BEHIND);
	issuer->written_off = issuer->advertised; /* the position still needs the event */
}

/* Rotates between the issuer, the peer that advertised the event, and a random peer. */
static const struct event_peer *pick_fetch_peer(struct events *events,
						const struct event_issuer *issuer)
{
	const struct event_peer *peer = NULL;

	if (issuer->n_fetches % 3 < 2)
		peer = events_peer(events,
				   issuer->n_fetches % 3 ? &issuer->advertiser : &issuer->id);
	return peer_is_reachable(peer) ? peer : events_random_peer(events, NULL);
}

static void fetch_missing_events(struct events *events, struct event_issuer *issuer)
{
	const struct event_peer *peer = pick_fetch_peer(events, issuer);

	bool written_off = issuer->advertised <= issuer->written_off;

	issuer->n_fetches++;
	issuer->fetch_at = mono_add_ms(events->now, (int64_t)events->conf->fetch_retry_ms *
							    (written_off ? 8 : 1));
	if (peer)
		events_fetch(events, peer, issuer);
}

static mono_t repair_event_gap(struct events *events, struct event_issuer *issuer)
{
	const struct stored_event *next;

	if (!has_event_gap(issuer, &next)) {
		issuer->behind_since = MONO_NEVER;
		return MONO_NEVER;
	}
	if (issuer->behind_since.ns == MONO_NEVER.ns) {
		issuer->behind_since = events->now;
		issuer->fetch_at = mono_add_ms(events->now, FETCH_DELAY_MS);
		issuer->n_fetches = 0;
	}
	mono_t until = mono_add_ms(issuer->behind_since, events->conf->fetch_timeout_ms);
	if (events_is_due(events, until)) {
		give_up_on_gap(events, issuer, next);
		dispatch_ready_events(events, issuer);
		issuer->behind_since = MONO_NEVER;
		return mono_add_ms(events->now, 1);
	}
	if (events_is_due(events, issuer->fetch_at))
		fetch_missing_events(events, issuer);
	return mono_min(until, issuer->fetch_at);
}

/* ---- step ---- */

mono_t events_contact_at(const struct events *events)
{
	if (events->awaits_remote || events->knows_of_remote)
		return events->remote_contact_at;
	return events->awaits_any ? events->contact_at : events->now;
}

mono_t events_check_isolation(struct events *events)
{
	uint32_t limit_ms = events->conf->isolation_ms;

	events->validated_at = mono_max(events->validated_at, events_contact_at(events));
	if (events_is_due(events, mono_add_ms(events->validated_at, limit_ms))) {
		request_revalidation(events, EVENTS_ISOLATED);
		events->validated_at = events->now; /* repeats every isolation_ms */
	}
	return mono_add_ms(events->validated_at, limit_ms);
}

static mono_t dispatch_revalidation(struct events *events)
{
	const struct events_task task = { .revalidate = events->revalidate };

	if (events->revalidate == EVENTS_NO_GAP)
		return MONO_NEVER;
	if (events_is_due(events, events->revalidate_at)) {
		add_event_task(events, &task);
		events->revalidate_at = MONO_NEVER; /* until the handler reports the result */
	}
	return events->revalidate_at;
}

static mono_t run_issuer(struct events *events, struct event_issuer *issuer)
{
	if (!events_is_due(events, issuer->retry_at))
		return issuer->retry_at;
	dispatch_ready_events(events, issuer);
	return repair_event_gap(events, issuer);
}

mono_t events_apply_run(struct events *events)
{
	mono_t next_at = MONO_NEVER;

	for (size_t i = 0; i < events->n_issuers; i++)
		next_at = mono_min(next_at, run_issuer(events, &events->issuers[i]));
	if (!has_task_space(events))
		next_at = mono_add_ms(events->now, 1);
	return mono_min(next_at, dispatch_revalidation(events));
}

void events_on_done(struct events *events, const struct events_event *event)
{
	struct event_issuer *issuer = events_issuer(events, &event->issuer);

	if (event->number == 0) {
		events->revalidate = EVENTS_NO_GAP;
		return;
	}
	if (!issuer || event->number <= issuer->done || event->number > issuer->dispatched)
		return;
	issuer->done = event->number;
	issuer->done_by = issuer->done <= issuer->required ? issuer->required_by : events->now;
	if (issuer->n_dispatched)
		issuer->n_dispatched--;
	issuer->owes_ack = true;
	events->confirmed |= issuer == &events->issuers[0];
}

void events_on_failed(struct events *events, const struct events_event *event)
{
	struct event_issuer *issuer = events_issuer(events, &event->issuer);
	mono_t retry_at = mono_add_ms(events->now, events->conf->retry_ms);

	if (event->number == 0) {
		events->revalidate = events->revalidate ? events->revalidate : EVENTS_BEHIND;
		events->revalidate_at = retry_at;
		return;
	}
	if (!issuer || event->number > issuer->dispatched)
		return;
	issuer->dispatched = issuer->done;
	issuer->n_dispatched = 0;
	issuer->retry_at = retry_at;
}
