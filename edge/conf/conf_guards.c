/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_guards: `guards`: a section for each kind of rule.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key guard_keys[] = {
	CONF_STRING(struct guard_conf, name, CONF_REQUIRED, CONF_NO_INITIAL, "The name by which listeners, services and routes refer to this guard."),
	CONF_LIST  (struct guard_conf, access, n_access, &guard_access_section, CONF_OPTIONAL, "Access rules that allow or deny clients by IP address, country, header or client certificate."),
	CONF_LIST  (struct guard_conf, limits, n_limits, &limit_section, CONF_OPTIONAL, "Rate limits, concurrency limits and bandwidth limits."),
	CONF_SECTION_OPTIONAL(struct guard_conf, basic, &basic_section, "Requires HTTP basic authentication against an htpasswd file."),
	CONF_SECTION_OPTIONAL(struct guard_conf, jwt, &jwt_section, "Requires a valid JSON Web Token (JWT)."),
	CONF_SECTION_OPTIONAL(struct guard_conf, signed_url, &signed_section, "Requires a signed URL that has not expired."),
	CONF_SECTION_OPTIONAL(struct guard_conf, ask, &ask_section, "Lets an external authentication service decide on each request, like nginx's `auth_request`."),
	CONF_SECTION_OPTIONAL(struct guard_conf, waf, &waf_section, "Inspects requests with a web application firewall (ModSecurity and the OWASP CRS)."),
	CONF_END
};
const struct conf_section guard_section = {
	.name = "guards[]", .struct_size = sizeof(struct guard_conf), .keys = guard_keys,
	.aliases = CONF_ALIASES({ "ask", "forward_auth" }),
	.help = "A guard is a named set of access rules, limits, authentication and WAF settings. It applies to the listeners, services and routes that list it in their `guards`.",
};
/* clang-format on */
