/* SPDX-License-Identifier: Apache-2.0
 *
 * join_redirect: places a joining edge in its gossip group automatically. Every member contacts the
 * WAN group. If five edges of its region are there, an edge is redirected to one of them, and
 * starts or joins the regional group. If that fails, it joins the WAN group.
 */
#include "cluster/groups/groups_priv.h"

enum {
	REDIRECT_TIMEOUT_MS = 5000, /* for a region that does not answer */
	FOLLOW_SPACING_MS = 200,    /* rate-limits a redirect loop */
};

/* The living edges of one region in the WAN group. */
struct wan_edges {
	size_t n;
	const struct member *random;
};

static struct wan_edges count_wan_edges(struct groups *groups, const char *region)
{
	struct wan_edges edges = { 0 };
	size_t n;
	const struct member *const *all = group_members(groups, LEVEL_WAN, &n);

	for (size_t i = 0; i < n; i++) {
		if (!member_is_live(all[i]->state))
			continue;
		if (is_edge_in_region(member_certificate(groups, all[i]), region) &&
		    rng_below(&groups->rng, ++edges.n) == 0)
			edges.random = all[i];
	}
	return edges;
}

/* ---- sending redirects ---- */

static void send_join_redirect(struct groups *groups, const struct swim_event *request,
			       uint32_t group, const struct member *to)
{
	const struct swim_message message = { .kind = SWIM_REDIRECT,
					      .group = group,
					      .addr = to->alive.addr };

	groups_send(groups, &request->from, &request->addr, request->via, &message);
}

static const struct member *random_gateway(struct groups *groups)
{
	if (groups->n_first == 0)
		return NULL;
	return group_find(groups, LEVEL_REGION,
			  &groups->first[rng_below(&groups->rng, groups->n_first)]);
}

/* The newcomer's first claim carries its certificate. */
static bool redirect_newcomer(struct groups *groups, const struct swim_event *event)
{
	const struct swim_env *env = groups->conf->env;
	const struct member *known = group_find(groups, LEVEL_WAN, &event->from);

	if (event->message->n_claims == 0 || (known && member_is_live(known->state)))
		return false;
	void *key = env->key_open(env->arg, &event->from, event->message->claims[0].certificate);
	if (!key)
		return false;
	const char *region = groups->conf->certificate(key)->region;
	struct wan_edges edges = count_wan_edges(groups, region);
	bool is_full = edges.random && edges.n >= GROUPS_GATEWAYS;
	if (is_full)
		send_join_redirect(groups, event, region_group_id(region), edges.random);
	env->key_close(env->arg, key);
	return is_full;
}

/* A member that missed the leave claim would declare this one dead and retry it for days. */
static void resend_leave_claim(struct groups *groups, const struct swim_event *ping)
{
	const struct swim_message message = { .kind = SWIM_GOSSIP,
					      .claims = &groups->leave_claim,
					      .n_claims = 1 };

	if (groups->leave_claim.incarnation != 0)
		groups_send(groups, &ping->from, &ping->addr, ping->via, &message);
}

bool join_redirect(struct groups *groups, const struct swim_event *event)
{
	if (event->message->kind == SWIM_PING && !groups->in[LEVEL_WAN].swim)
		resend_leave_claim(groups, event);
	if (event->message->kind != SWIM_SYNC_OPEN)
		return false;
	if (groups->in[LEVEL_WAN].swim)
		return event->message->is_newcomer && redirect_newcomer(groups, event);
	const struct member *other =
		random_gateway(groups); /* the sender's seed is a local member */
	if (other)
		send_join_redirect(groups, event, SWIM_WAN, other);
	return true;
}

/* ---- joining ---- */

static void join_group_at(struct groups *groups, enum group_level level, const struct addr *addr)
{
	group_step(groups, level, &(struct swim_event){ .kind = SWIM_JOIN, .addr = *addr });
}

void join_contact_seeds(struct groups *groups, bool as_newcomer)
{
	const struct swim_event event = { .kind = SWIM_SEEDS,
					  .seeds = groups->seeds,
					  .n_seeds = groups->n_seeds,
					  .as_newcomer = as_newcomer };

	groups->is_newcomer = as_newcomer;
	groups->join_at = groups->now;
	group_step(groups, LEVEL_WAN, &event);
}

void join_set_seeds(struct groups *groups, const struct swim_event *event)
{
	groups->n_seeds = MIN(event->n_seeds, (size_t)SWIM_MAX_SEEDS);
	for (size_t i = 0; i < groups->n_seeds; i++)
		groups->seeds[i] = event->seeds[i];
	join_contact_seeds(groups, groups->is_newcomer);
}

void join_follow_redirect(struct groups *groups, const struct swim_message *message)
{
	enum group_level level = message->group == SWIM_WAN ? LEVEL_WAN : LEVEL_REGION;

	if (level == LEVEL_REGION) {
		if (!groups->is_newcomer || !group_enter(groups, level))
			return;
		groups->redirected_at = mono_min(groups->redirected_at, groups->now);
	}
	if (!groups_due(groups, groups->in[level].follow_at))
		return;
	groups->in[level].follow_at = mono_add_ms(groups->now, FOLLOW_SPACING_MS);
	join_group_at(groups, level, &message->addr);
}

/* Members that share one group contact each other in the other group. This also merges a group that
 * was started twice. */
static void join_region_group(struct groups *groups)
{
	struct wan_edges edges = count_wan_edges(groups, groups->region);
	bool has_group = groups->role != GOSSIP_WAN_ONLY || edges.n > GROUPS_GATEWAYS;

	if (!edges.random || !has_group || !group_enter(groups, LEVEL_REGION))
		return;
	size_t n;
	const struct member *const *all = group_members(groups, LEVEL_WAN, &n);
	for (size_t i = 0, n_called = 0; i < n && n_called < GROUPS_GATEWAYS; i++) {
		if (!member_is_live(all[i]->state) ||
		    group_find(groups, LEVEL_REGION, &all[i]->id) ||
		    !is_edge_in_region(member_certificate(groups, all[i]), groups->region))
			continue;
		join_group_at(groups, LEVEL_REGION, &all[i]->alive.addr);
		n_called++;
	}
	join_group_at(groups, LEVEL_REGION,
		      &edges.random->alive.addr); /* it may have left earlier */
}

static void join_wan_group(struct groups *groups)
{
	const struct member *other = random_gateway(groups);

	if (other)
		join_group_at(groups, LEVEL_WAN, &other->alive.addr);
	if (groups->remote_peer.len != 0 && group_n_live(groups, LEVEL_WAN) <= GROUPS_GATEWAYS)
		join_group_at(groups, LEVEL_WAN, &groups->remote_peer);
}

static bool is_join_decided(const struct groups *groups)
{
	return groups->in[LEVEL_WAN].is_settled || groups->in[LEVEL_REGION].is_settled ||
	       mono_diff_ms(groups->now, groups->redirected_at) > REDIRECT_TIMEOUT_MS;
}

mono_t join_redirect_run(struct groups *groups)
{
	if (groups->conf->role != ROLE_EDGE || !groups->in[LEVEL_WAN].swim)
		return MONO_NEVER;
	if (groups->is_newcomer && is_join_decided(groups))
		join_contact_seeds(groups, false);
	if (groups_due(groups, groups->join_at)) {
		groups->join_at =
			mono_add_ms(groups->now, groups->conf->timing[LEVEL_WAN].join_retry_ms);
		join_region_group(groups);
		join_wan_group(groups);
	}
	return groups->join_at;
}
