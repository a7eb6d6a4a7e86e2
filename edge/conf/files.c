/* SPDX-License-Identifier: Apache-2.0
 *
 * files: keys, validation and warnings for a route's `files` (static file serving).
 */
#include <ctype.h>
#include <errno.h>
#include <unistd.h>

#include "core/base/error.h"
#include "core/conf/conf_confine_paths.h"
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key file_type_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, .offset = offsetof(struct file_type_conf, type), .help = "Content-Type of files with this extension." },
	CONF_END
};
static const struct conf_section file_type_section = {
	.name = "services[].routes[].files.types", .struct_size = sizeof(struct file_type_conf), .keys = file_type_keys, .key_offset = offsetof(struct file_type_conf, extension),
	.help = "A map from file extensions, without the dot, to MIME types: `{wasm: application/wasm}`.",
};

static const struct conf_choice files_symlinks[] = { { "inside", FILE_LINKS_INSIDE }, { "none", FILE_LINKS_NONE }, { "anywhere", FILE_LINKS_ANYWHERE }, { NULL, 0 } };
static const struct conf_key files_keys[] = {
	CONF_PATH    (struct files_conf, root, CONF_REQUIRED, CONF_NO_INITIAL, "Document root directory. The whole request path is appended to it: `/static/a.js` is `ROOT/static/a.js`."),
	CONF_BOOL    (struct files_conf, strip_prefix, "false", "Removes the route's prefix from the file path, like nginx's `alias`. With the prefix `/static/`, `/static/a.js` is `ROOT/a.js`."),
	{ .name = "index", .type = CONF_TYPE_LIST, .offset = offsetof(struct files_conf, index), .n_offset = offsetof(struct files_conf, n_index), .item = CONF_TYPE_STRING,
	  .set_offset = offsetof(struct files_conf, index_set), .max_items = 16, .help = "Index file names for a directory; the first that exists is served. The default is `index.html`. `[]` serves no index." },
	CONF_LIST_OF (struct files_conf, try, n_try, CONF_TYPE_STRING, CONF_OPTIONAL, "Paths to try in order, like nginx's `try_files`: `$path` for the file, `$path/` for a directory index, or others such as `/index.html`. The last entry may be a status. The default is `[$path, $path/]`."),
	CONF_STRING  (struct files_conf, fallback, CONF_OPTIONAL, CONF_NO_INITIAL, "A path such as `/index.html` to serve when no file is found. Unlike an entry of `try`, it is served by the `files` route that matches it, with that route's root and headers."),
	CONF_BOOL    (struct files_conf, reroute_index, "false", "Matches the routes again with the index file's path, as nginx does. A request for `/docs/` is then served by the `files` route that matches `/docs/index.html`."),
	CONF_DURATION(struct files_conf, "expires", expires_ms, 0, 3650.0 * DAY_MS, "0s", "How long clients and caches may keep a file, sent as Expires and Cache-Control `max-age`. 0s sends neither."),
	CONF_STRING  (struct files_conf, cache_control, CONF_OPTIONAL, CONF_NO_INITIAL, "Cache-Control directives to send before the `max-age` of `expires`, such as `public, immutable`. With `expires`, the default is `public`, and an empty string sends only `max-age`."),
	CONF_LIST_OF (struct files_conf, precompressed, n_precompressed, CONF_TYPE_STRING, CONF_OPTIONAL, "Encodings of precompressed copies, in order of preference: `br` (`a.js.br`), `gzip` (`a.js.gz`) and `zstd` (`a.js.zst`). A copy that is older than its original is ignored."),
	CONF_CHOICE  (struct files_conf, symlinks, files_symlinks, "inside", "Which symbolic links are followed. `inside` follows relative links that stay below the root, `none` refuses all, and `anywhere` follows all. The root itself may always be a link."),
	CONF_BOOL    (struct files_conf, hidden, "false", "Serves dotfiles, whose names begin with a dot. `/.well-known/` is always served."),
	CONF_BOOL    (struct files_conf, growing, "false", "Allows files to grow during a download, as logs do; the client gets the length at the time of its request. Otherwise any change aborts the download."),
	CONF_MAP     (struct files_conf, types, n_types, &file_type_section, "MIME types by file extension, which take precedence over the built-in table and `types_file`: `{mjs: text/javascript}`."),
	CONF_PATH    (struct files_conf, types_file, CONF_OPTIONAL, CONF_NO_INITIAL, "A `mime.types` file in nginx's or Apache's format, which replaces the built-in table of MIME types. It is read at start and at each reload."),
	CONF_BOOL    (struct files_conf, builtin_types, "true", "Uses the built-in table of MIME types, unless `types_file` replaces it. With `false`, only `types` and `default_type` apply."),
	CONF_STRING  (struct files_conf, default_type, CONF_OPTIONAL, "application/octet-stream", "Content-Type of files with an unknown extension. An empty string sends no Content-Type."),
	CONF_STRING  (struct files_conf, charset, CONF_OPTIONAL, CONF_NO_INITIAL, "Charset to add to text content types, such as `utf-8`. Without this key, none is added."),
	CONF_END
};
const struct conf_section files_section = {
	.name = "services[].routes[].files", .struct_size = sizeof(struct files_conf), .keys = files_keys,
	.help = "Serves static files from a directory. If the route also has `proxy`, requests for missing files are proxied. See docs/guides/proxy/static-files.md.",
};
/* clang-format on */

