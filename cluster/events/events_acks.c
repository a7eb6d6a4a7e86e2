/* SPDX-License-Identifier: Apache-2.0
 *
 * events_acks: collects purge acknowledgements from members that the issuer cannot reach directly.
 * The issuer polls their reporter, which polls them and returns their positions. A local member
 * polls its own reporter, which does all of this for it. Only the issuer has a timer, and only
 * explicit acks count: a lost message is retried and never taken for an ack.
 */
#include "cluster/events/events_priv.h"

enum {
	POLLS_A_NUMBER = 3, /* before a later event is polled, since replies take time */
	EAGER_POLLS = 10,   /* an operator may be waiting; later, polls about the dead slow down */
	POLL_SELDOM_MS = 30000,
};

static void say_rows(struct events *events, const struct peer *to, struct events_message message)
{
	struct events_row *rows = arena_take(&events->arena, message.n_rows * sizeof(*rows));

	if (!rows)
		return;
	message.rows = memcpy(rows, message.rows, message.n_rows * sizeof(*rows));
	/* A message that covers many members goes by TCP. */
	talk_say(events, to, message.reply_wanted || message.n_rows > 2, &message);
}

/* One poll per step covers all members of the reporter's region. */
static void poll_speaker(struct events *events, struct peer *speaker,
			 const struct events_row *about)
{
	if (!is_at_hand(speaker) || speaker->polled_in_step == events->n_steps)
		return;
	speaker->polled_in_step = events->n_steps;
	say_rows(events, speaker,
		 (struct events_message){
			 .kind = EVENTS_POLL, .reply_wanted = true, .rows = about, .n_rows = 1 });
}

static void poll_peer(struct events *events, const struct peer *peer,
		      const struct events_row *about)
{
	if (peer->said.is_told)
		poll_speaker(events, events_peer(events, &peer->said.told_by), about);
	else
		say_rows(
			events, peer,
			(struct events_message){ .kind = EVENTS_POLL, .rows = about, .n_rows = 1 });
}

/* ---- polling for another member ---- */

/* A gateway sits between its region and the others, and each side polls the other. */
static bool is_beyond(const struct peer *asker, const struct peer *peer)
{
	return asker->said.is_far != peer->said.is_far;
}

static void say_tally(struct events *events, const struct peer *asker, const struct owner *owner)
{
	struct events_row rows[EVENTS_MAX_ROWS] = { { owner->id, owner->tally->number } };
	struct events_message message = { .kind = EVENTS_TALLY, .rows = rows, .n_rows = 1 };

	for (size_t i = 0; i < events->n_peers; i++) {
		if (!is_beyond(asker, &events->peers[i]) || owner->tally->done[i] == 0)
			continue;
		if (message.n_rows == EVENTS_MAX_ROWS) {
			say_rows(events, asker, message);
			message.n_rows = 1;
		}
		rows[message.n_rows++] =
			(struct events_row){ events->peers[i].said.id, owner->tally->done[i] };
	}
	say_rows(events, asker, message);
}

static void report_on(const struct events *events, const struct tally *tally, bool the_living,
		      struct view_report *report)
{
	for (size_t i = 0; i < events->n_peers; i++) {
		const struct events_member *member = &events->peers[i].said;

		if (!member->is_far || member->has_left || member->is_live != the_living)
			continue;
		report->n_edges++;
		if (tally->done[i] >= tally->number || report->n_lagging++ >= VIEW_MAX_LAGGARDS)
			continue;
		struct view_laggard *laggard = &report->laggards[report->n_laggards++];
		laggard->is_live = the_living;
		events->env->name(events->env->arg, &member->id, laggard);
	}
}

static void say_report(struct events *events, const struct peer *ward, const struct tally *tally)
{
	struct view_report *report = ARENA_NEW(&events->arena, struct view_report);

	if (!report || events->is_incomplete)
		return;
	report->number = tally->number;
	report_on(events, tally, true, report);
	report_on(events, tally, false, report);
	talk_say(events, ward, true,
		 &(struct events_message){ .kind = EVENTS_REPORT, .report = report });
}

static void answer(struct events *events, const struct owner *owner)
{
	const struct peer *asker = events_peer(events, &owner->tally->asker);

	if (asker && asker->said.is_far)
		say_tally(events, asker, owner);
	else if (asker && member_id_equal(&asker->said.id, &owner->id))
		say_report(events, asker, owner->tally);
}

/* Replies once all live peers have acked. A repeated poll gets the acks collected so far. */
static void gather(struct events *events, const struct peer *asker, struct owner *owner,
		   const struct events_row *about)
{
	if (!owner->tally)
		owner->tally = calloc(1, sizeof(struct tally) + events->n_peers * sizeof(uint64_t));
	struct tally *tally = owner->tally;
	if (!tally)
		return;
	bool asks_again = tally->number == about->number;
	tally->asker = asker->said.id;
	tally->number = about->number;
	tally->n_awaited = 0;
	for (size_t i = 0; i < events->n_peers; i++) {
		const struct peer *peer = &events->peers[i];

		if (!is_beyond(asker, peer) || !peer->said.is_live ||
		    tally->done[i] >= about->number)
			continue;
		tally->n_awaited++;
		poll_peer(events, peer, about);
	}
	if (asks_again || tally->n_awaited == 0)
		answer(events, owner);
}

