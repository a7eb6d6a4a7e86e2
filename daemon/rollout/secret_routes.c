/* SPDX-License-Identifier: Apache-2.0
 *
 * secret_routes: a request carries the secret's reference. The audience in it can be trusted,
 * because the stored value matches no other.
 */
#include "daemon/rollout/secret_routes.h"

#include <stdio.h>

#include "cluster/identity/eviction_list_format.h"
#include "cluster/identity/key_file_format.h"
#include "cluster/identity/transfer_key.h"
#include "core/base/error.h"
#include "core/base/json_fields.h"
#include "core/conf/secret_store.h"
#include "daemon/rollout/bundle_upload_download.h"
#include "daemon/rollout/rollout_priv.h"

static json_t *secret_entry_json(const struct feature_env *env, const struct secret_ref *ref)
{
	json_t *regions = json_array();

	for (struct span rest = span_str(ref->regions), one;
	     rest.len && span_cut(&rest, ',', &one);)
		json_array_append_new(regions, json_stringn((const char *)one.at, one.len));
	return json_pack("{s:s, s:s, s:o, s:s, s:b, s:b}", "name", ref->name, "role",
			 secret_ref_roles_text(ref->roles), "regions", regions, "version", ref->id,
			 "wanted", secret_is_for(ref, env->role, env->node->region), "held",
			 secret_store_has(env->state_dir, ref));
}

