/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_variables: translates text with nginx's variables into templates, and `map` and `geo`
 * blocks into `maps`.
 */
#include <ctype.h>

#include "ctl/import/nginx.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

/* clang-format off */
static const struct nginx_variable {
	const char *names; /* a final `_` makes a family, whose suffix follows the template */
	const char *template;
} nginx_variables[] = {
	{ "remote_addr binary_remote_addr proxy_protocol_addr proxy_add_x_forwarded_for", "$client_address" },
	{ "realip_remote_addr", "$peer_address" },
	{ "remote_port", "$client_port" },
	{ "remote_user", "$user" },
	{ "server_addr", "$server_ip" },
	{ "server_port", "$server_port" },
	{ "server_protocol", "$version" },
	{ "scheme", "$scheme" },
	{ "host", "$host" },
	{ "http_host", "$authority" },
	{ "hostname", "$node" },
	{ "request", "$method $target $version" },
	{ "request_method", "$method" },
	{ "request_uri", "$target" },
	{ "request_id", "$request_id" },
	{ "request_time", "$duration_s" },
	{ "request_length", "$request_body_bytes" },
	{ "content_type", "$header_content_type" },
	{ "content_length", "$header_content_length" },
	{ "status upstream_status", "$status" },
	{ "body_bytes_sent bytes_sent upstream_response_length", "$response_body_bytes" },
	{ "time_local", "$time_log" },
	{ "time_iso8601", "$time" },
	{ "msec", "$time_unix" },
	{ "upstream_addr", "$origin" },
	{ "upstream_header_time", "$first_byte_s" },
	{ "upstream_response_time", "$duration_s" },
	{ "ssl_protocol", "$tls_version" },
	{ "ssl_cipher", "$tls_cipher" },
	{ "ssl_server_name", "$tls_server_name" },
	{ "ssl_client_s_dn", "$tls_client_subject" },
	{ "ssl_client_i_dn", "$tls_client_issuer" },
	{ "ssl_client_serial", "$tls_client_serial" },
	{ "ssl_early_data http3", "" },
	{ "http_", "$header_" },
	{ "cookie_", "$cookie_" },
	{ "arg_", "$query_" },
	{ "sent_http_", "$response_header_" },
	{ "upstream_http_", "$response_header_" },
};

/* Variables whose values the edge spells differently. Each becomes a map. */
static const struct respelled_variable {
	const char *name, *from;
	const char *const pairs[16];
} respelled_variables[] = {
	{ "https", "$scheme", { "https", "on" } },
	{ "ssl_client_verify", "$tls_client_verify", { "success", "SUCCESS", "none", "NONE" } },
	{ "upstream_cache_status", "$cache_status", { "hit", "HIT", "miss", "MISS", "stale", "STALE", "revalidated", "REVALIDATED", "collapsed", "HIT", "pass", "MISS", "bypass", "BYPASS" } },
};
/* clang-format on */

/* ---- templates ---- */

const char *nginx_join(struct nginx *nginx, const char *a, const char *b)
{
	size_t name = strlen(a), n_dollars = 0;

	while (name && strchr(NAME_CHARACTERS, a[name - 1]))
		name--;
	while (n_dollars < name && a[name - n_dollars - 1] == '$')
		n_dollars++;
	if (n_dollars % 2 && strspn(b, NAME_CHARACTERS))
		return import_printf(nginx->import, "%.*s{%s}%s", (int)name, a, a + name, b);
	return a[0] ? import_printf(nginx->import, "%s%s", a, b) : b;
}

const char *nginx_literal_start(struct nginx *nginx, const char *template, const char **ret_rest)
{
	char *text = import_alloc(nginx->import, strlen(template) + 1), *out = text;

	for (; out && *template && (template[0] != '$' || template[1] == '$'); template ++) {
		template += *template == '$';
		*out++ = *template;
	}
	*ret_rest = template;
	return text ? text : "";
}

const char *nginx_uri(struct nginx *nginx, const struct nginx_request *request)
{
	if (request->uri)
		return request->uri;
	return request->exact ? import_literal(nginx->import, request->exact) : "$normalized_path";
}

void nginx_bind(struct nginx *nginx, struct nginx_request *request, const char *name,
		const char *template)
{
	struct nginx_binding *binding = import_alloc(nginx->import, sizeof(*binding));

	if (!binding)
		return;
	*binding = (struct nginx_binding){ name, template, request->bindings };
	request->bindings = binding;
}

