/* SPDX-License-Identifier: Apache-2.0
 *
 * forget_channel: tells cluster/groups which members are forgotten: those in any member's
 * RECORD_FORGOTTEN, and those that have expired. An entry is published by the member that took the
 * operator's command. GTMs adopt it, so that it outlives that member's eviction. So do the
 * reporters of the forgotten member's region, which carry it between the two groups. The file
 * `forgotten` of the identity directory restores a member's own entries after a restart.
 */
#include "cluster/channel/forget_channel.h"

#include "cluster/agent/channel.h"
#include "cluster/agent/fact_signature.h"
#include "cluster/codec/fact_codec.h"
#include "cluster/model/forgotten_members.h"
#include "core/base/error.h"
#include "core/base/small_file.h"
#include "core/log/log.h"
#include "core/state/state_file.h"

enum { KEEP_MARGIN_S = 300 /* members remove a tombstone at slightly different times */ };

static const char forgotten_file[] = "forgotten";

extern const struct cluster_channel forget_channel;
struct forget_channel {
	struct forgotten own; /* from commands at this member or adopted, oldest first */
	int64_t keep_s;
};

/* A gateway has an incarnation in each group, and an entry must cover both. */
static uint64_t last_incarnation(const struct agent *agent, const struct member_id *id,
				 uint64_t at_least)
{
	for (enum group_level level = 0; level < N_LEVELS; level++) {
		const struct swim *swim = groups_swim(agent->groups, level);
		const struct member *member = swim ? swim_member(swim, id) : NULL;

		if (member && !member_is_live(member->state))
			at_least = MAX(at_least, member->incarnation);
	}
	return at_least;
}

static const struct view_member *live_in_view(const struct agent *agent, const struct member_id *id)
{
	const struct view_member *member = agent->view ? view_member_by_id(agent->view, id) : NULL;

	return member && member_is_known_live(member) ? member : NULL;
}

static void append_forgotten(struct forgotten *to, const struct forgotten *from)
{
	buf_add(&to->bytes, buf_span(&from->bytes));
}

/* ---- the current list ---- */

static void collect_expired(const struct agent *agent, struct forgotten *list)
{
	CLEANUP(buf_fini) struct buf members;

	buf_init(&members, sizeof(struct expiry_member) * N_LEVELS * SWIM_MAX_MEMBERS);
	for (enum group_level level = 0; level < N_LEVELS; level++) {
		size_t n;
		const struct member *const *all = group_members(agent->groups, level, &n);

		for (size_t i = 0; i < n; i++) {
			const struct certificate *certificate = fact_key_certificate(all[i]->key);

			if (groups_member(agent->groups, &all[i]->id) != all[i])
				continue;
			const struct expiry_member member = {
				.id = all[i]->id,
				.name = certificate->name,
				.region = certificate->region,
				.roles = certificate->roles,
				.forget_after_s = certificate->forget_after_s,
				.state = all[i]->state,
				.since = all[i]->since,
				.incarnation = last_incarnation(agent, &all[i]->id, 0),
				.is_self = all[i]->is_self,
			};
			buf_add(&members, span_of(&member, sizeof(member)));
		}
	}
	if (!members.failed)
		member_expiry_collect((void *)members.at,
				      members.len / sizeof(struct expiry_member),
				      loop_now(agent->loop), list);
}

/* It cannot update the record in its WAN tombstone. */
static bool is_former_gateway(const struct agent *agent, const struct member *member)
{
	const struct view_member *listed =
		agent->view ? view_member_by_id(agent->view, &member->id) : NULL;

	return member->state == MEMBER_LEFT && listed &&
	       (listed->is_indirect || member_is_known_live(listed));
}

static void collect_published(const struct agent *agent, struct forgotten *list)
{
	for (enum group_level level = 0; level < N_LEVELS; level++) {
		size_t n;
		const struct member *const *all = group_members(agent->groups, level, &n);

		for (size_t i = 0; i < n; i++) {
			struct span record =
				facts_bytes(&all[i]->facts, fact_record_key(RECORD_FORGOTTEN));

			if (record.len > 0 && !all[i]->is_self &&
			    !agent_is_evicted(agent, &all[i]->id) &&
			    !is_former_gateway(agent, all[i]))
				(void)forgotten_unpack(record, list);
		}
	}
}

