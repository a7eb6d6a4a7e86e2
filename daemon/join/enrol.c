/* SPDX-License-Identifier: Apache-2.0
 *
 * enrol: POST /enrol, at a GTM's cluster TLS endpoint. The body is JSON with a token's secret, and
 * either the new member's name and public key, or a part of a bundle to download.
 */
#include <stdio.h>

#include "cluster/identity/issuer_key.h"
#include "core/base/error.h"
#include "core/log/log.h"
#include "core/state/state_file.h"
#include "daemon/join/token_table.h"
#include "daemon/rollout/bundle_store.h"

enum { ENROL_CHUNK_BYTES = 1 << 20, MAX_SEEDS = 8 };

static json_t *base64_json(struct span bytes)
{
	CLEANUP(free_drop) char *text = malloc(CRYPTO_BASE64_BYTES(bytes.len));

	if (!text)
		return NULL;
	crypto_base64(bytes.len ? bytes : SPAN_LIT(""), text);
	return json_string(text);
}

/* A missing file gives an empty string. */
static json_t *state_file_json(const char *dir, const char *name)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, ROLLOUT_LOG_MAX_BYTES);
	if (!dir || small_file_path(dir, name, path) < 0 ||
	    state_file_load(&state_plain, path, &bytes) < 0)
		buf_reset(&bytes);
	return base64_json(buf_span(&bytes));
}

static json_t *seeds_json(const struct view *view)
{
	json_t *seeds = json_array();
	char text[ADDR_TEXT_MAX];

	for (size_t i = 0; i < view->n_members && json_array_size(seeds) < MAX_SEEDS; i++) {
		if ((view->members[i].roles & ROLE_GTM) && member_is_live(view->members[i].state))
			json_array_append_new(
				seeds, json_string(addr_text(&view->members[i].gossip_addr, text)));
	}
	return seeds;
}

static bool regions_contain(const char *regions, const char *region)
{
	struct span rest = span_str(regions), one;

	while (span_cut(&rest, ',', &one)) {
		if (span_eq(one, span_str(region)))
			return true;
	}
	return false;
}

/* A dead member's name is free for its replacement, but an edge never takes a GTM's name. */
static bool name_is_taken(const struct view *view, const struct certificate *wanted)
{
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (strcmp(member->name, wanted->name) == 0 &&
		    !member_id_equal(&member->id, &wanted->id) &&
		    (member_is_live(member->state) || !(member->roles & wanted->roles)))
			return true;
	}
	return false;
}

/* Returns 200, or the HTTP status for `reterr`. */
static int read_enrolment(const struct view *view, json_t *body, const struct token_scope *scope,
			  struct certificate *wanted, char *reterr)
{
	const char *role = "", *name = "", *region = "", *key = "";

	(void)json_unpack(body, "{s?s, s?s, s?s, s?s}", "role", &role, "name", &name, "region",
			  &region, "public_key", &key);
	if (!region[0] && !strchr(scope->regions, ','))
		region = scope->regions;
	*wanted = (struct certificate){ .roles = strcmp(scope->role, "gtm") == 0 ? ROLE_GTM
										 : ROLE_EDGE,
					.forget_after_s = (uint32_t)scope->forget_after_s };
	snprintf(wanted->name, sizeof(wanted->name), "%.63s", name);
	snprintf(wanted->region, sizeof(wanted->region), "%.63s", region);
	if (strcmp(role, scope->role) != 0) {
		snprintf(reterr, IDENTITY_ERROR_MAX, "the token is only for the role %.8s",
			 scope->role);
		return 403;
	}
	if (!regions_contain(scope->regions, region)) {
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "the token is only for the regions %.400s; name one with --region",
			 scope->regions);
		return 403;
	}
	if (!certificate_name_ok(span_str(name)) ||
	    !hex_read(span_str(key), wanted->public_key, CRYPTO_KEY_BYTES) ||
	    member_id_of(wanted->public_key, &wanted->id) < 0) {
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "expected a public key, and a name of 1 to 63 of a-z, 0-9, '-', '_' and "
			 "'.'");
		return 400;
	}
	if (member_ids_contain(view->evicted, &wanted->id)) {
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "this host's key was evicted; delete its identity directory");
		return 403;
	}
	if (name_is_taken(view, wanted)) {
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "another member is named %s; choose a name with --name", wanted->name);
		return 409;
	}
	return 200;
}

static int issue_enrolment(const struct feature_env *env, const struct certificate *wanted,
			   uint8_t *ret_bytes, size_t *ret_len, char *reterr)
{
	struct issuer_key issuer;
	int r = issuer_key_load(env->cluster_conf->identity, &issuer, reterr);

	if (r == 0)
		r = issuer_key_check(&issuer, cluster_ca_public(*env->cluster),
				     (*env->view)->evicted, reterr);
	if (r == 0)
		r = issuer_key_issue(&issuer, wanted, loop_wall_s(env->loop), ret_bytes, ret_len,
				     reterr);
	issuer_key_wipe(&issuer);
	return err_pass(r);
}