/* ---- maps ---- */

const char *nginx_lower_case(struct nginx *nginx, const char *text)
{
	char *lower = import_alloc(nginx->import, strlen(text) + 1);

	for (size_t i = 0; lower && text[i]; i++)
		lower[i] = (char)tolower((unsigned char)text[i]);
	return lower ? lower : "";
}

static const char *add_edge_map(struct nginx *nginx, const char *name, json_t *map)
{
	return import_printf(
		nginx->import, "$map_%s",
		import_add_named(nginx->import, "maps", nginx_lower_case(nginx, name), map));
}

void nginx_bind_own_groups(struct nginx *nginx, struct nginx_request *request, const char *regex)
{
	for (unsigned i = 1; i <= 9; i++)
		nginx_bind(nginx, request, import_printf(nginx->import, "%u", i),
			   import_printf(nginx->import, "$%u", i));
	for (const char *at = regex; (at = strpbrk(at, "<'")); at++) {
		const char *name = import_copy(nginx->import,
					       span_of(at + 1, strspn(at + 1, NAME_CHARACTERS)));
		nginx_bind(nginx, request, name, import_printf(nginx->import, "$%s", name));
	}
}

static void add_map_name(struct nginx *nginx, json_t *map, const char *key, const char *value,
			 bool has_hostnames)
{
	size_t len = strlen(key);

	if (strpbrk(key, "abcdefghijklmnopqrstuvwxyz") &&
	    strcmp(tree_text(map, "from"), "$host") != 0)
		tree_set_text(map, "ignore_case", "true");
	if (has_hostnames && len > 2 && strcmp(key + len - 2, ".*") == 0) {
		tree_set_entry(map, "prefix", import_copy(nginx->import, span_of(key, len - 1)),
			       value);
	} else if (has_hostnames && key[0] == '.') {
		tree_set_entry(map, "exact", key + 1, value);
		tree_set_entry(map, "wildcard", import_printf(nginx->import, "*%s", key), value);
	} else if (!len) {
		tree_set_entry(map, "regex", "^$", value);
	} else {
		tree_set_entry(map, has_hostnames && key[0] == '*' ? "wildcard" : "exact", key,
			       value);
	}
}

static bool add_map_entry(struct nginx *nginx, json_t *map, struct directive *entry,
			  bool has_hostnames)
{
	struct nginx_request request = { .scope = entry->parent };
	const char *key = entry->name;
	bool is_geo = strcmp(entry->parent->name, "geo") == 0;

	if (entry->n_args != 1 || entry->is_block || (is_geo && word_list_has("proxy delete", key)))
		return nginx_refuse(nginx, entry,
				    "expected a key and one value; remove this entry");
	if (key[0] == '~')
		nginx_bind_own_groups(nginx, &request, key);
	const char *value = is_geo ? import_literal(nginx->import, entry->args[0])
				   : nginx_template(nginx, &request, entry, entry->args[0]);
	if (strcmp(key, "default") == 0)
		tree_set_text(map, "default", value && value[0] ? value : NULL);
	else if (is_geo)
		tree_set_entry(map, "networks", import_network(nginx->import, key), value);
	else if (key[0] == '~')
		tree_set_entry(map, "regex",
			       key[1] == '*' ? import_printf(nginx->import, "(?i)%s", key + 2)
					     : key + 1,
			       value);
	else
		add_map_name(nginx, map, nginx_lower_case(nginx, key + (key[0] == '\\')), value,
			     has_hostnames);
	return value != NULL;
}

static const char *translate_map_block(struct nginx *nginx, struct directive *block,
				       const char *name)
{
	const struct nginx_request request = { .scope = block };
	CLEANUP(json_drop) json_t *map = import_node(nginx->import, block);
	const char *from = block->n_args == 2
				   ? nginx_template(nginx, &request, block, block->args[0])
				   : "$client_address";
	bool ok = from && !nginx_of(block)->lost_access, has_hostnames = false;

	tree_set_text(map, "from", from);
	for (struct directive *entry = block->children; entry && import_step(nginx->import, 1);
	     entry = entry->next) {
		if (!entry->n_args && word_list_has("hostnames volatile", entry->name))
			has_hostnames |= entry->name[0] == 'h';
		else
			ok &= add_map_entry(nginx, map, entry, has_hostnames);
	}
	return ok ? add_edge_map(nginx, name, TAKE(map)) : NULL;
}

