/* SPDX-License-Identifier: Apache-2.0
 *
 * token_table: creates, lists, revokes, saves and gossips join tokens.
 */
#include "daemon/join/token_table.h"

#include <stdio.h>

#include "cluster/identity/issuer_key.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/log/log.h"
#include "core/state/state_file.h"

#define TOKENS_FILE "tokens.json"

enum {
	/* Half a record, so that the tables of two sides of a partition fit together. */
	MAX_TABLE_BYTES = 16 * 1024,
	MAX_TTL_S = 3650 * 86400,
	MAX_FORGET_S = 72 * 3600,
	MAX_REGIONS_BYTES = 1024,
	/* An expired token stays listed for this long, so that its user learns why it fails. */
	EXPIRED_KEPT_S = 3600,
};
_Static_assert(2 * MAX_TABLE_BYTES <= GOSSIP_RECORD_MAX_BYTES, "two tables fit in one record");

bool token_scope_read(json_t *entry, struct token_scope *ret_scope)
{
	return json_unpack(entry, "{s:s, s:s, s:I, s:I, s:b}", "role", &ret_scope->role, "regions",
			   &ret_scope->regions, "expires_s", &ret_scope->expires_s,
			   "forget_after_s", &ret_scope->forget_after_s, "revoked",
			   &ret_scope->is_revoked) == 0 &&
	       ret_scope->forget_after_s >= 0 && ret_scope->forget_after_s <= MAX_FORGET_S;
}

static bool token_is_kept(const struct token_table *table, json_t *entry,
			  struct token_scope *ret_scope)
{
	return token_scope_read(entry, ret_scope) &&
	       ret_scope->expires_s > loop_wall_s(table->env->loop) - EXPIRED_KEPT_S;
}

/* A table that outgrew its record could no longer publish revocations. */
static bool token_fits(const struct token_table *table, const json_t *entry)
{
	enum { KEY_AND_ENVELOPE_BYTES = 128 };

	return json_dumpb(table->tokens, NULL, 0, JSON_COMPACT) +
		       json_dumpb(entry, NULL, 0, JSON_COMPACT) + KEY_AND_ENVELOPE_BYTES <=
	       GOSSIP_RECORD_MAX_BYTES;
}

/* Returns whether the table has changed. */
static bool merge_tokens(struct token_table *table, struct span text)
{
	char why[160];
	CLEANUP(json_drop)
	json_t *other =
		text.len ? json_from(text, GOSSIP_RECORD_MAX_BYTES, why, sizeof(why)) : NULL;
	struct token_scope scope;
	bool has_changed = false;
	const char *hash;
	json_t *entry;

	json_object_foreach (json_object_get(other, "tokens"), hash, entry) {
		json_t *known = json_object_get(table->tokens, hash);

		if (strlen(hash) != JOIN_HASH_TEXT - 1 || !token_is_kept(table, entry, &scope))
			continue;
		if (!known && token_fits(table, entry))
			has_changed |= json_object_set(table->tokens, hash, entry) == 0;
		else if (known && scope.is_revoked &&
			 !json_is_true(json_object_get(known, "revoked")))
			has_changed |= json_object_set_new(known, "revoked", json_true()) == 0;
	}
	return has_changed;
}

static void pack_tokens(struct token_table *table, struct buf *text)
{
	struct token_scope scope;
	const char *hash;
	json_t *entry;
	void *next;

	json_object_foreach_safe (table->tokens, next, hash, entry) {
		if (!token_is_kept(table, entry, &scope))
			json_object_del(table->tokens, hash);
	}
	CLEANUP(json_drop) json_t *root = json_pack("{s:O}", "tokens", table->tokens);
	json_into(text, root);
}

static void publish_tokens(struct token_table *table)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, GOSSIP_RECORD_MAX_BYTES);
	pack_tokens(table, &text);
	int r = text.failed ? -EMSGSIZE
			    : cluster_report_record(*table->env->cluster, RECORD_TOKENS,
						    buf_span(&text));
	if (r == 0)
		r = small_file_path(table->env->cluster_conf->identity, TOKENS_FILE, path);
	if (r == 0)
		r = state_file_save(&state_json, path, buf_span(&text));
	if (r < 0)
		LOG_ERROR("token.unsaved", kv_err(r),
			  kv_str("msg", "cannot publish or save the join tokens; check meridianctl "
					"token list on each GTM"));
}

/* ---- the admin route ---- */

static json_t *token_json(const struct token_table *table, const char *hash, json_t *entry)
{
	json_t *json = json_copy(entry);
	char pin[2 * CRYPTO_KEY_BYTES + 1];

	hex_write(span_of(cluster_ca_public(*table->env->cluster), CRYPTO_KEY_BYTES), pin);
	json_object_update_new(
		json, json_pack("{s:s#, s:s}", "id", hash, (int)JOIN_ID_DIGITS, "cluster", pin));
	return json;
}

static bool regions_are_valid(struct span regions)
{
	struct span rest = regions, region;

	while (span_cut(&rest, ',', &region)) {
		if (!certificate_name_ok(region))
			return false;
	}
	return regions.len > 0 && regions.len <= MAX_REGIONS_BYTES;
}

