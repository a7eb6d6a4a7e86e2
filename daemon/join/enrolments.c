/* SPDX-License-Identifier: Apache-2.0
 *
 * enrolments: an entry lasts as long as a certificate that was renewed when the member was last
 * seen. Entries are in the order of that time. An edge has them only in memory, from its view.
 */
#include "daemon/join/enrolments.h"

#include "cluster/identity/identity.h"
#include "cluster/identity/issuer_key.h"
#include "cluster/identity/join_token_format.h"
#include "cluster/identity/keyring_format.h"
#include "cluster/identity/retirement.h"
#include "core/base/error.h"
#include "core/base/json_fields.h"
#include "core/log/log.h"
#include "core/state/saved_state.h"

enum {
	MAX_ENROLMENTS = 4096,
	MAX_FILE_BYTES = 2 << 20,
	REFRESH_S = 86400,
	MAX_JOINING_S = 600,
	UPDATE_MS_PER_MEMBER = 10,
};

static json_t *enrolments_to_json(void *arg)
{
	const struct enrolments *enrolments = arg;

	if (enrolments->env->role != ROLE_GTM)
		return NULL;
	return json_pack("{s:O}", "members", enrolments->members);
}

static int enrolments_from_json(void *arg, json_t *root)
{
	struct enrolments *enrolments = arg;

	json_object_update(enrolments->members, json_object_get(root, "members"));
	return 0;
}

static struct saved_state enrolments_file = {
	.name = ENROLMENTS_FILE,
	.place = SAVED_IN_IDENTITY,
	.file = &state_json_cache,
	.max_bytes = MAX_FILE_BYTES,
	.merges = true,
	.to_json = enrolments_to_json,
	.from_json = enrolments_from_json,
	.unsaved = { LOG_LEVEL_WARN, "cluster.enrolments_unsaved",
		     "cannot save the list of enrolled members; after a restart, cluster evict may "
		     "not know members that are down" },
};

/* Moves the entry to the end, and returns it. */
static json_t *note_enrolment(struct enrolments *enrolments, const char *id, const char *name,
			      const char *region, unsigned roles, const struct member_id *issuer)
{
	json_t *entry =
		json_pack("{s:s, s:s, s:i, s:I}", "name", name, "region", region, "role_bits",
			  (int)roles, "seen_s", (json_int_t)loop_wall_s(enrolments->env->loop));

	if (member_id_number(issuer))
		json_object_set_new(entry, "issuer", json_string(member_id_text(issuer).at));
	json_object_update_missing(entry, json_object_get(enrolments->members, id));
	json_object_del(enrolments->members, id);
	return json_object_set_new(enrolments->members, id, entry) == 0 ? entry : NULL;
}

bool enrolments_reject(const struct enrolments *enrolments, const struct member_id *id)
{
	const struct view *view = *enrolments->env->view;
	const json_t *entry = json_object_get(enrolments->members, member_id_text(id).at);
	struct member_id issuer;

	if (member_ids_contain(span_from(view->evicted, view->eviction_list.len), id))
		return true;
	return member_id_parse(string_at(entry, "issuer"), &issuer) &&
	       retirement_find(&view->retirement, &issuer) &&
	       !retirement_keeps(&view->retirement,
				 retirement_mark_member(id, string_at(entry, "name"),
							string_at(entry, "region"),
							(unsigned)number_at(entry, "role_bits")));
}

/* A member that was evicted by its ID stays, so that a repeated command finds its token. */
static bool prune_enrolments(struct enrolments *enrolments)
{
	const int64_t now_s = loop_wall_s(enrolments->env->loop);
	const int64_t oldest_s = now_s - ISSUER_DEFAULT_LIFETIME_S - REFRESH_S;
	const size_t n = json_object_size(enrolments->members);
	struct member_id id;
	const char *key;
	json_t *entry;
	void *next;

	json_object_foreach_safe (enrolments->members, next, key, entry) {
		if (json_object_size(enrolments->members) > MAX_ENROLMENTS ||
		    number_at(entry, "seen_s") < oldest_s || !member_id_parse(key, &id) ||
		    enrolments_reject(enrolments, &id))
			json_object_del(enrolments->members, key);
		else if (number_at(entry, "seen_s") < now_s - MAX_JOINING_S ||
			 member_ids_contain((*enrolments->env->view)->evicted, &id))
			json_object_del(entry, "joining_secret");
	}
	return json_object_size(enrolments->members) != n;
}

