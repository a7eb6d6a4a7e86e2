/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_remote_acks: collects purge acknowledgements from members that the issuer cannot reach
 * directly. The issuer polls their reporter, which polls them and returns their positions. A local
 * member polls its own reporter, which does all of this for it. Only the issuer has a timer, and
 * only explicit acks count: a lost message is retried and never taken for an ack.
 */
#include "cluster/events/events_priv.h"

enum {
	POLLS_PER_EVENT = 3, /* before a later event is polled, since replies take time */
	EAGER_POLLS = 10,    /* an operator may be waiting; later, polls about the dead slow down */
	POLL_SLOW_MS = 30000,
};

static void send_ack_rows(struct events *events, const struct event_peer *to,
			  struct events_message message)
{
	struct events_row *rows = arena_take(&events->arena, message.n_rows * sizeof(*rows));

	if (!rows)
		return;
	message.rows = memcpy(rows, message.rows, message.n_rows * sizeof(*rows));
	/* A message that covers many members goes by TCP. */
	events_send_to(events, to, message.reply_wanted || message.n_rows > 2, &message);
}

/* One poll per step covers all members of the reporter's region. */
static void poll_reporter(struct events *events, struct event_peer *reporter,
			  const struct events_row *about)
{
	if (!peer_is_reachable(reporter) || reporter->polled_in_step == events->n_steps)
		return;
	reporter->polled_in_step = events->n_steps;
	send_ack_rows(
		events, reporter,
		(struct events_message){
			.kind = EVENTS_POLL, .reply_wanted = true, .rows = about, .n_rows = 1 });
}

static void poll_peer(struct events *events, const struct event_peer *peer,
		      const struct events_row *about)
{
	if (peer->member.is_indirect)
		poll_reporter(events, events_peer(events, &peer->member.reporter), about);
	else
		send_ack_rows(
			events, peer,
			(struct events_message){ .kind = EVENTS_POLL, .rows = about, .n_rows = 1 });
}

/* ---- polling for another member ---- */

/* A gateway sits between its region and the others, and each side polls the other. */
static bool is_on_other_side(const struct event_peer *requester, const struct event_peer *peer)
{
	return requester->member.is_remote != peer->member.is_remote;
}

static void send_acks(struct events *events, const struct event_peer *requester,
		      const struct event_issuer *issuer)
{
	struct events_row rows[EVENTS_MAX_ROWS] = { { issuer->id, issuer->acks->number } };
	struct events_message message = { .kind = EVENTS_ACKS, .rows = rows, .n_rows = 1 };

	for (size_t i = 0; i < events->n_peers; i++) {
		if (!is_on_other_side(requester, &events->peers[i]) || issuer->acks->done[i] == 0)
			continue;
		if (message.n_rows == EVENTS_MAX_ROWS) {
			send_ack_rows(events, requester, message);
			message.n_rows = 1;
		}
		rows[message.n_rows++] =
			(struct events_row){ events->peers[i].member.id, issuer->acks->done[i] };
	}
	send_ack_rows(events, requester, message);
}

static void add_to_ack_report(const struct events *events, const struct event_acks *acks, bool live,
			      struct view_ack_report *report)
{
	for (size_t i = 0; i < events->n_peers; i++) {
		const struct events_member *member = &events->peers[i].member;

		if (!member->is_remote || member->has_left || member->is_live != live)
			continue;
		report->n_edges++;
		if (acks->done[i] >= acks->number || report->n_lagging++ >= VIEW_MAX_LAGGARDS)
			continue;
		struct view_laggard *laggard = &report->laggards[report->n_laggards++];
		laggard->is_live = live;
		events->env->name(events->env->arg, &member->id, laggard);
	}
}

static void send_ack_report(struct events *events, const struct event_peer *local_member,
			    const struct event_acks *acks)
{
	struct view_ack_report *report = ARENA_NEW(&events->arena, struct view_ack_report);

	if (!report || events->is_incomplete)
		return;
	report->number = acks->number;
	add_to_ack_report(events, acks, true, report);
	add_to_ack_report(events, acks, false, report);
	events_send_to(events, local_member, true,
		       &(struct events_message){ .kind = EVENTS_REPORT, .report = report });
}

static void answer_ack_poll(struct events *events, const struct event_issuer *issuer)
{
	const struct event_peer *requester = events_peer(events, &issuer->acks->requester);

	if (requester && requester->member.is_remote)
		send_acks(events, requester, issuer);
	else if (requester && member_id_equal(&requester->member.id, &issuer->id))
		send_ack_report(events, requester, issuer->acks);
}

/* Replies once all live peers have acked. A repeated poll gets the acks collected so far. */
static void gather_acks(struct events *events, const struct event_peer *requester,
			struct event_issuer *issuer, const struct events_row *about)
{
	if (!issuer->acks)
		issuer->acks =
			calloc(1, sizeof(struct event_acks) + events->n_peers * sizeof(uint64_t));
	struct event_acks *acks = issuer->acks;
	if (!acks)
		return;
	bool is_retry = acks->number == about->number;
	acks->requester = requester->member.id;
	acks->number = about->number;
	acks->n_awaited = 0;
	for (size_t i = 0; i < events->n_peers; i++) {
		const struct event_peer *peer = &events->peers[i];

		if (!is_on_other_side(requester, peer) || !peer->member.is_live ||
		    acks->done[i] >= about->number)
			continue;
		acks->n_awaited++;
		poll_peer(events, peer, about);
	}
	if (is_retry || acks->n_awaited == 0)
		answer_ack_poll(events, issuer);
}

