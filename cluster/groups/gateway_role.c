/* SPDX-License-Identifier: Apache-2.0
 *
 * gateway_role: selects a region's gateways and reporters without an election. Each edge counts the
 * live edges that rank before it, and takes a role immediately if they are too few. It gives the
 * role up only after enough of them have held it for a while, because a brief surplus is harmless.
 */
#include "cluster/groups/groups_priv.h"

enum {
	REVIEW_SPACING_MS = 50,
	REVIEW_MS = 1000,  /* while this member is in both groups */
	OVERLAP_MS = 8000, /* until all members know the successors */
	LEAVE_MS = 2000,   /* several gossip rounds */
};

uint64_t gateway_rank(const struct member_id *id)
{
	return hash_fixed(span_of(id->bytes, MEMBER_ID_BYTES), 0);
}

enum gossip_role gateway_role_of(const struct member *member)
{
	struct span fact = facts_bytes(&member->facts, FACT_ROLE);

	return fact.len == 1 && fact.at[0] <= GOSSIP_REPORTER ? (enum gossip_role)fact.at[0]
							      : GOSSIP_WAN_ONLY;
}

const struct member *gateway_first_reporter(const struct groups *groups)
{
	for (size_t i = 0; i < groups->n_first; i++) {
		const struct member *member = group_find(groups, LEVEL_REGION, &groups->first[i]);

		if (member && gateway_role_of(member) == GOSSIP_REPORTER)
			return member;
	}
	return NULL;
}

/* Counts of the live edges that rank before this member. */
struct higher_ranked {
	size_t n, n_gateways, n_reporters;
};

static void insert_by_rank(struct groups *groups, const struct member_id *id)
{
	uint64_t rank = gateway_rank(id);
	size_t at = groups->n_first;

	groups->n_first = MIN(at + 1, (size_t)GROUPS_GATEWAYS);
	for (; at > 0 && gateway_rank(&groups->first[at - 1]) > rank; at--) {
		if (at < GROUPS_GATEWAYS)
			groups->first[at] = groups->first[at - 1];
	}
	if (at < GROUPS_GATEWAYS)
		groups->first[at] = *id;
}

static struct higher_ranked rank_region(struct groups *groups)
{
	uint64_t local = gateway_rank(&groups->self.id);
	struct higher_ranked ahead = { 0 };
	size_t n;
	const struct member *const *all = group_members(groups, LEVEL_REGION, &n);

	groups->n_first = 0;
	for (size_t i = 0; i < n; i++) {
		if (!member_is_live(all[i]->state) || groups_is_evicted(groups, &all[i]->id))
			continue;
		insert_by_rank(groups, &all[i]->id);
		if (gateway_rank(&all[i]->id) >= local)
			continue;
		ahead.n++;
		if (!groups->in[LEVEL_WAN].swim)
			continue; /* there is no role to give up */
		ahead.n_gateways += gateway_role_of(all[i]) >= GOSSIP_GATEWAY;
		ahead.n_reporters += gateway_role_of(all[i]) == GOSSIP_REPORTER;
	}
	return ahead;
}

/* Most edges are local members, so that role is published only after a higher one. */
static void set_gateway_role(struct groups *groups, enum gossip_role role)
{
	bool changed = role != groups->role && MAX(role, groups->role) > GOSSIP_LOCAL;
	uint8_t fact = (uint8_t)role;

	if (role != groups->role)
		groups_view_changed(groups);
	groups->role = role;
	for (enum group_level level = 0; changed && level < N_LEVELS; level++)
		group_publish(groups, level, FACT_ROLE, span_of(&fact, 1));
}

static bool overlap_has_passed(const struct groups *groups, mono_t at)
{
	return mono_diff_ms(groups->now, at) > OVERLAP_MS;
}

