/* SPDX-License-Identifier: Apache-2.0 */
#include "ctl/import/simplify_output.h"

#include "ctl/import/config_tree.h"
#include "ctl/lib/command.h"

enum { MAX_COMPARED_ROUTES = 500 }; /* a longer list keeps `route_order: file` */

/* ---- forwarding headers ---- */

static const struct forwarding_header {
	const char *name, *value;
	const char *key;      /* in the configuration */
	const char *on, *off; /* the key's values; NULL: its default */
} forwarding_headers[] = {
	{ "X-Forwarded-For", "$client_address", "forwarded.x_forwarded_for", NULL, "off" },
	{ "X-Forwarded-Proto", "$scheme", "forwarded.x_forwarded_proto", NULL, "false" },
	{ "X-Forwarded-Host", "$authority", "forwarded.x_forwarded_host", NULL, "false" },
	{ "X-Forwarded-Port", "$server_port", "forwarded.x_forwarded_port", "true", NULL },
	{ "X-Real-IP", "$client_address", "forwarded.x_real_ip", "true", NULL },
};

/* Whether a map of one step has the usual value, or -1 if it has another. */
static int step_sends_header(json_t *step, const struct forwarding_header *header, bool erase)
{
	const char *name;
	json_t *value;

	json_object_foreach (step, name, value) {
		if (strcasecmp(name, header->name) != 0)
			continue;
		if (!span_eq(span_str(json_string_value(value)), span_str(header->value)))
			return -1;
		return !erase || json_object_del(step, name) == 0;
	}
	return 0;
}

/* Whether the route's only rule for the header sends its usual value. */
static bool route_sends_header(json_t *route, const struct forwarding_header *header, bool erase)
{
	int n = 0;

	JSON_EACH (section, json_object_get(route, "request_headers")) {
		const char *op;
		json_t *step;
		void *next;
		json_object_foreach_safe (section, next, op, step) {
			int found = step_sends_header(step, header, erase);
			n += found < 0 ? 2 : found;
			JSON_EACH (name, step)
				n += 2 * (strcasecmp(json_string_value(name), header->name) == 0);
			if (json_is_object(step) && !json_object_size(step))
				(void)json_object_del(section, op);
		}
	}
	return n == 1;
}

static bool all_routes_send_header(json_t *config, const struct forwarding_header *header,
				   bool erase)
{
	JSON_EACH (service, json_object_get(config, "services")) {
		JSON_EACH (route, json_object_get(service, "routes")) {
			if (json_object_get(route, "proxy") &&
			    !route_sends_header(route, header, erase))
				return false;
		}
	}
	return true;
}

/* Neither nginx nor HAProxy sends these headers unless a rule does. A trusted proxy's values would
 * take precedence over the edge's own, so the rules stay if there is one. */
static void use_forwarded_section(json_t *config)
{
	/* A header without a name is sent by no route, so this finds out whether any proxies. */
	static const struct forwarding_header none = { .name = "" };

	if (all_routes_send_header(config, &none, false))
		return;
	for (size_t i = 0; i < ARRAY_LEN(forwarding_headers); i++) {
		const struct forwarding_header *header = &forwarding_headers[i];
		bool is_sent = !tree_get(config, "forwarded.trusted") &&
			       all_routes_send_header(config, header, false) &&
			       all_routes_send_header(config, header, true);
		tree_set_text(config, header->key, is_sent ? header->on : header->off);
	}
	tree_set_text(config, "forwarded.via", "");
}

/* ---- settings that all routes share ---- */

static bool setting_concerns_route(const char *key, const json_t *route)
{
	if (strcmp(key, "request_headers") == 0 || strcmp(key, "timeouts") == 0)
		return json_object_get(route, "proxy") || json_object_get(route, key);
	if (strcmp(key, "error_pages") == 0 || strcmp(key, "max_body") == 0)
		return json_object_get(route, key) != NULL || json_object_get(route, "proxy") ||
		       json_object_get(route, "files");
	return true;
}