/* Returns NULL, or what is wrong with the request. */
static const char *read_token_request(const struct admin_request *request, uint64_t *ret_ttl_s,
				      uint64_t *ret_forget_s)
{
	struct span role = span_str(admin_query(request, "role"));
	uint8_t hash[CRYPTO_HASH_BYTES];

	if (!hex_read(span_str(admin_query(request, "hash")), hash, sizeof(hash)))
		return "hash: expected the SHA-256 of the token's secret";
	if (!span_eq(role, SPAN_LIT("edge")) && !span_eq(role, SPAN_LIT("gtm")))
		return "role: expected edge or gtm";
	if (!regions_are_valid(span_str(admin_query(request, "regions"))))
		return "region: expected names of a-z, 0-9, '-', '_' and '.', separated by commas, "
		       "with at most 1,024 bytes";
	if (!span_to_u64(span_str(admin_query(request, "ttl_s")), MAX_TTL_S, ret_ttl_s) ||
	    *ret_ttl_s == 0)
		return "ttl: expected 1s to 3650d";
	if (!span_to_u64(span_str(admin_query(request, "forget_after_s")), MAX_FORGET_S,
			 ret_forget_s))
		return "forget-after: expected 0s to 72h";
	return NULL;
}

static void create_token(struct token_table *table, struct admin_request *request)
{
	const char *hash = admin_query(request, "hash");
	uint64_t ttl_s = 0, forget_s = 0;
	const char *problem = read_token_request(request, &ttl_s, &forget_s);
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MAX_TABLE_BYTES);
	pack_tokens(table, &text);
	if (problem || text.failed || json_object_get(table->tokens, hash)) {
		admin_fail(request, problem ? 400 : 409,
			   problem ? problem
			   : text.failed
				   ? "the list of tokens is full (16 KiB, about 90 tokens); wait "
				     "until some expire; one token serves any number of hosts"
				   : "this token exists already");
		return;
	}
	json_t *entry = json_pack("{s:s, s:s, s:I, s:I, s:b}", "role", admin_query(request, "role"),
				  "regions", admin_query(request, "regions"), "expires_s",
				  (json_int_t)ttl_s + loop_wall_s(table->env->loop),
				  "forget_after_s", (json_int_t)forget_s, "revoked", false);
	admin_reply_json(request, json_object_set_new(table->tokens, hash, entry) == 0
					  ? token_json(table, hash, entry)
					  : NULL);
	publish_tokens(table);
}

static void revoke_token(struct token_table *table, struct admin_request *request)
{
	struct span id = span_str(admin_query(request, "id"));
	const char *hash;
	json_t *entry;

	json_object_foreach (table->tokens, hash, entry) {
		if (id.len < JOIN_ID_DIGITS || !span_starts(span_str(hash), id))
			continue;
		json_object_set_new(entry, "revoked", json_true());
		admin_reply_json(request, token_json(table, hash, entry));
		publish_tokens(table);
		return;
	}
	admin_fail(request, 404, "no token has this ID; meridianctl token list shows them");
}

static void serve_tokens(struct admin_request *request, void *arg)
{
	struct token_table *table = arg;
	const char *hash;
	json_t *entry;

	if (!*table->env->cluster) {
		admin_fail(request, 503, "this member is starting; try again");
	} else if (request->method == ADMIN_POST) {
		create_token(table, request);
	} else if (request->method == ADMIN_DELETE) {
		revoke_token(table, request);
	} else {
		json_t *list = json_array();

		json_object_foreach (table->tokens, hash, entry) {
			json_array_append_new(list, token_json(table, hash, entry));
		}
		admin_reply_json(request, json_pack("{s:o}", "tokens", list));
	}
}

/* ---- the feature ---- */

static void tokens_view_changed(void *arg)
{
	struct token_table *table = arg;
	const struct view *view = *table->env->view;
	bool has_changed = false;
	uint64_t hash = 0;

	for (size_t i = 0; i < view->n_members; i++) {
		if (view->members[i].records[RECORD_TOKENS].len > 0)
			hash = hash_fixed(view->members[i].records[RECORD_TOKENS], hash);
	}
	for (size_t i = 0; hash != table->records_hash && i < view->n_members; i++)
		has_changed |= merge_tokens(table, view->members[i].records[RECORD_TOKENS]);
	table->records_hash = hash;
	if (has_changed)
		publish_tokens(table);
}

static int tokens_joined(void *arg)
{
	struct token_table *table = arg;
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, GOSSIP_RECORD_MAX_BYTES);
	if (small_file_path(table->env->cluster_conf->identity, TOKENS_FILE, path) == 0 &&
	    state_file_load(&state_json, path, &text) == 0 && merge_tokens(table, buf_span(&text)))
		publish_tokens(table);
	return 0;
}

static int tokens_open(const struct feature_env *env, void **ret_state)
{
	if (env->role != ROLE_GTM || !env->cluster_conf)
		return 0;
	struct token_table *table = *ret_state = calloc(1, sizeof(*table));
	if (!table || !(table->tokens = json_object()))
		return err_new(-ENOMEM);
	table->env = env;
	int r = admin_route_add(env->admin, "/tokens", ADMIN_GET | ADMIN_POST | ADMIN_DELETE,
				serve_tokens, table, "lists, creates or revokes join tokens");
	if (r < 0)
		return err_pass(r);
	admin_route_share(env->admin, "/tokens", ROLE_GTM);
	return err_pass(enrol_add_route(table));
}

static void tokens_close(void *arg)
{
	struct token_table *table = arg;

	json_decref(table->tokens);
	free(table);
}

extern const struct feature tokens_feature;
const struct feature tokens_feature = {
	.open = tokens_open,
	.joined = tokens_joined,
	.view_changed = tokens_view_changed,
	.close = tokens_close,
};
