/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy_tcp: a TCP listener admits clients by address, and then selects a pool by SNI. The routes
 * are therefore evaluated for each network that they mention, from the smallest to the largest, and
 * must be the same for all networks that are admitted.
 */
#include "core/base/addr.h"
#include "ctl/import/haproxy.h"

enum { NETWORKS_PER_STEP = 8 };

static bool test_has_network(const struct hap_test *test, const char *network)
{
	struct prefix client, listed;

	if (!network || !prefix_parse(span_str(network), &client))
		return false;
	for (size_t i = 0; i < test->n_patterns; i++) {
		const char *pattern = test->patterns[i];
		if (hap_is(pattern, network) ||
		    (strpbrk(pattern, "/:") && prefix_parse(span_str(pattern), &listed) &&
		     prefix_covers(&listed, &client)))
			return true;
	}
	return false;
}

/* A NULL network stands for all clients outside those that the routes mention. */
static bool route_admits_network(struct import *import, const struct hap_route *route,
				 const char *network)
{
	for (const struct hap_literal *fact = route->facts; fact; fact = fact->next) {
		if (fact->test->sample.subject == HAP_CLIENT &&
		    (!import_step(import, fact->test->n_patterns / NETWORKS_PER_STEP) ||
		     test_has_network(fact->test, network) == fact->is_negated))
			return false;
	}
	return true;
}

static bool add_server_names(struct import *import, const struct hap_route *route,
			     const struct hap_test *test, json_t *item)
{
	if (tree_get(item, "server_names") ||
	    (test->method != HAP_STR && test->method != HAP_END && test->method != HAP_DOM))
		return false;
	for (size_t i = 0; i < test->n_patterns; i++) {
		const char *name = test->patterns[i];
		const char *wildcard = test->method == HAP_STR ? "" : name[0] == '.' ? "*" : ".";
		if (hap_is(wildcard, "."))
			import_report(import, route->source, FINDING_WARNING,
				      "only %.100s and its subdomains match", name);
		tree_append_text(item, "server_names",
				 import_printf(import, "%s%s", wildcard, name));
	}
	return true;
}

/* Returns 1 if the route takes all remaining connections, 0 if not, and -1 after an error. */
static int add_tcp_route(struct import *import, const struct hap_route *route, json_t *tcp,
			 bool *has_refused)
{
	CLEANUP(json_drop) json_t *item = import_config_node(import, route->source);
	const char *pool = tree_text(route->action, "proxy.pool");
	bool is_possible = !(pool[0] && *has_refused), takes_all = true;

	for (const struct hap_literal *fact = route->facts; fact; fact = fact->next) {
		const struct hap_test *test = fact->test;
		if (test->sample.subject == HAP_CLIENT)
			continue;
		takes_all = false;
		/* A connection that is not TLS matches no route. */
		if (hap_is(test->sample.text, HAP_HELLO) && hap_is(test->patterns[0], "1"))
			is_possible &= !fact->is_negated;
		else
			is_possible &= !fact->is_negated && hap_is(test->sample.text, HAP_SNI) &&
				       add_server_names(import, route, test, item);
	}
	*has_refused |= !pool[0];
	if (!pool[0])
		return takes_all;
	if (!is_possible || (!takes_all && !tree_get(item, "server_names"))) {
		import_report(
			import, route->source, FINDING_ERROR,
			"a TCP listener selects a pool by SNI names or domains, and then accepts "
			"or refuses all other connections; see `listeners[].tcp.routes`");
		return -1;
	}
	tree_set_text(takes_all ? tcp : item, "pool", pool);
	if (!takes_all)
		tree_append(tcp, "routes", json_incref(item));
	return takes_all;
}

/* The listener's `tcp` for a network: empty if that is refused, and NULL after an error. */
static json_t *tcp_section_for(struct import *import, const struct hap_route *routes,
			       const char *network)
{
	CLEANUP(json_drop) json_t *tcp = json_object();
	bool has_refused = false;
	int r = 0;

	for (; routes && !r && import_step(import, 1); routes = routes->next) {
		if (route_admits_network(import, routes, network))
			r = add_tcp_route(import, routes, tcp, &has_refused);
	}
	return r < 0 ? NULL : json_incref(tcp);
}

