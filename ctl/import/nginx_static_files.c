/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_static_files: static files, and try_files with its fallback.
 */
#include "core/base/small_file.h"
#include "ctl/import/nginx.h"
#include "ctl/lib/command.h"

/* ---- content types ---- */

static const char *type_of_extension(struct nginx *nginx, struct directive *scope, const char *path)
{
	const char *dot = strrchr(path, '.');

	NGINX_EACH (types, dot ? nginx_find(scope, "types") : NULL) {
		for (struct directive *entry = types->children;
		     entry && import_step(nginx->import, 1 + entry->n_args); entry = entry->next) {
			if (nginx_option(entry, dot + 1))
				return entry->name;
		}
	}
	return dot && strcmp(dot, ".html") == 0 ? "text/html" : NULL;
}

const char *nginx_content_type(struct nginx *nginx, const struct nginx_request *request)
{
	const char *path = request->uri     ? request->uri
			   : request->exact ? request->exact
					    : request->prefix;
	const char *type = type_of_extension(nginx, request->scope, path);
	const char *charset = nginx_value(request->scope, "charset", "off");

	type = type ? type : nginx_value(request->scope, "default_type", "text/plain");
	if (strcmp(charset, "off") == 0 ||
	    !word_list_has(
		    "text/html text/xml text/plain application/javascript application/rss+xml",
		    type))
		return type;
	return import_printf(nginx->import, "%s; charset=%s", type, charset);
}

static void add_file_types(struct nginx *nginx, struct directive *scope, json_t *route)
{
	struct directive *first = nginx_find(scope, "types");
	bool is_table_unknown = nginx->is_fragment || nginx_of(nginx->root)->lacks_types;

	NGINX_EACH (types, first) {
		const char *path = nginx_of(types)->path;
		if (span_ends(span_str(path), SPAN_LIT("mime.types"))) {
			tree_set_text(route, "files.types_file", path);
			continue;
		}
		for (struct directive *entry = types->children; entry; entry = entry->next) {
			for (size_t i = 0; i < entry->n_args && import_step(nginx->import, 1); i++)
				tree_set_entry(route, "files.types", entry->args[i], entry->name);
		}
	}
	if (!first && !is_table_unknown) {
		NGINX_WARN(nginx, nginx_enclosing(scope, "server"),
			   "without mime.types, only .html, .gif and .jpg files have a type; "
			   "to serve others with theirs, remove `builtin_types` from the result");
		tree_set(route, "files.types",
			 TREE_OF("html", "text/html", "gif", "image/gif", "jpg", "image/jpeg"));
	}
	if ((!is_table_unknown || (first && nginx_enclosing(first, "server"))) &&
	    !tree_get(route, "files.types_file"))
		tree_set_text(route, "files.builtin_types", "false");
	nginx_apply(nginx, scope, NGINX_TO_FILES, route);
	if (!nginx->is_fragment && !tree_get(route, "files.default_type"))
		tree_set_text(route, "files.default_type", "text/plain");
	if (strcmp(tree_text(route, "files.default_type"), "application/octet-stream") == 0)
		(void)json_object_del(tree_get(route, "files"), "default_type");
	if (strcmp(tree_text(route, "files.charset"), "off") == 0)
		(void)json_object_del(tree_get(route, "files"), "charset");
}

/* ---- the document root ---- */

static struct directive *find_root_or_alias(struct directive *scope)
{
	while (scope && !nginx_peek(scope, "root") && !nginx_peek(scope, "alias"))
		scope = scope->parent;
	return nginx_peek(scope, "alias") ? nginx_own(scope, "alias") : nginx_own(scope, "root");
}

