/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_route_action: selects a route's action, and completes the route.
 */
#include "ctl/import/nginx.h"

void nginx_finish_route(struct nginx *nginx, const struct nginx_request *request, json_t *route)
{
	if (!request->is_subrequest)
		nginx_account_route(nginx, request->scope, route);
	bool is_denied = nginx_lost_access(nginx, request->scope);
	if (is_denied || !(tree_get(route, "proxy") || tree_get(route, "files") ||
			   tree_get(route, "respond") || tree_get(route, "redirect"))) {
		json_t *bare = TREE_OF(TREE_SOURCE, tree_text(route, TREE_SOURCE));
		tree_set(bare, "path", json_incref(tree_get(route, "path")));
		tree_set(bare, "match", json_incref(tree_get(route, "match")));
		tree_set_text(bare, "respond.status", is_denied ? "403" : "501");
		tree_set_text(bare, "respond.body", "This route was not translated from nginx.\n");
		json_decref(route);
		route = bare;
	}
	if (!request->is_subrequest) {
		nginx_headers_add(nginx, request, route);
		nginx_compression_add(nginx, request->scope, route);
		nginx_apply(nginx, request->scope, NGINX_TO_ROUTE, route);
		if (request->is_before_locations)
			tree_set_text(route, "max_body", "0");
		nginx_add_error_pages(nginx, request, route);
		nginx_route_access_log(nginx, request->scope, route);
		nginx->lost_access = false;
	}
	(void)json_array_append_new(request->routes, route);
}

void nginx_add_rewrite(const struct nginx_request *request, json_t *route)
{
	if (request->uri && strcmp(request->uri, "$path") != 0)
		tree_set_text(route, "rewrite.path", request->uri);
	if (request->query && strcmp(request->query, "$query") != 0)
		tree_set_text(route, "rewrite.query.replace", request->query);
}

/* `return 418` with `error_page 418 = @other` is nginx's way to continue in another location. */
static bool continues_at_error_page(struct nginx *nginx, const struct nginx_request *request,
				    const char *status)
{
	struct directive *page = nginx_error_page(request->scope, status);

	if (!page || !nginx_option(page, "") || nginx_option(page, "")[0] ||
	    !strchr("/@", page->args[page->n_args - 1][0]) ||
	    nginx_lost_access(nginx, request->scope))
		return false;
	CLEANUP(json_drop)
	json_t *routes = nginx_redirect(nginx, *request, page, page->args[page->n_args - 1]);
	return json_array_size(routes) && json_array_extend(request->routes, routes) == 0;
}

void nginx_add_return(struct nginx *nginx, const struct nginx_request *request,
		      struct directive *source, const char *status, const char *template)
{
	if (template && !template[0] && status[0] >= '4')
		template = NULL; /* nginx sends its error page */
	if (!template && continues_at_error_page(nginx, request, status))
		return;
	json_t *route = nginx_route_new(nginx, request, source);
	if (template && word_list_has("301 302 303 307 308", status)) {
		tree_set(route, "redirect", TREE_OF("status", status, "location", template));
	} else if (strcmp(status, "444") == 0) {
		json_t *guard = import_config_node(nginx->import, source);
		tree_append(guard, "access", TREE_OF("name", "all", "action", "drop"));
		tree_append_text(route, "guards",
				 import_config_add_named(nginx->import, "guards", "drop", guard));
		tree_set_text(route, "respond.status", "403");
	} else {
		tree_set_text(route, "respond.status", status);
		if (template && template[0] && !word_list_has("204 304", status))
			tree_set_text(route, "respond.body", template);
		if (!word_list_has("204 304", status) && (template || status[0] == '2'))
			tree_set_text(route, "respond.content_type",
				      nginx_content_type(nginx, request));
	}
	nginx_finish_route(nginx, request, route);
}

static void add_status_page(struct nginx *nginx, const struct nginx_request *request,
			    struct directive *page)
{
	json_t *route = nginx_route_new(nginx, request, page);

	NGINX_WARN(nginx, page,
		   "this page answers 404; `admin.listen` serves the dashboard and /metrics");
	tree_set_text(route, "respond.status", "404");
	nginx_add_guards(nginx, request, route);
	nginx_finish_route(nginx, request, route);
}

void nginx_content(struct nginx *nginx, struct nginx_request request)
{
	struct directive *location = nginx_enclosing(request.scope, "location"), *pass = NULL;
	struct directive *denial = request.is_subrequest ? NULL : nginx_denial(request.scope);

	if (denial) {
		nginx_add_return(nginx, &request, denial, "403", NULL);
		return;
	}
	if (!request.is_subrequest &&
	    strcmp(nginx_value(request.scope, "auth_request", "off"), "off") != 0)
		request.auth_scope = request.scope;
	/* Nested locations do not inherit these; `if` and limit_except blocks do. */
	for (struct directive *block = request.scope;
	     location && !pass && block != location->parent; block = block->parent) {
		pass = nginx_own(block, "proxy_pass");
		pass = pass ? pass : nginx_own(block, "grpc_pass");
	}
	if (!pass) {
		struct directive *page = nginx_own(location ?: request.scope, "stub_status");
		if (page)
			add_status_page(nginx, &request, page);
		else
			nginx_files(nginx, request);
		return;
	}
	struct directive *try_files = nginx_own(request.scope, "try_files");
	if (try_files)
		nginx_refuse(nginx, try_files,
			     "it is not supported beside %s; move that into a named location",
			     pass->name);
	nginx_proxy(nginx, request, pass);
}
