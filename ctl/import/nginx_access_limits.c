/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_access_limits: guards for allow and deny, authentication and limits.
 */
#include "ctl/import/nginx.h"

/* ---- allow and deny ---- */

struct directive *nginx_first_address_rule(struct directive *scope)
{
	while (scope && !nginx_peek(scope, "allow") && !nginx_peek(scope, "deny"))
		scope = scope->parent;
	struct directive *rule = scope ? scope->children : NULL;
	while (rule && !(nginx_of(rule)->rule && word_list_has("allow deny", rule->name)))
		rule = rule->next;
	return rule;
}

struct directive *nginx_denial(struct directive *scope)
{
	struct directive *rule = nginx_first_address_rule(scope);

	if (!rule || strcmp(rule->name, "deny") != 0 || strcmp(rule->args[0], "all") != 0 ||
	    nginx_is(scope, "satisfy", "any"))
		return NULL;
	return nginx_own(rule->parent, "deny");
}

/* With `satisfy any`, an allowed client needs no password, and a denied one may still give one. */
static void add_access_rules(struct nginx *nginx, struct directive *scope, bool is_any,
			     json_t *guard)
{
	json_t *last = NULL;

	for (struct directive *rule = nginx_first_address_rule(scope);
	     rule && import_step(nginx->import, 1); rule = rule->next) {
		if (!nginx_of(rule)->rule || !word_list_has("allow deny", rule->name))
			continue;
		bool allows = rule->name[0] == 'a', is_all = strcmp(rule->args[0], "all") == 0;
		const char *action = is_any ? (allows ? "exempt" : "allow") : rule->name;
		nginx_of(rule)->is_used = nginx_of(rule)->is_enforced = true;
		if (strcmp(rule->args[0], "unix:") == 0)
			continue;
		if (is_all && strcmp(action, "allow") == 0)
			break;
		if (is_all || strcmp(tree_text(last, "action"), action) != 0) {
			size_t n = json_array_size(tree_get(guard, "access")) + 1;
			last = tree_append(
				guard, "access",
				TREE_OF("name",
					import_printf(nginx->import, "%s-%zu", rule->name, n),
					"action", action));
		}
		if (is_all)
			break;
		tree_append_text(last, "clients",
				 import_value_network(nginx->import, rule->args[0]));
	}
	/* A client that matches no rule is allowed too. */
	json_t *rules = tree_get(guard, "access");
	if (strcmp(tree_text(last, "action"), "allow") == 0)
		(void)json_array_remove(rules, json_array_size(rules) - 1);
	if (!json_array_size(rules))
		(void)json_object_del(guard, "access");
}

/* ---- authentication ---- */

/* The auth_basic that applies, or NULL. Its realm may be a variable that is set to "off". */
static struct directive *find_basic_auth(struct nginx *nginx, const struct nginx_request *request)
{
	struct directive *basic = nginx_find(request->scope, "auth_basic");
	const char *realm = basic ? nginx_constant(nginx, request, basic, basic->args[0]) : NULL;

	if (realm && strcmp(realm, "off") == 0)
		nginx_of(basic)->is_enforced = true;
	return realm && strcmp(realm, "off") != 0 ? basic : NULL;
}

static void add_basic_auth(struct nginx *nginx, const struct nginx_request *request,
			   struct directive *realm, json_t *guard)
{
	struct directive *file = nginx_find(request->scope, "auth_basic_user_file");
	const char *path = file ? nginx_constant(nginx, request, file, file->args[0]) : NULL;

	if (!file)
		nginx_refuse(nginx, realm, "there is no auth_basic_user_file; add one");
	tree_set_text(guard, "basic.realm", nginx_constant(nginx, request, realm, realm->args[0]));
	tree_set_text(guard, "basic.users", path ? nginx_conf_path(nginx, path) : NULL);
	nginx_of(realm)->is_enforced = true;
}