/* A map is translated at its first use, so it follows the maps that it uses. */
static const char *map_template(struct nginx *nginx, struct directive *user,
				struct directive *block, const char *name)
{
	name = nginx_lower_case(nginx, name);
	if (!json_object_get(nginx->maps, name) && nginx->n_open_maps < IMPORT_MAX_DEPTH) {
		(void)json_object_set_new(nginx->maps, name, json_null());
		nginx->n_open_maps++;
		tree_set_text(nginx->maps, name, translate_map_block(nginx, block, name));
		nginx->n_open_maps--;
	}
	const char *template = json_string_value(json_object_get(nginx->maps, name));
	if (template)
		return template;
	return nginx_refuse(nginx, user,
			    "the map $%s has an error or depends on itself; fix it first", name);
}

void nginx_bind_host_groups(struct nginx *nginx, struct nginx_request *request)
{
	NGINX_EACH(names, nginx_own(request->scope, "server_name"))
	{
		for (const char **host = names->args; *host; host++) {
			for (const char *at = *host; **host == '~' && (at = strchr(at, '<'));
			     at++) {
				const char *name = import_copy(
					nginx->import,
					span_of(at + 1, strspn(at + 1, NAME_CHARACTERS)));
				json_t *map = import_node(nginx->import, names);
				tree_set_text(map, "from", "$host");
				tree_set_entry(map, "regex", *host + 1,
					       import_printf(nginx->import, "$%s", name));
				nginx_bind(nginx, request, name, add_edge_map(nginx, name, map));
			}
		}
	}
}

/* ---- variables ---- */

const char *nginx_header_name(struct nginx *nginx, const char *variable)
{
	char *name = import_alloc(nginx->import, strlen(variable) + 1);

	for (size_t i = 0; name && variable[i]; i++) {
		bool starts_word = !i || variable[i - 1] == '_';
		name[i] = (char)(variable[i] == '_' ? '-'
				 : starts_word      ? toupper((unsigned char)variable[i])
						    : variable[i]);
	}
	return name ? name : "";
}

const char *nginx_next_variable(struct nginx *nginx, const char **text)
{
	const char *name = strchr(*text, '$');

	if (!name)
		return NULL;
	name += 1 + (name[1] == '{');
	*text = name + strspn(name, NAME_CHARACTERS);
	return import_copy(nginx->import, span_of(name, (size_t)(*text - name)));
}

static const char *bound_template(struct nginx *nginx, const struct nginx_request *request,
				  const char *name)
{
	const struct nginx_binding *binding = request->bindings;

	while (binding && import_step(nginx->import, 1) && strcasecmp(binding->name, name) != 0)
		binding = binding->previous;
	return binding ? binding->template : NULL;
}

struct directive *nginx_first_map(struct nginx *nginx, const struct nginx_request *request,
				  struct directive *directive, const char **ret_variable)
{
	const char *text = directive->args[0], *name;
	struct directive *map = NULL;

	while (!map && (name = nginx_next_variable(nginx, &text))) {
		*ret_variable = import_printf(nginx->import, "$%s", name);
		if (!bound_template(nginx, request, name))
			map = nginx_definition(nginx, directive, "map", *ret_variable);
	}
	return map;
}

static const char *listed_variable(struct nginx *nginx, const char *name)
{
	for (size_t i = 0; i < ARRAY_LEN(nginx_variables); i++) {
		const struct nginx_variable *known = &nginx_variables[i];
		size_t len = strlen(known->names);
		if (known->names[len - 1] != '_' && word_list_has(known->names, name))
			return known->template;
		if (known->names[len - 1] == '_' && strncasecmp(name, known->names, len) == 0)
			return import_printf(nginx->import, "%s%s", known->template,
					     nginx_lower_case(nginx, name + len));
	}
	for (size_t i = 0; i < ARRAY_LEN(respelled_variables); i++) {
		const struct respelled_variable *known = &respelled_variables[i];
		if (strcasecmp(known->name, name) == 0) {
			json_t *map = TREE_OF(TREE_SOURCE, "", "from", known->from);
			tree_set(map, "exact", tree_of(known->pairs));
			return add_edge_map(nginx, name, map);
		}
	}
	return NULL;
}