/* Makes the directory of the path's fixed start the root, and the rest the URI. */
static void split_file_path(struct nginx *nginx, struct nginx_request *request,
			    const char *template, json_t *files)
{
	const char *rest, *start = import_absolute_path(
				  nginx->import, nginx_literal_start(nginx, template, &rest));
	const char *slash = strrchr(start, '/'), *name = slash ? slash + 1 : start;

	tree_set_text(files, "files.root",
		      import_copy(nginx->import, span_of(start, (size_t)MAX(name - start - 1, 1))));
	request->uri = nginx_join(
		nginx,
		import_printf(nginx->import, "/%s", import_value_literal(nginx->import, name)),
		rest);
}

/* Whether `alias` puts a directory in place of the prefix. Otherwise it names a file, or the start
 * of a name. */
static bool is_alias_directory(const struct import *import, const char *prefix, const char *alias)
{
	if (span_ends(span_str(alias), SPAN_LIT("/")))
		return true;
	return !span_ends(span_str(prefix), SPAN_LIT("/")) && !strchr(basename(alias), '.') &&
	       !(import->directory && small_file_check_regular(alias) == 0);
}

static bool add_alias_root(struct nginx *nginx, struct nginx_request *request,
			   struct directive *alias, const char *template, json_t *files)
{
	const char *path = nginx_location_path(alias->parent), *rest;
	const char *root =
		import_absolute_path(nginx->import, nginx_literal_start(nginx, template, &rest));

	if (path && !rest[0] && !request->uri && !request->exact &&
	    strcmp(request->prefix, path) == 0 && is_alias_directory(nginx->import, path, root)) {
		tree_set_text(files, "files.root", root);
		tree_set_text(files, "files.strip_prefix", path[1] ? "true" : NULL);
		return true;
	}
	rest = path ? nginx_after_location(nginx, request, alias) : "";
	if (rest)
		split_file_path(nginx, request, nginx_join(nginx, template, rest), files);
	return rest != NULL;
}

static bool add_document_root(struct nginx *nginx, struct nginx_request *request,
			      struct directive *root, json_t *files)
{
	const char *template = nginx_template(nginx, request, root, root->args[0]), *rest;

	if (!template)
		return false;
	if (strcmp(root->name, "alias") == 0)
		return add_alias_root(nginx, request, root, template, files);
	const char *directory = nginx_literal_start(nginx, template, &rest);
	if (rest[0])
		split_file_path(nginx, request,
				nginx_join(nginx, template, nginx_uri(nginx, request)), files);
	else
		tree_set_text(files, "files.root", import_absolute_path(nginx->import, directory));
	return true;
}

/* ---- index files ---- */

static bool has_other_regex_location(struct nginx *nginx, struct directive *block,
				     const struct directive *own)
{
	for (struct nginx_directive *item = nginx_peek(block, "location");
	     item && import_step(nginx->import, 1); item = item->same) {
		if ((item->base.args[0][0] == '~' && &item->base != own) ||
		    has_other_regex_location(nginx, &item->base, own))
			return true;
	}
	return false;
}

/* Whether a directive of that name in the block has the current URI among its arguments. */
static bool block_reads_uri(struct nginx *nginx, struct directive *block, const char *name)
{
	for (struct nginx_directive *item = nginx_peek(block, name);
	     item && import_step(nginx->import, 1); item = item->same) {
		if (strcmp(name, "map") == 0 && !nginx_map_is_volatile(nginx, &item->base))
			continue; /* it keeps its first value */
		for (size_t i = 0; i < item->base.n_args; i++) {
			const char *text = item->base.args[i];
			for (const char *used; (used = nginx_next_variable(nginx, &text));) {
				if (word_list_has("uri document_uri",
						  nginx_lower_case(nginx, used)))
					return true;
			}
		}
	}
	return false;
}

/* nginx runs `if` and `rewrite` again for the index file, perhaps with another result. */
static bool script_tests_uri(struct nginx *nginx, const struct nginx_request *request)
{
	bool has_if = false, reads_uri = false;

	for (struct directive *block = request->scope; block; block = block->parent) {
		if (!request->uri && nginx_peek(block, "rewrite"))
			return true;
		has_if |= nginx_peek(block, "if") != NULL;
		reads_uri |= block_reads_uri(nginx, block, "if") ||
			     block_reads_uri(nginx, block, "set") ||
			     block_reads_uri(nginx, block, "map");
	}
	return has_if && reads_uri;
}

