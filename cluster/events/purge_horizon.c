/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_horizon: finds the time since which this member has applied every confirmed event. Issuers
 * do not wait for a stopped member, so that horizon begins at the start of the process, except in a
 * binary upgrade. It moves back to a peer's horizon once this member has reached that peer's
 * positions.
 *
 * Messages carry ages, so clocks need not agree, and a delay only makes a horizon later.
 */
#include "cluster/events/events_priv.h"

enum {
	EAGER_ASK_MS = 200,
	EAGER_PERIOD_MS = 10000, /* after this, the periodic sync carries the request */
	MIN_GAIN_MS = 1000,      /* a smaller difference between horizons may be network delay */
};

static uint64_t horizon_age_ms(const struct events *events, mono_t at)
{
	return at.ns == HORIZON_UNLIMITED.ns ? EVENTS_MAX_AGE_MS
					     : (uint64_t)mono_diff_ms(events->now, at);
}

static mono_t horizon_time(const struct events *events, uint64_t age_ms)
{
	return age_ms >= EVENTS_MAX_AGE_MS ? HORIZON_UNLIMITED
					   : mono_add_ms(events->now, -(int64_t)age_ms);
}

uint64_t horizon_request(const struct events *events, const struct event_peer *peer)
{
	if (events->offered_horizon.ns == HORIZON_UNLIMITED.ns)
		return 0;
	return peer->has_sent_horizon
		       ? horizon_age_ms(events, events->offered_horizon) + MIN_GAIN_MS
		       : 1;
}

void horizon_on_request(struct events *events, const struct event_peer *from, uint64_t min_age_ms)
{
	struct events_message message = { .kind = EVENTS_HORIZON,
					  .horizon_ms = horizon_age_ms(events, events->horizon) };

	if (min_age_ms == 0 || message.horizon_ms < min_age_ms)
		return;
	struct events_row *rows = arena_take(&events->arena, events->n_issuers * sizeof(*rows));
	uint64_t *ages_ms = arena_take(&events->arena, events->n_issuers * sizeof(*ages_ms));
	if (!rows || !ages_ms)
		return;
	for (size_t i = 0; i < events->n_issuers; i++) {
		const struct event_issuer *issuer = &events->issuers[i];
		uint64_t number = MAX(issuer->done, i == 0 ? events_newest(events) : 0);

		if (number == 0)
			continue;
		ages_ms[message.n_rows] = horizon_age_ms(events, issuer->done_by);
		rows[message.n_rows++] = (struct events_row){ issuer->id, number };
	}
	message.rows = rows;
	message.ages_ms = ages_ms;
	events_send_to(events, from, message.n_rows > EVENTS_MAX_ROWS / 2, &message);
}

/* The issuer may be evicted or long gone, so it never displaces another from the table. */
static void require_position(struct events *events, const struct events_row *row, mono_t issued_by)
{
	struct event_issuer *issuer = events_issuer_add(events, &row->issuer, 0);

	if (!issuer) {
		events->horizon_limit = mono_max(events->horizon_limit, issued_by);
		return;
	}
	if (row->number >= issuer->done)
		issuer->done_by = mono_min(issuer->done_by, issued_by);
	if (row->number > issuer->required) {
		issuer->required = row->number;
		issuer->required_by = issued_by;
	} else if (row->number == issuer->required) {
		issuer->required_by = mono_min(issuer->required_by, issued_by);
	}
}

void horizon_on_reply(struct events *events, struct event_peer *from,
		      const struct events_message *message)
{
	for (size_t i = 0; i < message->n_rows; i++)
		require_position(events, &message->rows[i],
				 horizon_time(events, message->ages_ms[i]));
	from->has_sent_horizon = true;
	events->offered_horizon =
		mono_min(events->offered_horizon, horizon_time(events, message->horizon_ms));
}

static bool peer_owes_horizon(const struct event_peer *peer)
{
	return !peer->has_sent_horizon;
}

/* Each issuer has its own events in its journal, so all of them together know every event. */
static bool all_issuers_replied(const struct events *events)
{
	if (!events->lists_all_members || events->has_evictions || events->has_lost_peer)
		return false;
	for (size_t i = 0; i < events->n_peers; i++) {
		if (peer_owes_horizon(&events->peers[i]))
			return false;
	}
	return true;
}

static mono_t horizon_ask(struct events *events)
{
	if (events->offered_horizon.ns == HORIZON_UNLIMITED.ns ||
	    mono_diff_ms(events->now, events->started_at) > EAGER_PERIOD_MS)
		return MONO_NEVER;
	if (events_is_due(events, events->ask_horizon_at)) {
		const struct event_peer *peer = events_random_peer(events, peer_owes_horizon);

		if (peer)
			events_sync_with(events, peer);
		events->ask_horizon_at = mono_add_ms(events->now, EAGER_ASK_MS);
	}
	return events->ask_horizon_at;
}

void events_restore_horizon(struct events *events, mono_t horizon)
{
	events->horizon = horizon;
}

void horizon_start(struct events *events)
{
	events->started_at = events->now;
	events->horizon = events->offered_horizon = mono_min(events->horizon, events->now);
	events->horizon_limit = HORIZON_UNLIMITED;
	events->ask_horizon_at = mono_add_ms(events->now, EAGER_ASK_MS);
	for (size_t i = 0; i < events->n_issuers; i++)
		events->issuers[i].done_by = events->now;
}

mono_t horizon_run(struct events *events)
{
	if (mono_before(HORIZON_UNLIMITED, events->offered_horizon) && all_issuers_replied(events))
		events->offered_horizon = HORIZON_UNLIMITED;
	mono_t reached = mono_max(events->offered_horizon, events->horizon_limit);
	for (size_t i = 0; i < events->n_issuers && mono_before(reached, events->horizon); i++) {
		const struct event_issuer *issuer = &events->issuers[i];

		if (issuer->done < issuer->required)
			reached = mono_max(reached, issuer->required_by);
	}
	events->horizon = mono_min(events->horizon, reached);
	return horizon_ask(events);
}

mono_t events_horizon(const struct events *events)
{
	return events->horizon;
}

static void await_member(struct events_awaited *awaited, const struct member_id *id)
{
	if (awaited->n < ARRAY_LEN(awaited->first))
		awaited->first[awaited->n] = *id;
	awaited->n++;
}

struct events_awaited events_horizon_awaits(const struct events *events)
{
	bool needs_replies = events->offered_horizon.ns != HORIZON_UNLIMITED.ns;
	struct events_awaited awaited = { .has_unknown =
						  needs_replies && !events->lists_all_members };

	for (size_t i = 0; needs_replies && i < events->n_peers; i++) {
		const struct event_peer *peer = &events->peers[i];

		if (peer_owes_horizon(peer) && !peer->member.is_forgotten)
			await_member(&awaited, &peer->member.id);
	}
	/* All have replied, but a missed event is still on its way. */
	for (size_t i = 0; awaited.n == 0 && i < events->n_issuers; i++) {
		const struct event_issuer *issuer = &events->issuers[i];

		if (issuer->done < MIN(issuer->required, issuer->advertised))
			await_member(&awaited, &issuer->advertiser);
	}
	return awaited;
}
