/* SPDX-License-Identifier: Apache-2.0
 *
 * events: the step function, the tables of peers and issuers, and issuing local events.
 */
#include "cluster/events/events_priv.h"

#include "core/base/error.h"

const struct events_conf events_conf_usual = {
	.exchange_ms = 2000,
	.nudge_ms = 300,
	.nudge_most_ms = 1200,
	.want_ms = 500,
	.patience_ms = 15000,
	.retry_ms = 1000,
	.window_ms = 3600 * MS_PER_S,
	.max_events = 16384,
	.max_bytes = (size_t)64 * 1024 * 1024,
};

const char *events_doubt_name(enum events_doubt doubt)
{
	switch (doubt) {
	case EVENTS_SURE:
		return "none";
	case EVENTS_BEHIND:
		return "behind";
	case EVENTS_UNPROVEN:
		return "unproven";
	case EVENTS_ISOLATED:
		return "isolated";
	}
	UNREACHABLE();
}

int events_new(const struct events_conf *conf, const struct events_env *env,
	       const struct events_self *self, uint64_t seed, struct events **ret_events)
{
	struct events *events = OBJ_NEW(struct events, EVENTS_KIND_WORD);

	if (!events)
		return err_new(-ENOMEM);
	events->conf = conf;
	events->env = env;
	events->self = self->id;
	events->certificate = self->certificate;
	events->poll_at = MONO_NEVER;
	events->least_number = MIN(self->least_number, (uint64_t)INT64_MAX / 2);
	rng_seed(&events->rng, seed);
	arena_init(&events->arena, STEP_MAX_BYTES);
	events->owners = calloc(MAX_OWNERS, sizeof(struct owner));
	if (!events->owners) {
		events_free(events);
		return err_new(-ENOMEM);
	}
	(void)events_owner_add(events, &self->id);
	*ret_events = events;
	return 0;
}

void events_free(struct events *events)
{
	if (!events)
		return;
	for (size_t i = 0; i < events->n_owners; i++)
		event_log_fini(&events->owners[i].log);
	tally_forget_all(events);
	event_log_fini(&events->waiting);
	free(events->owners);
	free(events->peers);
	free(events->sends);
	arena_fini(&events->arena);
	OBJ_FREE(events);
}

/* ---- tables ------------------------------------------------------------------------------------
 */

static int compare_peer(const void *id, const void *peer)
{
	return memcmp(id, ((const struct peer *)peer)->said.id.bytes, MEMBER_ID_BYTES);
}

struct peer *events_peer(const struct events *events, const struct member_id *id)
{
	return events->n_peers ? bsearch(id, events->peers, events->n_peers, sizeof(struct peer),
					 compare_peer)
			       : NULL;
}

struct peer *events_draw(struct events *events, bool (*fits)(const struct peer *peer))
{
	struct peer *drawn = NULL;

	for (size_t i = 0, n = 0; i < events->n_peers; i++) {
		struct peer *peer = &events->peers[i];

		if (is_at_hand(peer) && (!fits || fits(peer)) && rng_below(&events->rng, ++n) == 0)
			drawn = peer;
	}
	return drawn;
}

struct owner *events_owner(const struct events *events, const struct member_id *id)
{
	for (size_t i = 0; i < events->n_owners; i++) {
		if (member_id_equal(&events->owners[i].id, id))
			return &events->owners[i];
	}
	return NULL;
}

/* A full table evicts the non-member with the lowest position: first one that was only advertised,
 * then the one that started earliest. If it returns, the gap in its events causes a revalidation.
 */
static struct owner *place_for_owner(struct events *events)
{
	struct owner *least = NULL;

	if (events->n_owners < MAX_OWNERS)
		return &events->owners[events->n_owners++];
	for (size_t i = 1; i < events->n_owners; i++) {
		struct owner *owner = &events->owners[i];

		if (!events_peer(events, &owner->id) && owner->n_ahead == 0 &&
		    (!least || owner->done < least->done))
			least = owner;
	}
	if (!least)
		return NULL;
	events->kept_bytes -= least->log.n_bytes;
	event_log_fini(&least->log);
	free(least->tally);
	return least;
}

struct owner *events_owner_add(struct events *events, const struct member_id *id)
{
	struct owner *owner = events_owner(events, id);

	if (owner)
		return owner;
	owner = place_for_owner(events);
	if (owner)
		*owner = (struct owner){ .id = *id, .behind_since = MONO_NEVER };
	return owner;
}

