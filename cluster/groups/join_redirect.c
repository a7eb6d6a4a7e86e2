/* SPDX-License-Identifier: Apache-2.0
 *
 * join_redirect: places a joining edge in its gossip group automatically. Every member contacts the
 * WAN group. If five edges of its region are there, an edge is redirected to one of them, and
 * starts or joins the regional group. If that fails, it joins the WAN group.
 */
#include "cluster/groups/groups_priv.h"

enum {
	PATIENCE_MS = 5000,      /* for a region that does not answer */
	FOLLOW_SPACING_MS = 200, /* rate-limits a redirect loop */
};

/* The living edges of one region in the WAN group. */
struct crowd {
	size_t n;
	const struct member *by_lot;
};

/* Counts none while any live member's release cannot read region summaries. */
static struct crowd crowd_of(struct groups *groups, const char *region)
{
	struct crowd crowd = { 0 };
	size_t n;
	const struct member *const *all = group_members(groups, LEVEL_WAN, &n);

	for (size_t i = 0; i < n; i++) {
		if (!member_is_live(all[i]->state))
			continue;
		if (all[i]->alive.protocol_max < SWIM_PROTOCOL_GROUPS)
			return (struct crowd){ 0 };
		if (is_edge_of(certificate_of(groups, all[i]), region) &&
		    rng_below(&groups->rng, ++crowd.n) == 0)
			crowd.by_lot = all[i];
	}
	return crowd;
}

/* ---- sending redirects ---- */

static void refer(struct groups *groups, const struct swim_event *asked, uint32_t group,
		  const struct member *to)
{
	const struct swim_message message = { .kind = SWIM_REFER,
					      .group = group,
					      .addr = to->alive.addr };

	groups_send(groups, &asked->from, &asked->addr, asked->via, &message);
}

static const struct member *representative_by_lot(struct groups *groups)
{
	if (groups->n_first == 0)
		return NULL;
	return group_find(groups, LEVEL_REGION,
			  &groups->first[rng_below(&groups->rng, groups->n_first)]);
}

/* The newcomer's first claim carries its certificate. */
static bool refer_newcomer(struct groups *groups, const struct swim_event *event)
{
	const struct swim_env *env = groups->conf->env;
	const struct member *known = group_find(groups, LEVEL_WAN, &event->from);

	if (event->message->n_claims == 0 || (known && member_is_live(known->state)))
		return false;
	void *key = env->key_open(env->arg, &event->from, event->message->claims[0].certificate);
	if (!key)
		return false;
	const char *region = groups->conf->certificate(key)->region;
	struct crowd crowd = crowd_of(groups, region);
	bool is_full = crowd.by_lot && crowd.n >= GROUPS_REPRESENTATIVES;
	if (is_full)
		refer(groups, event, group_of(region), crowd.by_lot);
	env->key_close(env->arg, key);
	return is_full;
}

/* A member that missed the leave claim would declare this one dead and retry it for days. */
static void repeat_farewell(struct groups *groups, const struct swim_event *ping)
{
	const struct swim_message message = { .kind = SWIM_GOSSIP,
					      .claims = &groups->farewell,
					      .n_claims = 1 };

	if (groups->farewell.incarnation != 0)
		groups_send(groups, &ping->from, &ping->addr, ping->via, &message);
}

bool refer_away(struct groups *groups, const struct swim_event *event)
{
	if (event->message->kind == SWIM_PING && !groups->in[LEVEL_WAN].swim)
		repeat_farewell(groups, event);
	if (event->message->kind != SWIM_SYNC_OPEN)
		return false;
	if (groups->in[LEVEL_WAN].swim)
		return event->message->is_newcomer && refer_newcomer(groups, event);
	const struct member *other =
		representative_by_lot(groups); /* the sender's seed is a local member */
	if (other)
		refer(groups, event, SWIM_WAN, other);
	return true;
}

/* ---- joining ---- */

static void call(struct groups *groups, enum level level, const struct addr *addr)
{
	group_step(groups, level, &(struct swim_event){ .kind = SWIM_CALL, .addr = *addr });
}

void refer_call_seeds(struct groups *groups, bool as_newcomer)
{
	const struct swim_event event = { .kind = SWIM_SEEDS,
					  .seeds = groups->seeds,
					  .n_seeds = groups->n_seeds,
					  .as_newcomer = as_newcomer };

	groups->is_newcomer = as_newcomer;
	groups->call_at = groups->now;
	group_step(groups, LEVEL_WAN, &event);
}

void refer_set_seeds(struct groups *groups, const struct swim_event *event)
{
	groups->n_seeds = MIN(event->n_seeds, (size_t)SWIM_MAX_SEEDS);
	for (size_t i = 0; i < groups->n_seeds; i++)
		groups->seeds[i] = event->seeds[i];
	refer_call_seeds(groups, groups->is_newcomer);
}

void refer_follow(struct groups *groups, const struct swim_message *message)
{
	enum level level = message->group == SWIM_WAN ? LEVEL_WAN : LEVEL_REGION;

	if (level == LEVEL_REGION) {
		if (!groups->is_newcomer || !group_enter(groups, level))
			return;
		groups->referred_at = mono_min(groups->referred_at, groups->now);
	}
	if (!groups_due(groups, groups->in[level].follow_at))
		return;
	groups->in[level].follow_at = mono_add_ms(groups->now, FOLLOW_SPACING_MS);
	call(groups, level, &message->addr);
}

/* Members that share one group contact each other in the other group. This also merges a group that
 * was started twice. */
static void call_region(struct groups *groups)
{
	struct crowd crowd = crowd_of(groups, groups->region);
	bool has_group = groups->post != POST_NONE || crowd.n > GROUPS_REPRESENTATIVES;

	if (!crowd.by_lot || !has_group || !group_enter(groups, LEVEL_REGION))
		return;
	size_t n;
	const struct member *const *all = group_members(groups, LEVEL_WAN, &n);
	for (size_t i = 0, n_called = 0; i < n && n_called < GROUPS_REPRESENTATIVES; i++) {
		if (!member_is_live(all[i]->state) ||
		    group_find(groups, LEVEL_REGION, &all[i]->id) ||
		    !is_edge_of(certificate_of(groups, all[i]), groups->region))
			continue;
		call(groups, LEVEL_REGION, &all[i]->alive.addr);
		n_called++;
	}
	call(groups, LEVEL_REGION, &crowd.by_lot->alive.addr); /* it may have left earlier */
}

static void call_wan(struct groups *groups)
{
	const struct member *other = representative_by_lot(groups);

	if (other)
		call(groups, LEVEL_WAN, &other->alive.addr);
	if (groups->way_out.len != 0 && group_n_live(groups, LEVEL_WAN) <= GROUPS_REPRESENTATIVES)
		call(groups, LEVEL_WAN, &groups->way_out);
}

static bool knows_its_place(const struct groups *groups)
{
	return groups->in[LEVEL_WAN].is_settled || groups->in[LEVEL_REGION].is_settled ||
	       mono_diff_ms(groups->now, groups->referred_at) > PATIENCE_MS;
}

mono_t refer_run(struct groups *groups)
{
	if (groups->conf->role != ROLE_EDGE || !groups->in[LEVEL_WAN].swim)
		return MONO_NEVER;
	if (groups->is_newcomer && knows_its_place(groups))
		refer_call_seeds(groups, false);
	if (groups_due(groups, groups->call_at)) {
		groups->call_at =
			mono_add_ms(groups->now, groups->conf->numbers[LEVEL_WAN].join_retry_ms);
		call_region(groups);
		call_wan(groups);
	}
	return groups->call_at;
}
