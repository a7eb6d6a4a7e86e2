/* SPDX-License-Identifier: Apache-2.0
 *
 * cors: a response allows either the requesting origin or "*". In the first case it has Vary:
 * Origin for downstream caches, even if the request had no Origin header.
 */
#include "edge/filter/cors.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/buf.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/http_char.h"
#include "edge/match/wildcard.h"

enum { MAX_LIST_BYTES = 64 * 1024, MAX_SECONDS_TEXT = 24 };

struct cors {
	const struct cors_conf *conf;     /* borrowed */
	char *methods, *headers, *expose; /* owned: comma-separated lists */
	char max_age[MAX_SECONDS_TEXT];
	bool all_origins, all_headers;
};

static const char prefix[] = "Access-Control-";

static char *cors_join(const char *const *items, size_t n)
{
	struct buf text;

	buf_init(&text, MAX_LIST_BYTES);
	for (size_t i = 0; i < n; i++)
		buf_printf(&text, "%s%s", i ? ", " : "", items[i]);
	const char *list = buf_text(&text);
	char *copy = list ? strdup(list) : NULL;
	buf_fini(&text);
	return copy;
}

int cors_new(const struct cors_conf *conf, struct cors **ret_cors)
{
	struct cors *cors = calloc(1, sizeof(*cors));

	if (!cors)
		return err_new(-ENOMEM);
	cors->conf = conf;
	cors->all_origins = string_in("*", conf->origins, conf->n_origins);
	cors->all_headers = string_in("*", conf->headers, conf->n_headers);
	cors->methods = cors_join(conf->methods, conf->n_methods);
	cors->headers = cors_join(conf->headers, conf->n_headers);
	cors->expose = cors_join(conf->expose, conf->n_expose);
	snprintf(cors->max_age, sizeof(cors->max_age), "%lld", (long long)conf->max_age_ms / 1000);
	if (!cors->methods || !cors->headers || !cors->expose) {
		cors_free(cors);
		return err_new(-ENOMEM);
	}
	*ret_cors = cors;
	return 0;
}

void cors_free(struct cors *cors)
{
	if (!cors)
		return;
	free(cors->methods);
	free(cors->headers);
	free(cors->expose);
	free(cors);
}

static bool is_host_or_port(struct span text)
{
	for (size_t i = 0; i < text.len; i++) {
		uint8_t c = text.at[i];
		bool is_alpha = c >= 'a' && c <= 'z';
		if (!is_alpha && !(c >= '0' && c <= '9') && c != '-' && c != '.')
			return false;
	}
	return text.len > 0;
}

/* Requires the form that browsers send: lower case, without a path. A wildcard replaces whole
 * labels or a port, because `*example.com` would also match evilexample.com. */
bool cors_origin_is_valid(struct span origin)
{
	bool plain = span_starts(origin, SPAN_LIT("http://"));

	if (span_eq(origin, SPAN_LIT("*")) || span_eq(origin, SPAN_LIT("null")))
		return true;
	if (!plain && !span_starts(origin, SPAN_LIT("https://")))
		return false;
	struct span host = span_from(origin, plain ? 7 : 8);
	bool is_wildcard = span_starts(host, SPAN_LIT("*."));
	if (is_wildcard)
		host = span_from(host, 2);
	size_t end = host.len && host.at[0] == '[' ? span_find(host, ']') : 0;
	size_t colon = end + span_find(span_from(host, end), ':');
	if (colon < host.len) {
		struct span port = span_from(host, colon + 1);
		host = span_first(host, colon);
		uint64_t number;
		if (!span_to_u64(port, 65535, &number) &&
		    (is_wildcard || !span_eq(port, SPAN_LIT("*"))))
			return false;
	}
	return end ? end == host.len - 1 : is_host_or_port(host);
}

/* Returns an empty span if the header is absent or repeated. */
static struct span single_header_value(const struct http_head *head, struct span name)
{
	struct span value = SPAN_NONE;

	for (uint16_t i = 0; i < head->n_headers; i++) {
		if (!span_ieq(head->headers[i].name, name))
			continue;
		if (value.at)
			return SPAN_NONE;
		value = head->headers[i].value;
	}
	return value;
}

static struct span cors_request_origin(const struct http_head *request)
{
	return single_header_value(request, SPAN_LIT("Origin"));
}

bool cors_is_preflight(const struct http_head *request)
{
	return request->method == HTTP_METHOD_OPTIONS && cors_request_origin(request).len &&
	       single_header_value(request, SPAN_LIT("Access-Control-Request-Method")).len;
}

static bool cors_allows_origin(const struct cors *cors, struct span origin)
{
	for (size_t i = 0; i < cors->conf->n_origins; i++) {
		struct span star;
		if (wildcard_match(origin, span_str(cors->conf->origins[i]), &star) &&
		    (!star.at || is_host_or_port(star)))
			return true;
	}
	return false;
}

static void cors_remove_headers(struct http_head *response)
{
	uint16_t n = 0;

	for (uint16_t i = 0; i < response->n_headers; i++) {
		struct span name = response->headers[i].name;
		if (!span_ieq(span_first(name, sizeof(prefix) - 1), SPAN_LIT(prefix)))
			response->headers[n++] = response->headers[i];
	}
	response->n_headers = n;
}

static int cors_add_header(struct http_head *response, struct span name, struct span value)
{
	return value.len ? err_pass(http_head_add_other(response, name, value)) : 0;
}

static int cors_add_preflight_headers(const struct cors *cors, const struct http_head *request,
				      struct http_head *response)
{
	struct span headers = span_str(cors->headers);

	/* Browsers do not apply "*" to Authorization, or to requests with credentials. */
	if (cors->all_headers)
		headers = single_header_value(request, SPAN_LIT("Access-Control-Request-Headers"));
	int r = cors_add_header(response, SPAN_LIT("Access-Control-Allow-Methods"),
				span_str(cors->methods));
	if (r == 0)
		r = cors_add_header(response, SPAN_LIT("Access-Control-Allow-Headers"), headers);
	return r < 0 ? err_pass(r)
		     : err_pass(cors_add_header(response, SPAN_LIT("Access-Control-Max-Age"),
						span_str(cors->max_age)));
}

int cors_apply(const struct cors *cors, const struct http_head *request, struct http_head *response)
{
	struct span origin = cors->all_origins ? SPAN_LIT("*") : cors_request_origin(request);
	int r = 0;

	cors_remove_headers(response);
	if (!cors->all_origins)
		r = http_head_vary(response, SPAN_LIT("Origin"));
	if (r < 0 || (!cors->all_origins && !cors_allows_origin(cors, origin)))
		return err_pass(r);
	r = cors_add_header(response, SPAN_LIT("Access-Control-Allow-Origin"), origin);
	if (r == 0 && cors->conf->credentials && !cors->all_origins)
		r = cors_add_header(response, SPAN_LIT("Access-Control-Allow-Credentials"),
				    SPAN_LIT("true"));
	if (r < 0)
		return err_pass(r);
	return cors_is_preflight(request)
		       ? err_pass(cors_add_preflight_headers(cors, request, response))
		       : err_pass(cors_add_header(response,
						  SPAN_LIT("Access-Control-Expose-Headers"),
						  span_str(cors->expose)));
}