/* ---- this member's own entries ---- */

static void save_own_entries(struct agent *agent)
{
	CLEANUP(buf_fini) struct buf record;

	buf_init(&record, GOSSIP_RECORD_MAX_BYTES);
	forgotten_pack(&CHANNEL_STATE(agent, forget_channel)->own, &record);
	if (!record.failed)
		save_identity_file(agent, forgotten_file, buf_span(&record));
}

/* A new member may briefly see a dead one as alive, but then with the same incarnation. A gateway
 * that was revived can have that too, if the entry has the one of its other group. */
static bool forgotten_has_returned(const struct agent *agent, const struct forgotten_entry *entry)
{
	const struct view_member *member = live_in_view(agent, &entry->id);
	const struct member *direct = groups_member(agent->groups, &entry->id);

	return member && (member->is_indirect || member->incarnation != entry->incarnation ||
			  (direct && direct->revived_at.ns != 0));
}

/* Drops the entries that are too old or too many, or whose member has returned. True: some were. */
static bool prune_own_entries(struct agent *agent)
{
	struct forget_channel *channel = CHANNEL_STATE(agent, forget_channel);
	size_t n, n_kept = 0;
	struct forgotten_entry *all = forgotten_entries(&channel->own, &n);

	for (size_t i = n - MIN(n, (size_t)FORGOTTEN_RECORD_MAX_ENTRIES); i < n; i++) {
		if (loop_wall_s(agent->loop) - all[i].at_s <= channel->keep_s &&
		    !forgotten_has_returned(agent, &all[i]))
			all[n_kept++] = all[i];
	}
	channel->own.bytes.len = n_kept * sizeof(*all);
	return n_kept < n;
}

/* Replaces an earlier entry for that member. */
static void add_own_entry(struct agent *agent, const struct member_id *id, uint64_t incarnation)
{
	struct forgotten *own = &CHANNEL_STATE(agent, forget_channel)->own;
	size_t n, n_kept = 0;
	struct forgotten_entry *all = forgotten_entries(own, &n);

	for (size_t i = 0; i < n; i++) {
		if (!member_id_equal(&all[i].id, id))
			all[n_kept++] = all[i];
	}
	own->bytes.len = n_kept * sizeof(*all);
	forgotten_add(own, &(struct forgotten_entry){ .id = *id,
						      .incarnation = incarnation,
						      .at_s = (uint32_t)loop_wall_s(agent->loop),
						      .cause = FORGET_BY_OPERATOR });
}

static bool adopts_entries_of(const struct agent *agent, const char *region)
{
	const struct certificate *self = fact_key_certificate(groups_me(agent->groups)->key);

	return self->roles & ROLE_GTM ||
	       (groups_role(agent->groups) == GOSSIP_REPORTER && strcmp(region, self->region) == 0);
}

/* An adopted entry covers only the present tombstone, whatever its publisher claimed. True: some
 * were adopted. */
static bool adopt_entries(struct agent *agent, const struct forgotten *list)
{
	const struct view *view = agent->view;
	CLEANUP(forgotten_fini) struct forgotten own;
	size_t n_own, n_adopted = 0;

	forgotten_init(&own);
	append_forgotten(&own, &CHANNEL_STATE(agent, forget_channel)->own);
	forgotten_sort(&own);
	(void)forgotten_entries(&own, &n_own);
	for (size_t i = 0;
	     i < view->n_forgotten && n_own + n_adopted < FORGOTTEN_RECORD_MAX_ENTRIES; i++) {
		const struct view_member *member = &view->members[view->n_members + i];

		if (!adopts_entries_of(agent, member->region) || live_in_view(agent, &member->id) ||
		    !(forgotten_causes(list, &member->id, member->incarnation) &
		      FORGET_BY_OPERATOR))
			continue;
		uint64_t incarnation = last_incarnation(agent, &member->id, member->incarnation);
		if (forgotten_causes(&own, &member->id, incarnation))
			continue;
		add_own_entry(agent, &member->id, incarnation);
		n_adopted++;
	}
	return n_adopted > 0;
}

