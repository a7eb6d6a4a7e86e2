/* SPDX-License-Identifier: Apache-2.0
 *
 * redirect_respond_stage: expands the route's templates with the request's variables.
 */
#include "edge/exchange/route/redirect_respond_stage.h"

#include "edge/exchange/route/http01_response.h"

enum exchange_step respond_by_route(struct exchange *x)
{
	const struct route_respond_conf *respond = &x->route->conf->respond;
	struct request_info info;

	if (respond->error_page && exchange_send_error_page(x, respond->status))
		return STEP_WAIT;
	exchange_info(x, &info);
	info.status = respond->status;
	struct span body = direct_response_body(x->route->direct, &info, x->arena);
	if (body.at)
		return exchange_respond(x, respond->status, span_str(respond->content_type), body);
	return exchange_refuse(x, REASON_CLIENT_HEAD_LARGE);
}

static enum exchange_step send_redirect(struct exchange *x, const struct direct_response *response,
					unsigned status)
{
	const struct http_head *request = x->request;
	struct span target = x->url.target.at ? x->url.target : request->target;
	bool has_path = span_starts(target, SPAN_LIT("/")); /* "OPTIONS *" has none */
	const struct redirect_base from = {
		.scheme = x->request->scheme,
		.authority = request->authority,
		.target = has_path ? target : SPAN_LIT("/"),
	};
	struct span location;
	struct request_info info;

	exchange_info(x, &info);
	int r = direct_response_location(response, &from, &info, x->arena, &location);
	if (r == REDIRECT_OK)
		return exchange_redirect(x, status, location);
	return exchange_refuse(x, r < 0 ? REASON_CLIENT_HEAD_LARGE : REASON_CLIENT_MALFORMED);
}

enum exchange_step redirect_by_route(struct exchange *x)
{
	return send_redirect(x, x->route->direct, (unsigned)x->route->conf->redirect.status);
}

bool redirect_needs_https(const struct service *service, bool is_secure, struct span path)
{
	return service->conf->https_only && !is_secure && !http01_is_token_path(path);
}

bool redirect_to_https(struct exchange *x)
{
	if (!redirect_needs_https(x->service, x->client.secure, x->request->path))
		return false;
	send_redirect(x, direct_response_https(), PERMANENT_REDIRECT);
	return true;
}

bool respond_as_last_hop(struct exchange *x)
{
	switch ((enum forward_hops)forward_hops(x->request)) {
	case FORWARD_HOPS_LEFT:
		return false;
	case FORWARD_HOPS_NONE: /* the last hop answers OPTIONS; TRACE is never echoed */
		if (x->request->method == HTTP_METHOD_TRACE)
			exchange_refuse(x, REASON_METHOD_REFUSED);
		else
			exchange_respond(x, 204, SPAN_NONE, SPAN_NONE);
		return true;
	case FORWARD_HOPS_INVALID:
		exchange_refuse(x, REASON_CLIENT_MALFORMED);
		return true;
	}
	UNREACHABLE();
}

void redirect_permanently(struct exchange *x, struct span target)
{
	bool is_read =
		x->request->method == HTTP_METHOD_GET || x->request->method == HTTP_METHOD_HEAD;
	exchange_redirect(x, is_read ? MOVED_PERMANENTLY : PERMANENT_REDIRECT, target);
}
