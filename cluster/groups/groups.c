/* SPDX-License-Identifier: Apache-2.0
 *
 * groups: routes each event to its gossip group, and merges the actions of both groups. A member
 * starts in the WAN group and is always in at least one.
 */
#include "cluster/groups/groups_priv.h"

#include "core/base/error.h"

/* ---- admission to the regional group ---- */

static const struct swim_env *env_of(void *arg)
{
	return OBJ_CAST(struct groups, arg, GROUPS_KIND)->conf->env;
}

static int region_sign(void *arg, struct span bytes, uint8_t ret_signature[SWIM_SIGNATURE_BYTES])
{
	return env_of(arg)->sign(env_of(arg)->arg, bytes, ret_signature);
}

static bool region_verify(void *arg, void *key, struct span bytes,
			  const uint8_t signature[SWIM_SIGNATURE_BYTES])
{
	return env_of(arg)->verify(env_of(arg)->arg, key, bytes, signature);
}

static void region_key_close(void *arg, void *key)
{
	env_of(arg)->key_close(env_of(arg)->arg, key);
}

static void *region_key_open(void *arg, const struct member_id *id, struct span certificate)
{
	const struct groups *groups = OBJ_CAST(struct groups, arg, GROUPS_KIND);
	void *key = env_of(arg)->key_open(env_of(arg)->arg, id, certificate);

	if (!key || is_edge_of(groups->conf->certificate(key), groups->region))
		return key;
	region_key_close(arg, key);
	return NULL;
}

/* ---- actions ---- */

static bool keeps(const struct group *group, const struct member_id *id)
{
	for (size_t i = 0; i < group->n_kept; i++) {
		if (member_id_equal(&group->kept[i].id, id))
			return true;
	}
	return false;
}

static size_t lines_of_both(const struct groups *groups, struct swim_keep_line *lines)
{
	const struct group *wan = &groups->in[LEVEL_WAN], *region = &groups->in[LEVEL_REGION];
	size_t n = wan->n_kept;

	memcpy(lines, wan->kept, n * sizeof(*lines));
	for (size_t i = 0; i < region->n_kept; i++) {
		if (!keeps(wan, &region->kept[i].id))
			lines[n++] = region->kept[i];
	}
	return n;
}

static void act(struct groups *groups, struct swim_actions actions)
{
	struct swim_keep_line lines[GROUPS_MAX_KEPT];

	if (actions.keep_changed) {
		actions.n_keep = lines_of_both(groups, lines);
		actions.keep = lines;
	}
	groups->self.incarnation = MAX(groups->self.incarnation, actions.incarnation);
	groups->conf->act(groups->conf->arg, &actions);
}

void groups_send(struct groups *groups, const struct member_id *to, const struct addr *addr,
		 enum swim_transport via, const struct swim_message *message)
{
	const struct swim_send send = {
		.to_known = true, .to = *to, .addr = *addr, .via = via, .message = *message
	};

	act(groups, (struct swim_actions){ .sends = &send, .n_sends = 1 });
}

void groups_view_changed(struct groups *groups)
{
	act(groups, (struct swim_actions){ .view_changed = true });
}

/* --- one group ------------------------------------------------------------------------------ */

/* A group that keeps changing counts as settled after a timeout. True: it has just settled. */
static bool note_settling(struct groups *groups, struct group *group)
{
	enum { SETTLE_MOST_MS = 10000 };

	if (group->is_settled || swim_n_live(group->swim) == 1)
		return false;
	group->met_at = mono_min(group->met_at, groups->now);
	group->is_settled = swim_is_settled(group->swim) ||
			    mono_diff_ms(groups->now, group->met_at) > SETTLE_MOST_MS;
	if (group->is_settled)
		post_review_soon(groups);
	return group->is_settled;
}

void group_step(struct groups *groups, enum level level, const struct swim_event *event)
{
	struct group *group = &groups->in[level];
	struct swim_actions actions;

	if (!group->swim)
		return;
	swim_step(group->swim, groups->now, event, &actions);
	group->due_at = actions.next_at;
	if (actions.keep_changed) {
		group->n_kept = actions.n_keep;
		memcpy(group->kept, actions.keep, actions.n_keep * sizeof(*actions.keep));
	}
	if (level == LEVEL_REGION && actions.view_changed) {
		groups->region_changed = true;
		post_review_soon(groups);
	}
	actions.view_changed |= note_settling(groups, group);
	act(groups, actions);
}