static void update_forgotten(struct agent *agent)
{
	const struct forgotten *own = &CHANNEL_STATE(agent, forget_channel)->own;
	const uint32_t key = fact_record_key(RECORD_FORGOTTEN);
	CLEANUP(forgotten_fini) struct forgotten list;
	CLEANUP(buf_fini) struct buf record;

	forgotten_init(&list);
	buf_init(&record, GOSSIP_RECORD_MAX_BYTES);
	append_forgotten(&list, own);
	collect_expired(agent, &list);
	collect_published(agent, &list);
	forgotten_sort(&list);
	if (agent->view && !agent->leaving && adopt_entries(agent, &list))
		save_own_entries(agent);
	forgotten_pack(own, &record);
	if (groups_set_forgotten(agent->groups, &list)) {
		agent_step(agent, &(struct swim_event){ .kind = SWIM_TICK });
		agent_view_changed(agent);
	}
	if (!record.failed && !agent->leaving &&
	    !span_eq(buf_span(&record), facts_bytes(&groups_me(agent->groups)->facts, key)))
		agent_publish(agent, key, buf_span(&record));
}

static void on_forget_command(struct agent *agent, const void *args, struct span bytes)
{
	struct forgotten_entry entry;

	(void)args;
	for (; bytes.len >= sizeof(entry); bytes = span_from(bytes, sizeof(entry))) {
		memcpy(&entry, bytes.at, sizeof(entry));
		add_own_entry(agent, &entry.id,
			      last_incarnation(agent, &entry.id, entry.incarnation));
	}
	(void)prune_own_entries(agent);
	update_forgotten(agent);
	save_own_entries(agent);
}

int cluster_forget(struct cluster *cluster, const struct forgotten *members)
{
	if (members->bytes.failed)
		return err_new(-ENOMEM);
	return err_pass(
		agent_post(cluster, on_forget_command, SPAN_NONE, buf_span(&members->bytes)));
}

/* ---- hooks ---- */

/* An unusable file is not an error: the members in it are only listed again. */
static int forget_channel_start(struct agent *agent, const struct cluster_start *start)
{
	struct forget_channel *channel = CHANNEL_STATE(agent, forget_channel);
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf file;
	struct swim_conf timing;

	(void)start;
	forgotten_init(&channel->own);
	buf_init(&file, GOSSIP_RECORD_MAX_BYTES);
	if (timing_resolve(&agent->conf->timing, &timing))
		return err_new(-EINVAL);
	channel->keep_s = timing.tombstone_ms / MS_PER_S + KEEP_MARGIN_S;
	int r = small_file_path(agent->conf->identity, forgotten_file, path);
	if (r == 0)
		r = state_file_load(&state_plain, path, &file);
	if (r != -ENOENT && (r < 0 || !forgotten_unpack(buf_span(&file), &channel->own)))
		LOG_WARN("cluster.forgotten_unusable", kv_str("identity", agent->conf->identity),
			 kv_str("msg", "cannot read the file `forgotten`; run meridianctl forget "
				       "again for dead members that reappear"));
	return 0;
}

static void forget_channel_every_second(struct agent *agent)
{
	if (prune_own_entries(agent))
		save_own_entries(agent);
	update_forgotten(agent);
}

static void forget_channel_finish(struct agent *agent)
{
	forgotten_fini(&CHANNEL_STATE(agent, forget_channel)->own);
}

const struct cluster_channel forget_channel = {
	.state_size = sizeof(struct forget_channel),
	.start = forget_channel_start,
	.finish = forget_channel_finish,
	.every_second = forget_channel_every_second,
	.before_view = update_forgotten,
};
