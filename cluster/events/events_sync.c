/* SPDX-License-Identifier: Apache-2.0
 *
 * events_sync: pushes each new event to all peers, and repairs losses by comparing positions. A
 * member that is behind fetches the missing events. A peer's position in a member's own log is its
 * acknowledgement. A lost message therefore only causes a delay.
 */
#include "cluster/events/events_priv.h"

/* ---- sending -----------------------------------------------------------------------------------
 */

static void *grown(void *all, size_t n, size_t size, size_t *cap)
{
	if (n < *cap)
		return all;
	size_t more = MAX(2 * *cap, (size_t)64);
	void *at = reallocarray(all, more, size);
	if (at)
		*cap = more;
	return at;
}

static void say(struct events *events, const struct member_id *to, const struct addr *addr,
		bool by_tcp, const struct events_message *message)
{
	struct events_send *sends =
		grown(events->sends, events->n_sends, sizeof(*sends), &events->cap_sends);

	if (!sends)
		return;
	events->sends = sends;
	sends[events->n_sends++] = (struct events_send){
		.to = *to, .addr = *addr, .by_tcp = by_tcp, .message = *message
	};
}

void talk_say(struct events *events, const struct peer *to, bool by_tcp,
	      const struct events_message *message)
{
	say(events, &to->said.id, &to->said.addr, by_tcp, message);
}

static void push(struct events *events, const struct peer *to, const struct signed_event *event)
{
	const struct events_message message = { .kind = EVENTS_PUSH,
						.events = event,
						.n_events = 1 };
	size_t bytes =
		EVENTS_HEAD_BYTES + EVENT_HEAD_BYTES + event->bytes.len + event->certificate.len;

	talk_say(events, to, bytes > EVENTS_MAX_DATAGRAM_BYTES, &message);
}

void talk_push(struct events *events, const struct signed_event *event)
{
	for (size_t i = 0; i < events->n_peers; i++) {
		struct peer *peer = &events->peers[i];

		if (!is_at_hand(peer))
			continue;
		push(events, peer, event);
		peer->nudge_ms = events->conf->nudge_ms;
		peer->nudge_at = mono_add_ms(events->now, peer->nudge_ms);
	}
}

/* A reporter relays an event to the members that its issuer does not know: out of the region for a
 * local member's event, and to the local members for another region's. */
static void relay(struct events *events, const struct signed_event *event)
{
	const struct peer *owner = events_peer(events, &event->owner);
	bool inwards = !owner || owner->said.is_far;

	if (events->post != POST_SPEAKS || (!inwards && owner->said.post != POST_WARD))
		return;
	for (size_t i = 0; i < events->n_peers; i++) {
		const struct peer *peer = &events->peers[i];
		bool is_our_ward = !peer->said.is_far && peer->said.post == POST_WARD;

		if (is_at_hand(peer) && (inwards ? is_our_ward : peer->said.is_far))
			push(events, peer, event);
	}
}

static bool sees_the_world(const struct peer *peer)
{
	return peer->said.post >= POST_REPRESENTS;
}

static uint32_t far_silence_ms(const struct events *events)
{
	if (events->post < POST_REPRESENTS || !events->has_far)
		return 0;
	return 1 + (uint32_t)MIN(mono_diff_ms(events->now, events->heard_far_at), INT32_MAX);
}

/* Returns the newest event for this member, and the last applied one for other issuers. */
static uint64_t position(const struct events *events, const struct owner *owner)
{
	return owner == &events->owners[0] ? events_newest(events) : owner->done;
}

/* Sends this member's position and as many others as fit, in rotation. */
static void say_positions(struct events *events, const struct member_id *to,
			  const struct addr *addr, bool reply_wanted)
{
	struct events_row *rows = arena_take(&events->arena, EVENTS_MAX_ROWS * sizeof(*rows));
	size_t n = 0, n_others = events->n_owners - 1;

	if (!rows)
		return;
	rows[n++] = (struct events_row){ events->self, events_newest(events) };
	for (size_t i = 0; i < n_others && n < EVENTS_MAX_ROWS; i++) {
		const struct owner *owner = &events->owners[1 + events->next_row++ % n_others];

		/* Local members trust a gateway, and would fetch a forgotten issuer's events
		 * forever. */
		if (owner->done &&
		    (events->post < POST_REPRESENTS || events_peer(events, &owner->id)))
			rows[n++] = (struct events_row){ owner->id, position(events, owner) };
	}
	const struct events_message message = {
		.kind = EVENTS_POSITIONS,
		.reply_wanted = reply_wanted,
		.rows = rows,
		.n_rows = n,
		.far_silence_ms = far_silence_ms(events),
	};
	say(events, to, addr, false, &message);
}

