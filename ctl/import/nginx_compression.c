/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_compression: response compression with gzip or Brotli.
 */
#include "ctl/import/nginx.h"

static void add_compressed_types(struct nginx *nginx, struct directive *types, json_t *route)
{
	for (size_t i = 0; i < types->n_args && import_step(nginx->import, 1); i++) {
		const char *type = types->args[i];
		tree_append_text(route, "compress.types", type);
		/* This is the built-in type of .js files. */
		if (strcmp(type, "application/javascript") == 0 && tree_get(route, "files") &&
		    !tree_get(route, "files.types_file") && !tree_get(route, "files.builtin_types"))
			tree_append_text(route, "compress.types", "text/javascript");
	}
}

void nginx_compression_add(struct nginx *nginx, struct directive *scope, json_t *route)
{
	bool has_gzip = nginx_is(scope, "gzip", "on"), has_brotli = nginx_is(scope, "brotli", "on");
	bool has_body = tree_get(route, "proxy") || tree_get(route, "files") ||
			tree_get(route, "respond.body");

	if (!has_body || (!has_gzip && !has_brotli))
		return;
	tree_append_text(route, "compress.encodings", has_brotli ? "br" : NULL);
	tree_append_text(route, "compress.encodings", has_gzip ? "gzip" : NULL);
	tree_append_text(route, "compress.types", "text/html");
	NGINX_EACH (types, has_gzip ? nginx_find(scope, "gzip_types") : NULL)
		add_compressed_types(nginx, types, route);
	NGINX_EACH (types, has_brotli ? nginx_find(scope, "brotli_types") : NULL)
		add_compressed_types(nginx, types, route);
	struct directive *min = nginx_find(scope, "gzip_min_length");
	const char *size = min ? nginx_argument(nginx, min, NGINX_SIZE) : "20B";
	tree_set_text(route, "compress.min_size", size && strcmp(size, "0") == 0 ? "1B" : size);
	if (has_gzip)
		nginx_apply(nginx, scope, NGINX_TO_COMPRESS, route);
}