/* Where `error_page 401` sends the client. `*status` changes if the redirect has its own. */
static const char *sign_in_url(struct nginx *nginx, const struct nginx_request *request,
			       struct directive *page, const char **status)
{
	const char *target = page->args[page->n_args - 1];
	struct nginx_request inner = *request;

	if (!strchr("/@", target[0])) {
		*status = nginx_option(page, "");
		return nginx_template(nginx, request, page, target);
	}
	inner.is_subrequest = true;
	CLEANUP(json_drop) json_t *routes = nginx_redirect(nginx, inner, page, target);
	const json_t *route = json_array_size(routes) == 1 ? json_array_get(routes, 0) : NULL;
	if (tree_get(route, "redirect")) {
		*status = import_copy(nginx->import, span_str(tree_text(route, "redirect.status")));
		return import_copy(nginx->import, span_str(tree_text(route, "redirect.location")));
	}
	if (tree_get(route, "proxy") && target[0] == '/' && !strpbrk(target, "?$")) {
		NGINX_WARN(nginx, page,
			   "the client is redirected to %s?rd=URL, whereas nginx shows that page "
			   "in place",
			   target);
		return import_printf(nginx->import, "%s?rd=$url_encoded", target);
	}
	if (tree_get(route, "files") || tree_get(route, "respond.content_type"))
		return NULL; /* an ordinary error page */
	return nginx_refuse(
		nginx, page,
		"expected a URL, or a location that only redirects to the sign-in page");
}

static void add_forward_auth(struct nginx *nginx, const struct nginx_request *request,
			     struct directive *auth, json_t *guard)
{
	struct nginx_request inner = *request;

	inner.is_subrequest = true;
	inner.auth_scope = NULL;
	CLEANUP(json_drop) json_t *routes = nginx_redirect(nginx, inner, auth, auth->args[0]);
	json_t *route = json_array_size(routes) == 1 ? json_array_get(routes, 0) : NULL;
	if (!tree_get(route, "proxy.pool")) {
		nginx_refuse(nginx, auth, "%s must lead to one location that only proxies",
			     auth->args[0]);
		return;
	}
	if (tree_get(route, NGINX_LIMITED))
		nginx_refuse(nginx, auth,
			     "the limits of %s do not apply to the edge's authentication requests; "
			     "move them to this location",
			     auth->args[0]);
	nginx_of(auth)->is_enforced = true;
	const char *path = tree_text(route, "rewrite.path"),
		   *query = tree_text(route, "rewrite.query.replace");
	json_t *section =
		tree_set(guard, "forward_auth", TREE_OF("pool", tree_text(route, "proxy.pool")));
	tree_set_text(
		section, "path",
		path[0] ? import_printf(nginx->import, "%s%s%s", path, query[0] ? "?" : "", query)
			: "$target");
	/* The edge adds these itself, and nginx does not. */
	tree_add_header_rule(section, "request_headers",
			     (struct tree_header_rule){ .op = "remove", .name = "X-Forwarded-*" });
	json_t *rules = tree_get(section, "request_headers");
	(void)json_array_extend(rules, tree_get(route, "request_headers"));
	if (!tree_get(json_array_get(rules, 1), "remove") &&
	    json_object_update(json_array_get(rules, 0), json_array_get(rules, 1)) == 0)
		(void)json_array_remove(rules, 1);
	NGINX_EACH (set, nginx_find(request->scope, "auth_request_set")) {
		size_t len = strlen(NGINX_AUTH_HEADER);
		if (set->n_args == 2 && strncmp(set->args[1], NGINX_AUTH_HEADER, len) == 0)
			tree_set_entry(section, "claims",
				       nginx_lower_case(nginx, set->args[1] + len),
				       nginx_header_name(nginx, set->args[1] + len));
	}
	struct directive *page = nginx_error_page(request->scope, "401");
	const char *status = NULL;
	if (page)
		tree_set_text(section, "sign_in", sign_in_url(nginx, request, page, &status));
	if (status && word_list_has("301 303 307 308", status))
		tree_set_text(section, "sign_in_status", status);
}

/* ---- limits ---- */

