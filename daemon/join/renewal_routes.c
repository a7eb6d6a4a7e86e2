/* SPDX-License-Identifier: Apache-2.0
 *
 * renewal_routes: the issuer key is read for each renewal, so a new file needs no restart.
 */
#include "daemon/join/renewal_routes.h"

#include <stdio.h>

#include "cluster/identity/issuer_key.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "daemon/join/renewal_request.h"

static bool is_live_gtm(const struct view_member *member)
{
	return (member->roles & ROLE_GTM) && member_is_live(member->state);
}

static void on_renewer_route(struct admin_request *request, void *arg)
{
	const struct view *view = *((const struct renewal_routes *)arg)->env->view;
	uint64_t turn;
	size_t n = 0;

	if (!span_to_u64(span_str(admin_query(request, "turn")), UINT64_MAX, &turn)) {
		admin_fail(request, 400, "turn: expected an integer");
		return;
	}
	for (size_t i = 0; view && i < view->n_members; i++)
		n += is_live_gtm(&view->members[i]);
	if (n == 0) {
		admin_fail(request, 503, "no GTM is alive");
		return;
	}
	for (size_t i = 0, index = 0; i < view->n_members; i++) {
		if (is_live_gtm(&view->members[i]) && index++ == turn % n)
			buf_add_str(request->out, view->members[i].name);
	}
}

static int issue_renewal(const struct feature_env *env, const struct certificate *old,
			 struct buf *out, char *reterr)
{
	CLEANUP(issuer_key_wipe) struct issuer_key issuer;
	uint8_t bytes[CERTIFICATE_MAX_BYTES];
	size_t len = 0;
	int r = issuer_key_load(env->cluster_conf->identity, &issuer, reterr);

	if (r == 0)
		r = issuer_key_check(&issuer, cluster_ca_public(*env->cluster),
				     (*env->view)->evicted, reterr);
	if (r == 0 && issuer.not_after_s <= old->not_after_s) {
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "the issuer key expires no later than the current certificate; replace it "
			 "with meridianctl cluster issuer --replace");
		return err_new(-EKEYEXPIRED);
	}
	if (r == 0)
		r = issuer_key_issue(&issuer, old, loop_wall_s(env->loop), bytes, &len, reterr);
	if (r == 0)
		buf_add(out, span_of(bytes, len));
	return err_pass(r);
}

static void on_renewal_route(struct admin_request *request, void *arg)
{
	const struct renewal_routes *routes = arg;
	const struct feature_env *env = routes->env;
	char error[IDENTITY_ERROR_MAX];
	struct certificate old;

	if (!routes->ca || !*env->cluster || !*env->view) {
		admin_fail(request, 503, "this GTM has not joined the cluster yet");
		return;
	}
	const char *refusal =
		renewal_request_check(routes->ca, span_str(admin_query(request, "request")),
				      (*env->view)->evicted, loop_wall_s(env->loop), &old);
	if (refusal) {
		admin_fail(request, 403, refusal);
	} else if (issue_renewal(env, &old, request->out, error) < 0) {
		admin_fail(request, 503, error);
	} else {
		request->content_type = "application/octet-stream";
		LOG_INFO("cluster.certificate_issued", kv_str("member", old.name),
			 kv_str("region", old.region));
	}
}

int renewal_routes_add(struct renewal_routes *routes)
{
	struct admin *admin = routes->env->admin;
	int r = admin_route_add(admin, RENEWER_PATH, ADMIN_GET, on_renewer_route, routes, "");

	if (r < 0)
		return err_pass(r);
	admin_route_share(admin, RENEWER_PATH, 0);
	if (routes->env->role != ROLE_GTM)
		return 0;
	r = admin_route_add(admin, RENEWAL_PATH, ADMIN_GET, on_renewal_route, routes, "");
	if (r == 0)
		admin_route_share(admin, RENEWAL_PATH, 0);
	return err_pass(r);
}
