/* SPDX-License-Identifier: Apache-2.0
 *
 * gateway_role: selects a region's gateways and reporters without an election. Each edge counts the
 * live edges that rank before it, and takes a role immediately if they are too few. It gives the
 * role up only after enough of them have held it for a while, because a brief surplus is harmless.
 */
#include "cluster/groups/groups_priv.h"

enum {
	REVIEW_SPACING_MS = 50,
	REVIEW_MS = 1000,   /* while this member is in both groups */
	OVERLAP_MS = 8000,  /* until all members know the successors */
	FAREWELL_MS = 2000, /* several gossip rounds */
};

uint64_t post_rank(const struct member_id *id)
{
	return hash_fixed(span_of(id->bytes, MEMBER_ID_BYTES), 0);
}

enum member_post post_of(const struct member *member)
{
	struct span said = facts_bytes(&member->facts, CONTENT_POST);

	return said.len == 1 && said.at[0] <= POST_SPEAKS ? (enum member_post)said.at[0]
							  : POST_NONE;
}

const struct member *post_speaker(const struct groups *groups)
{
	for (size_t i = 0; i < groups->n_first; i++) {
		const struct member *member = group_find(groups, LEVEL_REGION, &groups->first[i]);

		if (member && post_of(member) == POST_SPEAKS)
			return member;
	}
	return NULL;
}

/* Counts of the live edges that rank before this member. */
struct ahead {
	size_t n, n_representing, n_speaking;
};

static void place_among_first(struct groups *groups, const struct member_id *id)
{
	uint64_t rank = post_rank(id);
	size_t at = groups->n_first;

	groups->n_first = MIN(at + 1, (size_t)GROUPS_REPRESENTATIVES);
	for (; at > 0 && post_rank(&groups->first[at - 1]) > rank; at--) {
		if (at < GROUPS_REPRESENTATIVES)
			groups->first[at] = groups->first[at - 1];
	}
	if (at < GROUPS_REPRESENTATIVES)
		groups->first[at] = *id;
}

static struct ahead rank_region(struct groups *groups)
{
	uint64_t ours = post_rank(&groups->self.id);
	struct ahead ahead = { 0 };
	size_t n;
	const struct member *const *all = group_members(groups, LEVEL_REGION, &n);

	groups->n_first = 0;
	for (size_t i = 0; i < n; i++) {
		if (!member_is_live(all[i]->state) || is_evicted(groups, &all[i]->id))
			continue;
		place_among_first(groups, &all[i]->id);
		if (post_rank(&all[i]->id) >= ours)
			continue;
		ahead.n++;
		if (!groups->in[LEVEL_WAN].swim)
			continue; /* there is no role to give up */
		ahead.n_representing += post_of(all[i]) >= POST_REPRESENTS;
		ahead.n_speaking += post_of(all[i]) == POST_SPEAKS;
	}
	return ahead;
}

/* Most edges are local members, so that role is published only after a higher one. */
static void post_goto(struct groups *groups, enum member_post post)
{
	bool is_news = post != groups->post && MAX(post, groups->post) > POST_WARD;
	uint8_t said = (uint8_t)post;

	if (post != groups->post)
		groups_view_changed(groups);
	groups->post = post;
	for (enum level level = 0; is_news && level < N_LEVELS; level++)
		group_publish(groups, level, CONTENT_POST, span_of(&said, 1));
}

static bool is_long_ago(const struct groups *groups, mono_t at)
{
	return mono_diff_ms(groups->now, at) > OVERLAP_MS;
}

static void enter_wan(struct groups *groups)
{
	const struct group *wan = &groups->in[LEVEL_WAN];

	if (wan->swim && wan->leaves_at.ns != MONO_NEVER.ns)
		group_end(groups, LEVEL_WAN);
	if (wan->swim || !group_enter(groups, LEVEL_WAN))
		return;
	memset(groups->pages, 0, sizeof(groups->pages)); /* nothing is published in it yet */
	refer_call_seeds(groups, false);
}

/* When a large region starts all at once, too many of its edges get into the WAN group. */
static bool is_spare(const struct groups *groups, const struct ahead *ahead)
{
	if (!groups->in[LEVEL_WAN].is_settled && ahead->n >= 2 * (size_t)GROUPS_REPRESENTATIVES)
		return true;
	return groups->post != POST_SPEAKS && is_long_ago(groups, groups->needed_at);
}

static void say_farewell(struct groups *groups)
{
	group_step(groups, LEVEL_WAN, &(struct swim_event){ .kind = SWIM_LEAVE });
	const struct member *me = swim_me(groups->in[LEVEL_WAN].swim);
	if (me->state == MEMBER_LEFT)
		groups->farewell = me->against[0];
}

static void leave_wan(struct groups *groups, const struct ahead *ahead)
{
	struct group *wan = &groups->in[LEVEL_WAN];

	if (!wan->swim)
		return;
	if (wan->met_at.ns == MONO_NEVER.ns || groups_due(groups, wan->leaves_at)) {
		say_farewell(groups);
		group_end(groups, LEVEL_WAN);
	} else if (wan->leaves_at.ns == MONO_NEVER.ns && is_spare(groups, ahead)) {
		wan->leaves_at = mono_add_ms(groups->now, FAREWELL_MS);
		say_farewell(groups);
	}
}

/* A role requires a settled group, or the member would publish wrong data about it. */
static enum member_post post_due(const struct groups *groups, const struct ahead *ahead)
{
	const struct group *wan = &groups->in[LEVEL_WAN];

	if (!wan->is_settled || wan->leaves_at.ns != MONO_NEVER.ns)
		return POST_WARD;
	if (groups->post == POST_SPEAKS)
		return is_long_ago(groups, groups->needed_to_speak_at) ? POST_REPRESENTS
								       : POST_SPEAKS;
	return ahead->n_representing < GROUPS_SPEAKERS && groups->in[LEVEL_REGION].is_settled
		       ? POST_SPEAKS
		       : POST_REPRESENTS;
}

static void review(struct groups *groups)
{
	struct ahead ahead = rank_region(groups);

	if (ahead.n_representing < GROUPS_REPRESENTATIVES || groups->post == POST_NONE)
		groups->needed_at = groups->now;
	if (ahead.n_speaking < GROUPS_SPEAKERS)
		groups->needed_to_speak_at = groups->now;
	if (ahead.n < GROUPS_REPRESENTATIVES)
		enter_wan(groups);
	else
		leave_wan(groups, &ahead);
	post_goto(groups, post_due(groups, &ahead));
}

void post_review_soon(struct groups *groups)
{
	groups->review_at =
		mono_min(groups->review_at, mono_add_ms(groups->reviewed_at, REVIEW_SPACING_MS));
}

mono_t post_run(struct groups *groups)
{
	if (!groups_due(groups, groups->review_at))
		return groups->review_at;
	groups->review_at = MONO_NEVER;
	if (groups->post == POST_NONE && group_n_live(groups, LEVEL_REGION) <= 1)
		return MONO_NEVER;
	groups->reviewed_at = groups->now;
	review(groups);
	if (groups->in[LEVEL_WAN].swim)
		groups->review_at =
			mono_min(groups->review_at, mono_add_ms(groups->now, REVIEW_MS));
	return groups->review_at;
}