/* Takes `guard`. Returns its name, or NULL if it is empty or the route is denied anyway. */
static const char *add_named_guard(struct nginx *nginx, const char *name, json_t *guard,
				   json_t *node)
{
	if (json_object_size(guard) <= 1 || nginx->lost_access) {
		json_decref(guard);
		return NULL;
	}
	name = import_config_add_named(nginx->import, "guards", name, guard);
	tree_append_text(node, "guards", name);
	return name;
}

/* A long blocklist that many routes inherit is translated once. */
static void add_address_guard(struct nginx *nginx, struct directive *scope, json_t *node)
{
	struct directive *first = nginx_first_address_rule(scope);
	const char *key = import_printf(nginx->import, "%p", (void *)first);

	if (first && tree_get(nginx->zones, key)) {
		tree_append_text(node, "guards", tree_text(nginx->zones, key));
		nginx_of(first)->is_enforced = true;
	} else if (first) {
		json_t *guard = import_config_node(nginx->import, first);
		add_access_rules(nginx, scope, false, guard);
		tree_set_text(nginx->zones, key, add_named_guard(nginx, "access", guard, node));
	}
}

static void add_request_rate(struct nginx *nginx, struct directive *use, struct directive *zone,
			     json_t *limit)
{
	const char *rate = nginx_option(zone, "rate"), *mark = rate ? strstr(rate, "r/") : NULL;
	const char *burst = nginx_option(use, "burst"), *delay = nginx_option(use, "delay");

	nginx_check_options(nginx, use, 0, "zone burst nodelay delay");
	if (!mark) {
		nginx_refuse(nginx, zone, "expected a rate such as rate=10r/s");
		return;
	}
	tree_set_text(limit, "rate",
		      import_printf(nginx->import, "%.*s%s", (int)(mark - rate), rate, mark + 1));
	tree_set_text(limit, "burst", burst);
	if (burst && !nginx_option(use, "nodelay"))
		tree_set_text(limit, "delay_after", delay ? delay : "0");
}

/* `use` is limit_req or limit_conn. A zone is a guard of its own, which routes share. */
static void add_zone_limit(struct nginx *nginx, struct directive *scope, struct directive *use,
			   json_t *node)
{
	struct import *import = nginx->import;
	bool is_rate = strcmp(use->name, "limit_req") == 0;
	const char *name = is_rate ? nginx_option(use, "zone") : use->args[0];
	struct directive *zone = nginx_definition(
		nginx, use, import_printf(import, "%s_zone", use->name), name ? name : "");

	if (!zone || (!is_rate && use->n_args != 2)) {
		nginx_refuse(nginx, use,
			     "the zone is not defined, or a value is missing; import the file with "
			     "%s_zone",
			     use->name);
		return;
	}
	json_t *guard = import_config_node(import, use),
	       *limit = tree_append(guard, "limits", TREE_OF("name", use->name));
	tree_set_text(limit, "key",
		      nginx_template(nginx, &(struct nginx_request){ .scope = scope }, zone,
				     zone->args[0]));
	if (is_rate)
		add_request_rate(nginx, use, zone, limit);
	else
		tree_set_text(limit, "concurrent", use->args[1]);
	const char *status =
		nginx_value(scope, import_printf(import, "%s_status", use->name), "503");
	if (strcmp(status, "444") == 0)
		NGINX_WARN(nginx, use,
			   "an excess request gets 429, whereas nginx closes the connection");
	else
		tree_set_text(limit, "status", status);
	tree_set_text(limit, "ratelimit_headers", "never");
	tree_set_text(limit, "dry_run",
		      nginx_is(scope, import_printf(import, "%s_dry_run", use->name), "on") ? "true"
											    : NULL);
	const char *text = tree_flow(import, guard),
		   *key = import_printf(import, "%p", (void *)zone);
	if (!tree_get(nginx->zones, key))
		tree_set_text(nginx->zones, key, text);
	else if (strcmp(tree_text(nginx->zones, key), text) != 0)
		NGINX_WARN(nginx, use,
			   "the zone %s is also used with other settings, and each use counts "
			   "separately",
			   name);
	nginx_of(use)->is_enforced = add_named_guard(nginx, name, guard, node) != NULL;
}

