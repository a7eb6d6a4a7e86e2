/* SPDX-License-Identifier: Apache-2.0
 *
 * check_guards: `guards`, and who names them.
 */
#include "edge/conf/check_priv.h"

void guard_names_check(struct conf *conf, const struct edge_conf *edge, const char *const *names,
		       size_t n)
{
	for (size_t i = 0; i < n; i++) {
		size_t at = 0;
		while (names[i] && at < edge->n_guards && edge->guards[at].name &&
		       strcmp(edge->guards[at].name, names[i]) != 0)
			at++;
		if (names[i] && at == edge->n_guards)
			conf_fault(conf, &names[i], "there is no guard \"%s\"", names[i]);
	}
	if (n > GUARD_MAX_CHAIN / 2)
		conf_fault(conf, names, "expected at most %d guards", GUARD_MAX_CHAIN / 2);
}

void guard_ignored_warn(struct conf *conf, const void *value, const char *key, const char *needs)
{
	if (conf_is_given(conf, value))
		conf_warn(conf, value, "`%s` has no effect without %s; remove it", key, needs);
}

static bool has_name(const char *const *names, size_t n, const char *name)
{
	for (size_t i = 0; i < n; i++) {
		if (names[i] && strcmp(names[i], name) == 0)
			return true;
	}
	return false;
}

static bool is_named(const struct edge_conf *edge, const char *name)
{
	for (size_t i = 0; i < edge->n_listeners; i++) {
		if (has_name(edge->listeners[i].guards, edge->listeners[i].n_guards, name))
			return true;
	}
	for (size_t i = 0; i < edge->n_services; i++) {
		const struct service_conf *service = &edge->services[i];
		if (has_name(service->guards, service->n_guards, name))
			return true;
		for (size_t k = 0; k < service->n_routes; k++) {
			const struct route_conf *route = &service->routes[k];
			if (has_name(route->guards, route->n_guards, name))
				return true;
		}
	}
	return false;
}

/* What looks like protection, and is none. */
static void idle_check(struct conf *conf, const struct edge_conf *edge,
		       const struct guard_conf *guard)
{
	const struct access_conf *last =
		guard->n_access ? &guard->access[guard->n_access - 1] : NULL;

	if (guard->name && !is_named(edge, guard->name))
		conf_warn(conf, &guard->name,
			  "this guard has no effect; add it to the `guards` of a listener, service "
			  "or route");
	if (last && last->action == ACCESS_ALLOW)
		conf_warn(conf, last,
			  "this `allow` rule has no effect, because clients that match no rule are "
			  "allowed too; to deny them, add {name: others, action: deny} after it");
}

static void unreachable_check(struct conf *conf, const struct guard_conf *guard)
{
	for (size_t i = 0; i + 1 < guard->n_access; i++) {
		const struct access_conf *rule = &guard->access[i];
		bool refuses = rule->action != ACCESS_ALLOW && rule->action != ACCESS_EXEMPT;
		if (rule->n_clients || rule->n_lists || rule->n_countries || rule->n_headers ||
		    rule->certificate.set || (rule->dry_run && refuses))
			continue;
		conf_warn(conf, rule + 1,
			  "this rule is never reached: the rule before it has no conditions and "
			  "matches "
			  "every client; move that rule to the end");
		return;
	}
}

void guards_check(struct conf *conf, const struct edge_conf *edge)
{
	CLEANUP(names_free) struct name *names = NULL;

	for (size_t i = 0; i < edge->n_guards; i++) {
		const struct guard_conf *guard = &edge->guards[i];
		CLEANUP(names_free) struct name *rules = NULL;
		name_check(conf, &names, &guard->name, "guard");
		for (size_t j = 0; j < guard->n_access; j++) {
			name_check(conf, &rules, &guard->access[j].name, "rule");
			guard_access_check(conf, edge, &guard->access[j]);
		}
		for (size_t j = 0; j < guard->n_limits; j++) {
			name_check(conf, &rules, &guard->limits[j].name, "rule");
			guard_limit_check(conf, edge, &guard->limits[j]);
		}
		guard_identity_check(conf, guard, &rules);
		guard_ask_check(conf, edge, &guard->ask, &rules);
		guard_waf_check(conf, &guard->waf, &rules);
		idle_check(conf, edge, guard);
		unreachable_check(conf, guard);
	}
	guard_uses_check(conf, edge);
	guard_token_headers_derive(conf, edge);
}