static void index_names_check(struct conf *conf, const char *const *names, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (names[i] && (!names[i][0] || names[i][0] == '/' || strstr(names[i], "..")))
			conf_error(conf, &names[i],
				   "\"%s\" is not a valid index file: expected a relative name "
				   "without \"..\"",
				   names[i]);
	}
}

static void precompressed_check(struct conf *conf, const struct files_conf *files)
{
	enum http_coding coding;

	for (size_t i = 0; i < files->n_precompressed; i++) {
		const char *const *name = &files->precompressed[i];
		if (*name && !files_coding_find(span_str(*name), &coding))
			conf_error(conf, name,
				   "\"%s\" is not a supported encoding: expected br, gzip or zstd",
				   *name);
	}
}

static void file_types_check(struct conf *conf, const struct files_conf *files)
{
	for (size_t i = 0; i < files->n_types; i++) {
		const struct file_type_conf *type = &files->types[i];
		if (!type->type || !type->type[0])
			conf_error(conf, &type->extension, "expected the content type of \"%s\"",
				   type->extension);
		if (type->extension[0] == '.')
			conf_error(conf, &type->extension, "expected \"%s\", without the dot",
				   type->extension + 1);
		header_value_check(conf, &type->type);
	}
	if (files->default_type && files->default_type[0])
		header_value_check(conf, &files->default_type);
	header_value_check(conf, &files->charset);
	if (files->cache_control && files->cache_control[0])
		header_value_check(conf, &files->cache_control);
}

/* A missing root is only a warning, because a mount or a deployment may create it later. */
static void files_root_check(struct conf *conf, const struct files_conf *files)
{
	if (files->root && access(files->root, R_OK | X_OK) < 0)
		conf_warn_host(conf, &files->root, "cannot read the directory %s: %s", files->root,
			       err_text(-errno));
	if (!file_can_open())
		conf_error(conf, files,
			   "`files` needs the openat2() system call: use Linux 5.6 or later, and "
			   "allow the call in the container's seccomp profile");
}

/* The path is used as it is, so it must be normalized. */
static void fallback_check(struct conf *conf, const struct route_conf *route)
{
	const char *const *path = &route->files.fallback;

	if ((*path)[0] != '/' || strpbrk(*path, "$?%") || strstr(*path, "//") ||
	    strstr(*path, "..") || strstr(*path, "/./") ||
	    span_ends(span_str(*path), SPAN_LIT("/.")))
		conf_error(
			conf, path,
			"\"%.80s\" is not a valid fallback: expected a path such as /index.html, "
			"without variables, a query, escapes, \"//\" or dot segments",
			*path);
	if (route->proxy.set)
		conf_error(conf, path,
			   "`fallback` and `proxy` both answer for missing files: remove one");
}

/* Conditions depend on the request, so each route up to the first without any may be selected. */
static bool fallback_is_served(const struct route_table *table, const struct route_conf *from,
			       struct regex_scratch *scratch)
{
	struct match_request request = { .path = span_str(from->files.fallback),
					 .scratch = scratch };
	const struct route *last = route_last_reachable(table, &request);

