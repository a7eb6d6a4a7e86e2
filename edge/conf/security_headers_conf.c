/* SPDX-License-Identifier: Apache-2.0
 *
 * security_headers_conf: keys, validation and warnings for `security_headers`, `cors` and
 * `cookies`.
 */
#include "edge/conf/conf_priv.h"
#include "edge/http/header_validation.h"

/* clang-format off */
const struct conf_choice security_presets[] = {
	{ "none", SECURITY_HEADERS_NONE }, { "basic", SECURITY_HEADERS_BASIC }, { "strict", SECURITY_HEADERS_STRICT }, { NULL, 0 }
};

static const struct conf_key cors_keys[] = {
	CONF_LIST_OF(struct cors_conf, origins, n_origins, CONF_TYPE_STRING, CONF_REQUIRED, "Web origins that may read responses, such as `https://app.example.com`, `https://*.example.com` or `http://localhost:*`. A `*` stands for whole labels or a port. `*` alone allows all."),
	CONF_LIST_OF(struct cors_conf, methods, n_methods, CONF_TYPE_STRING, CONF_OPTIONAL, "Methods that cross-origin requests may use besides GET, HEAD and POST (Access-Control-Allow-Methods)."),
	CONF_LIST_OF(struct cors_conf, headers, n_headers, CONF_TYPE_STRING, CONF_OPTIONAL, "Headers that cross-origin requests may send, such as `[Authorization, Content-Type]` (Access-Control-Allow-Headers). `*` allows all."),
	CONF_LIST_OF(struct cors_conf, expose, n_expose, CONF_TYPE_STRING, CONF_OPTIONAL, "Response headers that scripts may read besides the safelisted ones (Access-Control-Expose-Headers)."),
	CONF_BOOL   (struct cors_conf, credentials, "false", "Allows cross-origin requests with cookies and HTTP authentication. It cannot be combined with `*` in `origins`."),
	CONF_DURATION(struct cors_conf, "max_age", max_age_ms, 0, DAY_MS, "10m", "How long a browser may cache a preflight response (Access-Control-Max-Age)."),
	CONF_END
};
const struct conf_section cors_section = {
	.name = "cors", .struct_size = sizeof(struct cors_conf), .keys = cors_keys,
	.help = "Cross-origin resource sharing (CORS). The edge answers preflight requests and replaces the origin's Access-Control headers. See docs/guides/proxy/headers.md.",
};

static const struct conf_choice same_sites[] = {
	{ "lax", COOKIES_LAX }, { "strict", COOKIES_STRICT }, { "none", COOKIES_CROSS_SITE }, { NULL, 0 }
};
static const struct conf_key cookies_keys[] = {
	CONF_BOOL   (struct cookies_conf, secure, "false", "Adds `Secure` to cookies when the client uses HTTPS, including HTTPS to a trusted proxy."),
	CONF_BOOL   (struct cookies_conf, http_only, "false", "Adds `HttpOnly` to cookies, which hides them from scripts."),
	CONF_CHOICE (struct cookies_conf, same_site, same_sites, CONF_NO_INITIAL, "Sets the `SameSite` attribute, replacing the origin's. Without this key, the origin's attribute is kept."),
	CONF_LIST_OF(struct cookies_conf, except, n_except, CONF_TYPE_STRING, CONF_OPTIONAL, "Names of cookies to leave unchanged, such as one that a script must read."),
	CONF_END
};
const struct conf_section cookies_section = {
	.name = "cookies", .struct_size = sizeof(struct cookies_conf), .keys = cookies_keys,
	.help = "Security attributes that are added to every Set-Cookie header in responses.",
};
/* clang-format on */

static void cors_check(struct conf *conf, const struct cors_conf *cors)
{
	for (size_t i = 0; i < cors->n_origins; i++) {
		const char *const *origin = &cors->origins[i];
		if (!*origin)
			continue;
		if (!cors_origin_is_valid(span_str(*origin)))
			conf_error(conf, origin,
				   "\"%s\" is not a valid CORS origin: expected "
				   "\"https://app.example.com\", "
				   "\"https://*.example.com\", \"http://localhost:*\" or \"*\"",
				   *origin);
		else if (cors->credentials && strcmp(*origin, "*") == 0)
			conf_error(conf, origin,
				   "\"*\" with \"credentials\" would let any site read the private "
				   "data of its visitors: list the origins");
	}
	if (cors->set && cors->n_origins == 0)
		conf_error(conf, &cors->origins, "expected at least one origin");
	spelling_fix_methods(cors->methods, cors->n_methods);
	token_list_check(conf, cors->methods, cors->n_methods, "method");
	token_list_check(conf, cors->headers, cors->n_headers, "header name");
	token_list_check(conf, cors->expose, cors->n_expose, "header name");
}

void security_headers_check(struct conf *conf, const struct header_policy_conf *security)
{
	const struct cookies_conf *cookies = &security->cookies;

	cors_check(conf, &security->cors);
	token_list_check(conf, cookies->except, cookies->n_except, "cookie name");
	if (cookies->same_site == COOKIES_CROSS_SITE && !cookies->secure)
		conf_error(conf, &cookies->same_site,
			   "browsers reject SameSite=None without Secure: add \"secure: true\"");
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
	whole_seconds_warn(conf, &cors->max_age_ms);
	for (size_t i = 0; i < cors->n_origins; i++) {
		struct span origin = span_str(cors->origins[i]);
		bool is_https = span_starts(origin, SPAN_LIT("https:"));

		if (span_ends(origin, is_https ? SPAN_LIT(":443") : SPAN_LIT(":80")))
			conf_refuse(conf, &cors->origins[i], "it matches no origin",
				    "\"%.80s\" can never match, because browsers omit the default "
				    "port: remove it",
				    cors->origins[i]);
	}
	if (cors->credentials) {
		cors_wildcard_warn(conf, cors->methods, cors->n_methods);
		cors_wildcard_warn(conf, cors->expose, cors->n_expose);
	}
}

void security_headers_warn(struct conf *conf, const struct listener_summary *listeners,
			   const struct header_policy_conf *security)
{
	const struct cookies_conf *cookies = &security->cookies;

	if (security->cors.set)
		cors_warn(conf, &security->cors);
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
