/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_redirect: a route's `redirect`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_choice statuses[] = { { "301", 301 }, { "302", 302 }, { "303", 303 }, { "307", 307 }, { "308", 308 }, { NULL, 0 } };
const struct conf_choice schemes[] = { { "any", SCHEME_ANY }, { "http", SCHEME_HTTP }, { "https", SCHEME_HTTPS }, { NULL, 0 } };

static const struct conf_key redirect_keys[] = {
	CONF_CHOICE(struct route_redirect_conf, status, statuses, "302", "Redirect status. 301 and 308 are permanent; 302 and 307 are temporary. 307 and 308 preserve the method, and 303 changes it to GET."),
	CONF_CHOICE(struct route_redirect_conf, scheme, schemes, "any", "Redirects to the request's URL with this scheme and its default port. `any` keeps the client's scheme."),
	CONF_STRING(struct route_redirect_conf, host, CONF_OPTIONAL, CONF_NO_INITIAL, "Redirects to the request's URL on this host, with an optional port: `www.example.com` or `$host:8443`."),
	CONF_STRING(struct route_redirect_conf, location, CONF_OPTIONAL, CONF_NO_INITIAL, "The whole target URL or path, with variables, such as `https://example.com/u/$capture_1`. It cannot be combined with `scheme`, `host` or `rewrite`."),
	CONF_END
};
const struct conf_section redirect_section = {
	.name = "services[].routes[].redirect", .struct_size = sizeof(struct route_redirect_conf), .keys = redirect_keys,
	.help = "Redirects clients to another URL.",
};
/* clang-format on */