static void add_bandwidth_limit(struct nginx *nginx, struct directive *scope, json_t *node)
{
	struct directive *rate = nginx_find(scope, "limit_rate"),
			 *after = nginx_find(scope, "limit_rate_after");
	const char *bytes = nginx_argument(nginx, rate, NGINX_SIZE);

	if (!bytes || strcmp(bytes, "0") == 0)
		return;
	json_t *guard = import_config_node(nginx->import, rate);
	tree_append(guard, "limits",
		    TREE_OF("name", "limit_rate", "bandwidth", bytes, "after",
			    nginx_argument(nginx, after, NGINX_SIZE)));
	add_named_guard(nginx, "bandwidth", guard, node);
}

static void refuse_real_ip_of_location(struct nginx *nginx, struct directive *scope)
{
	static const char *const names[] = { "set_real_ip_from", "real_ip_header" };

	for (size_t i = 0; i < ARRAY_LEN(names) && nginx_find(scope, names[0]); i++) {
		struct directive *directive = nginx_find(scope, names[i]);
		if (directive && nginx_enclosing(directive, "location"))
			nginx_refuse(nginx, directive,
				     "the edge finds the client before it selects a route; move "
				     "this to the server block");
	}
}

static void *unless_off(struct directive *directive)
{
	return directive && strcmp(directive->args[0], "off") != 0 ? directive : NULL;
}

const char *nginx_restriction(struct nginx *nginx, struct directive *scope)
{
	struct directive *rule = nginx_first_address_rule(scope);
	void *basic = unless_off(nginx_find(scope, "auth_basic")),
	     *auth = unless_off(nginx_find(scope, "auth_request"));
	void *users = basic ? nginx_find(scope, "auth_basic_user_file") : NULL;

	if (rule && strcmp(rule->name, "allow") == 0 && strcmp(rule->args[0], "all") == 0)
		rule = NULL;
	return rule || basic || auth ? import_printf(nginx->import, "%p %p %p %p", (void *)rule,
						     basic, users, auth)
				     : NULL;
}

void nginx_add_guards(struct nginx *nginx, const struct nginx_request *request, json_t *node)
{
	struct directive *scope = request->scope;

	if (request->is_subrequest) {
		tree_set_text(node, NGINX_RESTRICTED, nginx_restriction(nginx, scope));
		if (nginx_peek(scope, "limit_req") || nginx_peek(scope, "limit_conn"))
			tree_set_text(node, NGINX_LIMITED, "true");
		return;
	}
	refuse_real_ip_of_location(nginx, scope);
	struct directive *basic = find_basic_auth(nginx, request);
	struct directive *auth =
		nginx_is(scope, "auth_request", "off") ? NULL : nginx_find(scope, "auth_request");
	bool is_any = nginx_is(scope, "satisfy", "any") && (basic || auth);

	NGINX_EACH (use, nginx_find(scope, "limit_req"))
		add_zone_limit(nginx, scope, use, node);
	NGINX_EACH (use, nginx_find(scope, "limit_conn"))
		add_zone_limit(nginx, scope, use, node);
	add_bandwidth_limit(nginx, scope, node);
	if (!is_any)
		add_address_guard(nginx, scope, node);
	json_t *guard = import_config_node(nginx->import, basic ? basic : auth ? auth : scope);
	if (is_any)
		add_access_rules(nginx, scope, true, guard);
	if (basic)
		add_basic_auth(nginx, request, basic, guard);
	if (auth)
		add_forward_auth(nginx, request, auth, guard);
	if (is_any && basic && auth)
		nginx_refuse(nginx, auth,
			     "a guard requires both auth_basic and auth_request; keep one, or use "
			     "`satisfy all`");
	add_named_guard(nginx, "login", guard, node);
}
