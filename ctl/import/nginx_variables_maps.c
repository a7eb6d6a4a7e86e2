/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_variables_maps: translates text with nginx's variables into templates, and `map` and `geo`
 * blocks into `maps`.
 */
#include <ctype.h>

#include "ctl/import/nginx.h"

/* ---- templates ---- */

const char *nginx_join(struct nginx *nginx, const char *a, const char *b)
{
	return a[0] ? import_value_join(nginx->import, a, b) : b;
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
	return request->exact ? import_value_literal(nginx->import, request->exact)
			      : "$normalized_path";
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

/* A binding without a name hides the numbered groups before it. */
void nginx_unbind_groups(struct nginx *nginx, struct nginx_request *request)
{
	if (!request->bindings || request->bindings->name[0])
		nginx_bind(nginx, request, "", "");
}

static const char *bound_template(struct nginx *nginx, const struct nginx_request *request,
				  const char *name)
{
	for (const struct nginx_binding *binding = request->bindings;
	     binding && import_step(nginx->import, 1); binding = binding->previous) {
		if (binding->name[0] ? strcasecmp(binding->name, name) == 0
				     : isdigit((unsigned char)name[0]))
			return binding->template;
	}
	return NULL;
}

/* ---- maps ---- */

const char *nginx_lower_case(struct nginx *nginx, const char *text)
{
	char *lower = import_alloc(nginx->import, strlen(text) + 1);

	for (size_t i = 0; lower && text[i]; i++)
		lower[i] = (char)tolower((unsigned char)text[i]);
	return lower ? lower : "";
}

const char *nginx_add_map(struct nginx *nginx, const char *name, json_t *map)
{
	return import_printf(
		nginx->import, "$map_%s",
		import_config_add_named(nginx->import, "maps", nginx_lower_case(nginx, name), map));
}

const char *nginx_extract(struct nginx *nginx, const char *name, const char *from,
			  const char *regex)
{
	json_t *map = TREE_OF(TREE_SOURCE, "", "from", from);

	tree_set_entry(map, "regex", regex, "$1");
	return nginx_add_map(nginx, name, map);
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
	} else if (len) {
		tree_set_entry(map, has_hostnames && key[0] == '*' ? "wildcard" : "exact", key,
			       value);
	}
}

static bool add_map_entry(struct nginx *nginx, struct nginx_request request, json_t *map,
			  struct directive *entry, bool has_hostnames)
{
	const char *key = entry->name;
	bool is_geo = strcmp(entry->parent->name, "geo") == 0, is_regex = key[0] == '~';

	if (entry->n_args != 1 || entry->is_block || (is_geo && word_list_has("proxy delete", key)))
		return nginx_refuse(nginx, entry,
				    "expected a key and one value; remove this entry");
	if (is_regex)
		nginx_bind_own_groups(nginx, &request, key);
	const char *value = is_geo ? import_value_literal(nginx->import, entry->args[0])
				   : nginx_template(nginx, &request, entry, entry->args[0]);
	bool ignores_case =
		is_regex && (key[1] == '*' || strstr(tree_text(map, "from"), &NGINX_SERIAL[1]));
	key = ignores_case ? nginx_join(nginx, "(?i)", key + 1 + (key[1] == '*'))
			   : key + (is_regex || key[0] == '\\');
	key = nginx_compared_text(nginx, &request, entry,
				  (struct nginx_condition){ .subject = tree_text(map, "from"),
							    .op = is_regex ? "regex" : "value",
							    .text = key });
	if (!key || !value)
		return false;
	if (strcmp(entry->name, "default") == 0)
		tree_set_text(map, "default", value[0] ? value : NULL);
	else if (is_geo)
		tree_set_entry(map, "networks", import_value_network(nginx->import, key), value);
	else if (!key[0] && !is_regex)
		tree_set_text(map, "empty", value);
	else if (!is_regex)
		add_map_name(nginx, map, nginx_lower_case(nginx, key), value, has_hostnames);
	else if (!json_object_get(tree_get(map, "regex"), key))
		tree_set_entry(map, "regex", key, value);
	return true;
}

/* For an empty text, nginx skips the regular expressions, and the edge has no exact entry. */
static void add_empty_map_entry(struct nginx *nginx, struct directive *block, json_t *map)
{
	CLEANUP(json_drop) json_t *others = json_incref(tree_get(map, "regex"));
	const char *key = tree_get(map, "empty") ? "empty" : NULL, *regex;
	json_t *value;

	json_object_foreach (others, regex, value) {
		const struct nginx_condition matches = { .subject = "",
							 .op = "regex",
							 .text = regex };
		if (!key && nginx_assume(nginx, &(struct nginx_request){ 0 }, block, matches))
			key = "default";
	}
	if (key)
		(void)json_object_update_missing(
			tree_set(map, "regex", TREE_OF("^$", tree_text(map, key))), others);
	(void)json_object_del(map, "empty");
}

