/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_sync: pushes each new event to all peers, and repairs losses by comparing positions. A
 * member that is behind fetches the missing events. A peer's position in a member's own log is its
 * acknowledgement. A lost message therefore only causes a delay.
 */
#include "cluster/events/events_priv.h"

/* ---- sending ---- */

static void *grow_send_array(void *all, size_t n, size_t size, size_t *cap)
{
	if (n < *cap)
		return all;
	size_t more = MAX(2 * *cap, (size_t)64);
	void *at = reallocarray(all, more, size);
	if (at)
		*cap = more;
	return at;
}

static void queue_events_message(struct events *events, const struct member_id *to,
				 const struct addr *addr, bool by_tcp,
				 const struct events_message *message)
{
	struct events_send *sends =
		grow_send_array(events->sends, events->n_sends, sizeof(*sends), &events->cap_sends);

	if (!sends)
		return;
	events->sends = sends;
	sends[events->n_sends++] = (struct events_send){
		.to = *to, .addr = *addr, .by_tcp = by_tcp, .message = *message
	};
}

void events_send_to(struct events *events, const struct event_peer *to, bool by_tcp,
		    const struct events_message *message)
{
	queue_events_message(events, &to->member.id, &to->member.addr, by_tcp, message);
}

static void push_event_to(struct events *events, const struct event_peer *to,
			  const struct signed_event *event)
{
	const struct events_message message = { .kind = EVENTS_PUSH,
						.events = event,
						.n_events = 1 };
	size_t bytes =
		EVENTS_HEAD_BYTES + EVENT_HEAD_BYTES + event->bytes.len + event->certificate.len;

	events_send_to(events, to, bytes > EVENTS_MAX_DATAGRAM_BYTES, &message);
}

void events_push(struct events *events, const struct signed_event *event)
{
	for (size_t i = 0; i < events->n_peers; i++) {
		struct event_peer *peer = &events->peers[i];

		if (!peer_is_reachable(peer))
			continue;
		push_event_to(events, peer, event);
		peer->resend_ms = events->conf->resend_ms;
		peer->resend_at = mono_add_ms(events->now, peer->resend_ms);
	}
}

/* A reporter relays an event to the members that its issuer does not know: out of the region for a
 * local member's event, and to the local members for another region's. */
static void relay_event(struct events *events, const struct signed_event *event)
{
	const struct event_peer *issuer = events_peer(events, &event->issuer);
	bool inwards = !issuer || issuer->member.is_remote;

	if (events->role != GOSSIP_REPORTER || (!inwards && issuer->member.role != GOSSIP_LOCAL))
		return;
	for (size_t i = 0; i < events->n_peers; i++) {
		const struct event_peer *peer = &events->peers[i];
		bool is_local_member = !peer->member.is_remote && peer->member.role == GOSSIP_LOCAL;

		if (peer_is_reachable(peer) && (inwards ? is_local_member : peer->member.is_remote))
			push_event_to(events, peer, event);
	}
}

static bool peer_is_gateway(const struct event_peer *peer)
{
	return peer->member.role >= GOSSIP_GATEWAY;
}

static uint32_t remote_silence_ms(const struct events *events)
{
	if (events->role < GOSSIP_GATEWAY || !events->has_remote)
		return 0;
	return 1 + (uint32_t)MIN(mono_diff_ms(events->now, events->remote_contact_at), INT32_MAX);
}

/* Returns the newest event for this member, and the last applied one for other issuers. */
static uint64_t issuer_position(const struct events *events, const struct event_issuer *issuer)
{
	return issuer == &events->issuers[0] ? events_newest(events) : issuer->done;
}

/* Sends this member's position and as many others as fit, in rotation. */
static void send_positions(struct events *events, const struct event_peer *to,
			   const struct addr *addr, bool reply_wanted)
{
	struct events_row *rows = arena_take(&events->arena, EVENTS_MAX_ROWS * sizeof(*rows));
	size_t n = 0, n_others = events->n_issuers - 1;

	if (!rows)
		return;
	rows[n++] = (struct events_row){ events->self, events_newest(events) };
	for (size_t i = 0; i < n_others && n < EVENTS_MAX_ROWS; i++) {
		const struct event_issuer *issuer =
			&events->issuers[1 + events->next_row++ % n_others];

		/* Local members trust a gateway, and would fetch a forgotten issuer's events
		 * forever. */
		if (issuer->done &&
		    (events->role < GOSSIP_GATEWAY || events_peer(events, &issuer->id)))
			rows[n++] =
				(struct events_row){ issuer->id, issuer_position(events, issuer) };
	}
	const struct events_message message = {
		.kind = EVENTS_POSITIONS,
		.reply_wanted = reply_wanted,
		.rows = rows,
		.n_rows = n,
		.remote_silence_ms = remote_silence_ms(events),
		.horizon_ms = horizon_request(events, to),
	};
	queue_events_message(events, &to->member.id, addr, false, &message);
}

void events_sync_with(struct events *events, const struct event_peer *peer)
{
	send_positions(events, peer, &peer->member.addr, true);
}

