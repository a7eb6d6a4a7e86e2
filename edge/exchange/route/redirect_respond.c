/* SPDX-License-Identifier: Apache-2.0
 *
 * redirect_respond: expands the route's templates with the request's variables.
 */
#include "edge/exchange/route/redirect_respond.h"

#include <ctype.h>

#include "edge/acme/http01_tokens.h"
#include "edge/http/uri_escape.h"

enum { MOVED_PERMANENTLY = 301, PERMANENT_REDIRECT = 308 /* keeps method and body */ };

enum exchange_step reply_text(struct exchange *x)
{
	const struct route_respond_conf *respond = &x->route->conf->respond;
	struct facts facts;

	exchange_facts(x, &facts);
	facts.status = respond->status;
	struct span body = answer_body(x->route->answer, &facts, x->arena);
	if (body.at)
		return exchange_answer(x, respond->status, span_str(respond->content_type), body);
	return exchange_refuse(x, REASON_CLIENT_HEAD_LARGE);
}

static enum exchange_step send_elsewhere(struct exchange *x, const struct answer *answer,
					 unsigned status)
{
	const struct http_head *request = x->request;
	struct span target = x->to.target.at ? x->to.target : request->target;
	bool has_path = span_starts(target, SPAN_LIT("/")); /* "OPTIONS *" has none */
	const struct answer_from from = {
		.scheme = x->client.secure ? SPAN_LIT("https") : SPAN_LIT("http"),
		.authority = request->authority,
		.target = has_path ? target : SPAN_LIT("/"),
	};
	struct span location;
	struct facts facts;

	exchange_facts(x, &facts);
	int r = answer_location(answer, &from, &facts, x->arena, &location);
	if (r == ANSWER_MADE)
		return exchange_redirect(x, status, location);
	return exchange_refuse(x, r < 0 ? REASON_CLIENT_HEAD_LARGE : REASON_CLIENT_MALFORMED);
}

enum exchange_step reply_elsewhere(struct exchange *x)
{
	return send_elsewhere(x, x->route->answer, (unsigned)x->route->conf->redirect.status);
}

bool reply_to_challenge(struct exchange *x)
{
	struct span body =
		acme_tokens_find(x->env->acme_tokens, x->request->host, x->request->path);

	if (body.len == 0 || x->request->method != HTTP_METHOD_GET)
		return false;
	body = arena_copy(x->arena, body);
	if (body.at)
		exchange_answer(x, 200, SPAN_LIT("application/octet-stream"), body);
	else
		exchange_refuse(x, REASON_CLIENT_HEAD_LARGE);
	return true;
}

/* Only a plain name in the challenge directory: "../", in any encoding, could lead anywhere. */
static bool is_token_path(struct span path)
{
	if (!span_starts(path, SPAN_LIT(ACME_PATH)))
		return false;
	for (size_t i = strlen(ACME_PATH); i < path.len; i++) {
		if (!isalnum(path.at[i]) && path.at[i] != '-' && path.at[i] != '_')
			return false;
	}
	return true;
}

bool reply_by_https(struct exchange *x)
{
	if (!x->service->conf->https_only || x->client.secure || is_token_path(x->request->path))
		return false;
	send_elsewhere(x, answer_https(), PERMANENT_REDIRECT);
	return true;
}

bool reply_with_slash(struct exchange *x)
{
	struct match_request request = exchange_match_request(x);
	struct span query = x->request->query;
	struct facts_captures captures;
	const struct route *route;

	struct span target = span_str(arena_printf(x->arena, "%.*s/%s%.*s", SPAN_FMT(request.path),
						   query.len ? "?" : "", SPAN_FMT(query)));
	request.path = span_first(target, request.path.len + 1);
	if (!target.at ||
	    route_find(&x->service->routes, &request, &route, &captures) != ROUTE_FOUND ||
	    route->kind == ROUTE_EXACT || route->answer || !span_eq(route->path, request.path))
		return false;
	target = uri_encode(uri_one_slash(target), URI_WHOLE, x->arena);
	if (!target.at)
		return false;
	bool is_read =
		x->request->method == HTTP_METHOD_GET || x->request->method == HTTP_METHOD_HEAD;
	exchange_redirect(x, is_read ? MOVED_PERMANENTLY : PERMANENT_REDIRECT, target);
	return true;
}

bool reply_as_last(struct exchange *x)
{
	switch ((enum forward_hops)forward_hops(x->request)) {
	case FORWARD_HOPS_LEFT:
		return false;
	case FORWARD_HOPS_NONE: /* the last hop answers OPTIONS; TRACE is never echoed */
		if (x->request->method == HTTP_METHOD_TRACE)
			exchange_refuse(x, REASON_METHOD_REFUSED);
		else
			exchange_answer(x, 204, SPAN_NONE, SPAN_NONE);
		return true;
	case FORWARD_HOPS_WRONG:
		exchange_refuse(x, REASON_CLIENT_MALFORMED);
		return true;
	}
	UNREACHABLE();
}