static const char *translate_map_block(struct nginx *nginx, const struct nginx_request *request,
				       struct directive *block, const char *name, const char *from)
{
	CLEANUP(json_drop) json_t *map = import_config_node(nginx->import, block);
	bool ok = !nginx_of(block)->lost_access, has_hostnames = false;

	tree_set_text(map, "from", from);
	for (struct directive *entry = block->children; entry && import_step(nginx->import, 1);
	     entry = entry->next) {
		if (!entry->n_args && word_list_has("hostnames volatile", entry->name))
			has_hostnames |= entry->name[0] == 'h';
		else
			ok &= add_map_entry(nginx, *request, map, entry, has_hostnames);
	}
	/* The source is a variable that this route has not set. */
	if (ok && !from[0])
		return import_copy(
			nginx->import,
			span_str(tree_text(map, tree_get(map, "empty") ? "empty" : "default")));
	add_empty_map_entry(nginx, block, map);
	return ok ? nginx_add_map(nginx, name, TAKE(map)) : NULL;
}

/* If one of the map's values may differ between routes, the result is reused only in the same
 * state. */
static const char *cached_map(struct nginx *nginx, const struct nginx_request *request,
			      struct directive *block, const char *name)
{
	const char *from = block->n_args == 2
				   ? nginx_template(nginx, request, block, block->args[0])
				   : "$client_address";

	if (!from)
		return NULL;
	if (request->is_fallback && !request->is_early && strstr(block->args[0], "$uri"))
		NGINX_WARN(nginx, block,
			   "for the fallback file of try_files, the edge looks up the client's "
			   "path instead of the file's");
	const char *shared = import_printf(nginx->import, "%s %s", name, from);
	const char *scoped = import_printf(
		nginx->import, "%s %p %p %p %p %p %d %d", shared, (const void *)request->uri,
		(const void *)request->query, (const void *)request->bindings,
		(void *)request->auth_scope, (void *)nginx_enclosing(request->scope, "server"),
		request->is_early, !request->routes);
	const json_t *known = json_object_get(nginx->maps, shared);
	if (known || (known = json_object_get(nginx->maps, scoped)))
		return json_string_value(known);
	size_t n_reads = nginx->n_scoped_reads;
	const char *template = translate_map_block(nginx, request, block, name, from);
	(void)json_object_set_new_nocheck(nginx->maps,
					  nginx->n_scoped_reads == n_reads ? shared : scoped,
					  template ? json_string_nocheck(template) : json_false());
	return template;
}

/* A map is translated where it is used, so it follows the maps that it uses, and it sees the
 * results of `set` and `rewrite`. */
static const char *map_template(struct nginx *nginx, struct nginx_request request,
				struct directive *user, struct directive *block, const char *name)
{
	const char *template = NULL;

	name = nginx_lower_case(nginx, name);
	request.exact = request.unknown_variable = NULL;
	request.is_query = false;
	if (!json_object_get(nginx->maps, name) && nginx->n_open_maps < IMPORT_MAX_DEPTH) {
		(void)json_object_set_new(nginx->maps, name, json_null());
		nginx->n_open_maps++;
		template = cached_map(nginx, &request, block, name);
		nginx->n_open_maps--;
		(void)json_object_del(nginx->maps, name);
	}
	if (template)
		return template;
	return nginx_refuse(nginx, user,
			    "the map $%s has an error or depends on itself; fix it first", name);
}

bool nginx_map_is_volatile(struct nginx *nginx, const struct directive *map)
{
	const struct directive *entry = map->children;

	while (entry && import_step(nginx->import, 1) &&
	       (entry->n_args || strcmp(entry->name, "volatile") != 0))
		entry = entry->next;
	return entry != NULL;
}

void nginx_bind_maps(struct nginx *nginx, struct nginx_request *request,
		     struct directive *directive, const char *text)
{
	for (const char *name; (name = nginx_next_variable(nginx, &text));) {
		const char *variable = import_printf(nginx->import, "$%s", name);
		struct directive *map = nginx_definition(nginx, directive, "map", variable);
		const char *template = map && !nginx_map_is_volatile(nginx, map)
					       ? nginx_template(nginx, request, directive, variable)
					       : NULL;
		if (template)
			nginx_bind(nginx, request, name, template);
	}
}

const char *nginx_query_text(struct nginx *nginx, const char *query)
{
	struct span text = span_str(query);

	if (!span_ends(text, SPAN_LIT("&$query")))
		return query;
	json_t *map = TREE_OF(TREE_SOURCE, "", "from", "$is_args", "exact.?", "&");
	return import_printf(nginx->import, "%.*s%s$query", (int)(text.len - strlen("&$query")),
			     query, nginx_add_map(nginx, "ampersand", map));
}