void events_fetch(struct events *events, const struct event_peer *peer,
		  const struct event_issuer *issuer)
{
	struct events_row *row = arena_take(&events->arena, sizeof(*row));

	if (!row)
		return;
	*row = (struct events_row){ issuer->id, issuer->contiguous };
	const struct events_message message = { .kind = EVENTS_FETCH, .rows = row, .n_rows = 1 };
	events_send_to(events, peer, false, &message);
}

/* ---- receiving ---- */

static void receive_event(struct events *events, const struct signed_event *event)
{
	const struct event_issuer *known = events_issuer(events, &event->issuer);
	uint8_t *at;

	if (known == &events->issuers[0] || (known && event->number <= known->dispatched))
		return;
	const struct stored_event *next =
		known ? event_log_after(&known->log, event->number - 1) : NULL;
	if (next && next->event.number == event->number)
		return;
	at = arena_take(&events->arena, EVENT_SIGNED_MAX);
	if (!at)
		return;
	size_t len = event_signed_bytes(event, at);
	if (!events->env->verify(events->env->arg, event, span_of(at, len)))
		return;
	struct event_issuer *issuer = events_issuer_add(events, &event->issuer, UINT64_MAX);
	const struct stored_event *stored = issuer ? events_store(events, issuer, event) : NULL;
	if (stored)
		relay_event(events, &stored->event);
}

/* Events that the issuer itself has dropped count as lost. */
static void receive_log_start(struct events *events, const struct member_id *from,
			      const struct events_row *row)
{
	struct event_issuer *issuer = events_issuer(events, &row->issuer);

	if (issuer && member_id_equal(from, &row->issuer))
		issuer->lost = MAX(issuer->lost, row->number);
}

static void receive_event_ack(struct events *events, const struct events_event *event,
			      uint64_t number)
{
	struct event_peer *peer = events_peer(events, &event->from);

	MUST(peer);
	/* The next local event must not look old to this peer. */
	if (number > events_newest(events) && number <= INT64_MAX / 2) {
		events->min_number = MAX(events->min_number, number + 1);
		events->log_was_lost = true;
	}
	peer->has_replied = true;
	if (number <= peer->confirmed)
		return;
	peer->confirmed = number;
	peer->resend_ms = events->conf->resend_ms;
	events->confirmed = true;
}

static void receive_position(struct events *events, const struct events_event *event,
			     const struct events_row *row)
{
	if (member_id_equal(&row->issuer, &events->self)) {
		receive_event_ack(events, event, row->number);
		return;
	}
	/* Only known members are accepted as issuers, or a malicious peer could fill the table. A
	 * local member relies on its gateways for that. */
	const struct event_peer *from = events_peer(events, &event->from);
	bool is_from_gateway = events->role == GOSSIP_LOCAL && from && peer_is_gateway(from);
	if (row->number == 0 || (!is_from_gateway && !events_peer(events, &row->issuer)))
		return;
	struct event_issuer *issuer = events_issuer_add(events, &row->issuer, row->number);
	if (issuer && row->number > issuer->advertised) {
		issuer->advertised = row->number;
		issuer->advertiser = event->from;
	}
}

/* Unlike a gateway's POSITIONS, the rows include issuers whose events cannot be fetched. */
static void receive_horizon(struct events *events, const struct events_event *event)
{
	const struct events_message *message = event->message;

	for (size_t i = 0; i < message->n_rows; i++) {
		if (events_peer(events, &message->rows[i].issuer))
			receive_position(events, event, &message->rows[i]);
	}
	horizon_on_reply(events, events_peer(events, &event->from), message);
}

/* Sends one batch. The peer requests the rest. */
static void answer_event_fetch(struct events *events, const struct events_event *event,
			       const struct events_row *row)
{
	const struct event_issuer *issuer = events_issuer(events, &row->issuer);
	const struct stored_event *oldest = issuer ? event_log_oldest(&issuer->log) : NULL;
	const struct stored_event *stored =
		issuer ? event_log_after(&issuer->log, row->number) : NULL;
	struct signed_event *all = arena_take(&events->arena, EVENTS_MAX_BATCH * sizeof(*all));
	struct events_row *floor = arena_take(&events->arena, sizeof(*floor));
	struct events_message message = { .kind = EVENTS_PUSH, .events = all, .rows = floor };
	size_t bytes = 0;

	if (!issuer || !all || !floor)
		return;
	*floor = (struct events_row){ issuer->id, oldest ? oldest->event.previous : issuer->done };
	message.n_rows = floor->number > row->number;
	while (stored && message.n_events < EVENTS_MAX_BATCH && bytes < STREAM_EVENTS_BYTES) {
		all[message.n_events++] = stored->event;
		bytes += stored->event.bytes.len;
		stored = event_log_after(&issuer->log, stored->event.number);
	}
	if (message.n_events || message.n_rows)
		queue_events_message(events, &event->from, &event->addr, true, &message);
}