	for (const struct route *to = table->routes; to < table->routes + table->n_routes; to++) {
		if (to->files && route_has_guards_of(from, to->conf) &&
		    route_is_reachable(to, last, &request))
			return true;
	}
	return false;
}

void fallbacks_warn(struct conf *conf, const struct route_table *table,
		    struct regex_scratch *scratch)
{
	for (size_t i = 0; i < table->n_routes; i++) {
		const struct route_conf *route = table->routes[i].conf;

		if (route->files.fallback && !fallback_is_served(table, route, scratch))
			conf_warn(conf, &route->files.fallback,
				  "%.80s is never served: its route needs `files`, and no guard "
				  "that this route lacks",
				  route->files.fallback);
	}
}

void files_check(struct conf *conf, const struct route_conf *route)
{
	const struct files_conf *files = &route->files;
	struct document_root *compiled = NULL;
	const void *place = files;
	char text[FILES_ERROR_BYTES] = "out of memory";

	if (!files->set)
		return;
	files_root_check(conf, files);
	if (files->symlinks == FILE_LINKS_ANYWHERE && conf_is_from_bundle(conf, &files->symlinks))
		conf_error(
			conf, &files->symlinks,
			"a bundle cannot set `symlinks: anywhere`, because a link could lead out "
			"of `rollout.directories`: use `inside`");
	index_names_check(conf, files->index, files->n_index);
	precompressed_check(conf, files);
	file_types_check(conf, files);
	if (files->fallback)
		fallback_check(conf, route);
	if (files->strip_prefix && !route->path.prefix)
		conf_error(conf, &files->strip_prefix,
			   "\"strip_prefix\" needs a route with \"path.prefix\"");
	if (files->strip_prefix && (route->rewrite.prefix || route->rewrite.path))
		conf_error(conf, &files->strip_prefix,
			   "\"strip_prefix\" and \"rewrite\" both change the path: remove one");
	int r = conf_n_errors(conf) ? 0 : files_new(files, SPAN_NONE, &compiled, &place, text);
	if (r < 0)
		conf_file_error(conf, place, r, text);
	files_free(compiled);
}

static void file_types_warn(struct conf *conf, const struct files_conf *files)
{
	for (size_t i = 0; i < files->n_types; i++) {
		const char *const *extension = &files->types[i].extension;

		if (strpbrk(*extension, "./*, "))
			conf_warn(conf, extension,
				  "\"%.80s\" can never match: write one extension, the text after "
				  "the last dot of a file name",
				  *extension);
		for (size_t k = 0; k < i; k++) {
			if (strcasecmp(*extension, files->types[k].extension) == 0)
				conf_warn(conf, extension,
					  "\"%.80s\" is listed twice, because extensions are "
					  "case-insensitive: remove one",
					  *extension);
		}
	}
}

void files_warn(struct conf *conf, const struct route_conf *route)
{
	const struct files_conf *files = &route->files;
	bool tries_directory = files->n_try == 0;

	whole_seconds_warn(conf, &files->expires_ms);
	file_types_warn(conf, files);
	if (files->expires_ms && files->cache_control &&
	    strcasestr(files->cache_control, "max-age"))
		conf_warn(conf, &files->cache_control,
			  "`expires` adds a second max-age to Cache-Control: remove one of them");
	for (size_t i = 0; i < files->n_try; i++) {
		tries_directory |= span_ends(span_str(files->try[i]), SPAN_LIT("/"));
		if ((route->proxy.set || files->fallback) &&
		    isdigit((unsigned char)files->try[i][0]))
			conf_warn(conf, &files->try[i],
				  "this status is never sent, because `%s` answers for missing "
				  "files: remove it",
				  files->fallback ? "fallback" : "proxy");
	}
	if (files->reroute_index && (!tries_directory || (files->index_set && !files->n_index)))
		conf_warn(conf, &files->reroute_index,
			  "`reroute_index` has no effect, because this route serves no index file: "
			  "remove it");
	if (files->cache_control && !files->cache_control[0] && !files->expires_ms)
		conf_warn(conf, &files->cache_control,
			  "an empty `cache_control` has no effect without `expires`: remove it");
	if (files->n_index && !tries_directory)
		conf_warn(conf, &files->index,
			  "`index` has no effect, because `try` has no directory: add \"$path/\"");
}
