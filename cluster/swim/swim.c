/* SPDX-License-Identifier: Apache-2.0
 *
 * swim: the step function, which applies an event, runs the timers and returns the next deadline.
 * It also detects late steps, so that a local stall does not get other members accused.
 */
#include "cluster/swim/swim.h"

#include "cluster/swim/swim_priv.h"
#include "core/base/error.h"
#include "core/base/obj.h"

enum {
	LAG_MIN_MS = 25, /* smaller timer delays are normal */
	LAG_MAX_MS = 500,
	LAG_HALF_LIFE_MS = 5000,
	/* a refutation takes handshakes and several loop iterations */
	LAG_MARGIN_FACTOR = 16,
};

static void swim_drop(struct swim **swim)
{
	swim_free(*swim);
}

int swim_new(const struct swim_conf *conf, const struct swim_env *env, const struct swim_self *self,
	     uint64_t seed, struct swim **ret_swim)
{
	if (swim_conf_invalid_key(conf))
		return err_new(-EINVAL);
	CLEANUP(swim_drop) struct swim *swim = OBJ_NEW(struct swim, SWIM_KIND);
	if (!swim)
		return err_new(-ENOMEM);

	swim->conf = conf;
	swim->env = env;
	swim->group = self->group;
	rng_seed(&swim->rng, seed);
	members_init(&swim->members);
	broadcast_init(&swim->urgent_queue);
	broadcast_init(&swim->progress_queue);
	broadcast_init(&swim->queue);
	broadcast_init(&swim->tcp_queue);
	arena_init(&swim->arena, STEP_MAX_BYTES);
	swim->next_seq = (uint32_t)rng_u64(&swim->rng);
	swim->sends = calloc(MAX_SENDS, sizeof(struct swim_send));
	swim->changes = calloc(MAX_CHANGES, sizeof(struct swim_change));
	if (!swim->sends || !swim->changes)
		return err_new(-ENOMEM);

	int r = local_member_init(swim, self);
	if (r < 0)
		return err_pass(r);
	*ret_swim = TAKE(swim);
	return 0;
}

void swim_free(struct swim *swim)
{
	if (!swim)
		return;
	while (swim->members.n_all)
		member_list_remove(swim, swim->members.all[swim->members.n_all - 1]);
	members_fini(&swim->members);
	arena_fini(&swim->arena);
	free(swim->sends);
	free(swim->changes);
	OBJ_FREE(swim);
}

mono_t swim_jittered(struct swim *swim, uint32_t ms)
{
	return mono_add_us(swim->now, (int64_t)(ms * 1000.0 * (0.8 + 0.4 * rng_unit(&swim->rng))));
}

static bool is_picked(struct member *const *members, size_t n, const struct member *member)
{
	for (size_t i = 0; i < n; i++)
		if (members[i] == member)
			return true;
	return false;
}

size_t swim_pick_live(struct swim *swim, const struct member *except, size_t n,
		      struct member *ret_members[])
{
	size_t n_live = swim->members.n_live, n_picked = 0;

	if (n_live <= n) {
		for (size_t i = 0; i < n_live; i++)
			if (swim->members.live[i] != except)
				ret_members[n_picked++] = swim->members.live[i];
		return n_picked;
	}
	for (size_t tries = 0; tries < 8 * n && n_picked < n; tries++) {
		struct member *member = swim->members.live[rng_below(&swim->rng, n_live)];

		if (member != except && !is_picked(ret_members, n_picked, member))
			ret_members[n_picked++] = member;
	}
	return n_picked;
}

static void swim_on_message(struct swim *swim, const struct swim_event *event)
{
	const struct swim_message *message = event->message;

	MUST_SLOW(swim_message_ok(message));
	swim->catching_up = message->kind == SWIM_SYNC_DATA && swim->n_fast_syncs > 0;
	for (size_t i = 0; i < message->n_claims; i++)
		claims_apply(swim, event, &message->claims[i]);
	for (size_t i = 0; i < message->n_facts; i++)
		facts_apply(swim, &message->facts[i]);
	struct member *from = members_find(&swim->members, &event->from);
	if (from)
		from->last_contact_at = swim->now;
	else
		sync_request(swim, &event->from, &event->addr);

	switch (message->kind) {
	case SWIM_PING:
		swim_on_ping(swim, event);
		return;
	case SWIM_PING_REQ:
		swim_on_ping_req(swim, event);
		return;
	case SWIM_ACK:
		swim_on_ack(swim, event);
		return;
	case SWIM_NACK:
		swim_on_nack(swim, event);
		return;
	case SWIM_GOSSIP:
	case SWIM_REDIRECT:
	case SWIM_LOAD:
	case SWIM_TOTAL:
		return;
	case SWIM_SYNC_OPEN:
		sync_on_open(swim, event);
		return;
	case SWIM_SYNC_DATA:
		sync_on_data(swim, event);
		return;
	}
	UNREACHABLE();
}

static void swim_handle_event(struct swim *swim, const struct swim_event *event)
{
	switch (event->kind) {
	case SWIM_TICK:
		return;
	case SWIM_RECEIVED:
		if (!member_id_equal(&event->from, &swim->me->id))
			swim_on_message(swim, event);
		return;
	case SWIM_EVIDENCE:
		swim_on_evidence(swim, event);
		return;
	case SWIM_PUBLISH:
		local_member_publish(swim, event->key, event->bytes);
		return;
	case SWIM_SEEDS:
		reconnect_set_seeds(swim, event->seeds, event->n_seeds);
		swim->is_newcomer = event->as_newcomer;
		return;
	case SWIM_JOIN:
		reconnect_join(swim, &event->addr);
		return;
	case SWIM_LEAVE:
		local_member_leave(swim);
		return;
	case SWIM_RENEW:
		local_member_renew(swim, event->bytes);
		return;
	}
	UNREACHABLE();
}

