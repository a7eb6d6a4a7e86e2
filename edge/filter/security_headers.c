/* SPDX-License-Identifier: Apache-2.0
 *
 * security_headers: a preset never replaces a header that the origin set, because the origin knows
 * its pages better.
 */
#include "edge/filter/security_headers.h"

#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/obj.h"

struct polish {
	enum security_headers security_headers;
	struct cors *cors;                  /* owned; NULL: none */
	const struct cookies_conf *cookies; /* borrowed; NULL: unchanged */
	bool hide_server;
};

struct said {
	enum security_headers from; /* applies to this preset and stricter ones */
	struct span name, value;
};

/* clang-format off */
#define SAID(from, name, value) { SECURITY_HEADERS_##from, { (const uint8_t *)(name), sizeof(name) - 1 }, { (const uint8_t *)(value), sizeof(value) - 1 } }
/* The first row for a name wins, so stricter rows come first. Based on OWASP's secure headers,
 * without Cross-Origin-Embedder-Policy, which breaks third-party embeds, and without those that
 * browsers have dropped (X-XSS-Protection, Expect-CT). */
static const struct said security_fields[] = {
	SAID(BASIC,  "X-Content-Type-Options", "nosniff"),
	SAID(STRICT, "X-Frame-Options", "DENY"),
	SAID(BASIC,  "X-Frame-Options", "SAMEORIGIN"),
	SAID(STRICT, "Referrer-Policy", "no-referrer"),
	SAID(BASIC,  "Referrer-Policy", "strict-origin-when-cross-origin"),
	SAID(STRICT, "Content-Security-Policy", "default-src 'self'; base-uri 'self'; form-action 'self'; frame-ancestors 'none'; object-src 'none'"),
	SAID(STRICT, "Cross-Origin-Opener-Policy", "same-origin"),
	SAID(STRICT, "Cross-Origin-Resource-Policy", "same-origin"),
	SAID(STRICT, "Permissions-Policy", "camera=(), display-capture=(), geolocation=(), microphone=(), payment=(), usb=()"),
	SAID(STRICT, "X-Permitted-Cross-Domain-Policies", "none"),
};
/* clang-format on */

int polish_new(const struct polish_conf *service, const struct polish_conf *route,
	       struct polish **ret_polish)
{
	const struct cors_conf *cors = route && route->cors.set ? &route->cors : &service->cors;
	const struct cookies_conf *cookies =
		route && route->cookies.set ? &route->cookies : &service->cookies;
	int security_headers = route ? route->security_headers : SECURITY_HEADERS_UNSAID;

	if (security_headers == SECURITY_HEADERS_UNSAID)
		security_headers = service->security_headers;
	const struct polish said = {
		.security_headers = (enum security_headers)security_headers,
		.cookies = cookies->set ? cookies : NULL,
		.hide_server =
			route && route->hide_server_set ? route->hide_server : service->hide_server,
	};
	*ret_polish = NULL;
	if (said.security_headers <= SECURITY_HEADERS_NONE && !said.cookies && !said.hide_server &&
	    !cors->set)
		return 0;
	struct polish *polish = malloc(sizeof(*polish));
	if (!polish)
		return err_new(-ENOMEM);
	*polish = said;
	int r = cors->set ? cors_new(cors, &polish->cors) : 0;
	if (r < 0) {
		free(polish);
		return err_pass(r);
	}
	*ret_polish = polish;
	return 0;
}

void polish_free(struct polish *polish)
{
	if (!polish)
		return;
	cors_free(polish->cors);
	free(polish);
}

bool polish_answers(const struct polish *polish, const struct http_head *request)
{
	return polish && polish->cors && cors_is_preflight(request);
}

static bool has(const struct http_head *head, struct span name)
{
	for (uint16_t i = 0; i < head->n_fields; i++) {
		if (span_ieq(head->fields[i].name, name))
			return true;
	}
	return false;
}

static int security_add(enum security_headers set, struct http_head *response)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < ARRAY_LEN(security_fields); i++) {
		const struct said *said = &security_fields[i];
		if (said->from <= set && !has(response, said->name))
			r = http_head_add_other(response, said->name, said->value);
	}
	return err_pass(r);
}

static void server_remove(struct http_head *response)
{
	http_head_remove(response, HTTP_NAME_SERVER);
	http_head_remove_other(response, SPAN_LIT("X-Powered-By"));
	http_head_remove_other(response, SPAN_LIT("X-AspNet-Version"));
	http_head_remove_other(response, SPAN_LIT("X-AspNetMvc-Version"));
}

int polish_apply(const struct polish *polish, const struct http_head *request, bool https,
		 struct http_head *response)
{
	/* A 304 updates the client's stored headers (RFC 9111 4.3.4) and omits many that the 200
	 * had, so a preset could overwrite the origin's value. */
	bool whole = response->status >= 200 && response->status != 304;
	int r = 0;

	if (!polish)
		return 0;
	if (polish->hide_server)
		server_remove(response);
	if (polish->cookies)
		r = cookies_harden(polish->cookies, https, response);
	if (r == 0 && polish->cors)
		r = cors_apply(polish->cors, request, response);
	if (r == 0 && whole)
		r = security_add(polish->security_headers, response);
	return err_pass(r);
}