/* The last route for a client's request for `path`. The caller owns it. */
static json_t *route_for_path(struct nginx *nginx, struct directive *scope, const char *path,
			      bool has_guards)
{
	CLEANUP(json_drop) json_t *routes = json_array();

	nginx_locate(nginx, (struct nginx_request){ .scope = scope,
						    .routes = routes,
						    .prefix = "/",
						    .exact = path,
						    .is_subrequest = !has_guards });
	return json_incref(json_array_get(routes, json_array_size(routes) - 1));
}

/* The edge reroutes an index file only to a route with `files`, whose guards the request has
 * passed. A route for one directory therefore takes them over. */
static void check_index_route(struct nginx *nginx, const struct nginx_request *request,
			      const char *name, json_t *own)
{
	const char *directory = request->exact ? request->exact : request->prefix;
	const char *path =
		import_printf(nginx->import, "%s%s%s", directory,
			      span_ends(span_str(directory), SPAN_LIT("/")) ? "" : "/", name);
	bool lost_access = nginx->lost_access;
	CLEANUP(json_drop) json_t *route = route_for_path(nginx, request->scope, path, false);

	if (request->exact && tree_get(route, "files") && basename(path)[0]) {
		CLEANUP(json_drop)
		json_t *guarded = route_for_path(nginx, request->scope, path, true);
		JSON_EACH (guard, tree_get(guarded, "guards"))
			tree_append_text(own, "guards", json_string_value(guard));
	}
	nginx->lost_access = lost_access;
	if (!tree_get(route, "files") && strcmp(tree_text(route, "respond.status"), "403") != 0)
		NGINX_WARN(
			nginx, request->scope,
			"if the index file %s exists, its directory gets 403, because the file's "
			"location is internal, redirects or serves no files",
			path);
}

/* nginx selects a location again for an index file, which is how index.php reaches PHP. The edge
 * can do so only for the client's own path, so after a rewrite it must not serve such a file. */
static void add_index_reroute(struct nginx *nginx, struct nginx_request request, json_t *names,
			      json_t *route)
{
	const char *rest = "", *start = request.exact ?: "/";
	bool is_html = true;

	if (request.uri)
		start = nginx_literal_start(nginx, request.uri, &rest);
	if (!rest[0] && !span_ends(span_str(start), SPAN_LIT("/")))
		return;
	if (request.uri) {
		request.exact = NULL;
		request.prefix = import_copy(nginx->import,
					     span_of(start, (size_t)(basename(start) - start)));
	}
	bool is_likely = nginx_may_reroute_index(nginx, &request);
	struct directive *server = nginx_enclosing(request.scope, "server");
	/* A route for one path never has the rules for its index file. */
	bool may_differ = is_likely || request.exact || script_tests_uri(nginx, &request);
	bool is_regex = request.scope->n_args && request.scope->args[0][0] == '~';
	if (!may_differ && !has_other_regex_location(nginx, server, request.scope))
		return;
	JSON_EACH (name, names) {
		is_html &= strstr(json_string_value(name), ".htm") != NULL;
		if ((is_regex ? is_likely : may_differ) && !request.uri)
			check_index_route(nginx, &request, json_string_value(name), route);
	}
	if (!request.uri) {
		tree_set_text(route, "files.reroute_index", "true");
	} else if (is_likely || !is_html) {
		nginx_refuse(
			nginx, request.scope,
			"after a rewrite or a fallback, the edge cannot pass an index file to "
			"another location; name the file in the new URI, or redirect the client");
		nginx->lost_access = true;
	}
}

