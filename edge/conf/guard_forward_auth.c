/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_forward_auth: keys and validation of a guard's `forward_auth`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_choice unheard[] = { { "refuse", ASK_REFUSE }, { "pass", ASK_PASS }, { NULL, 0 } };

static const struct conf_key claim_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, CONF_AT(struct ask_claim_conf, field), .required = true, .help = "The header of the authentication service's response that supplies the claim." },
	CONF_END
};
static const struct conf_section claims_section = {
	.name = "guards[].forward_auth.claims", .struct_size = sizeof(struct ask_claim_conf), .keys = claim_keys, .key_offset = offsetof(struct ask_claim_conf, name),
};

static const struct conf_key ask_keys[] = {
	CONF_STRING  (struct ask_conf, name, CONF_OPTIONAL, "ask", "The rule's name in the access log's `guard` field and in the `rule` label of metrics."),
	CONF_STRING  (struct ask_conf, pool, CONF_REQUIRED, CONF_NO_INITIAL, "The name of the pool that runs the authentication service."),
	CONF_STRING  (struct ask_conf, path, CONF_OPTIONAL, "/", "The path of the GET subrequest, optionally with a query string. Variables are not expanded."),
	CONF_DURATION(struct ask_conf, "timeout", timeout_ms, 10, 60 * S, "5s", "How long the edge waits for the authentication service's response before it applies `on_error`."),
	CONF_CHOICE  (struct ask_conf, when_unheard, unheard, "refuse", "What happens if the authentication service fails, times out or returns an unexpected status. `refuse` responds with 503 (fail closed), and `pass` allows the request (fail open)."),
	CONF_STRING  (struct ask_conf, user, CONF_OPTIONAL, CONF_NO_INITIAL, "The header of the authentication service's 2xx response whose value becomes `$user`."),
	CONF_MAP     (struct ask_conf, claims, n_claims, &claims_section, "Maps claim names to headers of the authentication service's 2xx response. `{email: X-Auth-Email}` sets `$claim_email`."),
	CONF_BOOL    (struct ask_conf, dry_run, "false", "Dry run: lets every request pass, but logs and counts the requests that the rule would refuse."),
	CONF_END
};
/* clang-format on */
const struct conf_section ask_section = {
	.name = "guards[].forward_auth",
	.struct_size = sizeof(struct ask_conf),
	.keys = ask_keys,
	.aliases = CONF_ALIASES({ "when_unheard", "on_error" }),
	.help = "Forward authentication, like nginx's `auth_request`. An external service receives "
		"the headers of each request. It allows the request with 2xx, or refuses it with "
		"401, 403 or a redirect.",
};

void guard_ask_check(struct conf *conf, const struct edge_conf *edge, const struct ask_conf *ask,
		     struct name **rules)
{
	if (!ask->set)
		return;
	name_check(conf, rules, &ask->name, "rule");
	pool_name_check(conf, edge, &ask->pool);
	path_check(conf, &ask->path, "path");
	if (ask->path && strchr(ask->path, '$'))
		conf_warn(conf, &ask->path,
			  "variables are not expanded in this path; the service finds the client's "
			  "URL "
			  "in X-Forwarded-Uri");
	if (ask->user)
		field_name_check(conf, &ask->user);
	for (size_t i = 0; i < ask->n_claims; i++)
		field_name_check(conf, &ask->claims[i].field);
}