static void update_enrolments(struct enrolments *enrolments, const struct view *view)
{
	const int64_t stale_s = loop_wall_s(enrolments->env->loop) - REFRESH_S;
	const size_t n = view->n_members + view->n_forgotten;
	bool has_changed = false;

	for (size_t i = 0; i < n; i++) {
		const struct view_member *member = &view->members[i];
		const struct member_id_text id = member_id_text(&member->id);
		json_t *entry = json_object_get(enrolments->members, id.at);

		if (member_is_known_live(member))
			has_changed |= json_object_del(entry, "joining_secret") == 0;
		if (entry &&
		    (!member_id_number(&member->issuer) ||
		     has_text(entry, "issuer", member_id_text(&member->issuer).at)) &&
		    (!member_is_live(member->state) || number_at(entry, "seen_s") > stale_s))
			continue;
		(void)note_enrolment(enrolments, id.at, member->name, member->region, member->roles,
				     &member->issuer);
		has_changed = true;
	}
	if (prune_enrolments(enrolments) || has_changed)
		saved_state_changed(&enrolments_file);
	enrolments->update_at = mono_add_ms(
		loop_now(enrolments->env->loop),
		UPDATE_MS_PER_MEMBER * (int64_t)MAX(n, json_object_size(enrolments->members)));
}

void enrolments_view_changed(struct enrolments *enrolments, bool is_urgent)
{
	if (is_urgent || !mono_before(loop_now(enrolments->env->loop), enrolments->update_at))
		update_enrolments(enrolments, *enrolments->env->view);
}

/* A joining host gets this file, which can be older than the view. NULL: it is unreadable. */
static json_t *newest_saved_secret(const struct feature_env *env)
{
	char path[SMALL_FILE_PATH_MAX], error[KEYRING_ERROR_MAX];
	struct keyring keyring;
	json_t *id = NULL;

	if (small_file_path(env->cluster_conf->identity, IDENTITY_KEYRING_FILE, path) == 0 &&
	    keyring_load(path, &keyring, error) == 0)
		id = json_integer(keyring.secrets[keyring.n_secrets - 1].id);
	crypto_wipe(&keyring, sizeof(keyring));
	return id;
}

void enrolments_add(struct enrolments *enrolments, const struct certificate *member,
		    const char *token_hash, const json_t *token)
{
	json_t *entry = note_enrolment(enrolments, member_id_text(&member->id).at, member->name,
				       member->region, member->roles, &member->issuer);

	json_object_set_new(entry, "token", json_stringn(token_hash, JOIN_ID_DIGITS));
	json_object_set_new(entry, "joining_secret", newest_saved_secret(enrolments->env));
	json_object_set(entry, "creator_id", json_object_get(token, "creator_id"));
	(void)prune_enrolments(enrolments);
	(void)saved_state_commit(&enrolments_file);
}

static void serve_enrolments(struct admin_request *request, void *arg)
{
	struct enrolments *enrolments = arg;

	if (*enrolments->env->view)
		update_enrolments(enrolments, *enrolments->env->view);
	admin_reply_json(request, json_pack("{s:O}", "members", enrolments->members));
}

int enrolments_open(struct enrolments *enrolments, const struct feature_env *env)
{
	*enrolments = (struct enrolments){ .env = env, .members = json_object() };
	if (!enrolments->members)
		return err_new(-ENOMEM);
	(void)saved_state_open(&enrolments_file, enrolments);
	admin_route_add(env->admin, "/enrolments", ADMIN_GET, serve_enrolments, enrolments,
			"recent members, and the tokens with which this GTM enrolled them");
	admin_route_share(env->admin, "/enrolments", 0);
	return 0;
}

void enrolments_close(struct enrolments *enrolments)
{
	saved_state_close(&enrolments_file);
	json_decref(TAKE(enrolments->members));
}