static void add_index_files(struct nginx *nginx, const struct nginx_request *request, json_t *route)
{
	CLEANUP(json_drop) json_t *all = json_object();

	NGINX_EACH (index, nginx_find(request->scope, "index")) {
		for (size_t i = 0; i < index->n_args && import_step(nginx->import, 1); i++)
			tree_append_text(all, "names",
					 nginx_constant(nginx, request, index, index->args[i]));
	}
	if (!tree_get(all, "names"))
		tree_append_text(all, "names", "index.html");
	json_t *names = tree_get(all, "names");
	if (strcmp(tree_flow(nginx->import, names), "[index.html]") != 0)
		tree_set(route, "files.index", json_incref(names));
	bool tries_index = !tree_get(route, "files.try");
	JSON_EACH (entry, tree_get(route, "files.try"))
		tries_index |= span_ends(span_str(json_string_value(entry)), SPAN_LIT("/"));
	if (tries_index && !request->is_subrequest)
		add_index_reroute(nginx, *request, names, route);
}

static void add_file_settings(struct nginx *nginx, struct directive *scope, json_t *route)
{
	add_file_types(nginx, scope, route);
	tree_append_text(route, "files.precompressed",
			 nginx_is(scope, "brotli_static", "on") ? "br" : NULL);
	if (strcmp(nginx_value(scope, "gzip_static", "off"), "off") != 0)
		tree_append_text(route, "files.precompressed", "gzip");
	tree_set_text(route, "files.symlinks",
		      strcmp(nginx_value(scope, "disable_symlinks", "off"), "off") == 0 ? "anywhere"
											: "none");
	tree_set_text(route, "files.hidden", "true");
}

/* ---- try_files ---- */

/* An entry of try_files as one of `files.try`. `root` may be NULL. */
static const char *tried_name(struct nginx *nginx, struct directive *root, const char *name)
{
	bool is_alias = root && strcmp(root->name, "alias") == 0;
	const char *stripped = is_alias ? nginx_location_path(root->parent) : NULL;

	if (stripped && strncmp(name, stripped, strlen(stripped)) == 0)
		name += strlen(stripped);
	if (strncmp(name, "/$path", strlen("/$path")) == 0)
		name++;
	if (name[0] == '/' || name[0] == '$')
		return name;
	/* nginx appends a relative name to `root` without a slash, and finds nothing. */
	return is_alias && name[0] ? import_printf(nginx->import, "/%s", name) : "/dev/null";
}

/* With `is_split`, `files.root` is above nginx's root, and only $path has the rest. */
static bool add_tried_files(struct nginx *nginx, struct nginx_request request,
			    struct directive *try_files, bool is_split, json_t *route)
{
	struct directive *root = find_root_or_alias(request.scope);

	nginx_bind(nginx, &request, "uri", "$path");
	for (size_t i = 0; i + 1 < try_files->n_args; i++) {
		const char *name = nginx_template(nginx, &request, try_files, try_files->args[i]);
		if (!name)
			return false;
		name = is_split && !name[0] ? "$path" : tried_name(nginx, root, name);
		const char *variable = strchr(name, '$');
		if (variable && (variable != strrchr(name, '$') ||
				 strncmp(variable, "$path", strlen("$path")) != 0))
			return nginx_refuse(nginx, try_files,
					    "in \"%s\", only $uri may depend on the request; write "
					    "one location for each value",
					    try_files->args[i]);
		if (is_split && name[0] != '$')
			return nginx_refuse(
				nginx, try_files,
				"with this %s, \"%s\" must start with $uri; use a fixed directory",
				root->name, try_files->args[i]);
		if (span_ends(span_str(name), SPAN_LIT("/")) && strcmp(name, "$path/") != 0)
			return nginx_refuse(nginx, try_files,
					    "the only directory that the edge can try is $uri/; "
					    "name a file in \"%s\"",
					    try_files->args[i]);
		tree_append_text(route, "files.try", name);
	}
	return true;
}