/* A local member is in contact with other regions while one of its gateways is. */
static void track_remote_contact(struct events *events, const struct event_peer *from,
				 const struct events_message *message)
{
	events->contact_at = events->now;
	if (from->member.is_remote) {
		events->remote_contact_at = events->now;
	} else if (events->role == GOSSIP_LOCAL && message->remote_silence_ms) {
		events->knows_of_remote = true;
		events->remote_contact_at =
			mono_max(events->remote_contact_at,
				 mono_add_ms(events->now, -(int64_t)message->remote_silence_ms));
	}
}

/* Ignores members that do not apply events, or a GTM could make every edge revalidate. */
void events_receive(struct events *events, const struct events_event *event)
{
	const struct events_message *message = event->message;
	const struct event_peer *peer = events_peer(events, &event->from);

	if (!peer)
		return;
	track_remote_contact(events, peer, message);
	switch (message->kind) {
	case EVENTS_PUSH:
		for (size_t i = 0; i < message->n_events; i++)
			receive_event(events, &message->events[i]);
		for (size_t i = 0; i < message->n_rows; i++)
			receive_log_start(events, &event->from, &message->rows[i]);
		return;
	case EVENTS_POSITIONS:
		for (size_t i = 0; i < message->n_rows; i++)
			receive_position(events, event, &message->rows[i]);
		if (message->reply_wanted)
			send_positions(events, peer, &event->addr, false);
		horizon_on_request(events, peer, message->horizon_ms);
		return;
	case EVENTS_HORIZON:
		receive_horizon(events, event);
		return;
	case EVENTS_FETCH:
		for (size_t i = 0; i < message->n_rows; i++)
			answer_event_fetch(events, event, &message->rows[i]);
		return;
	case EVENTS_POLL:
		if (member_id_equal(&message->rows[0].issuer, &events->self))
			return;
		receive_position(events, event, &message->rows[0]); /* the event exists */
		acks_on_poll(events, peer, message);
		return;
	case EVENTS_ACKS:
		acks_on_reply(events, peer, message);
		return;
	case EVENTS_REPORT:
		acks_on_report(events, peer, message->report);
		return;
	}
	UNREACHABLE();
}

/* ---- periodic sync ---- */

static void send_event_ack(struct events *events, struct event_issuer *issuer)
{
	const struct event_peer *peer = events_peer(events, &issuer->id);
	struct events_row *row = arena_take(&events->arena, sizeof(*row));

	issuer->owes_ack = false;
	if (!peer || peer->member.is_indirect || !row)
		return;
	*row = (struct events_row){ issuer->id, issuer->done };
	const struct events_message message = { .kind = EVENTS_POSITIONS,
						.rows = row,
						.n_rows = 1 };
	events_send_to(events, peer, false, &message);
}

static mono_t resync_lagging_peer(struct events *events, struct event_peer *peer, uint64_t newest)
{
	if (!peer_is_reachable(peer) || newest == 0 ||
	    (peer->has_replied && peer->confirmed >= newest))
		return MONO_NEVER;
	if (events_is_due(events, peer->resend_at)) {
		events_sync_with(events, peer);
		peer->resend_at = mono_add_ms(events->now, peer->resend_ms);
		peer->resend_ms = MIN(2 * peer->resend_ms, events->conf->resend_max_ms);
	}
	return peer->resend_at;
}

static bool peer_is_remote(const struct event_peer *peer)
{
	return peer->member.is_remote;
}

/* Half of the time until this member counts as isolated has passed. */
static bool contact_is_overdue(const struct events *events)
{
	return mono_diff_ms(events->now, events_contact_at(events)) >=
	       events->conf->isolation_ms / 2;
}

/* Picks a random peer, preferring one that provides contact with other regions. */
static const struct event_peer *pick_sync_peer(struct events *events)
{
	bool outwards = contact_is_overdue(events) ||
			(events->role != GOSSIP_WAN_ONLY && rng_below(&events->rng, 2));
	const struct event_peer *peer =
		outwards ? events_random_peer(events, events->role == GOSSIP_LOCAL ? peer_is_gateway
										   : peer_is_remote)
			 : NULL;

	return peer ? peer : events_random_peer(events, NULL);
}

static uint32_t events_sync_period_ms(const struct events *events)
{
	uint32_t part = contact_is_overdue(events) ? 16 : 4;

	return MIN(events->conf->sync_ms, MAX(events->conf->isolation_ms / part, 50U));
}

mono_t events_sync_run(struct events *events)
{
	uint64_t newest = events_newest(events);

	for (size_t i = 1; i < events->n_issuers; i++) {
		if (events->issuers[i].owes_ack)
			send_event_ack(events, &events->issuers[i]);
	}
	if (events_is_due(events, events->sync_at)) {
		const struct event_peer *peer = pick_sync_peer(events);

		if (peer)
			events_sync_with(events, peer);
		double part = 0.75 + 0.5 * rng_unit(&events->rng);
		events->sync_at = mono_add_us(
			events->now, (int64_t)(events_sync_period_ms(events) * 1000.0 * part));
	}
	mono_t next_at = events->sync_at;
	for (size_t i = 0; i < events->n_peers; i++)
		next_at = mono_min(next_at, resync_lagging_peer(events, &events->peers[i], newest));
	return next_at;
}
