/* SPDX-License-Identifier: Apache-2.0
 *
 * warn_headers: `request_headers`, `response_headers`, `cors` and `cookies`.
 */
#include "edge/conf/warn.h"

void wildcards_warn(struct conf *conf, const char *const *names, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		const char *star = strchr(names[i], '*');

		if (star && star[1])
			conf_warn(
				conf, &names[i],
				"\"%.80s\" is compared literally, because \"*\" is a wildcard only "
				"at the end: list the names",
				names[i]);
	}
}

static void host_value_warn(struct conf *conf, const struct field_conf *field)
{
	uint16_t port;

	if (http_name_lookup(span_str(field->name)) != HTTP_NAME_HOST || !field->value ||
	    !field->value[0] || strchr(field->value, '$'))
		return;
	if (!authority_is_valid(span_str(field->value), &port))
		conf_warn(conf, &field->value,
			  "this is not a valid Host, so requests get 400: write a host with an "
			  "optional port");
}

void headers_warn(struct conf *conf, const struct fields_conf *headers)
{
	wildcards_warn(conf, headers->remove, headers->n_remove);
	for (size_t i = 0; i < headers->n_set; i++) {
		const struct field_conf *field = &headers->set[i];

		host_value_warn(conf, field);
		for (size_t k = 0; k < i; k++) {
			if (span_ieq(span_str(field->name), span_str(headers->set[k].name)))
				conf_warn(conf, &field->name,
					  "\"%.60s\" replaces \"%.60s\", because header names are "
					  "case-insensitive: use `add` for a second value",
					  field->name, headers->set[k].name);
		}
	}
}

/* The Fetch standard has no wildcard for requests with credentials. */
static void cors_wildcard_warn(struct conf *conf, const char *const *names, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (strcmp(names[i], "*") == 0)
			conf_warn(conf, &names[i],
				  "browsers take \"*\" literally in requests with credentials: "
				  "list the names");
	}
}

static void cors_warn(struct conf *conf, const struct cors_conf *cors)
{
	seconds_warn(conf, &cors->max_age_ms);
	for (size_t i = 0; i < cors->n_origins; i++) {
		struct span origin = span_str(cors->origins[i]);
		bool is_https = span_starts(origin, SPAN_LIT("https:"));

		if (span_ends(origin, is_https ? SPAN_LIT(":443") : SPAN_LIT(":80")))
			conf_warn(conf, &cors->origins[i],
				  "\"%.80s\" can never match, because browsers omit the default "
				  "port: remove it",
				  cors->origins[i]);
	}
	if (cors->credentials) {
		cors_wildcard_warn(conf, cors->methods, cors->n_methods);
		cors_wildcard_warn(conf, cors->expose, cors->n_expose);
	}
}

void polish_warn(struct conf *conf, const struct listener_summary *listeners,
		 const struct polish_conf *polish)
{
	const struct cookies_conf *cookies = &polish->cookies;

	if (polish->cors.set)
		cors_warn(conf, &polish->cors);
	if (cookies->secure && !listeners->may_be_secure)
		conf_warn(conf, &cookies->secure,
			  "`secure` has no effect: no request arrives by HTTPS; add `tls` to a "
			  "listener, or list the TLS proxy in `forwarded.trusted`");
	if (cookies->n_except && !cookies->secure && !cookies->http_only && !cookies->same_site)
		conf_warn(conf, &cookies->except,
			  "`except` has no effect without `secure`, `http_only` or `same_site` "
			  "beside it: add one");
	for (size_t i = 0; i < cookies->n_except; i++) {
		if (strchr(cookies->except[i], '*'))
			conf_warn(conf, &cookies->except[i],
				  "\"%.80s\" is compared literally: list each cookie",
				  cookies->except[i]);
	}
}