void tally_on_poll(struct events *events, const struct peer *from,
		   const struct events_message *message)
{
	const struct events_row *about = &message->rows[0];
	struct owner *owner = events_owner(events, &about->owner);

	if (!owner)
		return;
	const struct events_row rows[] = { *about, { events->self, owner->done } };
	if (!message->reply_wanted)
		say_rows(events, from,
			 (struct events_message){
				 .kind = EVENTS_TALLY, .rows = rows, .n_rows = ARRAY_LEN(rows) });
	else if (events->post >= POST_REPRESENTS)
		gather(events, from, owner, about);
}

static void count_in(struct events *events, struct owner *owner, struct peer *peer, uint64_t done)
{
	struct tally *tally = owner->tally;

	if (owner == &events->owners[0] && done > peer->confirmed &&
	    done <= events_newest(events)) {
		peer->confirmed = done;
		events->confirmed = true;
	}
	if (!tally)
		return;
	uint64_t *before = &tally->done[peer - events->peers];
	bool was_awaited = *before < tally->number && done >= tally->number && tally->n_awaited > 0;
	*before = MAX(*before, done);
	if (was_awaited && --tally->n_awaited == 0)
		answer(events, owner);
}

/* A peer is trusted for its own position and for those of the members that it reports. */
void tally_on_tally(struct events *events, const struct peer *from,
		    const struct events_message *message)
{
	struct owner *owner = events_owner(events, &message->rows[0].owner);

	for (size_t i = 1; owner && i < message->n_rows; i++) {
		struct peer *peer = events_peer(events, &message->rows[i].owner);

		if (peer &&
		    (peer == from ||
		     (peer->said.is_told && member_id_equal(&peer->said.told_by, &from->said.id))))
			count_in(events, owner, peer, message->rows[i].number);
	}
}

void tally_forget_all(struct events *events)
{
	for (size_t i = 0; i < events->n_owners; i++)
		free(TAKE(events->owners[i].tally));
}

/* ---- polling for local events ---- */

void tally_on_report(struct events *events, const struct peer *from,
		     const struct view_report *report)
{
	if (from->said.post < POST_REPRESENTS || from->said.is_far ||
	    report->number != events->polled)
		return;
	if (events->beyond.number == report->number && events->beyond.n_lagging == 0)
		return; /* a complete report arrived first */
	events->beyond = *report;
	events->confirmed = true;
}

/* Always picks the same reporter, because that one holds the collected acks. */
static struct peer *our_speaker(const struct events *events)
{
	for (size_t i = 0; i < events->n_peers; i++) {
		if (is_at_hand(&events->peers[i]) && events->peers[i].said.post == POST_SPEAKS)
			return &events->peers[i];
	}
	return NULL;
}

static bool lags(const struct peer *peer, uint64_t number)
{
	return peer->said.is_told && peer->said.is_live && peer->confirmed < number;
}

enum awaited { NOBODY, THE_DEAD, THE_LIVING };

/* Only a local member polls for dead members, because it cannot see them return. */
static enum awaited awaited(const struct events *events, uint64_t number)
{
	const struct view_report *beyond = &events->beyond;

	if (events->post == POST_WARD) {
		if (beyond->number < number ||
		    (beyond->n_laggards > 0 && beyond->laggards[0].is_live))
			return THE_LIVING;
		return beyond->n_lagging > 0 ? THE_DEAD : NOBODY;
	}
	for (size_t i = 0; i < events->n_peers; i++) {
		if (lags(&events->peers[i], number))
			return THE_LIVING;
	}
	return NOBODY;
}

void tally_soon(struct events *events)
{
	events->poll_at =
		mono_min(events->poll_at, mono_add_ms(events->now, events->conf->nudge_ms));
}

mono_t tally_run(struct events *events)
{
	if (!is_due(events, events->poll_at))
		return events->poll_at;
	if (events->polled != events_newest(events) &&
	    (events->n_polls >= POLLS_A_NUMBER || awaited(events, events->polled) != THE_LIVING)) {
		events->polled = events_newest(events);
		events->n_polls = 0;
	}
	const struct events_row about = { events->self, events->polled };
	enum awaited whom = awaited(events, about.number);
	events->poll_at = MONO_NEVER;
	if (whom == NOBODY)
		return MONO_NEVER;
	if (events->post == POST_WARD)
		poll_speaker(events, our_speaker(events), &about);
	for (size_t i = 0; i < events->n_peers; i++) {
		if (lags(&events->peers[i], about.number))
			poll_peer(events, &events->peers[i], &about);
	}
	events->n_polls++;
	uint32_t wait_ms = events->n_polls < POLLS_A_NUMBER ? events->conf->want_ms
							    : events->conf->nudge_most_ms;
	events->poll_at = mono_add_ms(events->now, whom == THE_DEAD && events->n_polls > EAGER_POLLS
							   ? POLL_SELDOM_MS
							   : wait_ms);
	return events->poll_at;
}
