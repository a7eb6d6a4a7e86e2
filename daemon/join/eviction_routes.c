/* SPDX-License-Identifier: Apache-2.0
 *
 * eviction_routes: the admin route /evictions. It takes signed lists, and gives `cluster evict` the
 * member's lists, the peers that have confirmed them, and the keys in use. Control thread only.
 */
#include "cluster/rpc/signed_request_auth.h"
#include "core/base/error.h"
#include "core/base/json_base64.h"
#include "daemon/join/issuer_transfer.h"

struct eviction_routes {
	const struct feature_env *env;
	struct issuer_transfer issuer; /* open on a GTM */
};

static json_t *packed_ids_json(struct span packed)
{
	const struct member_id *ids = (const void *)packed.at;
	json_t *list = json_array();

	for (size_t i = 0; i < packed.len / sizeof(*ids); i++)
		json_array_append_new(list, json_string(member_id_text(&ids[i]).at));
	return list;
}

/* In the form of issued_keys_load(): the recent operators, and this member's issuer. */
static json_t *keys_in_use_json(const struct feature_env *env)
{
	const struct operator_use *uses = rpc_operator_auth(env->rpc)->uses;
	uint8_t bytes[CERTIFICATE_MAX_BYTES];
	struct certificate own = { .has_issuer = false };
	struct verify_key *ca = NULL;
	json_t *keys = json_object();

	for (size_t i = 0; i < OPERATOR_MAX_USES; i++) {
		if (uses[i].cert.name[0])
			json_object_set_new(keys, member_id_text(&uses[i].cert.id).at,
					    json_pack("{s:s, s:s}", "kind", "operator", "name",
						      uses[i].cert.name));
	}
	if (verify_key_new(cluster_ca_public(*env->cluster), &ca) == 0)
		(void)certificate_check(
			ca, span_of(bytes, cluster_certificate_copy(*env->cluster, bytes)), 0,
			&own);
	verify_key_free(ca);
	if (own.has_issuer)
		json_object_set_new(keys, member_id_text(&own.issuer).at,
				    json_pack("{s:s}", "kind", "issuer"));
	return keys;
}

static json_t *evictions_json(const struct eviction_routes *routes)
{
	const struct view *view = *routes->env->view;
	CLEANUP(issuer_key_wipe) struct issuer_key issuer;
	CLEANUP(buf_fini) struct buf request;
	char error[IDENTITY_ERROR_MAX];
	json_t *json = json_pack(
		"{s:o, s:o, s:o, s:o}", "lists", json_base64_new(view->signed_evictions), "evicted",
		packed_ids_json(view->evicted), "confirmed",
		packed_ids_json(view->evictions_confirmed), "keys", keys_in_use_json(routes->env));
	int r = routes->issuer.env ? issuer_transfer_load(routes->env, &issuer, error) : -ENOENT;

	buf_init(&request, ISSUER_REQUEST_MAX_BYTES);
	if (r == 0)
		json_object_set_new(json, "issuer", json_string(member_id_text(&issuer.id).at));
	else if (r == -EKEYREVOKED && issuer_transfer_request(&routes->issuer, &request) == 0)
		json_object_set_new(json, "issuer_request", json_base64_new(buf_span(&request)));
	return json;
}

static void serve_evictions(struct admin_request *request, void *arg)
{
	const struct eviction_routes *routes = arg;
	const struct feature_env *env = routes->env;

	if (!*env->cluster || !*env->view) {
		admin_fail(request, 400,
			   "this member has no `cluster` section, or is still starting");
		return;
	}
	if (request->method == ADMIN_GET) {
		admin_reply_json(request, evictions_json(routes));
		return;
	}
	int r = cluster_evict(*env->cluster, *env->view, request->body);
	if (r == -EINVAL)
		admin_fail(request, 400,
			   "expected an eviction list signed by this cluster's key, as "
			   "`meridianctl cluster evict` creates");
	else if (r == -ESTALE)
		admin_fail(request, 409,
			   "the CA directory has an outdated eviction list; copy the file "
			   "`evictions` from this member's identity directory to the CA directory");
	else
		admin_reply_json(request, r == 0 ? json_object() : NULL);
}

static int eviction_routes_open(const struct feature_env *env, void **ret_state)
{
	struct eviction_routes *routes = *ret_state = calloc(1, sizeof(*routes));

	if (!routes)
		return err_new(-ENOMEM);
	routes->env = env;
	admin_route_add(env->admin, "/evictions", ADMIN_GET | ADMIN_POST | ADMIN_SAVES,
			serve_evictions, routes,
			"the evicted IDs; POST merges a list that the cluster key has signed");
	admin_route_share(env->admin, "/evictions", 0);
	return env->role == ROLE_GTM && env->cluster_conf
		       ? err_pass(issuer_transfer_open(&routes->issuer, env))
		       : 0;
}

static void eviction_routes_view_changed(void *arg)
{
	issuer_transfer_view_changed(&((struct eviction_routes *)arg)->issuer);
}

static void eviction_routes_close(void *arg)
{
	issuer_transfer_close(&((struct eviction_routes *)arg)->issuer);
	free(arg);
}

extern const struct feature evictions_feature;
const struct feature evictions_feature = {
	.open = eviction_routes_open,
	.view_changed = eviction_routes_view_changed,
	.close = eviction_routes_close,
};