void acks_on_poll(struct events *events, const struct event_peer *from,
		  const struct events_message *message)
{
	const struct events_row *about = &message->rows[0];
	struct event_issuer *issuer = events_issuer(events, &about->issuer);

	if (!issuer)
		return;
	const struct events_row rows[] = { *about, { events->self, issuer->done } };
	if (!message->reply_wanted)
		send_ack_rows(events, from,
			      (struct events_message){ .kind = EVENTS_ACKS,
						       .rows = rows,
						       .n_rows = ARRAY_LEN(rows) });
	else if (events->role >= GOSSIP_GATEWAY)
		gather_acks(events, from, issuer, about);
}

static void count_ack(struct events *events, struct event_issuer *issuer, struct event_peer *peer,
		      uint64_t done)
{
	struct event_acks *acks = issuer->acks;

	if (issuer == &events->issuers[0] && done > peer->confirmed &&
	    done <= events_newest(events)) {
		peer->confirmed = done;
		events->confirmed = true;
	}
	if (!acks)
		return;
	uint64_t *before = &acks->done[peer - events->peers];
	bool was_awaited = *before < acks->number && done >= acks->number && acks->n_awaited > 0;
	*before = MAX(*before, done);
	if (was_awaited && --acks->n_awaited == 0)
		answer_ack_poll(events, issuer);
}

/* A peer is trusted for its own position and for those of the members that it reports. */
void acks_on_reply(struct events *events, const struct event_peer *from,
		   const struct events_message *message)
{
	struct event_issuer *issuer = events_issuer(events, &message->rows[0].issuer);

	for (size_t i = 1; issuer && i < message->n_rows; i++) {
		struct event_peer *peer = events_peer(events, &message->rows[i].issuer);

		if (peer &&
		    (peer == from || (peer->member.is_indirect &&
				      member_id_equal(&peer->member.reporter, &from->member.id))))
			count_ack(events, issuer, peer, message->rows[i].number);
	}
}

void acks_clear(struct events *events)
{
	for (size_t i = 0; i < events->n_issuers; i++)
		free(TAKE(events->issuers[i].acks));
}

/* ---- polling for local events ---- */

void acks_on_report(struct events *events, const struct event_peer *from,
		    const struct view_ack_report *report)
{
	if (from->member.role < GOSSIP_GATEWAY || from->member.is_remote ||
	    report->number != events->polled)
		return;
	if (events->remote_acks.number == report->number && events->remote_acks.n_lagging == 0)
		return; /* a complete report arrived first */
	events->remote_acks = *report;
	events->confirmed = true;
}

/* Always picks the same reporter, because that one holds the collected acks. */
static struct event_peer *first_reachable_reporter(const struct events *events)
{
	for (size_t i = 0; i < events->n_peers; i++) {
		if (peer_is_reachable(&events->peers[i]) &&
		    events->peers[i].member.role == GOSSIP_REPORTER)
			return &events->peers[i];
	}
	return NULL;
}

static bool indirect_peer_lags(const struct event_peer *peer, uint64_t number)
{
	return peer->member.is_indirect && peer->member.is_live && peer->confirmed < number;
}

enum awaited_acks { AWAIT_NONE, AWAIT_DEAD, AWAIT_LIVE };

/* Only a local member polls for dead members, because it cannot see them return. */
static enum awaited_acks acks_awaited(const struct events *events, uint64_t number)
{
	const struct view_ack_report *remote_acks = &events->remote_acks;

	if (events->role == GOSSIP_LOCAL) {
		if (remote_acks->number < number ||
		    (remote_acks->n_laggards > 0 && remote_acks->laggards[0].is_live))
			return AWAIT_LIVE;
		return remote_acks->n_lagging > 0 ? AWAIT_DEAD : AWAIT_NONE;
	}
	for (size_t i = 0; i < events->n_peers; i++) {
		if (indirect_peer_lags(&events->peers[i], number))
			return AWAIT_LIVE;
	}
	return AWAIT_NONE;
}

void acks_poll_soon(struct events *events)
{
	events->poll_at =
		mono_min(events->poll_at, mono_add_ms(events->now, events->conf->resend_ms));
}

mono_t acks_run(struct events *events)
{
	if (!events_is_due(events, events->poll_at))
		return events->poll_at;
	if (events->polled != events_newest(events) &&
	    (events->n_polls >= POLLS_PER_EVENT ||
	     acks_awaited(events, events->polled) != AWAIT_LIVE)) {
		events->polled = events_newest(events);
		events->n_polls = 0;
	}
	const struct events_row about = { events->self, events->polled };
	enum awaited_acks awaited = acks_awaited(events, about.number);
	events->poll_at = MONO_NEVER;
	if (awaited == AWAIT_NONE)
		return MONO_NEVER;
	if (events->role == GOSSIP_LOCAL)
		poll_reporter(events, first_reachable_reporter(events), &about);
	for (size_t i = 0; i < events->n_peers; i++) {
		if (indirect_peer_lags(&events->peers[i], about.number))
			poll_peer(events, &events->peers[i], &about);
	}
	events->n_polls++;
	uint32_t wait_ms = events->n_polls < POLLS_PER_EVENT ? events->conf->fetch_retry_ms
							     : events->conf->resend_max_ms;
	events->poll_at = mono_add_ms(
		events->now,
		awaited == AWAIT_DEAD && events->n_polls > EAGER_POLLS ? POLL_SLOW_MS : wait_ms);
	return events->poll_at;
}
