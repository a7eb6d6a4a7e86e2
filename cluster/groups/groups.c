/* SPDX-License-Identifier: Apache-2.0
 *
 * groups: routes each event to its gossip group, and merges the actions of both groups. A member
 * starts in the WAN group and is always in at least one.
 */
#include "cluster/groups/groups_priv.h"

#include "core/base/error.h"

/* ---- admission to the regional group ---- */

static const struct swim_env *wan_env(void *arg)
{
	return OBJ_CAST(struct groups, arg, GROUPS_KIND)->conf->env;
}

static int region_sign(void *arg, struct span bytes, uint8_t ret_signature[SWIM_SIGNATURE_BYTES])
{
	return wan_env(arg)->sign(wan_env(arg)->arg, bytes, ret_signature);
}

static bool region_verify(void *arg, void *key, struct span bytes,
			  const uint8_t signature[SWIM_SIGNATURE_BYTES])
{
	return wan_env(arg)->verify(wan_env(arg)->arg, key, bytes, signature);
}

static void region_key_close(void *arg, void *key)
{
	wan_env(arg)->key_close(wan_env(arg)->arg, key);
}

static void *region_key_open(void *arg, const struct member_id *id, struct span certificate)
{
	const struct groups *groups = OBJ_CAST(struct groups, arg, GROUPS_KIND);
	void *key = wan_env(arg)->key_open(wan_env(arg)->arg, id, certificate);

	if (!key || is_edge_in_region(groups->conf->certificate(key), groups->region))
		return key;
	region_key_close(arg, key);
	return NULL;
}

/* ---- actions ---- */

static bool group_watches(const struct gossip_group *group, const struct member_id *id)
{
	for (size_t i = 0; i < group->n_watched; i++) {
		if (member_id_equal(&group->watched[i].id, id))
			return true;
	}
	return false;
}

static size_t merge_watch_lists(const struct groups *groups, struct swim_watched *watched)
{
	const struct gossip_group *wan = &groups->in[LEVEL_WAN],
				  *region = &groups->in[LEVEL_REGION];
	size_t n = wan->n_watched;

	memcpy(watched, wan->watched, n * sizeof(*watched));
	for (size_t i = 0; i < region->n_watched; i++) {
		if (!group_watches(wan, &region->watched[i].id))
			watched[n++] = region->watched[i];
	}
	return n;
}