int events_restore(struct events *events, const struct member_id *id, uint64_t done)
{
	struct owner *owner = events_owner_add(events, id);

	if (!owner)
		return err_new(-ENOMEM);
	owner->done = owner->given = owner->reached = done;
	return 0;
}

struct kept_event *events_keep(struct events *events, struct owner *owner,
			       const struct signed_event *event)
{
	size_t before = owner->log.n_bytes;
	struct kept_event *kept;

	if (event_log_put(&owner->log, event, events->now, &kept) < 0)
		return NULL;
	events->kept_bytes += owner->log.n_bytes - before;
	return kept;
}

int events_recall(struct events *events, const struct signed_event *event)
{
	struct signed_event ours = *event;

	MUST(member_id_equal(&event->owner, &events->self) && !events->started);
	ours.certificate = events->certificate; /* the saved certificate may have expired */
	return events_keep(events, &events->owners[0], &ours) ? 0 : err_new(-ENOMEM);
}

/* The newest event is kept regardless of age, because it proves the issuer's position. */
static void drop_oldest(struct events *events, struct owner *owner)
{
	size_t before = owner->log.n_bytes;

	if (event_log_oldest(&owner->log)->said.number > owner->given)
		owner->reached = owner->given; /* there is a gap now */
	event_log_drop_oldest(&owner->log);
	events->kept_bytes -= before - owner->log.n_bytes;
}

/* An unapplied event does not expire, because it cannot be fetched again. When memory is short,
 * issuers above their fair share lose events. */
static void trim(struct events *events)
{
	const struct events_conf *conf = events->conf;
	size_t fair_bytes = conf->max_bytes / events->n_owners;

	for (size_t i = 0; i < events->n_owners; i++) {
		struct owner *owner = &events->owners[i];

		while (event_log_count(&owner->log) > 1) {
			const struct kept_event *oldest = event_log_oldest(&owner->log);
			bool full = event_log_count(&owner->log) > conf->max_events ||
				    (events->kept_bytes > conf->max_bytes &&
				     owner->log.n_bytes > fair_bytes);
			bool old = mono_diff_ms(events->now, oldest->at) > conf->window_ms &&
				   oldest->said.number <= owner->done;

			if (!full && !old)
				break;
			drop_oldest(events, owner);
		}
	}
}

/* ---- inputs ---- */

/* After a restart, a local member's cache lists gateways but no member of another region. */
static bool stands_for_far(const struct events *events, const struct events_member *member)
{
	return !member->has_left &&
	       (member->is_far || (events->post == POST_NONE && member->post >= POST_REPRESENTS));
}

/* Syncs immediately with peers that have become reachable, up to MAX_EAGER_SYNCS of them. */
static void members_take(struct events *events, const struct events_event *event)
{
	struct peer *peers = calloc(event->n_members + 1, sizeof(*peers));
	size_t n_greeted = 0;
	bool are_others = event->n_members != events->n_peers;

	if (!peers)
		return; /* the next change tries again */
	if (event->post != events->post)
		tally_soon(events);
	events->post = event->post;
	events->is_incomplete = event->is_incomplete;
	events->has_far = false;
	for (size_t i = 0; i < event->n_members; i++) {
		const struct events_member *member = &event->members[i];
		const struct peer *known = events_peer(events, &member->id);
		struct peer *peer = &peers[i];

		are_others = are_others || !member_id_equal(&events->peers[i].said.id, &member->id);
		if (known)
			*peer = *known;
		if (member->is_live && !peer->said.is_live) {
			peer->nudge_at = events->now;
			peer->nudge_ms = events->conf->nudge_ms;
		}
		if (member->is_live && member->is_told &&
		    !(peer->said.is_live && peer->said.is_told))
			tally_soon(events);
		bool greets = member->is_live && !member->is_told && !is_at_hand(peer) &&
			      n_greeted < MAX_GREETED;
		peer->said = *member;
		events->has_far |= stands_for_far(events, member);
		if (greets) {
			n_greeted++;
			talk_ask(events, peer);
		}
	}
	if (are_others)
		tally_forget_all(events);
	free(events->peers);
	events->peers = peers;
	events->n_peers = event->n_members;
}

/* Includes events that are not on disk yet. */
static uint64_t last_number(const struct events *events)
{
	const struct kept_event *waits = event_log_newest(&events->waiting);

	return waits ? waits->said.number : events_newest(events);
}