static void add_sections_from(json_t *merged, const json_t *route, const char *source)
{
	JSON_EACH (section, tree_get(route, "response_headers"))
		tree_set_text(tree_append(merged, "response_headers", json_deep_copy(section)),
			      "source", source);
}

/* The edge does not run guards again for the file that it serves instead. */
static bool has_more_guards(const json_t *other, const json_t *route)
{
	CLEANUP(json_drop) json_t *all = json_object();

	JSON_EACH (guard, tree_get(route, "guards"))
		tree_append_text(all, "guards", json_string_value(guard));
	JSON_EACH (guard, tree_get(other, "guards"))
		tree_append_text(all, "guards", json_string_value(guard));
	return json_array_size(tree_get(all, "guards")) >
	       json_array_size(tree_get(route, "guards"));
}

/* One route serves the file or else proxies, each with the headers of its own location. */
static json_t *merge_with_proxy(struct nginx *nginx, struct directive *from, json_t *files,
				const json_t *proxy)
{
	json_t *merged = json_deep_copy(proxy);

	if (!json_equal(tree_get(files, "rewrite.path"), tree_get(proxy, "rewrite.path")) &&
	    (tree_get(files, "rewrite.path") || tree_get(proxy, "rewrite.path") ||
	     tree_get(proxy, "rewrite.prefix"))) {
		json_decref(merged);
		return nginx_refuse(nginx, from,
				    "the fallback changes the path; proxy to a named location "
				    "without a rewrite");
	}
	JSON_EACH (guard, tree_get(files, "guards"))
		tree_append_text(merged, "guards", json_string_value(guard));
	if (has_more_guards(proxy, files))
		NGINX_WARN(nginx, from,
			   "the access rules and limits of the fallback also apply to files");
	tree_set(merged, "files", json_deep_copy(tree_get(files, "files")));
	tree_set_text(merged, TREE_SOURCE, tree_text(files, TREE_SOURCE));
	(void)json_object_del(merged, "max_body");
	tree_set(merged, "max_body", json_incref(tree_get(files, "max_body")));
	if (!json_equal(tree_get(files, "response_headers"), tree_get(proxy, "response_headers"))) {
		(void)json_object_del(merged, "response_headers");
		add_sections_from(merged, files, "edge");
		add_sections_from(merged, proxy, "origin");
	}
	return merged;
}

/* The target without its query, or NULL if the path has a variable. */
static const char *fixed_fallback_path(struct nginx *nginx, const char *target)
{
	size_t len = strcspn(target, "?$");

	if (target[0] != '/' || (target[len] == '$' && strcmp(target + len, "$is_args$args") != 0))
		return NULL;
	return import_copy(nginx->import, span_of(target, len));
}

static void add_fallback_file(struct nginx *nginx, struct directive *scope, struct directive *from,
			      json_t *route, const json_t *fallback)
{
	const char *path = fixed_fallback_path(nginx, from->args[from->n_args - 1]);

	if (has_more_guards(fallback, route))
		nginx_refuse(nginx, from,
			     "%s has other access rules or limits; give both locations the same",
			     path);
	CLEANUP(json_drop) json_t *direct = route_for_path(nginx, scope, path, false);
	if (!tree_get(direct, "files"))
		nginx_refuse(
			nginx, from,
			"the edge cannot serve %s from an internal location; remove `internal`",
			path);
	tree_set_text(route, "files.fallback", path);
}

static json_t *merge_with_fallback(struct nginx *nginx, struct directive *scope,
				   struct directive *from, json_t *files, const json_t *fallback)
{
	const char *target = from->args[from->n_args - 1];