void group_publish(struct groups *groups, enum level level, uint32_t key, struct span bytes)
{
	group_step(groups, level,
		   &(struct swim_event){ .kind = SWIM_PUBLISH, .key = key, .bytes = bytes });
}

static int group_begin(struct groups *groups, enum level level)
{
	struct group *group = &groups->in[level];
	struct swim_self self = groups->self;
	bool is_wan = level == LEVEL_WAN;

	MUST(!group->swim);
	self.group = is_wan ? SWIM_WAN : groups->region_group;
	*group = (struct group){ .met_at = MONO_NEVER, .leaves_at = MONO_NEVER };
	return err_pass(swim_new(&groups->conf->numbers[level],
				 is_wan ? groups->conf->env : &groups->region_env, &self,
				 rng_u64(&groups->rng), &group->swim));
}

bool group_enter(struct groups *groups, enum level level)
{
	const struct facts *ours = &groups_me(groups)->facts;

	if (groups->in[level].swim)
		return true;
	/* This member may have left the group before. Adding 1 would look like a refutation. */
	act(groups, (struct swim_actions){ .incarnation_raised = true,
					   .incarnation = groups->self.incarnation + 2 });
	if (group_begin(groups, level) < 0)
		return false;
	for (size_t i = 0; i < ours->n; i++) {
		const struct swim_fact *fact = &ours->all[i]->said;

		if (fact->key != CONTENT_LOAD && fact->key != CONTENT_NOTES + NOTE_WAYS)
			group_publish(groups, level, fact->key, fact->bytes);
	}
	return true;
}

void group_end(struct groups *groups, enum level level)
{
	struct group *group = &groups->in[level];

	MUST(groups->in[LEVEL_WAN].swim && groups->in[LEVEL_REGION].swim);
	for (int i = 0; i < SWIM_N_COUNTERS; i++)
		groups->past_counters[i] += swim_counter(group->swim, (enum swim_counter)i);
	swim_free(group->swim);
	*group = (struct group){ .met_at = MONO_NEVER, .leaves_at = MONO_NEVER };
	act(groups, (struct swim_actions){ .keep_changed = true, .view_changed = true });
}

const struct member *const *group_members(const struct groups *groups, enum level level,
					  size_t *ret_n)
{
	*ret_n = 0;
	return groups->in[level].swim ? swim_members(groups->in[level].swim, ret_n) : NULL;
}

const struct member *group_find(const struct groups *groups, enum level level,
				const struct member_id *id)
{
	return groups->in[level].swim ? swim_member(groups->in[level].swim, id) : NULL;
}

size_t group_n_live(const struct groups *groups, enum level level)
{
	return groups->in[level].swim ? swim_n_live(groups->in[level].swim) : 0;
}

/* ---- step ---- */

static void on_received(struct groups *groups, const struct swim_event *event)
{
	const struct swim_message *message = event->message;
	enum level level = message->group == SWIM_WAN ? LEVEL_WAN : LEVEL_REGION;

	/* The message is for a previous holder of this address. */
	if (level == LEVEL_REGION &&
	    (message->group != groups->region_group || groups->conf->role != ROLE_EDGE))
		return;
	if (groups->leaving) {
		group_step(groups, level, event);
		return;
	}
	if (message->kind == SWIM_REFER)
		refer_follow(groups, message);
	else if (message->kind == SWIM_LOAD)
		load_on_load(groups, event);
	else if (message->kind == SWIM_TOTAL)
		load_on_total(groups, event);
	else if (level == LEVEL_WAN ? !refer_away(groups, event) : group_enter(groups, level))
		group_step(groups, level, event);
}

static void step_both(struct groups *groups, const struct swim_event *event)
{
	group_step(groups, LEVEL_REGION, event);
	group_step(groups, LEVEL_WAN, event);
}

static void apply(struct groups *groups, const struct swim_event *event)
{
	switch (event->kind) {
	case SWIM_TICK:
		return;
	case SWIM_RECEIVED:
		on_received(groups, event);
		return;
	case SWIM_SEEDS:
		refer_set_seeds(groups, event);
		return;
	case SWIM_PUBLISH:
		push_note_page(groups, event->key, event->bytes);
		if (event->key == CONTENT_LOAD)
			load_publish(groups, event->bytes);
		else if (event->key == CONTENT_NOTES + NOTE_WAYS)
			group_step(groups, LEVEL_REGION, event);
		else
			step_both(groups, event);
		return;
	case SWIM_LEAVE:
		groups->leaving = true;
		step_both(groups, event);
		return;
	case SWIM_EVIDENCE:
	case SWIM_CALL:
		step_both(groups, event);
		return;
	}
	UNREACHABLE();
}