static void emit_group_actions(struct groups *groups, struct swim_actions actions)
{
	struct swim_watched watched[GROUPS_MAX_WATCHED];

	if (actions.watched_changed) {
		actions.n_watched = merge_watch_lists(groups, watched);
		actions.watched = watched;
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

	emit_group_actions(groups, (struct swim_actions){ .sends = &send, .n_sends = 1 });
}

void groups_view_changed(struct groups *groups)
{
	emit_group_actions(groups, (struct swim_actions){ .view_changed = true });
}

/* ---- one group ---- */

/* A group that keeps changing counts as settled after a timeout. True: it has just settled. */
static bool update_settled(struct groups *groups, struct gossip_group *group)
{
	enum { SETTLE_MAX_MS = 10000 };

	if (group->is_settled || swim_n_live(group->swim) == 1)
		return false;
	group->met_at = mono_min(group->met_at, groups->now);
	group->is_settled = swim_is_settled(group->swim) ||
			    mono_diff_ms(groups->now, group->met_at) > SETTLE_MAX_MS;
	if (group->is_settled)
		gateway_review_soon(groups);
	return group->is_settled;
}

void group_step(struct groups *groups, enum group_level level, const struct swim_event *event)
{
	struct gossip_group *group = &groups->in[level];
	struct swim_actions actions;

	if (!group->swim)
		return;
	swim_step(group->swim, groups->now, event, &actions);
	group->due_at = actions.next_at;
	if (actions.watched_changed) {
		group->n_watched = actions.n_watched;
		memcpy(group->watched, actions.watched,
		       actions.n_watched * sizeof(*actions.watched));
	}
	if (level == LEVEL_REGION && actions.view_changed) {
		groups->region_changed = true;
		gateway_review_soon(groups);
	}
	actions.view_changed |= update_settled(groups, group);
	emit_group_actions(groups, actions);
}

void group_publish(struct groups *groups, enum group_level level, uint32_t key, struct span bytes)
{
	group_step(groups, level,
		   &(struct swim_event){ .kind = SWIM_PUBLISH, .key = key, .bytes = bytes });
}

static int group_begin(struct groups *groups, enum group_level level)
{
	struct gossip_group *group = &groups->in[level];
	struct swim_self self = groups->self;
	bool is_wan = level == LEVEL_WAN;

	MUST(!group->swim);
	self.group = is_wan ? SWIM_WAN : groups->region_group;
	*group = (struct gossip_group){ .met_at = MONO_NEVER, .leaves_at = MONO_NEVER };
	return err_pass(swim_new(&groups->conf->timing[level],
				 is_wan ? groups->conf->env : &groups->region_env, &self,
				 rng_u64(&groups->rng), &group->swim));
}

bool group_enter(struct groups *groups, enum group_level level)
{
	const struct facts *local = &groups_me(groups)->facts;

	if (groups->in[level].swim)
		return true;
	/* This member may have left the group before. Adding 1 would look like a refutation. */
	emit_group_actions(groups,
			   (struct swim_actions){ .incarnation_raised = true,
						  .incarnation = groups->self.incarnation + 2 });
	if (group_begin(groups, level) < 0)
		return false;
	for (size_t i = 0; i < local->n; i++) {
		const struct swim_fact *fact = &local->all[i]->record;

		if (fact->key != FACT_LOAD && !fact_is_regional(fact->key))
			group_publish(groups, level, fact->key, fact->bytes);
	}
	return true;
}

void group_end(struct groups *groups, enum group_level level)
{
	struct gossip_group *group = &groups->in[level];

	MUST(groups->in[LEVEL_WAN].swim && groups->in[LEVEL_REGION].swim);
	for (int i = 0; i < SWIM_N_COUNTERS; i++)
		groups->past_counters[i] += swim_counter(group->swim, (enum swim_counter)i);
	swim_free(group->swim);
	*group = (struct gossip_group){ .met_at = MONO_NEVER, .leaves_at = MONO_NEVER };
	emit_group_actions(groups,
			   (struct swim_actions){ .watched_changed = true, .view_changed = true });
}

const struct member *const *group_members(const struct groups *groups, enum group_level level,
					  size_t *ret_n)
{
	*ret_n = 0;
	return groups->in[level].swim ? swim_members(groups->in[level].swim, ret_n) : NULL;
}

const struct member *group_find(const struct groups *groups, enum group_level level,
				const struct member_id *id)
{
	return groups->in[level].swim ? swim_member(groups->in[level].swim, id) : NULL;
}

size_t group_n_live(const struct groups *groups, enum group_level level)
{
	return groups->in[level].swim ? swim_n_live(groups->in[level].swim) : 0;
}

/* ---- step ---- */

static void groups_on_message(struct groups *groups, const struct swim_event *event)
{
	const struct swim_message *message = event->message;
	enum group_level level = message->group == SWIM_WAN ? LEVEL_WAN : LEVEL_REGION;

	/* The message is for a previous holder of this address. */
	if (level == LEVEL_REGION &&
	    (message->group != groups->region_group || groups->conf->role != ROLE_EDGE))
		return;
	if (groups->leaving) {
		group_step(groups, level, event);
		return;
	}
	if (message->kind == SWIM_REDIRECT)
		join_follow_redirect(groups, message);
	else if (message->kind == SWIM_LOAD)
		load_report_on_load(groups, event);
	else if (message->kind == SWIM_TOTAL)
		load_report_on_total(groups, event);
	else if (level == LEVEL_WAN ? !join_redirect(groups, event) : group_enter(groups, level))
		group_step(groups, level, event);
}

static void step_both_groups(struct groups *groups, const struct swim_event *event)
{
	group_step(groups, LEVEL_REGION, event);
	group_step(groups, LEVEL_WAN, event);
}

static void groups_handle_event(struct groups *groups, const struct swim_event *event)
{
	switch (event->kind) {
	case SWIM_TICK:
		return;
	case SWIM_RECEIVED:
		groups_on_message(groups, event);
		return;
	case SWIM_SEEDS:
		join_set_seeds(groups, event);
		return;
	case SWIM_PUBLISH:
		service_push_mark(groups, event->key, event->bytes);
		if (event->key == FACT_LOAD)
			load_report_publish(groups, event->bytes);
		else if (fact_is_regional(event->key))
			group_step(groups, LEVEL_REGION, event);
		else
			step_both_groups(groups, event);
		return;
	case SWIM_LEAVE:
		groups->leaving = true;
		step_both_groups(groups, event);
		return;
	case SWIM_RENEW:
		groups->self.certificate = event->bytes; /* borrowed, like the first one */
		step_both_groups(groups, event);
		return;
	case SWIM_EVIDENCE:
	case SWIM_JOIN:
		step_both_groups(groups, event);
		return;
	}
	UNREACHABLE();
}

static mono_t groups_run_timers(struct groups *groups)
{
	mono_t next_at = gateway_role_run(groups);

	next_at = mono_min(next_at, join_redirect_run(groups));
	next_at = mono_min(next_at, service_push_run(groups));
	next_at = mono_min(next_at, summary_run(groups));
	next_at = mono_min(next_at, load_report_run(groups));
	next_at = mono_min(next_at, merged_view_run(groups));
	return mono_min(next_at, groups->review_at); /* any of them may have requested a review */
}

mono_t groups_step(struct groups *groups, mono_t now, const struct swim_event *event)
{
	MUST(groups->kind == GROUPS_KIND);
	groups->now = now;
	groups_handle_event(groups, event);
	for (enum group_level level = 0; level < N_LEVELS; level++) {
		if (groups->in[level].swim && groups_due(groups, groups->in[level].due_at))
			group_step(groups, level, &(struct swim_event){ .kind = SWIM_TICK });
	}
	mono_t next_at = groups->leaving ? MONO_NEVER : groups_run_timers(groups);
	for (enum group_level level = 0; level < N_LEVELS; level++) {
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
	groups->redirected_at = groups->review_at = groups->sums_from = groups->view_ends_at =
		MONO_NEVER;
	groups->region_env = (struct swim_env){ .arg = groups,
						.sign = region_sign,
						.key_open = region_key_open,
						.key_close = region_key_close,
						.verify = region_verify,
						.is_urgent = conf->env->is_urgent,
						.is_progress = conf->env->is_progress };
	rng_seed(&groups->rng, seed);
	forgotten_init(&groups->forgotten);
	pb_decoder_init(&groups->decoder, SWIM_MAX_FACT_BYTES);
	int r = group_begin(groups, LEVEL_WAN);
	if (r < 0) {
		groups_free(groups);
		return err_pass(r);
	}
	memcpy(groups->region, member_certificate(groups, groups_me(groups))->region,
	       sizeof(groups->region));
	groups->region_group = region_group_id(groups->region);
	*ret_groups = groups;
	return 0;
}

void groups_free(struct groups *groups)
{
	if (!groups)
		return;
	for (enum group_level level = 0; level < N_LEVELS; level++)
		swim_free(groups->in[level].swim);
	load_report_fini(groups);
	forgotten_fini(&groups->forgotten);
	service_cache_sweep(groups, true);
	pb_decoder_fini(&groups->decoder);
	OBJ_FREE(groups);
}

bool groups_set_forgotten(struct groups *groups, struct forgotten *list)
{
	struct forgotten before = groups->forgotten;

	if (span_eq(buf_span(&before.bytes), buf_span(&list->bytes)))
		return false;
	groups->forgotten = *list;
	*list = before;
	groups->region_changed = true;
	return true;
}

const struct swim *groups_swim(const struct groups *groups, enum group_level level)
{
	return groups->in[level].swim;
}

/* Prefers the regional group, unless the member is live only in the WAN group. */
const struct member *groups_member(const struct groups *groups, const struct member_id *id)
{
	const struct member *regional = group_find(groups, LEVEL_REGION, id);

	if (regional && member_is_live(regional->state))
		return regional;
	const struct member *wan = group_find(groups, LEVEL_WAN, id);
	return !regional || (wan && member_is_live(wan->state)) ? wan : regional;
}

const struct member *groups_me(const struct groups *groups)
{
	const struct swim *region = groups->in[LEVEL_REGION].swim;

	return swim_me(region ? region : groups->in[LEVEL_WAN].swim);
}

enum gossip_role groups_role(const struct groups *groups)
{
	return groups->role;
}

bool groups_alone(const struct groups *groups)
{
	return group_n_live(groups, LEVEL_WAN) <= 1 && group_n_live(groups, LEVEL_REGION) <= 1;
}

size_t groups_n_omitted(const struct groups *groups)
{
	size_t n = 0;

	for (size_t i = 0; i < FACT_SUMMARY_PAGES; i++)
		n += groups->pages[i].n_omitted;
	return n;
}

uint64_t groups_counter(const struct groups *groups, enum swim_counter counter)
{
	uint64_t n = groups->past_counters[counter];

	for (enum group_level level = 0; level < N_LEVELS; level++)
		n += groups->in[level].swim ? swim_counter(groups->in[level].swim, counter) : 0;
	return n;
}