/* After a log loss the chain restarts, so peers that know the old chain revalidate. */
static void issue(struct events *events, const struct events_event *event)
{
	uint64_t last = last_number(events);
	struct signed_event said = {
		.owner = events->self,
		.number = MAX(last + 1, events->least_number),
		.after = events->forgot ? 0 : last,
		.kind = event->what,
		.bytes = event->bytes,
		.certificate = events->certificate,
	};
	uint8_t *at = arena_take(&events->arena, EVENT_SIGNED_MAX);
	struct kept_event *kept;

	MUST(event->bytes.len <= EVENT_MAX_BYTES);
	if (!at || said.number > INT64_MAX)
		return;
	size_t len = event_signed_bytes(&said, at);
	if (events->env->sign(events->env->arg, span_of(at, len), said.signature) < 0 ||
	    event_log_put(&events->waiting, &said, events->now, &kept) < 0)
		return;
	events->forgot = false;
	kept->token = event->token;
	events->issued = &kept->said;
}

static void written(struct events *events, uint64_t number)
{
	struct kept_event *waits;

	while ((waits = event_log_oldest(&events->waiting)) && waits->said.number <= number) {
		struct kept_event *kept = events_keep(events, &events->owners[0], &waits->said);

		if (!kept)
			return; /* the next one tries again */
		kept->token = waits->token;
		event_log_drop_oldest(&events->waiting);
		talk_push(events, &kept->said);
		tally_soon(events);
	}
}

static void apply(struct events *events, const struct events_event *event)
{
	switch (event->kind) {
	case EVENTS_TICK:
		return;
	case EVENTS_RECEIVED:
		if (!member_id_equal(&event->from, &events->self))
			talk_hear(events, event);
		return;
	case EVENTS_MEMBERS:
		members_take(events, event);
		return;
	case EVENTS_ISSUE:
		issue(events, event);
		return;
	case EVENTS_WRITTEN:
		written(events, event->number);
		return;
	case EVENTS_DONE:
		do_done(events, event);
		return;
	case EVENTS_FAILED:
		do_failed(events, event);
		return;
	}
	UNREACHABLE();
}

static void begin(struct events *events)
{
	const struct event_log *own = &events->owners[0].log;

	for (size_t i = own->first; i < own->end; i++)
		own->all[i]->at = events->now; /* peers may not have fetched it yet */
	events->started = true;
	events->exchange_at = events->now;
	events->sure_at = events->now;
	/* Strict mode revalidates everything that was cached before the start. */
	if (events->conf->strict_ms)
		events->doubt = EVENTS_ISOLATED;
}

void events_step(struct events *events, mono_t now, const struct events_event *event,
		 struct events_actions *ret_actions)
{
	MUST(events->kind == EVENTS_KIND_WORD && !mono_before(now, events->now));
	arena_empty(&events->arena);
	events->n_sends = events->n_todo = 0;
	events->issued = NULL;
	events->confirmed = false;
	events->now = now;
	events->n_steps++;
	if (!events->started)
		begin(events);
	mono_t next_at = do_watch(events);
	trim(events);
	apply(events, event);
	next_at = mono_min(next_at, do_run(events));
	next_at = mono_min(next_at, talk_run(events));
	next_at = mono_min(next_at, tally_run(events));
	*ret_actions = (struct events_actions){
		.next_at = next_at,
		.issued = events->issued,
		.sends = events->sends,
		.n_sends = events->n_sends,
		.todo = events->todo,
		.n_todo = events->n_todo,
		.confirmed = events->confirmed,
	};
}

/* ---- accessors ---- */

uint64_t events_newest(const struct events *events)
{
	const struct kept_event *newest = event_log_newest(&events->owners[0].log);

	return newest ? newest->said.number : 0;
}

uint64_t events_confirmed(const struct events *events, const struct member_id *member)
{
	const struct peer *peer = events_peer(events, member);

	return member_id_equal(member, &events->self) ? events->owners[0].done
						      : (peer ? peer->confirmed : 0);
}

const struct view_report *events_beyond(const struct events *events)
{
	return &events->beyond;
}

uint64_t events_done(const struct events *events, const struct member_id *id)
{
	const struct owner *owner = events_owner(events, id);

	return owner ? owner->done : 0;
}

const struct signed_event *events_own(const struct events *events, size_t i)
{
	const struct event_log *log = &events->owners[0].log, *waiting = &events->waiting;
	size_t n = event_log_count(log);

	if (i < n)
		return &log->all[log->first + i]->said;
	return i - n < event_log_count(waiting) ? &waiting->all[waiting->first + i - n]->said
						: NULL;
}