void talk_ask(struct events *events, const struct peer *peer)
{
	say_positions(events, &peer->said.id, &peer->said.addr, true);
}

void talk_want(struct events *events, const struct peer *peer, const struct owner *owner)
{
	struct events_row *row = arena_take(&events->arena, sizeof(*row));

	if (!row)
		return;
	*row = (struct events_row){ owner->id, owner->reached };
	const struct events_message message = { .kind = EVENTS_WANT, .rows = row, .n_rows = 1 };
	talk_say(events, peer, false, &message);
}

/* ---- receiving ---- */

static void hear_event(struct events *events, const struct signed_event *event)
{
	const struct owner *known = events_owner(events, &event->owner);
	uint8_t *at;

	if (known == &events->owners[0] || (known && event->number <= known->given))
		return;
	const struct kept_event *next =
		known ? event_log_behind(&known->log, event->number - 1) : NULL;
	if (next && next->said.number == event->number)
		return;
	at = arena_take(&events->arena, EVENT_SIGNED_MAX);
	if (!at)
		return;
	size_t len = event_signed_bytes(event, at);
	if (!events->env->verify(events->env->arg, event, span_of(at, len)))
		return;
	struct owner *owner = events_owner_add(events, &event->owner);
	const struct kept_event *kept = owner ? events_keep(events, owner, event) : NULL;
	if (kept)
		relay(events, &kept->said);
}

/* Events that the issuer itself has dropped count as lost. */
static void hear_floor(struct events *events, const struct member_id *from,
		       const struct events_row *row)
{
	struct owner *owner = events_owner(events, &row->owner);

	if (owner && member_id_equal(from, &row->owner))
		owner->lost = MAX(owner->lost, row->number);
}

static void hear_confirmed(struct events *events, const struct events_event *event, uint64_t number)
{
	struct peer *peer = events_peer(events, &event->from);

	MUST(peer);
	/* The next local event must not look old to this peer. */
	if (number > events_newest(events) && number <= INT64_MAX / 2) {
		events->least_number = MAX(events->least_number, number + 1);
		events->forgot = true;
	}
	peer->heard = true;
	if (number <= peer->confirmed)
		return;
	peer->confirmed = number;
	peer->nudge_ms = events->conf->nudge_ms;
	events->confirmed = true;
}

static void hear_position(struct events *events, const struct events_event *event,
			  const struct events_row *row)
{
	if (member_id_equal(&row->owner, &events->self)) {
		hear_confirmed(events, event, row->number);
		return;
	}
	/* Only known members are accepted as issuers, or a malicious peer could fill the table. A
	 * local member relies on its gateways for that. */
	const struct peer *from = events_peer(events, &event->from);
	bool is_vouched_for = events->post == POST_WARD && from && sees_the_world(from);
	if (row->number == 0 || (!is_vouched_for && !events_peer(events, &row->owner)))
		return;
	struct owner *owner = events_owner_add(events, &row->owner);
	if (owner && row->number > owner->told) {
		owner->told = row->number;
		owner->teller = event->from;
	}
}

/* Sends one batch. The peer requests the rest. */
static void answer_want(struct events *events, const struct events_event *event,
			const struct events_row *row)
{
	const struct owner *owner = events_owner(events, &row->owner);
	const struct kept_event *oldest = owner ? event_log_oldest(&owner->log) : NULL;
	const struct kept_event *kept = owner ? event_log_behind(&owner->log, row->number) : NULL;
	struct signed_event *all = arena_take(&events->arena, EVENTS_MAX_CARRIED * sizeof(*all));
	struct events_row *floor = arena_take(&events->arena, sizeof(*floor));
	struct events_message message = { .kind = EVENTS_PUSH, .events = all, .rows = floor };
	size_t bytes = 0;

	if (!owner || !all || !floor)
		return;
	*floor = (struct events_row){ owner->id, oldest ? oldest->said.after : owner->done };
	message.n_rows = floor->number > row->number;
	while (kept && message.n_events < EVENTS_MAX_CARRIED && bytes < STREAM_EVENTS_BYTES) {
		all[message.n_events++] = kept->said;
		bytes += kept->said.bytes.len;
		kept = event_log_behind(&owner->log, kept->said.number);
	}
	if (message.n_events || message.n_rows)
		say(events, &event->from, &event->addr, true, &message);
}

