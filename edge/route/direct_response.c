/* SPDX-License-Identifier: Apache-2.0
 *
 * direct_response: client input can neither terminate the Location header nor change its host. A
 * path that starts with "//host" is reduced to one slash.
 */
#include "edge/route/direct_response.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/host.h"
#include "edge/http/uri_escape.h"
#include "edge/log/variables.h"

struct answer {
	const struct route_redirect_conf *redirect;  /* borrowed */
	struct var_template *body, *location, *host; /* owned; NULL: not configured */
	enum facts_escape escape;                    /* of the body */
};

static bool type_has(const char *type, const char *word)
{
	return type && strcasestr(type, word);
}

static enum facts_escape escape_for(const char *type)
{
	if (type_has(type, "json") || type_has(type, "javascript"))
		return FACTS_ESCAPE_JSON;
	return type_has(type, "html") || type_has(type, "xml") ? FACTS_ESCAPE_HTML
							       : FACTS_ESCAPE_NONE;
}

static int template_make(const char *const *text, struct var_template **ret_template,
			 const void **ret_place, char *reterr)
{
	if (!*text)
		return 0;
	*ret_place = text;
	return err_pass(var_compile(edge_vars, span_str(*text), ret_template, reterr));
}

int answer_new(const struct route_respond_conf *respond, const struct route_redirect_conf *redirect,
	       struct answer **ret_answer, const void **ret_place, char *reterr)
{
	struct answer *answer = calloc(1, sizeof(*answer));
	int r = 0;

	if (!answer)
		return err_new(-ENOMEM);
	answer->redirect = redirect;
	if (respond->set) {
		answer->escape = escape_for(respond->content_type);
		r = template_make(&respond->body, &answer->body, ret_place, reterr);
	}
	if (redirect->set)
		r = template_make(&redirect->location, &answer->location, ret_place, reterr);
	if (r == 0 && redirect->set)
		r = template_make(&redirect->host, &answer->host, ret_place, reterr);
	if (r < 0) {
		answer_free(answer);
		return err_pass(r);
	}
	*ret_answer = answer;
	return 0;
}

const struct answer *answer_https(void)
{
	static const struct route_redirect_conf redirect = { .set = true, .scheme = SCHEME_HTTPS };
	static const struct answer answer = { .redirect = &redirect };

	return &answer;
}

void answer_free(struct answer *answer)
{
	if (!answer)
		return;
	var_free(answer->body);
	var_free(answer->location);
	var_free(answer->host);
	free(answer);
}

struct span answer_body(const struct answer *answer, struct facts *facts, struct arena *arena)
{
	if (!answer->body)
		return SPAN_LIT("");
	facts->escape = answer->escape;
	return var_expand(answer->body, facts, arena);
}

/* RFC 9110 10.2.2: an absolute URL or a relative reference. */
static struct span whole_location(const struct answer *answer, struct facts *facts,
				  struct arena *arena)
{
	struct span text = var_expand(answer->location, facts, arena);

	if (!text.at)
		return text;
	if (!span_starts(span_str(answer->redirect->location), SPAN_LIT("//")))
		text = uri_one_slash(text);
	return uri_encode(text, URI_WHOLE, arena);
}

/* HTTP/1.0 does not require Host; the local address is used then. */
static struct span host_asked(const struct answer_from *from, const struct facts *facts,
			      struct arena *arena)
{
	char text[ADDR_TEXT_MAX];

	if (from->authority.len)
		return from->authority;
	return arena_copy(arena, span_str(addr_text(conn_local(facts->conn), text)));
}

static struct span scheme_of(const struct route_redirect_conf *redirect, struct span asked)
{
	if (redirect->scheme == SCHEME_ANY)
		return asked;
	return redirect->scheme == SCHEME_HTTP ? SPAN_LIT("http") : SPAN_LIT("https");
}

/* Builds the request's own URL, with the configured scheme and host. */
static int changed_location(const struct answer *answer, const struct answer_from *from,
			    struct facts *facts, struct arena *arena, struct span *ret_location)
{
	struct span scheme = scheme_of(answer->redirect, from->scheme);
	struct span asked = answer->host ? var_expand(answer->host, facts, arena)
					 : host_asked(from, facts, arena);
	struct span target = uri_encode(from->target, URI_WHOLE, arena);
	struct http_host host;

	if (!asked.at || !target.at)
		return err_new(-ENOBUFS);
	int r = http_host_parse(asked, arena, &host);
	if (r != HTTP_HOST_OK)
		return r < 0 ? err_pass(r) : ANSWER_NO_HOST;
	/* The request's port is not valid for another scheme. */
	bool with_port = answer->host || span_eq(scheme, from->scheme);
	*ret_location = span_str(arena_printf(arena, "%.*s://%.*s%.*s", SPAN_FMT(scheme),
					      SPAN_FMT(with_port ? host.authority : host.host),
					      SPAN_FMT(target)));
	return ret_location->at ? ANSWER_MADE : err_new(-ENOBUFS);
}

int answer_location(const struct answer *answer, const struct answer_from *from,
		    struct facts *facts, struct arena *arena, struct span *ret_location)
{
	if (!answer->location)
		return changed_location(answer, from, facts, arena, ret_location);
	*ret_location = whole_location(answer, facts, arena);
	return ret_location->at ? ANSWER_MADE : err_new(-ENOBUFS);
}