static void serve_secret_list(struct admin_request *request, void *arg)
{
	const struct rollout *rollout = arg;
	const struct rollout_entry *head = rollout_log_head(&rollout->log);
	const char *state_dir = rollout->env->state_dir;
	char dir[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf refs;
	struct secret_ref ref;

	buf_init(&refs, SIZE_MAX);
	if (head && bundle_store_files_dir(state_dir, &head->revision.bundle, dir) == 0)
		secret_store_list_refs(dir, &refs);
	if (refs.failed || (head && !bundle_store_has(state_dir, &head->revision.bundle))) {
		admin_fail(request, 503, "this member lacks the current revision; try again");
		return;
	}
	json_t *secrets = json_array();
	for (struct span rest = buf_span(&refs); secret_ref_parse(&rest, &ref);)
		json_array_append_new(secrets, secret_entry_json(rollout->env, &ref));
	admin_reply_json(request, json_pack("{s:o}", "secrets", secrets));
}

/* ---- sending ---- */

static bool accept_joining_host(const struct feature_env *env, struct admin_request *request,
				const struct secret_ref *ref, struct span signed_key)
{
	struct transfer_key key;

	if (!transfer_key_open(cluster_ca_public(*env->cluster), signed_key, loop_wall_s(env->loop),
			       &key) ||
	    !span_starts(request->body, span_of(key.public_key, CRYPTO_KEY_BYTES)) ||
	    evictions_view_rejects(*env->view, &key.owner) ||
	    !secret_is_for(ref, key.owner.roles, key.owner.region)) {
		admin_fail(request, 403, "a secret goes only to members of its role and regions");
		return false;
	}
	request->skips_audit = true;
	return true;
}

/* The arguments are the reference and, for a joining host, its signed transfer key. */
static void serve_secret_value(struct admin_request *request, void *arg)
{
	const struct feature_env *env = ((const struct rollout *)arg)->env;
	struct span rest = secret_transfer_args(request);
	CLEANUP(secret_buf_fini) struct buf salted;
	struct secret_ref ref;

	buf_init(&salted, SECRET_SALTED_MAX_BYTES);
	if (!rollout_route_is_ready(env, request))
		return;
	if (!secret_ref_parse(&rest, &ref)) {
		admin_fail(request, 400, "the request has no valid reference to a secret");
		return;
	}
	const struct secret_audience audience = { ref.roles, ref.regions };
	if (rest.len ? !accept_joining_host(env, request, &ref, rest)
		     : !secret_transfer_accept(request, &audience))
		return;
	if (secret_store_read(env->state_dir, &ref, &salted))
		secret_transfer_reply(request, buf_span(&salted));
	else
		admin_fail(request, 404, "this member does not have the secret");
}

void secret_routes_relay(const struct feature_env *env, struct admin_request *request,
			 const json_t *body)
{
	struct span ref_text = span_str(string_at(body, "secret_ref"));
	const struct span key_text = span_str(string_at(body, "transfer_key"));
	uint8_t signed_key[TRANSFER_KEY_MAX_BYTES];
	CLEANUP(buf_fini) struct buf forward;
	struct transfer_key key;
	struct secret_ref ref;

	buf_init(&forward, SIZE_MAX);
	if (!secret_ref_parse(&ref_text, &ref) || key_text.len > 2 * sizeof(signed_key) ||
	    !hex_read(key_text, signed_key, key_text.len / 2) ||
	    !transfer_key_open(cluster_ca_public(*env->cluster),
			       span_of(signed_key, key_text.len / 2), loop_wall_s(env->loop),
			       &key)) {
		admin_fail(request, 400, "the request for a secret is malformed");
		return;
	}
	const struct view_member *holder =
		secret_fetch_holder(*env->view, &ref, (unsigned)number_at(body, "turn"));
	if (!holder) {
		admin_fail(request, 410, "no live member holds the secret");
		return;
	}
	buf_add(&forward, span_of(key.public_key, CRYPTO_KEY_BYTES));
	secret_ref_print(&ref, &forward);
	buf_add(&forward, span_of(signed_key, key_text.len / 2));
	rpc_call_and_respond(env->rpc,
			     &(struct rpc_request){ holder->name, ADMIN_POST, SECRET_VALUE_ROUTE,
						    .body = buf_span(&forward) },
			     &(struct admin_caller){ .actor = key.owner.name, .may_change = true },
			     request);
}

/* ---- receiving from an operator ---- */

static void receive_secret(const struct rollout *rollout, struct admin_request *request)
{
	const struct feature_env *env = rollout->env;
	CLEANUP(secret_buf_fini) struct buf salted;
	char error[ROLLOUT_ERROR_MAX];
	struct span box = request->body;
	struct secret_ref ref;

	buf_init(&salted, SECRET_SALTED_MAX_BYTES);
	if (!secret_ref_parse(&box, &ref) || !secret_is_for(&ref, env->role, env->node->region) ||
	    !sealed_box_open(box, rollout->inbox_private_key, &salted)) {
		admin_fail(request, 400,
			   "the secret is not for this member, or it has just restarted");
		return;
	}
	request->skips_audit = secret_store_has(env->state_dir, &ref);
	int r = secret_store_add(env->state_dir, &ref, buf_span(&salted));
	if (r == 0) {
		admin_reply_json(request, secret_entry_json(env, &ref));
		return;
	}
	snprintf(error, sizeof(error), "cannot save the secret in %.800s: %s", env->state_dir,
		 err_text(r));
	admin_fail(request, r == -EBADMSG ? 400 : 500, error);
}

static void serve_secret_inbox(struct admin_request *request, void *arg)
{
	const struct rollout *rollout = arg;
	const struct cluster *cluster = *rollout->env->cluster;
	uint8_t cert[CERTIFICATE_MAX_BYTES];

	if (!rollout_route_is_ready(rollout->env, request))
		return;
	if (request->method == ADMIN_PUT)
		receive_secret(rollout, request);
	else if (transfer_key_sign(rollout->inbox_public_key, cluster_member_key(cluster),
				   span_of(cert, cluster_certificate_copy(cluster, cert)),
				   request->out) < 0)
		admin_reply_json(request, NULL);
	else
		request->content_type = "application/octet-stream";
}

int secret_routes_add(struct rollout *rollout)
{
	struct admin *admin = rollout->env->admin;
	int r = x25519_generate(rollout->inbox_private_key, rollout->inbox_public_key);

	if (r < 0)
		return err_pass(r);
	admin_route_add(admin, "/secrets", ADMIN_GET, serve_secret_list, rollout,
			"the secrets of the current revision, without their values");
	admin_route_add(admin, "/secrets/inbox", ADMIN_GET | ADMIN_PUT, serve_secret_inbox, rollout,
			"");
	admin_route_add(admin, SECRET_VALUE_ROUTE, ADMIN_POST, serve_secret_value, rollout, "");
	admin_route_share(admin, "/secrets", 0);
	admin_route_share(admin, SECRET_VALUE_ROUTE, ROLE_EDGE | ROLE_GTM);
	return 0;
}