/* A local member is in contact with other regions while one of its gateways is. */
static void note_far(struct events *events, const struct peer *from,
		     const struct events_message *message)
{
	if (from->said.is_far) {
		events->heard_far_at = events->now;
	} else if (events->post == POST_WARD && message->far_silence_ms) {
		events->told_of_far = true;
		events->heard_far_at =
			mono_max(events->heard_far_at,
				 mono_add_ms(events->now, -(int64_t)message->far_silence_ms));
	}
}

/* Ignores members that do not apply events, or a GTM could make every edge revalidate. */
void talk_hear(struct events *events, const struct events_event *event)
{
	const struct events_message *message = event->message;
	const struct peer *peer = events_peer(events, &event->from);

	if (!peer)
		return;
	note_far(events, peer, message);
	switch (message->kind) {
	case EVENTS_PUSH:
		for (size_t i = 0; i < message->n_events; i++)
			hear_event(events, &message->events[i]);
		for (size_t i = 0; i < message->n_rows; i++)
			hear_floor(events, &event->from, &message->rows[i]);
		return;
	case EVENTS_POSITIONS:
		for (size_t i = 0; i < message->n_rows; i++)
			hear_position(events, event, &message->rows[i]);
		if (message->reply_wanted)
			say_positions(events, &event->from, &event->addr, false);
		return;
	case EVENTS_WANT:
		for (size_t i = 0; i < message->n_rows; i++)
			answer_want(events, event, &message->rows[i]);
		return;
	case EVENTS_POLL:
		if (member_id_equal(&message->rows[0].owner, &events->self))
			return;
		hear_position(events, event, &message->rows[0]); /* the event exists */
		tally_on_poll(events, peer, message);
		return;
	case EVENTS_TALLY:
		tally_on_tally(events, peer, message);
		return;
	case EVENTS_REPORT:
		tally_on_report(events, peer, message->report);
		return;
	}
	UNREACHABLE();
}

/* ---- periodic sync ---- */

static void confirm(struct events *events, struct owner *owner)
{
	const struct peer *peer = events_peer(events, &owner->id);
	struct events_row *row = arena_take(&events->arena, sizeof(*row));

	owner->confirms = false;
	if (!peer || peer->said.is_told || !row)
		return;
	*row = (struct events_row){ owner->id, owner->done };
	const struct events_message message = { .kind = EVENTS_POSITIONS,
						.rows = row,
						.n_rows = 1 };
	talk_say(events, peer, false, &message);
}

static mono_t nudge(struct events *events, struct peer *peer, uint64_t newest)
{
	if (!is_at_hand(peer) || newest == 0 || (peer->heard && peer->confirmed >= newest))
		return MONO_NEVER;
	if (is_due(events, peer->nudge_at)) {
		talk_ask(events, peer);
		peer->nudge_at = mono_add_ms(events->now, peer->nudge_ms);
		peer->nudge_ms = MIN(2 * peer->nudge_ms, events->conf->nudge_most_ms);
	}
	return peer->nudge_at;
}

static bool is_far(const struct peer *peer)
{
	return peer->said.is_far;
}

/* Picks a random peer, preferring one that provides contact with other regions. A local member has
 * that contact only indirectly, so in strict mode it and its gateways always prefer such a peer. */
static const struct peer *draw(struct events *events)
{
	bool is_strict = events->conf->strict_ms != 0, has_post = events->post != POST_NONE;
	bool outwards =
		(is_strict && has_post) || ((is_strict || has_post) && rng_below(&events->rng, 2));
	const struct peer *peer =
		outwards ? events_draw(events, events->post == POST_WARD ? sees_the_world : is_far)
			 : NULL;

	return peer ? peer : events_draw(events, NULL);
}

static uint32_t exchange_ms(const struct events *events)
{
	uint32_t ms = events->conf->exchange_ms, strict_ms = events->conf->strict_ms;

	return strict_ms ? MIN(ms, MAX(strict_ms / 8, 50U)) : ms;
}

mono_t talk_run(struct events *events)
{
	uint64_t newest = events_newest(events);

	for (size_t i = 1; i < events->n_owners; i++) {
		if (events->owners[i].confirms)
			confirm(events, &events->owners[i]);
	}
	if (is_due(events, events->exchange_at)) {
		const struct peer *peer = draw(events);

		if (peer)
			talk_ask(events, peer);
		double part = 0.75 + 0.5 * rng_unit(&events->rng);
		events->exchange_at =
			mono_add_us(events->now, (int64_t)(exchange_ms(events) * 1000.0 * part));
	}
	mono_t next_at = events->exchange_at;
	for (size_t i = 0; i < events->n_peers; i++)
		next_at = mono_min(next_at, nudge(events, &events->peers[i], newest));
	return next_at;
}