	if (tree_get(fallback, "proxy") && !(tree_get(fallback, "files") && target[0] == '/'))
		return merge_with_proxy(nginx, from, files, fallback);
	json_t *merged = json_deep_copy(files);
	tree_set(merged, "path", json_incref(tree_get(fallback, "path")));
	tree_set(merged, "match", json_incref(tree_get(fallback, "match")));
	/* Under `alias`, nginx removes the location's prefix from a fallback with variables. */
	bool is_cut = strchr(target, '$') && nginx_peek(scope, "alias");
	if (tree_get(fallback, "files") && !is_cut && fixed_fallback_path(nginx, target)) {
		add_fallback_file(nginx, scope, from, merged, fallback);
	} else if (tree_text(fallback, "respond.status")[0] >= '4' &&
		   !tree_get(fallback, "guards")) {
		if (!tree_get(merged, "files.try"))
			tree_set(merged, "files.try", json_pack("[ss]", "$path", "$path/"));
		tree_append_text(merged, "files.try", tree_text(fallback, "respond.status"));
	} else {
		json_decref(merged);
		return nginx_refuse(
			nginx, from,
			"the fallback %s must be a fixed file, a status or a location that proxies",
			target);
	}
	return merged;
}

/* Replaces the last route, which serves files, by one for each outcome of the fallback. */
static void add_file_fallback(struct nginx *nginx, struct nginx_request request,
			      struct directive *from)
{
	size_t last = json_array_size(request.routes) - 1;
	CLEANUP(json_drop) json_t *files = json_incref(json_array_get(request.routes, last));
	CLEANUP(json_drop) json_t *merged = json_array();

	if (!tree_get(files, "files"))
		return;
	request.is_fallback = from->args[from->n_args - 1][0] != '@';
	CLEANUP(json_drop)
	json_t *fallbacks = nginx_redirect(nginx, request, from, from->args[from->n_args - 1]);
	JSON_EACH (fallback, fallbacks) {
		if (json_array_append_new(merged, merge_with_fallback(nginx, request.scope, from,
								      files, fallback)) < 0)
			return;
	}
	if (json_array_size(merged) && json_array_remove(request.routes, last) == 0)
		(void)json_array_extend(request.routes, merged);
}

/* The directive whose last argument answers for a missing file, or NULL. */
static struct directive *find_file_fallback(const struct nginx_request *request,
					    struct directive *try_files, json_t *route)
{
	const char *last = try_files ? try_files->args[try_files->n_args - 1] : "=404";

	if (last[0] != '=')
		return try_files;
	if (strcmp(last, "=404") != 0) {
		tree_append_text(route, "files.try", last + 1);
		return NULL;
	}
	struct directive *page = nginx_error_page(request->scope, "404");
	return nginx_page_is_fallback(page) ? page : NULL;
}

void nginx_files(struct nginx *nginx, struct nginx_request request)
{
	struct directive *root = find_root_or_alias(request.scope), *fallback = NULL;
	struct directive *try_files = request.is_subrequest || request.is_fallback
					      ? NULL
					      : nginx_own(request.scope, "try_files");
	CLEANUP(json_drop) json_t *files = json_object();
	struct nginx_request mapped = request;

	if (!root && try_files)
		tree_set_text(files, "files.root", import_absolute_path(nginx->import, "html"));
	bool ok = root ? add_document_root(nginx, &mapped, root, files) : try_files != NULL;
	json_t *route = nginx_route_new(nginx, &mapped, request.scope);
	if (!root && !try_files)
		tree_set_text(route, "respond.status", "404");
	bool is_split =
		root && mapped.uri != request.uri &&
		(strchr(root->args[0], '$') || !span_ends(span_str(root->args[0]), SPAN_LIT("/")));
	if (ok && (!try_files || add_tried_files(nginx, request, try_files, is_split, files))) {
		(void)json_object_update(route, files);
		mapped.query = NULL;
		nginx_add_rewrite(&mapped, route);
		add_index_files(nginx, &request, route);
		add_file_settings(nginx, request.scope, route);
		fallback = find_file_fallback(&request, try_files, route);
	}
	nginx_add_guards(nginx, &request, route);
	nginx_finish_route(nginx, &request, route);
	if (fallback && !request.is_subrequest && !request.is_fallback)
		add_file_fallback(nginx, request, fallback);
}
