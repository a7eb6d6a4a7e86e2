/* SPDX-License-Identifier: Apache-2.0
 *
 * forward_auth: `guards[].forward_auth`: an external service authorizes each request. A 2xx
 * response allows it; a challenge, a redirect to a login page or a 403 is passed on to the client.
 * `sign_in` turns a 401 into a redirect.
 */
#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/guard/rule.h"
#include "edge/http/uri_escape.h"
#include "edge/log/variables.h"

struct forward_auth {
	struct guard_rule rule;
	const struct forward_auth_conf *conf; /* borrowed */
	const struct guard_label *label;
	struct var_template *path;    /* owned; NULL: the configured text is literal */
	struct var_template *sign_in; /* owned; NULL: none */
	struct header_rules *headers; /* owned; NULL: none */
};

/* Copies all headers with this name to the client's response. The last goes first, because
 * guard_add_header() prepends, and a later Set-Cookie overrides an earlier one. */
static int forward_auth_copy_headers(struct guard_request *req, const struct http_head *response,
				     struct span name)
{
	int r = 0;

	for (size_t i = response->n_headers; r == 0 && i-- > 0;) {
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

/* Adds claims to those that earlier rules found. */
static int forward_auth_add_claims(const struct forward_auth_conf *conf, struct guard_request *req,
				   const struct http_head *response)
{
	struct buf claims;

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

static int forward_auth_identify(const struct forward_auth_conf *conf, struct guard_request *req,
				 const struct http_head *response)
{
	struct span user = first_header_value(response, conf->user);

	if (user.len) {
		req->identity.user = arena_copy(req->arena, user);
		if (!req->identity.user.at)
			return err_new(-ENOBUFS);
	}
	return err_pass(forward_auth_add_claims(conf, req, response));
}

/* Turns the refusal into a redirect, unless the URL is empty. As in a route's `redirect`, a
 * variable can neither end the header nor turn a path into "//host". Errors: -ENOBUFS. */
static int forward_auth_sign_in(const struct forward_auth *auth, struct guard_request *req)
{
	struct span url = var_expand(auth->sign_in, req->info, req->arena);

	if (!span_starts(span_str(auth->conf->sign_in), SPAN_LIT("//")))
		url = uri_one_slash(url);
	url = uri_encode(url, URI_FULL, req->arena);
	if (!url.at)
		return err_new(-ENOBUFS);
	if (url.len == 0)
		return 0;
	req->refusal.status = (unsigned)auth->conf->sign_in_status;
	req->refusal.no_store = true;
	return err_pass(guard_set_header(req, SPAN_LIT("Location"), url));
}

/* Builds the client's response from the service's. Errors: -ENOBUFS. */
static int forward_auth_relay(const struct forward_auth *auth, struct guard_request *req,
			      const struct http_head *response)
{
	int r = forward_auth_copy_headers(req, response, SPAN_LIT("Set-Cookie"));

	req->refusal.status = response->status;
	if (r == 0 && response->status == 401)
		r = forward_auth_add_claims(auth->conf, req, response);
	if (r == 0 && response->status == 401 && auth->sign_in)
		r = forward_auth_sign_in(auth, req);
	if (r < 0 || req->refusal.status != response->status)
		return err_pass(r);
	r = forward_auth_copy_headers(req, response, SPAN_LIT("WWW-Authenticate"));
	return r < 0 ? err_pass(r)
		     : err_pass(forward_auth_copy_headers(req, response, SPAN_LIT("Location")));
}

static enum guard_outcome forward_auth_failed(const struct forward_auth *auth,
					      struct guard_request *req, unsigned status)
{
	LOG_WARN("guard.unheard", kv_str("rule", auth->label->name),
		 kv_str("pool", auth->conf->pool), kv_uint("status", status));
	if (auth->conf->on_error == FORWARD_AUTH_PASS)
		return GUARD_PASSED;
	return guard_refuse(req, auth->label, REASON_AUTH_UNAVAILABLE);
}

static enum guard_outcome forward_auth_refuse(const struct forward_auth *auth,
					      struct guard_request *req,
					      const struct http_head *response)
{
	enum guard_outcome outcome = guard_refuse(req, auth->label, REASON_AUTH_DENIED);

	/* A dry run passes the request, which must not get the claims of a refusal. */
	if (outcome == GUARD_REFUSED && forward_auth_relay(auth, req, response) < 0)
		return guard_refuse(req, auth->label, REASON_CLIENT_HEAD_LARGE);
	return outcome;
}

static enum guard_outcome on_forward_auth_response(struct guard_request *req,
						   const struct http_head *response)
{
	const struct forward_auth *auth = req->waiting;
	unsigned status = response ? response->status : 0;

	if (status / 100 == 2) {
		/* The service may have taken the URI `/public/../admin` for a public path. */
		if (uri_path_has_dotdot(req->info->request->path))
			return guard_refuse(req, auth->label, REASON_GUARD_BAD_PATH);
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

/* Expands the target and Host. Returns REASON_DONE, or the reason to refuse the request. */
static enum close_reason forward_auth_address(const struct forward_auth *auth,
					      struct guard_request *req,
					      struct guard_subrequest *subrequest)
{
	int r = header_rules_expand_host(auth->headers, req->info, req->arena,
					 &subrequest->authority);

	if (r != HTTP_HOST_OK)
		return r < 0 ? REASON_CLIENT_HEAD_LARGE : REASON_CLIENT_MALFORMED;
	if (!auth->path || var_constant(auth->path, &subrequest->target))
		return REASON_DONE;
	struct span target =
		uri_encode(var_expand(auth->path, req->info, req->arena), URI_TARGET, req->arena);
	if (!target.at)
		return REASON_CLIENT_HEAD_LARGE;
	subrequest->target = target;
	/* With "..", a client could select an endpoint of the service that always returns 200. */
	return uri_path_has_dotdot(span_first(target, span_find(target, '?')))
		       ? REASON_CLIENT_MALFORMED
		       : REASON_DONE;
}

static enum guard_outcome forward_auth_admit(struct guard_rule *rule, struct guard_request *req)
{
	struct forward_auth *auth = CONTAINER_OF(rule, struct forward_auth, rule);
	struct guard_subrequest subrequest = {
		.pool = auth->conf->pool,
		.target = span_str(auth->conf->path),
		.headers = auth->headers,
		.timeout_ms = auth->conf->timeout_ms,
		.on_response = on_forward_auth_response,
	};
	enum close_reason reason = forward_auth_address(auth, req, &subrequest);

	if (reason != REASON_DONE)
		return guard_refuse(req, auth->label, reason);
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
	struct forward_auth *auth = CONTAINER_OF(rule, struct forward_auth, rule);

	var_free(auth->path);
	var_free(auth->sign_in);
	header_rules_free(auth->headers);
	free(auth);
}

static const struct guard_kind forward_auth_kind = { .name = "forward_auth",
						     .admit = forward_auth_admit,
						     .cancel = forward_auth_cancel,
						     .free = forward_auth_free };

static int forward_auth_compile(struct forward_auth *auth, struct guard_builder *builder)
{
	const struct forward_auth_conf *conf = auth->conf;
	char ignored[sizeof(builder->error)];
	int r = var_compile(edge_vars, span_str(conf->path), &auth->path, ignored);

	if (r == -EINVAL) /* a path may have a literal "$" */
		r = 0;
	if (r == 0 && conf->sign_in)
		r = var_compile(edge_vars, span_str(conf->sign_in), &auth->sign_in, builder->error);
	if (r == 0)
		r = header_rules_new(&conf->request_headers, &auth->headers, &builder->place,
				     builder->error);
	return err_pass(r);
}

int forward_auth_rules_make(struct guard_builder *builder)
{
	const struct forward_auth_conf *conf = &builder->conf->forward_auth;

	if (!conf->set)
		return 0;
	struct forward_auth *auth = calloc(1, sizeof(*auth));
	if (!auth)
		return err_new(-ENOMEM);
	auth->rule = (struct guard_rule){ &forward_auth_kind, GUARD_STAGE_FORWARD_AUTH };
	auth->conf = conf;
	auth->label = guard_label_new(builder, conf->name, conf->dry_run);
	int r = auth->label ? forward_auth_compile(auth, builder) : err_new(-ENOMEM);
	if (r < 0) {
		forward_auth_free(&auth->rule);
		return err_pass(r);
	}
	return err_pass(guard_add(builder, &auth->rule));
}
