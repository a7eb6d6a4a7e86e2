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

static char *list_of(const char *const *words, size_t n)
{
	struct buf text;

	buf_init(&text, MAX_LIST_BYTES);
	for (size_t i = 0; i < n; i++)
		buf_printf(&text, "%s%s", i ? ", " : "", words[i]);
	const char *list = buf_text(&text);
	char *copy = list ? strdup(list) : NULL;
	buf_fini(&text);
	return copy;
}

static bool has_star(const char *const *words, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (strcmp(words[i], "*") == 0)
			return true;
	}
	return false;
}

int cors_new(const struct cors_conf *conf, struct cors **ret_cors)
{
	struct cors *cors = calloc(1, sizeof(*cors));

	if (!cors)
		return err_new(-ENOMEM);
	cors->conf = conf;
	cors->all_origins = has_star(conf->origins, conf->n_origins);
	cors->all_headers = has_star(conf->headers, conf->n_headers);
	cors->methods = list_of(conf->methods, conf->n_methods);
	cors->headers = list_of(conf->headers, conf->n_headers);
	cors->expose = list_of(conf->expose, conf->n_expose);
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
		bool letter = c >= 'a' && c <= 'z';
		if (!letter && !(c >= '0' && c <= '9') && c != '-' && c != '.')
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
	bool stars = span_starts(host, SPAN_LIT("*."));
	if (stars)
		host = span_from(host, 2);
	size_t end = host.len && host.at[0] == '[' ? span_find(host, ']') : 0;
	size_t colon = end + span_find(span_from(host, end), ':');
	if (colon < host.len) {
		struct span port = span_from(host, colon + 1);
		host = span_first(host, colon);
		uint64_t number;
		if (!span_to_u64(port, 65535, &number) && (stars || !span_eq(port, SPAN_LIT("*"))))
			return false;
	}
	return end ? end == host.len - 1 : is_host_or_port(host);
}

/* Returns an empty span if the header is absent or repeated. */
static struct span field_value(const struct http_head *head, struct span name)
{
	struct span value = SPAN_NONE;

	for (uint16_t i = 0; i < head->n_fields; i++) {
		if (!span_ieq(head->fields[i].name, name))
			continue;
		if (value.at)
			return SPAN_NONE;
		value = head->fields[i].value;
	}
	return value;
}

static struct span origin_of(const struct http_head *request)
{
	return field_value(request, SPAN_LIT("Origin"));
}

bool cors_is_preflight(const struct http_head *request)
{
	return request->method == HTTP_METHOD_OPTIONS && origin_of(request).len &&
	       field_value(request, SPAN_LIT("Access-Control-Request-Method")).len;
}

static bool may_read(const struct cors *cors, struct span origin)
{
	for (size_t i = 0; i < cors->conf->n_origins; i++) {
		struct span star;
		if (wildcard_fits(origin, span_str(cors->conf->origins[i]), &star) &&
		    (!star.at || is_host_or_port(star)))
			return true;
	}
	return false;
}

static void theirs_remove(struct http_head *response)
{
	uint16_t n = 0;

	for (uint16_t i = 0; i < response->n_fields; i++) {
		struct span name = response->fields[i].name;
		if (!span_ieq(span_first(name, sizeof(prefix) - 1), SPAN_LIT(prefix)))
			response->fields[n++] = response->fields[i];
	}
	response->n_fields = n;
}

static int say(struct http_head *response, struct span name, struct span value)
{
	return value.len ? err_pass(http_head_add_other(response, name, value)) : 0;
}

static int preflight_say(const struct cors *cors, const struct http_head *request,
			 struct http_head *response)
{
	struct span headers = span_str(cors->headers);

	/* Browsers do not apply "*" to Authorization, or to requests with credentials. */
	if (cors->all_headers)
		headers = field_value(request, SPAN_LIT("Access-Control-Request-Headers"));
	int r = say(response, SPAN_LIT("Access-Control-Allow-Methods"), span_str(cors->methods));
	if (r == 0)
		r = say(response, SPAN_LIT("Access-Control-Allow-Headers"), headers);
	return r < 0 ? err_pass(r)
		     : err_pass(say(response, SPAN_LIT("Access-Control-Max-Age"),
				    span_str(cors->max_age)));
}

int cors_apply(const struct cors *cors, const struct http_head *request, struct http_head *response)
{
	struct span origin = cors->all_origins ? SPAN_LIT("*") : origin_of(request);
	int r = 0;

	theirs_remove(response);
	if (!cors->all_origins)
		r = http_head_vary(response, SPAN_LIT("Origin"));
	if (r < 0 || (!cors->all_origins && !may_read(cors, origin)))
		return err_pass(r);
	r = say(response, SPAN_LIT("Access-Control-Allow-Origin"), origin);
	if (r == 0 && cors->conf->credentials && !cors->all_origins)
		r = say(response, SPAN_LIT("Access-Control-Allow-Credentials"), SPAN_LIT("true"));
	if (r < 0)
		return err_pass(r);
	return cors_is_preflight(request)
		       ? err_pass(preflight_say(cors, request, response))
		       : err_pass(say(response, SPAN_LIT("Access-Control-Expose-Headers"),
				      span_str(cors->expose)));
}
