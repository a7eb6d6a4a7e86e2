/* SPDX-License-Identifier: Apache-2.0
 *
 * acme: starts the ACME manager, and serves /certificates and the certificate transfer route.
 */
#include "core/base/error.h"
#include "edge/acme/manager.h"
#include "edge/control/control_priv.h"
#include "edge/tls/cert_expiry.h"

static void on_files(void *arg)
{
	control_certs_renew(OBJ_CAST(struct control, arg, CONTROL_KIND));
}

static void on_tokens(struct snapshot *tokens, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	for (size_t i = 0; i < control->daemon.n_workers; i++) {
		int r = worker_set_tokens(control->daemon.workers[i], tokens);
		if (r < 0)
			LOG_ERROR("acme.unanswered", kv_uint("worker", i), kv_err(r));
	}
}

int control_acme_start(struct control *control)
{
	const struct acme_keeper_setup setup = {
		.loop = control->loop,
		.node = control->first->edge->node.name,
		.cluster = control->daemon.cluster,
		.view = &control->daemon.view,
		.calls = control->daemon.rpc,
		.on_files = on_files,
		.on_tokens = on_tokens,
		.arg = control,
	};
	int r = acme_keeper_new(&setup, &control->acme);

	if (r == 0)
		acme_keeper_set(control->acme, &control->plan->edge->acme,
				&control->plan->snapshot);
	return err_pass(r);
}

void control_acme_stop(struct control *control)
{
	acme_keeper_free(TAKE(control->acme));
}

json_t *control_certificates_json(const struct control *control)
{
	return json_pack("{s:s, s:I, s:o, s:o}", "node", control->first->edge->node.name, "now",
			 (json_int_t)loop_wall_s(control->loop), "served",
			 expiries_json(control->expiries), "acme",
			 control->acme ? acme_keeper_json(control->acme) : json_array());
}

static bool has_begun(const struct control *control, struct admin_request *request)
{
	if (!control->acme)
		admin_fail(request, 503, "this edge is still starting");
	return control->acme != NULL;
}

static void on_certificates(struct admin_request *request, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	if (request->method == ADMIN_GET)
		admin_say(request, control_certificates_json(control));
	else if (has_begun(control, request))
		acme_keeper_renew(control->acme, request);
}

static void on_bundle(struct admin_request *request, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	if (has_begun(control, request))
		acme_keeper_hand_out(control->acme, request);
}

int control_acme_pages(struct control *control)
{
	int r = admin_page(control->daemon.admin, "/certificates", ADMIN_GET | ADMIN_POST,
			   on_certificates, control,
			   "certificates and their expiry dates; POST ?name= starts an ACME order");

	if (r == 0)
		r = admin_page(control->daemon.admin, ACME_BUNDLE_PAGE, ADMIN_POST, on_bundle,
			       control, "certificate transfer between edges");
	if (r < 0)
		return err_pass(r);
	admin_share(control->daemon.admin, "/certificates", ROLE_GTM);
	admin_share(control->daemon.admin, ACME_BUNDLE_PAGE, ROLE_EDGE);
	return 0;
}