static mono_t run(struct groups *groups)
{
	mono_t next_at = post_run(groups);

	next_at = mono_min(next_at, refer_run(groups));
	next_at = mono_min(next_at, push_run(groups));
	next_at = mono_min(next_at, summary_run(groups));
	next_at = mono_min(next_at, load_run(groups));
	next_at = mono_min(next_at, census_run(groups));
	return mono_min(next_at, groups->review_at); /* any of them may have requested a review */
}

mono_t groups_step(struct groups *groups, mono_t now, const struct swim_event *event)
{
	MUST(groups->kind == GROUPS_KIND);
	groups->now = now;
	apply(groups, event);
	for (enum level level = 0; level < N_LEVELS; level++) {
		if (groups->in[level].swim && groups_due(groups, groups->in[level].due_at))
			group_step(groups, level, &(struct swim_event){ .kind = SWIM_TICK });
	}
	mono_t next_at = groups->leaving ? MONO_NEVER : run(groups);
	for (enum level level = 0; level < N_LEVELS; level++) {
		if (groups->in[level].swim)
			next_at = mono_min(next_at, groups->in[level].due_at);
	}
	return mono_max(next_at, mono_add_us(now, 1));
}

/* ---- public functions ---- */

int groups_new(const struct groups_conf *conf, const struct swim_self *self, uint64_t seed,
	       struct groups **ret_groups)
{
	struct groups *groups = OBJ_NEW(struct groups, GROUPS_KIND);

	if (!groups)
		return err_new(-ENOMEM);
	groups->conf = conf;
	groups->self = *self;
	groups->is_newcomer = conf->role == ROLE_EDGE;
	groups->referred_at = groups->review_at = groups->sums_from = groups->view_ends_at =
		MONO_NEVER;
	groups->region_env = (struct swim_env){ .arg = groups,
						.sign = region_sign,
						.key_open = region_key_open,
						.key_close = region_key_close,
						.verify = region_verify,
						.is_urgent = conf->env->is_urgent };
	rng_seed(&groups->rng, seed);
	door_init(&groups->door, SWIM_MAX_FACT_BYTES);
	int r = group_begin(groups, LEVEL_WAN);
	if (r < 0) {
		groups_free(groups);
		return err_pass(r);
	}
	memcpy(groups->region, certificate_of(groups, groups_me(groups))->region,
	       sizeof(groups->region));
	groups->region_group = group_of(groups->region);
	*ret_groups = groups;
	return 0;
}

void groups_free(struct groups *groups)
{
	if (!groups)
		return;
	for (enum level level = 0; level < N_LEVELS; level++)
		swim_free(groups->in[level].swim);
	load_fini(groups);
	service_cache_sweep(groups, true);
	door_fini(&groups->door);
	OBJ_FREE(groups);
}

const struct swim *groups_swim(const struct groups *groups, enum level level)
{
	return groups->in[level].swim;
}

/* Prefers the regional group, unless the member is live only in the WAN group. */
const struct member *groups_member(const struct groups *groups, const struct member_id *id)
{
	const struct member *near = group_find(groups, LEVEL_REGION, id);

	if (near && member_is_live(near->state))
		return near;
	const struct member *far = group_find(groups, LEVEL_WAN, id);
	return !near || (far && member_is_live(far->state)) ? far : near;
}

const struct member *groups_me(const struct groups *groups)
{
	const struct swim *region = groups->in[LEVEL_REGION].swim;

	return swim_me(region ? region : groups->in[LEVEL_WAN].swim);
}

enum member_post groups_post(const struct groups *groups)
{
	return groups->post;
}

bool groups_alone(const struct groups *groups)
{
	return group_n_live(groups, LEVEL_WAN) <= 1 && group_n_live(groups, LEVEL_REGION) <= 1;
}

size_t groups_n_untold(const struct groups *groups)
{
	size_t n = 0;

	for (size_t i = 0; i < CONTENT_ROSTER_PAGES; i++)
		n += groups->pages[i].n_untold;
	return n;
}

uint64_t groups_counter(const struct groups *groups, enum swim_counter counter)
{
	uint64_t n = groups->past_counters[counter];

	for (enum level level = 0; level < N_LEVELS; level++)
		n += groups->in[level].swim ? swim_counter(groups->in[level].swim, counter) : 0;
	return n;
}
