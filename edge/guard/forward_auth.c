/* SPDX-License-Identifier: Apache-2.0
 *
 * forward_auth: `guards[].ask`: an external service authorizes each request. A 2xx response allows
 * it; a challenge, a redirect to a login page or a 403 is passed on to the client.
 */
#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/guard/rule.h"

struct forward_auth {
	struct guard_rule rule;
	const struct forward_auth_conf *conf; /* borrowed */
	const struct guard_label *label;
};

/* Copies all headers with this name to the client's response. */
static int forward_auth_copy_headers(struct guard_request *req, const struct http_head *response,
				     struct span name)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < response->n_headers; i++) {
		if (!span_ieq(response->headers[i].name, name))
			continue;
		struct span value = arena_copy(req->arena, response->headers[i].value);
		r = value.at ? guard_add_header(req, name, value) : err_new(-ENOBUFS);
	}
	return err_pass(r);
}

static struct span first_header_value(const struct http_head *response, const char *name)
{
	for (size_t i = 0; name && i < response->n_headers; i++) {
		if (span_ieq(response->headers[i].name, span_str(name)))
			return response->headers[i].value;
	}
	return SPAN_NONE;
}

/* Sets the user, and adds claims to those that earlier rules found. */
static int forward_auth_identify(const struct forward_auth_conf *conf, struct guard_request *req,
				 const struct http_head *response)
{
	struct span user = first_header_value(response, conf->user);
	struct buf claims;

	if (user.len) {
		req->identity.user = arena_copy(req->arena, user);
		if (!req->identity.user.at)
			return err_new(-ENOBUFS);
	}
	if (conf->n_claims == 0)
		return 0;
	buf_init(&claims, req->arena->max_bytes);
	for (size_t i = 0; i < conf->n_claims; i++) {
		buf_add(&claims, span_str(conf->claims[i].name));
		buf_add_byte(&claims, '\0');
		buf_add(&claims, first_header_value(response, conf->claims[i].field));
		buf_add_byte(&claims, '\0');
	}
	buf_add(&claims, req->identity.claims);
	struct span all = claims.failed ? SPAN_NONE : arena_copy(req->arena, buf_span(&claims));
	buf_fini(&claims);
	if (!all.at)
		return err_new(-ENOBUFS);
	req->identity.claims = all;
	return 0;
}

static enum guard_outcome forward_auth_failed(const struct forward_auth *auth,
					      struct guard_request *req, unsigned status)
{
	LOG_WARN("guard.unheard", kv_str("rule", auth->label->name),
		 kv_str("pool", auth->conf->pool), kv_uint("status", status));
	if (auth->conf->when_unheard == FORWARD_AUTH_PASS)
		return GUARD_PASSED;
	return guard_refuse(req, auth->label, REASON_AUTH_UNAVAILABLE);
}

static enum guard_outcome forward_auth_refuse(const struct forward_auth *auth,
					      struct guard_request *req,
					      const struct http_head *response)
{
	enum guard_outcome outcome = guard_refuse(req, auth->label, REASON_AUTH_DENIED);

	if (outcome != GUARD_REFUSED)
		return outcome;
	req->refusal.status = response->status;
	if (forward_auth_copy_headers(req, response, SPAN_LIT("WWW-Authenticate")) < 0 ||
	    forward_auth_copy_headers(req, response, SPAN_LIT("Location")) < 0 ||
	    forward_auth_copy_headers(req, response, SPAN_LIT("Set-Cookie")) < 0)
		return guard_refuse(req, auth->label, REASON_CLIENT_HEAD_LARGE);
	return outcome;
}

static enum guard_outcome on_forward_auth_response(struct guard_request *req,
						   const struct http_head *response)
{
	const struct forward_auth *auth = req->waiting;
	unsigned status = response ? response->status : 0;

	if (status / 100 == 2) {
		if (forward_auth_identify(auth->conf, req, response) < 0 ||
		    forward_auth_copy_headers(req, response, SPAN_LIT("Set-Cookie")) < 0)
			return guard_refuse(req, auth->label, REASON_CLIENT_HEAD_LARGE);
		return GUARD_PASSED;
	}
	bool is_redirect = (status == 302 || status == 303 || status == 307) &&
			   http_head_find(response, HTTP_NAME_LOCATION);
	if (status == 401 || status == 403 || is_redirect)
		return forward_auth_refuse(auth, req, response);
	return forward_auth_failed(auth, req, status);
}

static enum guard_outcome forward_auth_admit(struct guard_rule *rule, struct guard_request *req)
{
	struct forward_auth *auth = CONTAINER_OF(rule, struct forward_auth, rule);
	const struct guard_subrequest subrequest = {
		.pool = auth->conf->pool,
		.target = span_str(auth->conf->path),
		.timeout_ms = auth->conf->timeout_ms,
		.on_response = on_forward_auth_response,
	};

	req->waiting = auth;
	if (req->subrequest(req, &subrequest) < 0)
		return guard_refuse(req, auth->label, REASON_MEMORY);
	return GUARD_WAITS;
}

static void forward_auth_cancel(struct guard_rule *rule, struct guard_request *req)
{
	(void)rule;
	req->subrequest(req, NULL);
}

static void forward_auth_free(struct guard_rule *rule)
{
	free(CONTAINER_OF(rule, struct forward_auth, rule));
}

static const struct guard_kind forward_auth_kind = { .name = "forward_auth",
						     .admit = forward_auth_admit,
						     .cancel = forward_auth_cancel,
						     .free = forward_auth_free };

int forward_auth_rules_make(struct guard_builder *builder)
{
	const struct forward_auth_conf *conf = &builder->conf->ask;

	if (!conf->set)
		return 0;
	struct forward_auth *auth = calloc(1, sizeof(*auth));
	if (!auth)
		return err_new(-ENOMEM);
	auth->rule = (struct guard_rule){ &forward_auth_kind, GUARD_STAGE_FORWARD_AUTH };
	auth->conf = conf;
	auth->label = guard_label_new(builder, conf->name, conf->dry_run);
	if (!auth->label) {
		forward_auth_free(&auth->rule);
		return err_new(-ENOMEM);
	}
	return err_pass(guard_add(builder, &auth->rule));
}
