/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_use_warnings: reports rules that cannot work where their guard is used, or with other
 * guards.
 */
#include "edge/conf/conf_priv.h"
#include "edge/log/variables.h"

static const char *const identity_variables[] = { "user", "claim_*", NULL };

/* Summarizes all guards of the routes that use one guard. */
struct guard_use {
	bool is_on_route, has_identity, has_basic;
};

static const struct guard_conf *guard_conf_find(const struct edge_conf *edge, const char *name)
{
	for (size_t i = 0; name && i < edge->n_guards; i++) {
		if (edge->guards[i].name && strcmp(edge->guards[i].name, name) == 0)
			return &edge->guards[i];
	}
	return NULL;
}

static void guard_uses_add_route(const struct edge_conf *edge, const struct service_conf *service,
				 const struct route_conf *route, struct guard_use *uses)
{
	const struct guard_conf *guards[GUARD_MAX_CHAIN];
	bool has_identity = false, has_basic = false;
	size_t n = 0;

	for (size_t i = 0; i < service->n_guards + route->n_guards && n < GUARD_MAX_CHAIN; i++) {
		const struct guard_conf *guard = guard_conf_find(
			edge, i < service->n_guards ? service->guards[i]
						    : route->guards[i - service->n_guards]);
		if (!guard)
			continue;
		guards[n++] = guard;
		has_basic |= guard->basic.set && !guard->basic.dry_run && !guard->n_access;
		has_identity |= guard->basic.set || guard->jwt.set || guard->forward_auth.user ||
				guard->forward_auth.n_claims;
	}
	for (size_t i = 0; i < n; i++) {
		struct guard_use *use = &uses[guards[i] - edge->guards];
		use->is_on_route = true;
		use->has_identity |= has_identity;
		use->has_basic |= has_basic;
	}
}

static bool variable_is_listed(const char *name, const char *const *names)
{
	while (*names && strcmp(*names, name) != 0)
		names++;
	return *names != NULL;
}

static bool template_uses_identity(const char *text)
{
	struct var_template *template = NULL;
	const struct var_def *def;
	struct span rest;
	char reterr[160];
	bool names = false;

	if (!text || var_compile(edge_vars, span_str(text), &template, reterr) < 0)
		return false;
	for (size_t i = 0; (def = var_at(template, i, &rest)); i++)
		names |= variable_is_listed(def->name, identity_variables);
	var_free(template);
	return names;
}

static bool map_uses_identity(const struct edge_conf *edge, struct span name)
{
	for (size_t i = 0; i < edge->n_maps; i++) {
		if (span_ieq(span_str(edge->maps[i].name), name))
			return template_uses_identity(edge->maps[i].from);
	}
	return false;
}

/* Returns why the variable is always empty in the key of a limit, or NULL. */
static const char *limit_variable_problem(const struct edge_conf *edge,
					  const struct limit_conf *limit,
					  const struct guard_use *use, const struct var_def *def,
					  struct span rest)
{
	static const char *const response[] = { "status", "origin", "cache_status",
						"response_header_*", NULL };

	if (variable_is_listed(def->name, response))
		return "has no value yet when limits are applied; use variables of the request";
	if (variable_is_listed(def->name, identity_variables) && use->is_on_route &&
	    !use->has_identity)
		return "is always empty here, and an empty key is not limited; add `basic`, `jwt` "
		       "or `forward_auth.user` to a guard of the same route";
	if (strcmp(def->name, "map_*") == 0 && map_uses_identity(edge, rest) &&
	    !template_uses_identity(limit->key))
		return "depends on $user or a claim, but this limit runs before authentication; "
		       "put $user or the claim in the key too";
	return NULL;
}

/* A key none of whose variables has a value limits nobody, or everybody together. */
static void limit_key_use_check(struct conf *conf, struct limit_conf *limit,
				const struct guard_use *use)
{
	const struct edge_conf *edge = conf_root(conf);
	struct var_template *key = NULL;
	const struct var_def *def;
	bool has_value = false, is_closed = false;
	struct span rest;
	char text[256];

	if (!limit->key || var_compile(edge_vars, span_str(limit->key), &key, text) < 0)
		return;
	for (size_t i = 0; (def = var_at(key, i, &rest)); i++)
		has_value |= !limit_variable_problem(edge, limit, use, def, rest);
	for (size_t i = 0; (def = var_at(key, i, &rest)); i++) {
		const char *problem = limit_variable_problem(edge, limit, use, def, rest);

		if (!problem)
			continue;
		snprintf(text, sizeof(text), "$%.*s%.*s %s", (int)strcspn(def->name, "*"),
			 def->name, SPAN_FMT(span_first(rest, 64)), problem);
		if (has_value)
			conf_warn(conf, &limit->key, "%s", text);
		else
			is_closed |=
				conf_refuse(conf, &limit->key,
					    "the limit applies to each client address", "%s", text);
	}
	var_free(key);
	if (is_closed)
		limit->key = "$client_subscriber";
}

static void guard_use_warn(struct conf *conf, const struct guard_conf *guard,
			   const struct guard_use *use)
{
	const struct jwt_conf *jwt = &guard->jwt;

	for (size_t i = 0; i < guard->n_limits; i++)
		limit_key_use_check(conf, &guard->limits[i], use);
	if (jwt->set && use->has_basic && !jwt->dry_run && !guard->n_access && !jwt->header &&
	    !jwt->cookie && !jwt->query)
		conf_warn(conf, jwt,
			  "a route requires both `basic` and this token in its one Authorization "
			  "header, so no request can pass; set `header`, or use separate routes");
}

static void listener_tarpit_warn(struct conf *conf, const struct guard_conf *guard,
				 const struct guard_use *use)
{
	for (size_t i = 0; !use->is_on_route && i < guard->n_access; i++) {
		if (guard->access[i].action == ACCESS_TARPIT)
			conf_warn(conf, &guard->access[i].action,
				  "a listener closes the connection at once and cannot tarpit; use "
				  "`action: drop`, or name the guard in a service");
	}
}

void guard_uses_check(struct conf *conf, const struct edge_conf *edge)
{
	struct guard_use *uses = calloc(edge->n_guards + 1, sizeof(*uses));

	if (!uses)
		return;
	for (size_t i = 0; i < edge->n_services; i++) {
		for (size_t k = 0; k < edge->services[i].n_routes; k++)
			guard_uses_add_route(edge, &edge->services[i], &edge->services[i].routes[k],
					     uses);
	}
	for (size_t i = 0; i < edge->n_guards; i++)
		guard_use_warn(conf, &edge->guards[i], &uses[i]);
	for (size_t i = 0; i < edge->n_listeners; i++) {
		for (size_t k = 0; k < edge->listeners[i].n_guards; k++) {
			const struct guard_conf *guard =
				guard_conf_find(edge, edge->listeners[i].guards[k]);
			if (guard)
				listener_tarpit_warn(conf, guard, &uses[guard - edge->guards]);
		}
	}
	free(uses);
}