static void move_to_service(json_t *service, const char *key)
{
	json_t *routes = json_object_get(service, "routes"), *shared = NULL;

	JSON_EACH (route, routes) {
		json_t *value = json_object_get(route, key);
		if (!setting_concerns_route(key, route))
			continue;
		if (!value || (shared && !json_equal(shared, value)))
			return;
		shared = value;
	}
	if (json_is_array(shared) && json_object_get(service, key))
		(void)json_array_extend(json_object_get(service, key), shared);
	else
		tree_set(service, key, json_deep_copy(shared));
	JSON_EACH (route, routes)
		(void)json_object_del(route, key);
}

static void drop_inherited(const json_t *service, json_t *route, const char *key)
{
	if (json_equal(json_object_get(service, key), json_object_get(route, key)))
		(void)json_object_del(route, key);
}

/* Drops empty sections, and writes a list of one section as that section. */
static void shorten_header_rules(json_t *node, const char *key)
{
	json_t *sections = json_object_get(node, key);

	if (!json_is_array(sections))
		return;
	for (size_t i = json_array_size(sections); i-- > 0;) {
		if (!json_object_size(json_array_get(sections, i)))
			(void)json_array_remove(sections, i);
	}
	if (json_array_size(sections) == 1)
		tree_set(node, key, json_incref(json_array_get(sections, 0)));
	else if (!json_array_size(sections))
		(void)json_object_del(node, key);
}

/* ---- route order ---- */

static size_t count_conditions(json_t *route)
{
	const char *key;
	json_t *value;
	size_t n = 0;

	json_object_foreach (json_object_get(route, "match"), key, value)
		n += json_is_object(json_array_get(value, 0)) ? json_array_size(value) : 1;
	return n;
}

struct route_rank {
	int kind; /* exact, before_regex, regex, prefix */
	struct span path;
	size_t n_conditions;
};

static struct route_rank rank_of_route(json_t *route, bool is_before_regex)
{
	struct route_rank rank = { .kind = is_before_regex ? 1 : 3,
				   .path = span_str(tree_text(route, "path.prefix")),
				   .n_conditions = count_conditions(route) };

	if (tree_get(route, "path.regex"))
		rank.kind = 2;
	if (tree_get(route, "path.exact")) {
		rank.kind = 0;
		rank.path = span_str(tree_text(route, "path.exact"));
	}
	return rank;
}

/* Whether the edge's default order also prefers `a`, wherever both routes match. */
static bool ranks_before(const struct route_rank *a, const struct route_rank *b)
{
	bool overlaps = span_eq(a->path, b->path) || (b->kind && span_starts(a->path, b->path)) ||
			(a->kind && span_starts(b->path, a->path));

	if (!overlaps || a->kind != b->kind)
		return !overlaps || a->kind < b->kind;
	if (a->kind != 2 && a->path.len != b->path.len)
		return a->path.len > b->path.len;
	return a->n_conditions >= b->n_conditions;
}

static void choose_route_order(json_t *service)
{
	json_t *routes = json_object_get(service, "routes");
	struct route_rank ranks[MAX_COMPARED_ROUTES];
	size_t n = json_array_size(routes);
	bool regex_follows = false, is_same = n <= MAX_COMPARED_ROUTES;

	for (size_t i = n; is_same && i-- > 0;) {
		ranks[i] = rank_of_route(json_array_get(routes, i), regex_follows);
		regex_follows |= ranks[i].kind == 2;
		for (size_t k = i + 1; is_same && k < n; k++)
			is_same = ranks_before(&ranks[i], &ranks[k]);
	}
	if (!is_same)
		tree_set_text(service, "route_order", "file");
	for (size_t i = 0; is_same && i < n; i++) {
		if (ranks[i].kind == 1)
			tree_set_text(json_array_get(routes, i), "path.before_regex", "true");
	}
}

