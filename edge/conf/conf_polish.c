/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_polish: what protects who reads responses: sets of fields, CORS, cookies. Of a service and
 * of a route: POLISH_KEYS.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
const struct conf_choice security_sets[] = {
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