/* This process was paused or starved, so silence during that time is no evidence against others. */
static void recover_from_stall(struct swim *swim, int64_t late_ms)
{
	struct member *member;

	swim_probe_cancel_all(swim);
	swim_raise_awareness(swim, swim->conf->max_awareness / 2);
	LIST_FOREACH (member, &swim->members.suspects, by_state) {
		member->suspect_until = mono_add_ms(member->suspect_until, late_ms);
		member->since = mono_add_ms(member->since, late_ms);
	}
}

static uint32_t decayed_lag_ms(const struct swim *swim)
{
	int64_t n_halvings = mono_diff_ms(swim->now, swim->lagged_at) / LAG_HALF_LIFE_MS;

	return swim->lag_ms >> MIN(n_halvings, INT64_C(31));
}

uint32_t swim_lag_margin_ms(const struct swim *swim)
{
	return LAG_MARGIN_FACTOR * decayed_lag_ms(swim);
}

static void track_timer_lag(struct swim *swim, int64_t late_ms)
{
	if (late_ms >= swim->conf->probe_period_ms)
		recover_from_stall(swim, late_ms);
	if (late_ms < LAG_MIN_MS || late_ms < decayed_lag_ms(swim))
		return;
	swim->lag_ms = (uint32_t)MIN(late_ms, (int64_t)LAG_MAX_MS);
	swim->lagged_at = swim->now;
}

/* The time is unknown until the first step. */
static void start_swim_timers(struct swim *swim)
{
	const struct swim_conf *conf = swim->conf;

	swim->probe_at =
		mono_add_ms(swim->now, (int64_t)rng_below(&swim->rng, conf->probe_period_ms));
	swim->sync_at =
		mono_add_ms(swim->now, (int64_t)rng_below(&swim->rng, conf->sync_period_ms));
	swim->gossip_at = swim->gossiped_at = swim->big_at = swim->want_sync_at = swim->redial_at =
		swim->now;
	swim->sweep_at = mono_add_ms(swim->now, SWEEP_PERIOD_MS);
	swim->clashes_count_from = mono_add_ms(swim->now, CLASH_STARTUP_MS);
	swim->clash_at = mono_add_ms(swim->now, -CLASH_MEMORY_MS);
	swim->me->since = swim->me->alive_at = swim->now;
}

static mono_t swim_run_timers(struct swim *swim)
{
	/* Each call may create work for a later one, but never for an earlier one. */
	mono_t next = claims_run(swim);

	next = mono_min(next, swim_probe_run(swim));
	next = mono_min(next, claims_run(swim)); /* probes may have added suspects */
	next = mono_min(next, sync_run(swim));
	next = mono_min(next, reconnect_run(swim));
	next = mono_min(next, member_list_run(swim));
	next = mono_min(next, gossip_run(swim));
	MUST(mono_before(swim->now, next));
	return next;
}

void swim_step(struct swim *swim, mono_t now, const struct swim_event *event,
	       struct swim_actions *ret_actions)
{
	MUST(swim->kind == SWIM_KIND && !mono_before(now, swim->now));
	arena_reset(&swim->arena);
	swim->n_sends = swim->n_changes = 0;
	swim->view_changed = swim->incarnation_raised = swim->identity_clash = false;
	swim->refutation_unseen = false;
	swim->now = now;
	swim->n_steps++;

	if (!swim->started)
		start_swim_timers(swim);
	else if (mono_before(swim->due_at, now))
		track_timer_lag(swim, mono_diff_ms(now, swim->due_at));
	swim->started = true;
	swim_handle_event(swim, event);
	swim->due_at = swim_run_timers(swim);
	bool keep_changed = crash_watch_run(swim);

	*ret_actions = (struct swim_actions){
		.group = swim->group,
		.next_at = swim->due_at,
		.incarnation_raised = swim->incarnation_raised,
		.incarnation = swim->me->incarnation,
		.watched_changed = keep_changed,
		.watched = swim->watched,
		.n_watched = swim->n_watched,
		.sends = swim->sends,
		.n_sends = swim->n_sends,
		.changes = swim->changes,
		.n_changes = swim->n_changes,
		.view_changed = swim->view_changed,
		.identity_clash = swim->identity_clash,
	};
}

const struct member *const *swim_members(const struct swim *swim, size_t *ret_n)
{
	*ret_n = swim->members.n_all;
	return (const struct member *const *)swim->members.all;
}

const struct member *swim_member(const struct swim *swim, const struct member_id *id)
{
	return members_find(&swim->members, id);
}

const struct member *swim_me(const struct swim *swim)
{
	return swim->me;
}

size_t swim_n_live(const struct swim *swim)
{
	return swim->members.n_live + 1;
}

bool swim_is_settled(const struct swim *swim)
{
	return swim->members.n_live > 0 && swim->n_fast_syncs == 0;
}

uint64_t swim_counter(const struct swim *swim, enum swim_counter counter)
{
	return swim->counters[counter];
}

uint32_t swim_awareness(const struct swim *swim)
{
	return swim->awareness;
}

mono_t swim_next_probe_at(const struct swim *swim)
{
	return swim->probe_at;
}