/* A group of the regular expressions in server_name, or NULL. */
static const char *host_group(struct nginx *nginx, struct directive *server, const char *name)
{
	bool is_number = isdigit((unsigned char)name[0]), is_found = false;
	const char *opening = is_number ? "(" : import_printf(nginx->import, "<%s>", name);
	const char *value = import_printf(nginx->import, "$%s", name);
	CLEANUP(json_drop) json_t *map = TREE_OF(TREE_SOURCE, "", "from", "$host");

	NGINX_EACH (names, nginx_own(server, "server_name")) {
		for (const char **host = names->args; *host && import_step(nginx->import, 1);
		     host++) {
			bool has_group = strstr(*host, opening) != NULL;
			if (**host == '~')
				tree_set_entry(map, "regex", *host + 1, has_group ? value : "");
			else
				add_map_name(nginx, map, nginx_lower_case(nginx, *host), "", true);
			is_found |= has_group;
		}
	}
	return is_found ? nginx_add_map(nginx, nginx_join(nginx, is_number ? "host_" : "", name),
					TAKE(map))
			: NULL;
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

/* The edge refuses a bare $query_string, which means the whole query in nginx. */
static const char *parameter_template(struct nginx *nginx, const char *parameter)
{
	return strcmp(parameter, "string") == 0
		       ? "${query_string}"
		       : import_printf(nginx->import, "$query_%s", parameter);
}

/* $args, $is_args and $arg_NAME, which follow rewrites; NULL for other names. */
static const char *query_variable(struct nginx *nginx, const char *query, const char *name)
{
	bool is_clients = !query || strcmp(query, "$query") == 0;

	if (word_list_has("args query_string", name))
		return is_clients ? "$query" : nginx_query_text(nginx, query);
	if (strcmp(name, "is_args") != 0 && strncmp(name, "arg_", strlen("arg_")) != 0)
		return NULL;
	if (is_clients)
		return name[0] == 'i' ? "$is_args"
				      : parameter_template(nginx, name + strlen("arg_"));
	if (!query[0])
		return "";
	if (name[0] == 'a')
		return nginx_extract(nginx, name, query,
				     import_printf(nginx->import, "(?i)(?:^|&)%s=([^&]*)",
						   name + strlen("arg_")));
	if (query[0] != '$')
		return "?";
	json_t *map = TREE_OF(TREE_SOURCE, "", "from", query, "regex.^$", "", "default", "?");
	return nginx_add_map(nginx, name, map);
}

/* Variables whose value follows from the configuration, or from earlier rewrites. */
static const char *scoped_variable(struct nginx *nginx, const struct nginx_request *request,
				   const char *name)
{
	struct directive *server = nginx_enclosing(request->scope, "server");
	const char *template = query_variable(nginx, request->query, nginx_lower_case(nginx, name));

	if (template)
		return template;
	if (word_list_has("uri document_uri", name))
		return nginx_uri(nginx, request);
	if (strcasecmp(name, "server_name") == 0 && server) {
		const char *host = nginx_value(server, "server_name", "");
		return import_value_literal(nginx->import,
					    nginx_lower_case(nginx, host + (host[0] == '.')));
	}
	return NULL;
}

/* Whether the variable reads a header of the origin that the edge has removed by then. */
static bool reads_hidden_header(struct nginx *nginx, const struct nginx_request *request,
				const char *variable)
{
	size_t len = strlen(NGINX_AUTH_HEADER);

	if (!request->routes || request->is_early || strncmp(variable, NGINX_AUTH_HEADER, len) != 0)
		return false;
	if (strcasecmp(variable + len, "server") == 0 ||
	    strncasecmp(variable + len, "x_accel_", strlen("x_accel_")) == 0)
		return !nginx_find(request->scope, "proxy_pass_header");
	NGINX_EACH (hide, nginx_find_for_pass(nginx, request->scope, "hide_header")) {
		if (strcasecmp(hide->args[0], nginx_header_name(nginx, variable + len)) == 0)
			return true;
	}
	return false;
}

/* nginx_access_limits.c makes a claim of each header that auth_request_set reads. */
static const char *auth_variable(struct nginx *nginx, const struct nginx_request *request,
				 const char *variable)
{
	struct nginx_request before = *request;

	before.auth_scope = NULL;
	NGINX_EACH (set, nginx_find(request->auth_scope, "auth_request_set")) {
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

	if (template || (template = bound_template(nginx, request, name))) {
		/* A map entry's own group is the same on every route. */
		nginx->n_scoped_reads += strcmp(template, variable) != 0;
		return request->is_query && isdigit((unsigned char)name[0])
			       ? nginx_escaped_group(nginx, template)
			       : template;
	}
	if (reads_hidden_header(nginx, request, variable))
		return nginx_refuse(nginx, user,
				    "%s would be empty, because the edge hides that header first; "
				    "stop hiding it",
				    variable);
	struct directive *block = nginx_definition(nginx, user, "map", variable);
	block = block ? block : nginx_definition(nginx, user, "geo", variable);
	if (!block && nginx_listed_variable(nginx, request, user, name, &template))
		return template;
	nginx->n_scoped_reads++;
	if (block)
		return map_template(nginx, *request, user, block, name);
	if ((template = scoped_variable(nginx, request, name)) ||
	    (template = host_group(nginx, nginx_enclosing(request->scope, "server"), name)))
		return template;
	if (isdigit((unsigned char)name[0]))
		return "";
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
