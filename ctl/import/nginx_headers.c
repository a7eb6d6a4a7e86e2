/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_headers: response headers from add_header, expires and etag.
 */
#include <inttypes.h>

#include "core/conf/conf.h"
#include "ctl/import/import_alt_svc.h"
#include "ctl/import/nginx.h"

#define NGINX_EXPIRES_MAX "3650d"
static const int64_t MAX_FILE_EXPIRY_MS = INT64_C(3650) * 86400000;

/* The Cache-Control for a value of `expires`. NULL: none, or an error. */
static const char *expiry_control(struct nginx *nginx, struct directive *directive,
				  const char *value, int64_t *ret_ms)
{
	if (strcmp(value, "off") == 0 || !value[0])
		return NULL;
	if (strchr("$@", value[0]))
		return nginx_refuse(
			nginx, directive,
			"expected a period, or a map of periods; use one location for each value");
	if (value[0] == '-' || strcmp(value, "epoch") == 0)
		return "no-cache";
	value = strcmp(value, "max") == 0
			? NGINX_EXPIRES_MAX
			: nginx_convert(nginx, directive, NGINX_TIME, value + (value[0] == '+'));
	if (!value || !conf_parse_duration_ms(span_str(value), ret_ms))
		return NULL;
	return import_printf(nginx->import, "max-age=%" PRId64, *ret_ms / 1000);
}

/* A second map turns the periods of the first into values of Cache-Control. */
static const char *mapped_expiry_control(struct nginx *nginx, const struct nginx_request *request,
					 struct directive *expires, struct directive *periods)
{
	const char *from = nginx_template(nginx, request, expires, expires->args[0]);
	int64_t ms;

	if (!from)
		return NULL;
	json_t *map = import_config_node(nginx->import, expires);
	tree_set_text(map, "from", from);
	for (struct directive *entry = periods->children; entry && import_step(nginx->import, 1);
	     entry = entry->next) {
		if (entry->n_args)
			tree_set_entry(map, "exact", entry->args[0],
				       expiry_control(nginx, entry, entry->args[0], &ms));
	}
	tree_set_text(map, "default", "$response_header_cache_control");
	return nginx_add_map(nginx, "cache_control", map);
}

static void add_expiry(struct nginx *nginx, const struct nginx_request *request,
		       struct directive *expires, json_t *route)
{
	struct directive *periods = nginx_definition(nginx, expires, "map", expires->args[0]);
	int64_t ms = 0;
	const char *control = periods ? mapped_expiry_control(nginx, request, expires, periods)
				      : expiry_control(nginx, expires, expires->args[0], &ms);

	if (!control)
		return;
	if (ms && ms <= MAX_FILE_EXPIRY_MS && tree_get(route, "files")) {
		tree_set_text(route, "files.expires",
			      import_value_duration(nginx->import, (uint64_t)ms));
		tree_set_text(route, "files.cache_control", "");
		return;
	}
	struct tree_header_rule rule = { .op = "remove", .name = "Expires", .skips_errors = true };
	if (tree_get(route, "proxy") && !periods)
		tree_add_header_rule(route, "response_headers", rule);
	rule = (struct tree_header_rule){
		.op = "set", .name = "Cache-Control", .value = control, .skips_errors = true
	};
	tree_add_header_rule(route, "response_headers", rule);
}

static void add_response_header(struct nginx *nginx, const struct nginx_request *request,
				struct directive *add, json_t *route)
{
	bool replaces = word_list_has("ETag Last-Modified", add->args[0]);
	const struct tree_header_rule rule = {
		.op = !replaces         ? "add"
		      : add->args[1][0] ? "set"
					: "remove",
		.name = add->args[0],
		.value = nginx_template(nginx, request, add, add->args[1]),
		.skips_errors = add->n_args < 3,
	};

	nginx_check_options(nginx, add, 2, "always");
	if (import_http3_replaces_header(nginx->import, add, rule.name, rule.value))
		return;
	if (word_list_has("Content-Length Connection Keep-Alive Transfer-Encoding", rule.name))
		import_report(nginx->import, add, FINDING_IGNORED, "the edge sets %s itself",
			      rule.name);
	else if (strcasecmp(rule.name, "Content-Type") == 0 && tree_get(route, "respond") &&
		 !strchr(add->args[1], '$'))
		tree_set_text(route, "respond.content_type", add->args[1]);
	else if (rule.value && strcmp(rule.value, "$claim_set_cookie") == 0)
		import_report(
			nginx->import, add, FINDING_IGNORED,
			"the edge passes on the cookies of the authentication service itself");
	else if (rule.value && (rule.value[0] || replaces))
		tree_add_header_rule(route, "response_headers", rule);
}

void nginx_headers_add(struct nginx *nginx, const struct nginx_request *request, json_t *route)
{
	struct directive *scope = request->scope, *expires = nginx_find(scope, "expires");

	if (tree_get(route, "files") && nginx_is(scope, "etag", "off"))
		tree_add_header_rule(route, "response_headers",
				     (struct tree_header_rule){ .op = "remove", .name = "ETag" });
	if (expires)
		add_expiry(nginx, request, expires, route);
	NGINX_EACH (add, nginx_find(scope, "add_header"))
		add_response_header(nginx, request, add, route);
}