static void enter_wan(struct groups *groups)
{
	const struct gossip_group *wan = &groups->in[LEVEL_WAN];

	if (wan->swim && wan->leaves_at.ns != MONO_NEVER.ns)
		group_end(groups, LEVEL_WAN);
	if (wan->swim || !group_enter(groups, LEVEL_WAN))
		return;
	memset(groups->pages, 0, sizeof(groups->pages)); /* nothing is published in it yet */
	join_contact_seeds(groups, false);
}

/* When a large region starts all at once, too many of its edges get into the WAN group. */
static bool is_surplus_gateway(const struct groups *groups, const struct higher_ranked *ahead)
{
	if (!groups->in[LEVEL_WAN].is_settled && ahead->n >= 2 * (size_t)GROUPS_GATEWAYS)
		return true;
	return groups->role != GOSSIP_REPORTER && overlap_has_passed(groups, groups->needed_at);
}

static void announce_wan_leave(struct groups *groups)
{
	group_step(groups, LEVEL_WAN, &(struct swim_event){ .kind = SWIM_LEAVE });
	const struct member *me = swim_me(groups->in[LEVEL_WAN].swim);
	if (me->state == MEMBER_LEFT)
		groups->leave_claim = me->against[0];
}

static void leave_wan(struct groups *groups, const struct higher_ranked *ahead)
{
	struct gossip_group *wan = &groups->in[LEVEL_WAN];

	if (!wan->swim)
		return;
	if (wan->met_at.ns == MONO_NEVER.ns || groups_due(groups, wan->leaves_at)) {
		announce_wan_leave(groups);
		group_end(groups, LEVEL_WAN);
	} else if (wan->leaves_at.ns == MONO_NEVER.ns && is_surplus_gateway(groups, ahead)) {
		wan->leaves_at = mono_add_ms(groups->now, LEAVE_MS);
		announce_wan_leave(groups);
	}
}

/* A role requires a settled group, or the member would publish wrong data about it. */
static enum gossip_role next_gateway_role(const struct groups *groups,
					  const struct higher_ranked *ahead)
{
	const struct gossip_group *wan = &groups->in[LEVEL_WAN];

	if (!wan->is_settled || wan->leaves_at.ns != MONO_NEVER.ns)
		return GOSSIP_LOCAL;
	if (groups->role == GOSSIP_REPORTER)
		return overlap_has_passed(groups, groups->needed_as_reporter_at) ? GOSSIP_GATEWAY
										 : GOSSIP_REPORTER;
	return ahead->n_gateways < GROUPS_REPORTERS && groups->in[LEVEL_REGION].is_settled
		       ? GOSSIP_REPORTER
		       : GOSSIP_GATEWAY;
}

static void review_gateway_role(struct groups *groups)
{
	struct higher_ranked ahead = rank_region(groups);

	if (ahead.n_gateways < GROUPS_GATEWAYS || groups->role == GOSSIP_WAN_ONLY)
		groups->needed_at = groups->now;
	if (ahead.n_reporters < GROUPS_REPORTERS)
		groups->needed_as_reporter_at = groups->now;
	if (ahead.n < GROUPS_GATEWAYS)
		enter_wan(groups);
	else
		leave_wan(groups, &ahead);
	set_gateway_role(groups, next_gateway_role(groups, &ahead));
}

void gateway_review_soon(struct groups *groups)
{
	groups->review_at =
		mono_min(groups->review_at, mono_add_ms(groups->reviewed_at, REVIEW_SPACING_MS));
}

mono_t gateway_role_run(struct groups *groups)
{
	if (!groups_due(groups, groups->review_at))
		return groups->review_at;
	groups->review_at = MONO_NEVER;
	if (groups->role == GOSSIP_WAN_ONLY && group_n_live(groups, LEVEL_REGION) <= 1)
		return MONO_NEVER;
	groups->reviewed_at = groups->now;
	review_gateway_role(groups);
	if (groups->in[LEVEL_WAN].swim)
		groups->review_at =
			mono_min(groups->review_at, mono_add_ms(groups->now, REVIEW_MS));
	return groups->review_at;
}
