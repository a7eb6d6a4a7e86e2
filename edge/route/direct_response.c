/* SPDX-License-Identifier: Apache-2.0
 *
 * direct_response: client input can neither terminate the Location header nor change its
 * host. A path that starts with "//host" is reduced to one slash.
 */
#include "edge/route/direct_response.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/host.h"
#include "edge/http/uri_escape.h"
#include "edge/log/variables.h"

struct direct_response {
	const struct route_redirect_conf *redirect;  /* borrowed */
	struct var_template *body, *location, *host; /* owned; NULL: not configured */
	enum value_escape escape;                    /* of the body */
};

static bool content_type_has(const char *type, const char *needle)
{
	return type && strcasestr(type, needle);
}

static enum value_escape escape_for_type(const char *type)
{
	if (content_type_has(type, "json") || content_type_has(type, "javascript"))
		return VALUE_ESCAPE_JSON;
	return content_type_has(type, "html") || content_type_has(type, "xml") ? VALUE_ESCAPE_HTML
									       : VALUE_ESCAPE_NONE;
}

static int compile_direct_template(const char *const *text, struct var_template **ret_template,
				   const void **ret_place, char *reterr)
{
	if (!*text)
		return 0;
	*ret_place = text;
	return err_pass(var_compile(edge_vars, span_str(*text), ret_template, reterr));
}

int direct_response_new(const struct route_respond_conf *respond,
			const struct route_redirect_conf *redirect,
			struct direct_response **ret_direct, const void **ret_place, char *reterr)
{
	struct direct_response *direct = calloc(1, sizeof(*direct));
	int r = 0;

	if (!direct)
		return err_new(-ENOMEM);
	direct->redirect = redirect;
	if (respond->set) {
		direct->escape = escape_for_type(respond->content_type);
		r = compile_direct_template(&respond->body, &direct->body, ret_place, reterr);
	}
	if (redirect->set)
		r = compile_direct_template(&redirect->location, &direct->location, ret_place,
					    reterr);
	if (r == 0 && redirect->set)
		r = compile_direct_template(&redirect->host, &direct->host, ret_place, reterr);
	if (r < 0) {
		direct_response_free(direct);
		return err_pass(r);
	}
	*ret_direct = direct;
	return 0;
}

const struct direct_response *direct_response_https(void)
{
	static const struct route_redirect_conf redirect = { .set = true, .scheme = SCHEME_HTTPS };
	static const struct direct_response direct = { .redirect = &redirect };

	return &direct;
}

void direct_response_free(struct direct_response *direct)
{
	if (!direct)
		return;
	var_free(direct->body);
	var_free(direct->location);
	var_free(direct->host);
	free(direct);
}

struct span direct_response_body(const struct direct_response *direct, struct request_info *info,
				 struct arena *arena)
{
	if (!direct->body)
		return SPAN_LIT("");
	info->escape = direct->escape;
	return var_expand(direct->body, info, arena);
}

/* RFC 9110 10.2.2: an absolute URL or a relative reference. */
static struct span expand_location(const struct direct_response *direct, struct request_info *info,
				   struct arena *arena)
{
	struct span text = var_expand(direct->location, info, arena);

	if (!text.at)
		return text;
	if (!span_starts(span_str(direct->redirect->location), SPAN_LIT("//")))
		text = uri_one_slash(text);
	return uri_encode(text, URI_FULL, arena);
}

/* HTTP/1.0 does not require Host; the local address is used then. */
static struct span requested_host(const struct redirect_base *from, const struct request_info *info,
				  struct arena *arena)
{
	char text[ADDR_TEXT_MAX];

	if (from->authority.len)
		return from->authority;
	return arena_copy(arena, span_str(addr_text(conn_info_local_addr(info->conn), text)));
}

static struct span redirect_scheme(const struct route_redirect_conf *redirect,
				   struct span requested)
{
	if (redirect->scheme == SCHEME_ANY)
		return requested;
	return redirect->scheme == SCHEME_HTTP ? SPAN_LIT("http") : SPAN_LIT("https");
}

/* Builds the request's own URL, with the configured scheme and host. */
static int location_from_request(const struct direct_response *direct,
				 const struct redirect_base *from, struct request_info *info,
				 struct arena *arena, struct span *ret_location)
{
	struct span scheme = redirect_scheme(direct->redirect, from->scheme);
	struct span requested = direct->host ? var_expand(direct->host, info, arena)
					     : requested_host(from, info, arena);
	struct span target = uri_encode(from->target, URI_FULL, arena);
	struct http_host host;

	if (!requested.at || !target.at)
		return err_new(-ENOBUFS);
	int r = http_host_parse(requested, arena, &host);
	if (r != HTTP_HOST_OK)
		return r < 0 ? err_pass(r) : REDIRECT_NO_HOST;
	/* The request's port is not valid for another scheme. */
	bool with_port = direct->host || span_eq(scheme, from->scheme);
	*ret_location = span_str(arena_printf(arena, "%.*s://%.*s%.*s", SPAN_FMT(scheme),
					      SPAN_FMT(with_port ? host.authority : host.host),
					      SPAN_FMT(target)));
	return ret_location->at ? REDIRECT_OK : err_new(-ENOBUFS);
}

int direct_response_location(const struct direct_response *direct, const struct redirect_base *from,
			     struct request_info *info, struct arena *arena,
			     struct span *ret_location)
{
	if (!direct->location)
		return location_from_request(direct, from, info, arena, ret_location);
	*ret_location = expand_location(direct, info, arena);
	return ret_location->at ? REDIRECT_OK : err_new(-ENOBUFS);
}
