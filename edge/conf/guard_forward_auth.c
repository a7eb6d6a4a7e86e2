/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_forward_auth: keys and validation of a guard's `forward_auth`.
 */
#include "edge/conf/conf_priv.h"
#include "edge/http/header_validation.h"
#include "edge/log/variables.h"

/* clang-format off */
static const struct conf_choice on_error_choices[] = { { "refuse", FORWARD_AUTH_REFUSE }, { "pass", FORWARD_AUTH_PASS }, { NULL, 0 } };

static const struct conf_key claim_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, CONF_AT(struct forward_auth_claim_conf, field), .required = true, .help = "The header of the authentication service's response that supplies the claim." },
	CONF_END
};
static const struct conf_section claims_section = {
	.name = "guards[].forward_auth.claims", .struct_size = sizeof(struct forward_auth_claim_conf), .keys = claim_keys, .key_offset = offsetof(struct forward_auth_claim_conf, name),
};

static const struct conf_choice sign_in_statuses[] = { { "301", 301 }, { "302", 302 }, { "303", 303 }, { "307", 307 }, { "308", 308 }, { NULL, 0 } };
static const struct conf_key forward_auth_keys[] = {
	CONF_STRING  (struct forward_auth_conf, name, CONF_OPTIONAL, "ask", "The rule's name in the access log's `guard` field and in the `rule` label of metrics."),
	CONF_STRING  (struct forward_auth_conf, pool, CONF_REQUIRED, CONF_NO_INITIAL, "The name of the pool that runs the authentication service."),
	CONF_TEMPLATE(struct forward_auth_conf, path, CONF_OPTIONAL, "/", "The path of the GET subrequest, optionally with a query string. It may use variables, such as `/verify?url=$url_encoded`."),
	CONF_SECTION (struct forward_auth_conf, request_headers, &request_headers_section, CONF_OPTIONAL, "Changes the headers of the subrequest, including `Host`. The `request_headers` of services and routes do not apply to it."),
	CONF_TEMPLATE(struct forward_auth_conf, sign_in, CONF_OPTIONAL, CONF_NO_INITIAL, "Turns a 401 into a redirect to this URL, such as `/oauth2/start?rd=$url_encoded`. If the URL expands to nothing, the client gets the 401."),
	CONF_CHOICE  (struct forward_auth_conf, sign_in_status, sign_in_statuses, "302", "The status of the `sign_in` redirect. With 307 or 308, the client repeats its method and body."),
	CONF_DURATION(struct forward_auth_conf, "timeout", timeout_ms, 10, 60 * S, "5s", "How long the edge waits for the authentication service's response before it applies `on_error`."),
	CONF_CHOICE  (struct forward_auth_conf, on_error, on_error_choices, "refuse", "What happens if the authentication service fails, times out or returns an unexpected status. `refuse` responds with 503 (fail closed), and `pass` allows the request (fail open)."),
	CONF_STRING  (struct forward_auth_conf, user, CONF_OPTIONAL, CONF_NO_INITIAL, "The header of the authentication service's 2xx response whose value becomes `$user`."),
	CONF_MAP     (struct forward_auth_conf, claims, n_claims, &claims_section, "Maps claim names to headers of the authentication service's 2xx or 401 response. `{email: X-Auth-Email}` sets `$claim_email`."),
	CONF_BOOL    (struct forward_auth_conf, dry_run, "false", "Dry run: lets every request pass, but logs and counts the requests that the rule would refuse."),
	CONF_END
};
/* clang-format on */
const struct conf_section forward_auth_section = {
	.name = "guards[].forward_auth",
	.struct_size = sizeof(struct forward_auth_conf),
	.keys = forward_auth_keys,
	.help = "Forward authentication, like nginx's `auth_request`. An external service receives "
		"the headers of each request. It allows the request with 2xx, or refuses it with "
		"401, 403 or a redirect.",
};

static bool find_unknown_map(const struct edge_conf *edge, const struct var_template *template,
			     struct span *ret_name)
{
	const struct var_def *def;

	for (size_t i = 0; (def = var_at(template, i, ret_name)); i++) {
		bool is_known = strcmp(def->name, "map_*") != 0;

		for (size_t m = 0; !is_known && m < edge->n_maps; m++)
			is_known = span_eq(span_str(edge->maps[m].name), *ret_name);
		if (!is_known)
			return true;
	}
	return false;
}

/* A path that is not a valid template is literal, so that a "$" needs no escaping. */
static void subrequest_path_check(struct conf *conf, struct forward_auth_conf *auth)
{
	const char **path = &auth->path;
	struct var_template *template = NULL;
	char reterr[HEADER_RULES_TEXT] = "out of memory";

	url_path_check(conf, path, "path");
	if (!*path)
		return;
	if (var_compile(edge_vars, span_str(*path), &template, reterr) == 0) {
		struct span map;

		if (find_unknown_map(conf_root(conf), template, &map))
			auth->is_closed = conf_refuse(conf, path, GUARD_IS_CLOSED,
						      "there is no map \"%.*s\": add it, or write "
						      "\"$$\" for a dollar sign",
						      SPAN_FMT(map));
		else
			template_check(conf, path);
	} else {
		(void)unknown_variable_explain(*path, NULL, false, reterr);
		conf_warn(conf, path,
			  "this path is sent as literal text (%s): correct the variable, or write "
			  "\"$$\" for a dollar sign",
			  reterr);
	}
	var_free(template);
}

static void sign_in_check(struct conf *conf, const char *const *url)
{
	const char *text = *url;

	if (!text)
		return;
	template_check(conf, url);
	if (!http_value_is_valid(span_str(text)))
		conf_error(conf, url, "expected a URL on one line, without control characters");
	else if (text[0] != '/' && text[0] != '$' && !strstr(text, "://"))
		conf_error(conf, url,
			   "expected the URL of the sign-in page, beginning with \"https://\" or "
			   "\"/\"");
}

void guard_forward_auth_check(struct conf *conf, const struct edge_conf *edge,
			      struct forward_auth_conf *auth, struct name_set **rules)
{
	if (!auth->set)
		return;
	unique_name_check(conf, rules, &auth->name, "rule");
	pool_name_check(conf, edge, &auth->pool);
	subrequest_path_check(conf, auth);
	sign_in_check(conf, &auth->sign_in);
	headers_check(conf, &auth->request_headers, HEADERS_OF_REQUEST);
	if (conf_n_errors(conf) == 0)
		headers_warn(conf, &auth->request_headers);
	if (auth->user)
		header_name_check(conf, &auth->user);
	for (size_t i = 0; i < auth->n_claims; i++)
		header_name_check(conf, &auth->claims[i].field);
}
