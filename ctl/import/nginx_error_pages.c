/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_error_pages: error_page with a file or a fixed text. nginx_files.c and nginx_access.c
 * translate the forms that continue elsewhere after 404 and 401.
 */
#include "ctl/import/nginx.h"

struct directive *nginx_error_page(struct directive *scope, const char *status)
{
	NGINX_EACH(page, nginx_find(scope, "error_page"))
	{
		if (nginx_option(page, status))
			return page;
	}
	return NULL;
}

/* The item for `error_pages`, without statuses, or JSON null if the target is of another kind. */
static json_t *translate_error_page(struct nginx *nginx, const struct nginx_request *request,
				    struct directive *page)
{
	const char *target = page->args[page->n_args - 1], *rest;
	struct nginx_request inner = { .scope = request->scope,
				       .prefix = "/",
				       .is_subrequest = true };

	if (!strchr("/@", target[0]) || strchr(target, '$'))
		return json_null();
	CLEANUP(json_drop) json_t *routes = nginx_redirect(nginx, inner, page, target);
	const json_t *route = json_array_size(routes) == 1 ? json_array_get(routes, 0) : NULL;
	const char *path = nginx_literal_start(nginx, tree_text(route, "rewrite.path"), &rest);
	const char *status = nginx_option(page, "");
	if (status && !nginx_option(page, status[0] ? status : tree_text(route, "respond.status")))
		return json_null();
	if (tree_get(route, "respond.content_type"))
		return TREE_OF("body", tree_text(route, "respond.body"), "content_type",
			       tree_text(route, "respond.content_type"));
	if (!tree_get(route, "files") || !path[0] || rest[0])
		return json_null();
	inner.uri = path;
	return TREE_OF("file",
		       import_printf(nginx->import, "%s%s", tree_text(route, "files.root"), path),
		       "literal", "true", "content_type", nginx_content_type(nginx, &inner));
}

static json_t *error_page_item(struct nginx *nginx, const struct nginx_request *request,
			       struct directive *page)
{
	const char *key = import_printf(nginx->import, "%p %p", (void *)page,
					(void *)nginx_enclosing(request->scope, "server"));

	if (!json_object_get(nginx->pages, key))
		(void)json_object_set_new(nginx->pages, key,
					  translate_error_page(nginx, request, page));
	return json_object_get(nginx->pages, key);
}

/* Whether the route can answer with this status, and no other part of the importer handles it. */
static bool needs_error_page(const struct nginx_request *request, const json_t *route,
			     struct directive *page, const char *status)
{
	const char *new_status = nginx_option(page, "");

	if (strcmp(status, "401") == 0 &&
	    strcmp(nginx_value(request->scope, "auth_request", "off"), "off") != 0)
		return false;
	if (tree_get(route, "guards") && word_list_has("401 403 429 503", status))
		return true;
	if (tree_get(route, "proxy"))
		return word_list_has("413 502 504", status) ||
		       nginx_is(request->scope, "proxy_intercept_errors", "on");
	if (tree_get(route, "files") && strcmp(status, "404") == 0)
		return !new_status || !word_list_has(" 200", new_status);
	return tree_get(route, "files") ? word_list_has("403 405", status)
					: strcmp(tree_text(route, "respond.status"), status) == 0;
}

void nginx_add_error_pages(struct nginx *nginx, const struct nginx_request *request, json_t *route)
{
	if (tree_get(route, "redirect") || tree_get(route, "respond.content_type") ||
	    (tree_get(route, "respond") && tree_text(route, "respond.status")[0] < '4'))
		return;
	NGINX_EACH(page, nginx_find(request->scope, "error_page"))
	{
		CLEANUP(json_drop) json_t *item = json_object();
		json_t *translated = error_page_item(nginx, request, page);
		for (size_t i = 0; i + 1 < page->n_args && page->args[i][0] != '='; i++) {
			const char *status = page->args[i];
			if (word_list_has("494 495 496 497", status))
				NGINX_WARN(
					nginx, page,
					"the edge refuses such a connection without a page for %s",
					status);
			else if (json_is_object(translated) && status[0] >= '4')
				tree_append_text(item, "status", status);
			else if (needs_error_page(request, route, page, status))
				nginx_refuse(
					nginx, page,
					"the page for %s must be a file or a fixed text that keeps "
					"the status; for a fallback origin, use `backup`",
					status);
		}
		if (!tree_get(item, "status"))
			continue;
		(void)json_object_update(item, translated);
		tree_set_text(item, "intercept",
			      nginx_is(request->scope, "proxy_intercept_errors", "on") ? "true"
										       : NULL);
		tree_append(route, "error_pages", TAKE(item));
	}
}
