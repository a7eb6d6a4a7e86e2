/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_events: the step function, the tables of peers and issuers, and issuing local events.
 */
#include "cluster/events/events_priv.h"

#include "core/base/error.h"

const struct events_conf events_conf_default = {
	.sync_ms = 2000,
	.resend_ms = 300,
	.resend_max_ms = 1200,
	.fetch_retry_ms = 500,
	.fetch_timeout_ms = 15000,
	.retry_ms = 1000,
	.isolation_ms = 10000,
	.window_ms = 3600 * MS_PER_S,
	.max_events = 16384,
	.max_bytes = (size_t)64 * 1024 * 1024,
};

const char *events_revalidate_name(enum events_revalidate reason)
{
	switch (reason) {
	case EVENTS_NO_GAP:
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
	struct events *events = OBJ_NEW(struct events, EVENTS_KIND);

	if (!events)
		return err_new(-ENOMEM);
	events->conf = conf;
	events->env = env;
	events->self = self->id;
	events->certificate = self->certificate;
	events->poll_at = events->horizon = MONO_NEVER;
	events->min_number = MIN(self->min_number, (uint64_t)INT64_MAX / 2);
	rng_seed(&events->rng, seed);
	arena_init(&events->arena, STEP_MAX_BYTES);
	events->issuers = calloc(EVENTS_MAX_ISSUERS, sizeof(struct event_issuer));
	if (!events->issuers) {
		events_free(events);
		return err_new(-ENOMEM);
	}
	(void)events_issuer_add(events, &self->id, UINT64_MAX);
	*ret_events = events;
	return 0;
}

void events_set_certificate(struct events *events, struct span certificate)
{
	events->certificate = certificate;
}

void events_free(struct events *events)
{
	if (!events)
		return;
	for (size_t i = 0; i < events->n_issuers; i++)
		event_log_fini(&events->issuers[i].log);
	acks_clear(events);
	event_log_fini(&events->unwritten);
	free(events->issuers);
	free(events->peers);
	free(events->sends);
	arena_fini(&events->arena);
	OBJ_FREE(events);
}

/* ---- tables ---- */

static int compare_event_peer(const void *id, const void *peer)
{
	return memcmp(id, ((const struct event_peer *)peer)->member.id.bytes, MEMBER_ID_BYTES);
}

struct event_peer *events_peer(const struct events *events, const struct member_id *id)
{
	return events->n_peers ? bsearch(id, events->peers, events->n_peers,
					 sizeof(struct event_peer), compare_event_peer)
			       : NULL;
}

struct event_peer *events_random_peer(struct events *events,
				      bool (*filter)(const struct event_peer *peer))
{
	struct event_peer *picked = NULL;

	for (size_t i = 0, n = 0; i < events->n_peers; i++) {
		struct event_peer *peer = &events->peers[i];

		if (peer_is_reachable(peer) && (!filter || filter(peer)) &&
		    rng_below(&events->rng, ++n) == 0)
			picked = peer;
	}
	return picked;
}

struct event_issuer *events_issuer(const struct events *events, const struct member_id *id)
{
	for (size_t i = 0; i < events->n_issuers; i++) {
		if (member_id_equal(&events->issuers[i].id, id))
			return &events->issuers[i];
	}
	return NULL;
}

static bool issuer_is_live(const struct events *events, const struct member_id *id)
{
	const struct event_peer *peer = events_peer(events, id);

	return peer && peer->member.is_live;
}

/* A full table evicts the issuer with the lowest position below `number` that is not a live member:
 * first one that was only advertised, then the one that started earliest. If it returns, the gap in
 * its events causes a revalidation. */
static struct event_issuer *issuer_slot(struct events *events, uint64_t number)
{
	struct event_issuer *victim = NULL;

	if (events->n_issuers < EVENTS_MAX_ISSUERS)
		return &events->issuers[events->n_issuers++];
	for (size_t i = 1; i < events->n_issuers; i++) {
		struct event_issuer *issuer = &events->issuers[i];

		if (!issuer_is_live(events, &issuer->id) && issuer->n_dispatched == 0 &&
		    issuer->done < (victim ? victim->done : number))
			victim = issuer;
	}
	if (!victim)
		return NULL;
	if (victim->done < victim->required)
		events->horizon_limit = mono_max(events->horizon_limit, victim->required_by);
	events->stored_bytes -= victim->log.n_bytes;
	event_log_fini(&victim->log);
	free(victim->acks);
	return victim;
}

struct event_issuer *events_issuer_add(struct events *events, const struct member_id *id,
				       uint64_t number)
{
	struct event_issuer *issuer = events_issuer(events, id);

	if (issuer)
		return issuer;
	issuer = issuer_slot(events, issuer_is_live(events, id) ? UINT64_MAX : number);
	if (issuer)
		*issuer = (struct event_issuer){ .id = *id, .behind_since = MONO_NEVER };
	return issuer;
}

int events_restore(struct events *events, const struct member_id *id, uint64_t done)
{
	struct event_issuer *issuer = events_issuer_add(events, id, UINT64_MAX);

	if (!issuer)
		return err_new(-ENOMEM);
	issuer->done = issuer->dispatched = issuer->contiguous = done;
	return 0;
}

struct stored_event *events_store(struct events *events, struct event_issuer *issuer,
				  const struct signed_event *event)
{
	size_t before = issuer->log.n_bytes;
	struct stored_event *stored;

	if (event_log_put(&issuer->log, event, events->now, &stored) < 0)
		return NULL;
	events->stored_bytes += issuer->log.n_bytes - before;
	return stored;
}

int events_restore_local(struct events *events, const struct signed_event *event)
{
	struct signed_event local = *event;

	MUST(member_id_equal(&event->issuer, &events->self) && !events->started);
	local.certificate = events->certificate; /* the saved certificate may have expired */
	return events_store(events, &events->issuers[0], &local) ? 0 : err_new(-ENOMEM);
}

/* ---- inputs ---- */

/* After a restart, a local member's cache lists gateways but no member of another region. */
static bool implies_remote_region(const struct events *events, const struct events_member *member)
{
	return !member->has_left && (member->is_remote || (events->role == GOSSIP_WAN_ONLY &&
							   member->role >= GOSSIP_GATEWAY));
}

/* A dead peer may only be cut off from this member. That is unlikely while this member reaches a
 * GTM, whose gossip would keep the peer alive. A whole region can be cut off with its own GTM. */
static void track_awaited_peer(struct events *events, const struct events_event *event,
			       const struct events_member *member)
{
	bool is_remote = implies_remote_region(events, member);

	events->has_remote |= is_remote;
	events->awaits_remote |= is_remote && (member->is_live || !event->sees_remote_gtm);
	events->awaits_any |= !member->has_left && (member->is_live || !event->sees_gtm);
}

/* Syncs immediately with peers that have become reachable, up to MAX_EAGER_SYNCS of them. */
static void set_event_peers(struct events *events, const struct events_event *event)
{
	struct event_peer *peers = calloc(event->n_members + 1, sizeof(*peers));
	size_t n_synced = 0, n_unheard = 0;
	bool peers_changed = event->n_members != events->n_peers;

	if (!peers)
		return; /* the next change tries again */
	if (event->role != events->role)
		acks_poll_soon(events);
	events->role = event->role;
	events->is_incomplete = event->is_incomplete;
	events->lists_all_members = !event->is_incomplete && event->role != GOSSIP_LOCAL;
	events->has_evictions = event->has_evictions;
	events->has_remote = events->awaits_any = events->awaits_remote = false;
	for (size_t i = 0; i < events->n_peers; i++)
		n_unheard += !events->peers[i].has_sent_horizon;
	for (size_t i = 0; i < event->n_members; i++) {
		const struct events_member *member = &event->members[i];
		const struct event_peer *known = events_peer(events, &member->id);
		struct event_peer *peer = &peers[i];

		peers_changed =
			peers_changed || !member_id_equal(&events->peers[i].member.id, &member->id);
		if (known)
			*peer = *known;
		n_unheard -= known && !known->has_sent_horizon;
		if (member->is_live && !peer->member.is_live) {
			peer->resend_at = events->now;
			peer->resend_ms = events->conf->resend_ms;
		}
		if (member->is_live && member->is_indirect &&
		    !(peer->member.is_live && peer->member.is_indirect))
			acks_poll_soon(events);
		bool syncs_now = member->is_live && !member->is_indirect &&
				 !peer_is_reachable(peer) && n_synced < MAX_EAGER_SYNCS;
		peer->member = *member;
		track_awaited_peer(events, event, member);
		if (syncs_now) {
			n_synced++;
			events_sync_with(events, peer);
		}
	}
	events->has_lost_peer |= n_unheard != 0;
	if (peers_changed)
		acks_clear(events);
	free(events->peers);
	events->peers = peers;
	events->n_peers = event->n_members;
}

/* Includes events that are not on disk yet. */
static uint64_t last_issued_number(const struct events *events)
{
	const struct stored_event *unwritten = event_log_newest(&events->unwritten);

	return unwritten ? unwritten->event.number : events_newest(events);
}

/* After a log loss the chain restarts, so peers that know the old chain revalidate. */
static void issue_event(struct events *events, const struct events_event *event)
{
	uint64_t last = last_issued_number(events);
	struct signed_event issued = {
		.issuer = events->self,
		.number = MAX(last + 1, events->min_number),
		.previous = events->log_was_lost ? 0 : last,
		.kind = event->event_kind,
		.bytes = event->bytes,
		.certificate = events->certificate,
	};
	uint8_t *at = arena_take(&events->arena, EVENT_SIGNED_MAX);
	struct stored_event *stored;

	MUST(event->bytes.len <= EVENT_MAX_BYTES);
	if (!at || issued.number > INT64_MAX)
		return;
	size_t len = event_signed_bytes(&issued, at);
	if (events->env->sign(events->env->arg, span_of(at, len), issued.signature) < 0 ||
	    event_log_put(&events->unwritten, &issued, events->now, &stored) < 0)
		return;
	events->log_was_lost = false;
	stored->token = event->token;
	events->issued = &stored->event;
}

static void on_events_written(struct events *events, uint64_t number)
{
	struct stored_event *unwritten;

	while ((unwritten = event_log_oldest(&events->unwritten)) &&
	       unwritten->event.number <= number) {
		struct stored_event *stored =
			events_store(events, &events->issuers[0], &unwritten->event);

		if (!stored)
			return; /* the next one tries again */
		stored->token = unwritten->token;
		event_log_drop_oldest(&events->unwritten);
		events_push(events, &stored->event);
		acks_poll_soon(events);
	}
}

static void events_handle_input(struct events *events, const struct events_event *event)
{
	switch (event->kind) {
	case EVENTS_TICK:
		return;
	case EVENTS_RECEIVED:
		if (!member_id_equal(&event->from, &events->self))
			events_receive(events, event);
		return;
	case EVENTS_MEMBERS:
		set_event_peers(events, event);
		return;
	case EVENTS_ISSUE:
		issue_event(events, event);
		return;
	case EVENTS_WRITTEN:
		on_events_written(events, event->number);
		return;
	case EVENTS_DONE:
		events_on_done(events, event);
		return;
	case EVENTS_FAILED:
		events_on_failed(events, event);
		return;
	}
	UNREACHABLE();
}

static void events_first_step(struct events *events)
{
	const struct event_log *local_log = &events->issuers[0].log;

	for (size_t i = local_log->first; i < local_log->end; i++)
		local_log->all[i]->stored_at = events->now; /* peers may not have fetched it yet */
	events->started = true;
	horizon_start(events);
	events->sync_at = events->now;
	events->validated_at = events->now;
	/* Strict mode revalidates everything that was cached before the start. */
	if (events->conf->is_strict)
		events->revalidate = EVENTS_ISOLATED;
}

void events_step(struct events *events, mono_t now, const struct events_event *event,
		 struct events_actions *ret_actions)
{
	MUST(events->kind == EVENTS_KIND && !mono_before(now, events->now));
	arena_reset(&events->arena);
	events->n_sends = events->n_tasks = 0;
	events->issued = NULL;
	events->confirmed = false;
	events->now = now;
	events->n_steps++;
	if (!events->started)
		events_first_step(events);
	mono_t next_at = events_check_isolation(events);
	event_log_trim_all(events);
	events_handle_input(events, event);
	next_at = mono_min(next_at, events_apply_run(events));
	next_at = mono_min(next_at, events_sync_run(events));
	next_at = mono_min(next_at, acks_run(events));
	next_at = mono_min(next_at, horizon_run(events));
	*ret_actions = (struct events_actions){
		.next_at = next_at,
		.issued = events->issued,
		.sends = events->sends,
		.n_sends = events->n_sends,
		.tasks = events->tasks,
		.n_tasks = events->n_tasks,
		.confirmed = events->confirmed,
	};
}

/* ---- accessors ---- */

uint64_t events_newest(const struct events *events)
{
	const struct stored_event *newest = event_log_newest(&events->issuers[0].log);

	return newest ? newest->event.number : 0;
}

uint64_t events_confirmed(const struct events *events, const struct member_id *member)
{
	const struct event_peer *peer = events_peer(events, member);

	return member_id_equal(member, &events->self) ? events->issuers[0].done
						      : (peer ? peer->confirmed : 0);
}

const struct view_ack_report *events_remote_acks(const struct events *events)
{
	return &events->remote_acks;
}

uint64_t events_done(const struct events *events, const struct member_id *id)
{
	const struct event_issuer *issuer = events_issuer(events, id);

	return issuer ? issuer->done : 0;
}

const struct signed_event *events_local(const struct events *events, size_t i)
{
	const struct event_log *log = &events->issuers[0].log, *waiting = &events->unwritten;
	size_t n = event_log_count(log);

	if (i < n)
		return &log->all[log->first + i]->event;
	return i - n < event_log_count(waiting) ? &waiting->all[waiting->first + i - n]->event
						: NULL;
}