static void enrol_member(const struct feature_env *env, struct admin_request *request, json_t *body,
			 const struct token_scope *scope, const char *hash)
{
	const char *identity = env->cluster_conf->identity;
	char error[IDENTITY_ERROR_MAX] = "", actor[ADMIN_ACTOR_MAX], target[256];
	uint8_t bytes[CERTIFICATE_MAX_BYTES];
	char id_text[2 * MEMBER_ID_BYTES + 1] = "";
	struct certificate wanted;
	struct member_id id;
	size_t len = 0;
	int status = read_enrolment(*env->view, body, scope, &wanted, error);

	if (status == 200 && issue_enrolment(env, &wanted, bytes, &len, error) < 0)
		status = 422;
	if (status != 200) {
		admin_fail(request, status, error);
		return;
	}
	snprintf(actor, sizeof(actor), "join token %.*s, %.180s", JOIN_ID_DIGITS, hash,
		 request->caller.actor);
	if (member_id_of(wanted.public_key, &id) == 0)
		hex_write(span_of(id.bytes, MEMBER_ID_BYTES), id_text);
	snprintf(target, sizeof(target), "/enrol?name=%s&region=%s&role=%.8s&id=%s", wanted.name,
		 wanted.region, scope->role, id_text);
	admin_audit_event(env->admin, actor, "POST", target, 200);
	LOG_INFO("cluster.enrolled", kv_str("member", wanted.name), kv_str("region", wanted.region),
		 kv_str("role", scope->role), kv_str("id", id_text));
	admin_reply_json(request,
			 json_pack("{s:s, s:o, s:o, s:o, s:o, s:o, s:o}", "region", wanted.region,
				   "certificate", base64_json(span_of(bytes, len)), "keyring",
				   state_file_json(identity, IDENTITY_KEYRING_FILE), "evictions",
				   state_file_json(identity, IDENTITY_EVICTIONS_FILE), "issuer",
				   state_file_json(wanted.roles == ROLE_GTM ? identity : NULL,
						   ISSUER_KEY_FILE),
				   "log", state_file_json(env->state_dir, "rollout/log"), "seeds",
				   seeds_json(*env->view)));
}

static void send_bundle_part(const struct feature_env *env, struct admin_request *request,
			     json_t *body)
{
	const char *hash = "";
	json_int_t size = 0, offset = 0;
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, ENROL_CHUNK_BYTES);
	(void)json_unpack(body, "{s:s, s:I, s:I}", "bundle", &hash, "size", &size, "offset",
			  &offset);
	struct bundle_id id = { .n_bytes = (uint32_t)size };
	if (!env->state_dir || !hex_read(span_str(hash), id.hash, sizeof(id.hash)) ||
	    bundle_store_read(env->state_dir, &id, (size_t)offset, ENROL_CHUNK_BYTES, &bytes) < 0)
		admin_fail(request, 503, "this GTM does not have the configuration yet; try again");
	else
		admin_reply_json(request,
				 json_pack("{s:o}", "data", base64_json(buf_span(&bytes))));
}

static void serve_enrol(struct admin_request *request, void *arg)
{
	const struct token_table *table = arg;
	const struct feature_env *env = table->env;
	char why[160], hash[JOIN_HASH_TEXT];
	CLEANUP(json_drop)
	json_t *body = json_from(request->body, ADMIN_MAX_UNSIGNED_BODY_BYTES, why, sizeof(why));
	uint8_t secret[JOIN_SECRET_BYTES];
	struct token_scope scope;

	if (!request->is_public)
		admin_fail(request, 403, "hosts enrol only at admin.cluster_listen");
	else if (!*env->cluster || !*env->view)
		admin_fail(request, 503, "this member is starting; try again");
	else if (!hex_read(span_str(json_string_value(json_object_get(body, "secret"))), secret,
			   sizeof(secret)) ||
		 join_secret_hash(secret, hash) < 0 ||
		 !token_scope_read(json_object_get(table->tokens, hash), &scope))
		admin_fail(request, 404,
			   "the token is unknown or has expired; create one with meridianctl token "
			   "create");
	else if (scope.is_revoked)
		admin_fail(request, 403, "the token has been revoked");
	else if (loop_wall_s(env->loop) >= scope.expires_s)
		admin_fail(request, 403,
			   "the token has expired; create another with meridianctl token create");
	else if (json_object_get(body, "bundle"))
		send_bundle_part(env, request, body);
	else
		enrol_member(env, request, body, &scope, hash);
}

int enrol_add_route(struct token_table *table)
{
	int r = admin_route_add(
		table->env->admin, "/enrol", ADMIN_POST, serve_enrol, table,
		"enrols a host that has a join token; only at admin.cluster_listen");

	if (r == 0)
		admin_route_allow_anonymous(table->env->admin, "/enrol");
	return err_pass(r);
}
