/* SPDX-License-Identifier: Apache-2.0
 *
 * rollout_json: the rollout log and the members' progress, for GET /rollout.
 */
#include <stdio.h>

#include "daemon/rollout/rollout_priv.h"

static json_t *revision_id_json(uint64_t id)
{
	return id ? json_sprintf(REVISION_ID_FMT, id) : json_null();
}

static const char *coordinator_name(const struct view *view, const struct revision *revision)
{
	struct member_id id;
	const struct view_member *member = member_id_of(revision->coordinator_key, &id) == 0
						   ? view_member_by_id(view, &id)
						   : NULL;

	return member ? member->name : NULL;
}

json_t *rollout_entry_json(const struct rollout *rollout, const struct rollout_entry *entry)
{
	char hash[BUNDLE_HASH_TEXT];

	if (!entry)
		return json_null();
	const struct revision *revision = &entry->revision;
	const struct rollout_status *status = &entry->status;
	hex_write(span_of(revision->bundle.hash, CRYPTO_HASH_BYTES), hash);
	json_t *json = json_pack(
		"{s:I, s:o, s:o, s:s, s:b, s:s, s:I, s:I, s:s, s:I, s:I, s:b, s:b, s:s?, s:s, s:s, "
		"s:s}",
		"number", (json_int_t)revision->number, "id", revision_id_json(revision->id),
		"parent", revision_id_json(revision->parent), "state",
		rollout_log_state(&rollout->log, entry, rollout_now(rollout)), "plan",
		revision->plan_serial != 0, "author", revision->author.name, "created_s",
		(json_int_t)revision->created_s, "updated_s", (json_int_t)status->at_s, "bundle",
		hash, "bundle_bytes", (json_int_t)revision->bundle.n_bytes, "restores",
		(json_int_t)revision->restores, "forced", revision->is_forced, "conflict",
		rollout_log_is_conflict(&rollout->log, entry), "coordinator",
		coordinator_name(*rollout->env->view, revision), "stage_member",
		status->member_name, "stage_region", status->region, "reason", status->reason);
	json_set_span(json, "message", span_str(revision->message));
	return json;
}

static json_t *rollout_member_json(const struct view_member *member)
{
	struct rollout_record record;
	bool is_managed = rollout_record_read(member, &record);
	json_t *json = json_pack("{s:s, s:s, s:s, s:s, s:b, s:b}", "name", member->name, "region",
				 member->region, "role",
				 rollout_member_role(member) == ROLE_GTM ? "gtm" : "edge", "state",
				 member_state_name(member->state), "live",
				 member_is_known_live(member), "managed", is_managed);

	if (is_managed)
		json_object_update_new(json,
				       json_pack("{s:I, s:o, s:o, s:s, s:b, s:b, s:b}", "revision",
						 (json_int_t)record.running_number, "revision_id",
						 revision_id_json(record.running), "attempt",
						 revision_id_json(record.attempt), "result",
						 rollout_result_name(record.result), "catching_up",
						 record.is_catching_up, "restart_needed",
						 record.needs_restart, "cannot_load",
						 record.cannot_load_head));
	return json;
}

/* All members choose the same one, so that it sees concurrent submissions. A GTM knows all edges.
 */
static const char *preferred_coordinator(const struct view *view)
{
	const struct view_member *best = NULL;

	for (size_t i = 0; !view->is_regional && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (member->state != MEMBER_ALIVE || member->is_cached || member_is_stale(member) ||
		    member->is_indirect || member->gossip_role == GOSSIP_LOCAL ||
		    member->records[RECORD_ROLLOUT].len == 0)
			continue;
		if (!best || (rollout_member_role(member) != rollout_member_role(best)
				      ? rollout_member_role(member) == ROLE_GTM
				      : strcmp(member->name, best->name) < 0))
			best = member;
	}
	return best ? best->name : NULL;
}

json_t *rollout_view_json(const struct feature_env *env)
{
	const struct view *view = *env->view;
	json_t *members = json_array();

	for (size_t i = 0; i < view->n_members; i++) {
		if (view->members[i].state != MEMBER_LEFT)
			json_array_append_new(members, rollout_member_json(&view->members[i]));
	}
	return json_pack("{s:s, s:b, s:b, s:s?, s:o}", "member", env->node->name, "managed",
			 conf_is_managed(env->conf), "regional", view->is_regional, "coordinator",
			 preferred_coordinator(view), "members", members);
}

/* What meridianctl needs to sign the next revision for this member as its coordinator. */
static json_t *next_revision_json(const struct rollout *rollout)
{
	const struct rollout_entry *plan = rollout_log_plan(&rollout->log);
	uint8_t key[CRYPTO_KEY_BYTES];
	char text[2 * CRYPTO_KEY_BYTES + 1];

	sign_key_public(cluster_member_key(*rollout->env->cluster), key);
	hex_write(span_of(key, sizeof(key)), text);
	return json_pack("{s:I, s:I, s:s}", "number",
			 (json_int_t)rollout_log_next_number(&rollout->log), "plan_serial",
			 (json_int_t)(plan ? plan->revision.plan_serial : 0) + 1, "coordinator_key",
			 text);
}

json_t *rollout_state_json(const struct rollout *rollout, bool with_history)
{
	const struct rollout_log *log = &rollout->log;
	const struct rollout_entry *latest = NULL;
	json_t *json = rollout_view_json(rollout->env), *conflicts = json_array();
	json_t *history = with_history ? json_array() : NULL;

	for (size_t i = 0; i < log->n_entries; i++) {
		const struct rollout_entry *entry = log->entries[i];

		if (entry->revision.plan_serial)
			continue;
		latest = latest ? latest : entry;
		if (history)
			json_array_append_new(history, rollout_entry_json(rollout, entry));
		if (rollout_log_is_conflict(log, entry))
			json_array_append_new(conflicts, rollout_entry_json(rollout, entry));
	}
	json_object_update_new(
		json,
		json_pack(
			"{s:o, s:o, s:o, s:o, s:o, s:o*, s:o*}", "head",
			rollout_entry_json(rollout, rollout_log_head(log)), "active",
			rollout_entry_json(rollout, rollout_log_active(log, rollout_now(rollout))),
			"latest", rollout_entry_json(rollout, latest), "conflicts", conflicts,
			"next", next_revision_json(rollout), "history", history, "progress",
			rollout->coordinator ? coordinator_json(rollout->coordinator) : NULL));
	return json;
}