/* The networks in the routes, by ascending size. */
static json_t *mentioned_networks(struct import *import, const struct hap_route *routes)
{
	json_t *by_bits[129] = { NULL }, *all = json_array();
	struct prefix prefix;

	for (; routes; routes = routes->next) {
		for (const struct hap_literal *fact = routes->facts; fact; fact = fact->next) {
			const struct hap_test *test = fact->test;
			for (size_t i = 0;
			     test->sample.subject == HAP_CLIENT && i < test->n_patterns; i++) {
				if (!import_step(import, 1) ||
				    !prefix_parse(span_str(test->patterns[i]), &prefix))
					break;
				if (!by_bits[prefix.bits])
					by_bits[prefix.bits] = json_array();
				(void)json_array_append_new(by_bits[prefix.bits],
							    json_string(test->patterns[i]));
			}
		}
	}
	for (size_t bits = ARRAY_LEN(by_bits); bits-- > 0;) {
		(void)json_array_extend(all, by_bits[bits]);
		json_decref(by_bits[bits]);
	}
	return all;
}

static void add_access_rule(struct import *import, json_t *guard, const char *action,
			    const char *network)
{
	json_t *rules = tree_get(guard, "access");
	size_t n = json_array_size(rules);
	json_t *rule = json_array_get(rules, n - 1);

	if (!hap_is(tree_text(rule, "action"), action))
		rule = tree_append(guard, "access",
				   TREE_OF("name", import_printf(import, "rule-%zu", n + 1),
					   "action", action));
	if (network)
		tree_append_text(rule, "clients", network);
	else
		(void)json_object_del(rule, "clients");
}

/* Fills the guard, and returns the listener's `tcp`. NULL: no client is admitted. */
static json_t *admit_networks(struct hap_flow *start, const struct hap_route *routes, json_t *guard)
{
	struct import *import = start->hap->import;
	CLEANUP(json_drop) json_t *networks = mentioned_networks(import, routes), *admitted = NULL;

	for (size_t i = 0; i <= json_array_size(networks) && import_step(import, 1); i++) {
		const char *network = json_string_value(json_array_get(networks, i));
		CLEANUP(json_drop) json_t *tcp = tcp_section_for(import, routes, network);
		if (!tcp)
			return NULL;
		if (json_object_size(tcp) && !admitted)
			admitted = json_incref(tcp);
		if (json_object_size(tcp) && !json_equal(tcp, admitted)) {
			import_report(
				import, &start->frontend->at, FINDING_ERROR,
				"a TCP listener cannot select a pool by the client's address; "
				"use a listener for each group of clients");
			return NULL;
		}
		add_access_rule(import, guard, json_object_size(tcp) ? "allow" : "deny", network);
	}
	return json_incref(admitted);
}

/* HAProxy closes a connection when either side has been idle for its own timeout. */
static void set_idle_timeouts(struct hap_flow *start, json_t *tcp)
{
	struct haproxy *hap = start->hap;
	const json_t *target =
		tree_get(tcp, "pool") ? tcp : json_array_get(tree_get(tcp, "routes"), 0);
	const struct hap_section *backend =
		hap_section_find(hap, "backend listen", tree_text(target, "pool"));
	const struct hap_line *idle = hap_setting(backend, "timeout tunnel");
	const struct hap_line *client = hap_setting(start->frontend, "timeout client");
	const struct hap_line *server = hap_setting(backend, "timeout server");

	if (!idle)
		idle = !client || (server &&
				   hap_time_ms(hap, &server->at, server->at.args[0]) - 1 <
					   hap_time_ms(hap, &client->at, client->at.args[0]) - 1)
			       ? server
			       : client;
	tree_set_text(tcp, "idle_timeout", hap_timeout(hap, idle, HAP_WEEK_MS));
	tree_set_text(
		tcp, "half_closed_timeout",
		hap_timeout(hap, hap_setting(start->frontend, "timeout client-fin"), HAP_WEEK_MS));
}

void hap_tcp_listener(struct hap_flow *start, json_t *listener)
{
	struct import *import = start->hap->import;
	struct hap_route *routes = hap_routes(start);
	CLEANUP(json_drop) json_t *guard = import_config_node(import, &start->frontend->at);
	json_t *tcp = admit_networks(start, routes, guard);

	hap_routes_free(routes);
	if (!tcp) {
		/* A listener needs a pool, even if its guard admits no client. */
		json_t *pool = import_config_node(import, &start->frontend->at);
		tree_append(pool, "origins", TREE_OF("address", "127.0.0.1:9"));
		tcp = TREE_OF("pool",
			      import_config_add_named(import, "pools", "unreachable", pool));
		(void)json_object_del(guard, "access");
		add_access_rule(import, guard, "deny", NULL);
	}
	set_idle_timeouts(start, tree_set(listener, "tcp", tcp));
	json_t *rules = tree_get(guard, "access");
	if (hap_is(tree_text(json_array_get(rules, json_array_size(rules) - 1), "action"), "allow"))
		(void)json_array_remove(rules, json_array_size(rules) - 1);
	if (json_array_size(rules))
		tree_append_text(listener, "guards",
				 import_config_add_named(import, "guards", start->frontend->name,
							 json_incref(guard)));
}