static void simplify_service(json_t *service, size_t n_http_listeners)
{
	static const char *const shared_keys[] = { "guards",          "max_body",
						   "timeouts",        "access_log",
						   "request_headers", "response_headers",
						   "error_pages" };

	if (json_array_size(json_object_get(service, "listeners")) == n_http_listeners)
		(void)json_object_del(service, "listeners");
	choose_route_order(service);
	for (size_t i = 0; i < ARRAY_LEN(shared_keys); i++)
		move_to_service(service, shared_keys[i]);
	JSON_EACH (route, json_object_get(service, "routes")) {
		drop_inherited(service, route, "max_body");
		shorten_header_rules(route, "request_headers");
		shorten_header_rules(route, "response_headers");
	}
	shorten_header_rules(service, "request_headers");
	shorten_header_rules(service, "response_headers");
}

/* An origin that has only an address is written as that address. */
static void shorten_origins(json_t *origins)
{
	JSON_EACH (origin, origins) {
		if (json_object_size(origin) != 1)
			return;
	}
	for (size_t i = 0; i < json_array_size(origins); i++)
		(void)json_array_set(origins, i, tree_get(json_array_get(origins, i), "address"));
}

/* ---- listeners ---- */

static size_t index_of_text(const json_t *list, const json_t *text)
{
	size_t i = 0;

	while (i < json_array_size(list) && !json_equal(json_array_get(list, i), text))
		i++;
	return i;
}

static bool are_twin_listeners(struct import *import, json_t *v4, json_t *v6)
{
	CLEANUP(json_drop) json_t *copy = json_copy(v6);

	tree_set(copy, "name", json_incref(tree_get(v4, "name")));
	tree_set(copy, "address", json_incref(tree_get(v4, "address")));
	JSON_EACH (service, tree_get(import->config, "services")) {
		const json_t *names = tree_get(service, "listeners");
		size_t n = json_array_size(names);
		if ((index_of_text(names, tree_get(v4, "name")) < n) !=
		    (index_of_text(names, tree_get(v6, "name")) < n))
			return false;
	}
	return strcmp(tree_flow(import, v4), tree_flow(import, copy)) == 0;
}

/* Writes 0.0.0.0:80 and [::]:80 as :80, if nothing else differs. */
static void merge_address_families(struct import *import, json_t *v4)
{
	json_t *listeners = tree_get(import->config, "listeners");
	struct span address = span_str(tree_text(v4, "address"));

	if (!span_starts(address, SPAN_LIT("0.0.0.0:")))
		return;
	const char *port = import_copy(import, span_from(address, strlen("0.0.0.0")));
	const char *twin = import_printf(import, "[::]%s", port);
	for (size_t i = 0; i < json_array_size(listeners) && import_step(import, 1); i++) {
		json_t *v6 = json_array_get(listeners, i);
		if (strcmp(tree_text(v6, "address"), twin) != 0 ||
		    !are_twin_listeners(import, v4, v6))
			continue;
		JSON_EACH (service, tree_get(import->config, "services")) {
			json_t *names = tree_get(service, "listeners");
			(void)json_array_remove(names, index_of_text(names, tree_get(v6, "name")));
		}
		tree_set_text(v4, "address", port);
		(void)json_array_remove(listeners, i);
		return;
	}
}

void import_simplify(struct import *import)
{
	json_t *config = import->config;
	size_t n_http_listeners = 0;
	CLEANUP(json_drop) json_t *listeners = json_copy(json_object_get(config, "listeners"));

	JSON_EACH (listener, listeners)
		merge_address_families(import, listener);
	JSON_EACH (listener, json_object_get(config, "listeners"))
		n_http_listeners += !json_object_get(listener, "tcp");
	JSON_EACH (pool, json_object_get(config, "pools"))
		shorten_origins(json_object_get(pool, "origins"));
	JSON_EACH (guard, json_object_get(config, "guards"))
		shorten_header_rules(json_object_get(guard, "forward_auth"), "request_headers");
	use_forwarded_section(config);
	JSON_EACH (service, json_object_get(config, "services"))
		simplify_service(service, n_http_listeners);
}