/* Variables whose value follows from the configuration, or from earlier rewrites. */
static const char *scoped_variable(struct nginx *nginx, const struct nginx_request *request,
				   const char *name)
{
	struct directive *server = nginx_enclosing(request->scope, "server");

	if (word_list_has("uri document_uri", name))
		return nginx_uri(nginx, request);
	if (word_list_has("args query_string", name))
		return request->query ? request->query : "$query";
	if (strcasecmp(name, "is_args") == 0)
		return !request->query ? "$is_args" : request->query[0] ? "?" : "";
	if (strcasecmp(name, "server_name") == 0 && server) {
		const char *host = nginx_value(server, "server_name", "");
		return import_literal(nginx->import,
				      nginx_lower_case(nginx, host + (host[0] == '.')));
	}
	return isdigit((unsigned char)name[0]) ? "" : NULL;
}

/* nginx_access.c makes a claim of each header that auth_request_set reads. */
static const char *auth_variable(struct nginx *nginx, const struct nginx_request *request,
				 const char *variable)
{
	struct nginx_request before = *request;

	before.auth_scope = NULL;
	NGINX_EACH(set, nginx_find(request->auth_scope, "auth_request_set"))
	{
		if (set->n_args != 2 || strcasecmp(set->args[0], variable) != 0)
			continue;
		if (strncmp(set->args[1], NGINX_AUTH_HEADER, strlen(NGINX_AUTH_HEADER)) == 0)
			return import_printf(
				nginx->import, "$claim_%s",
				nginx_lower_case(nginx, set->args[1] + strlen(NGINX_AUTH_HEADER)));
		const char *template = nginx_template(nginx, &before, set, set->args[1]);
		nginx->lost_access |= !template;
		return template ? template : "";
	}
	return NULL;
}

static const char *variable_template(struct nginx *nginx, const struct nginx_request *request,
				     struct directive *user, const char *name)
{
	const char *variable = import_printf(nginx->import, "$%s", name);
	const char *template = auth_variable(nginx, request, variable);

	if (template || (template = bound_template(nginx, request, name)))
		return template;
	struct directive *block = nginx_definition(nginx, user, "map", variable);
	if (block || (block = nginx_definition(nginx, user, "geo", variable)))
		return map_template(nginx, user, block, name);
	if ((template = scoped_variable(nginx, request, name)) ||
	    (template = listed_variable(nginx, name))) {
		nginx->needs_request_id |= strcmp(template, "$request_id") == 0;
		return template;
	}
	/* On a route, it is known that nothing has set the variable. */
	if (request->routes && (nginx_definition(nginx, user, "set", variable) ||
				nginx_definition(nginx, user, "auth_request_set", variable)))
		return "";
	if (request->unknown_variable) {
		NGINX_WARN(nginx, user, "%s has no equivalent, and is logged as \"%s\"", variable,
			   request->unknown_variable);
		return request->unknown_variable;
	}
	return nginx_refuse(nginx, user,
			    "%s has no equivalent here; see Variables in docs/reference/edge.md",
			    variable);
}

const char *nginx_template(struct nginx *nginx, const struct nginx_request *request,
			   struct directive *directive, const char *text)
{
	const char *template = text ? "" : NULL;

	while (template && *text && !nginx->import->exhausted) {
		size_t len = strcspn(text, "$");
		if (len) {
			template = nginx_join(nginx, template,
					      import_copy(nginx->import, span_of(text, len)));
			text += len;
			continue;
		}
		bool is_braced = text[1] == '{';
		text += 1 + is_braced;
		len = isdigit((unsigned char)*text) ? 1 : strspn(text, NAME_CHARACTERS);
		if (!len || (is_braced && text[len] != '}'))
			return nginx_refuse(nginx, directive,
					    "expected a variable's name after \"$\"");
		const char *value = variable_template(
			nginx, request, directive, import_copy(nginx->import, span_of(text, len)));
		template = value ? nginx_join(nginx, template, value) : NULL;
		text += len + is_braced;
	}
	return template;
}

const char *nginx_constant(struct nginx *nginx, const struct nginx_request *request,
			   struct directive *directive, const char *text)
{
	const char *template = nginx_template(nginx, request, directive, text), *rest = "";
	const char *constant = template ? nginx_literal_start(nginx, template, &rest) : NULL;

	if (!rest[0])
		return constant;
	return nginx_refuse(nginx, directive,
			    "\"%s\" depends on the request; write one location or server for each "
			    "value",
			    text);
}
