/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx_variable_table: nginx's built-in variables. A client or an origin sees one only if the edge
 * has nginx's value for it. An approximation may be logged, or be the key of a limit or a hash.
 */
#include "ctl/import/nginx.h"

/* clang-format off */
static const struct nginx_variable {
	const char *name; /* a final `_` makes a family, whose suffix follows the template */
	const char *template;
	bool is_late;           /* it is empty before the response */
	const char *difference; /* NULL: the value is exact */
} nginx_variables[] = {
	{ .name = "remote_addr",          .template = "$client_address" },
	{ .name = "binary_remote_addr",   .template = "$client_address", .difference = "is text on the edge; use $remote_addr" },
	{ .name = "proxy_protocol_addr",  .template = "$client_address" },
	{ .name = "realip_remote_addr",   .template = "$peer_address" },
	{ .name = "remote_port",          .template = "$client_port" },
	{ .name = "remote_user",          .template = "$basic_user" },
	{ .name = "server_addr",          .template = "$server_ip" },
	{ .name = "server_port",          .template = "$server_port" },
	{ .name = "scheme",               .template = "$scheme" },
	{ .name = "host",                 .template = "$host" },
	{ .name = "http_host",            .template = "$authority" },
	{ .name = "hostname",             .template = "$node" },
	{ .name = "request_method",       .template = "$method" },
	{ .name = "request_uri",          .template = "$target" },
	{ .name = "request_id",           .template = "$request_id" },
	{ .name = "request_time",         .template = "$duration_s" },
	{ .name = "request_length",       .template = "$request_body_bytes", .difference = "counts only the body on the edge; use $content_length" },
	{ .name = "content_type",         .template = "$header_content_type" },
	{ .name = "content_length",       .template = "$header_content_length" },
	{ .name = "status",               .template = "$status", .is_late = true },
	{ .name = "body_bytes_sent",      .template = "$response_body_bytes", .is_late = true },
	{ .name = "bytes_sent",           .template = "$response_body_bytes", .is_late = true, .difference = "counts only the body on the edge; use $body_bytes_sent" },
	{ .name = "upstream_response_length", .template = "$response_body_bytes", .is_late = true, .difference = "is the size of the body sent to the client on the edge; use $body_bytes_sent" },
	{ .name = "time_local",           .template = "$time_log", .difference = "is in UTC on the edge; use $msec" },
	{ .name = "time_iso8601",         .template = "$time", .difference = "is in UTC on the edge; use $msec" },
	{ .name = "msec",                 .template = "$time_unix" },
	{ .name = "upstream_addr",        .template = "$origin", .is_late = true },
	{ .name = "upstream_header_time", .template = "$first_byte_s", .is_late = true },
	{ .name = "upstream_response_time", .template = "$duration_s", .is_late = true, .difference = "is the time of the whole request on the edge; use $upstream_header_time" },
	{ .name = "ssl_protocol",         .template = "$tls_version" },
	{ .name = "ssl_cipher",           .template = "$tls_cipher" },
	{ .name = "ssl_server_name",      .template = "$tls_server_name" },
	{ .name = "ssl_client_s_dn",      .template = "$tls_client_subject" },
	{ .name = "ssl_client_i_dn",      .template = "$tls_client_issuer" },
	{ .name = "ssl_client_serial",    .template = NGINX_SERIAL, .difference = "is in lower case on the edge; use it only in `if` and `map`" },
	{ .name = "ssl_early_data",       .template = "" },
	{ .name = "http_",                .template = "$header_" },
	{ .name = "cookie_",              .template = "$cookie_" },
	{ .name = "sent_http_",           .template = "$response_header_", .is_late = true },
	{ .name = "upstream_http_",       .template = "$response_header_", .is_late = true },
};

/* Variables whose values the edge spells differently. Each becomes a map. */
static const struct respelled_variable {
	const char *name, *from;
	const char *const pairs[16], *const regex[5]; /* each key with its value */
	const char *otherwise;
	bool is_late;
} respelled_variables[] = {
	{ "scheme", "$tls_version", .regex = { "^$", "http" }, .otherwise = "https" },
	{ "https", "$tls_version", .regex = { "^$", "" }, .otherwise = "on" },
	{ "http3", "$version", .pairs = { "HTTP/3", "h3" } },
	{ "server_protocol", "$version", .otherwise = "$version", .pairs = { "HTTP/2", "HTTP/2.0", "HTTP/3", "HTTP/3.0" } },
	{ "ssl_client_verify", "$tls_version$tls_client_verify", .pairs = { "none", "" }, .regex = { "success$", "SUCCESS", "none$", "NONE" } },
	{ "proxy_add_x_forwarded_for", "$header_x_forwarded_for", .regex = { "^$", "$client_address" }, .otherwise = "$header_x_forwarded_for, $client_address" },
	{ "upstream_status", "$origin", .regex = { "^$", "" }, .otherwise = "$status", .is_late = true },
	{ "upstream_cache_status", "$cache_status", .is_late = true, .pairs = { "hit", "HIT", "miss", "MISS", "stale", "STALE", "revalidated", "REVALIDATED", "collapsed", "HIT", "pass", "MISS", "bypass", "BYPASS" } },
};
/* clang-format on */

static const char *respelled_template(struct nginx *nginx, const struct nginx_request *request,
				      const char *name)
{
	for (size_t i = 0; i < ARRAY_LEN(respelled_variables); i++) {
		const struct respelled_variable *known = &respelled_variables[i];
		if (strcasecmp(known->name, name) != 0)
			continue;
		nginx->n_scoped_reads += known->is_late;
		if (known->is_late && request->is_early)
			return "";
		json_t *map = TREE_OF(TREE_SOURCE, "", "from", known->from);
		tree_set(map, "exact", known->pairs[0] ? tree_of(known->pairs) : NULL);
		tree_set(map, "regex", known->regex[0] ? tree_of(known->regex) : NULL);
		tree_set_text(map, "default", known->otherwise);
		return nginx_add_map(nginx, name, map);
	}
	return NULL;
}

static bool is_log_or_key(const struct nginx_request *request)
{
	return !request->routes;
}

/* A trusted proxy can change the edge's $scheme, whereas nginx's is that of the connection. */
static const char *scheme_template(struct nginx *nginx, const struct nginx_request *request)
{
	return tree_get(nginx->import->config, "forwarded.trusted")
		       ? respelled_template(nginx, request, "scheme")
		       : "$scheme";
}

/* The edge's $cookie_a_b also finds the cookie a-b. For the cache, that errs on the safe side, and
 * its key needs the name. */
static const char *cookie_template(struct nginx *nginx, const struct nginx_request *request,
				   const struct directive *user, const char *name)
{
	if (!strchr(name, '_') || is_log_or_key(request) ||
	    word_list_has("set proxy_cache_key proxy_cache_bypass proxy_no_cache", user->name))
		return import_printf(nginx->import, "$cookie_%s", name);
	return nginx_extract(nginx, import_printf(nginx->import, "cookie_%s", name),
			     "$header_cookie",
			     import_printf(nginx->import, "(?i)(?:^|[;,]) *%s *= *([^;]*)", name));
}

/* A PROXY header replaces both addresses of the edge's connection, and neither of nginx's. */
static const char *address_template(struct nginx *nginx, const struct nginx_request *request,
				    struct directive *user, const struct nginx_variable *known)
{
	bool is_announced = strcmp(known->name, "proxy_protocol_addr") == 0;

	nginx->n_scoped_reads++;
	if (!nginx_is(request->scope, "real_ip_header", "proxy_protocol"))
		return is_announced ? "" : known->template;
	if (is_announced && strcmp(user->name, "if") != 0)
		return known->template;
	json_t *ports =
		strcmp(known->name, "server_port") == 0
			? nginx_ports_by_scheme(nginx, nginx_enclosing(request->scope, "server"))
			: NULL;
	if (!ports)
		return nginx_refuse(
			nginx, user,
			"with the PROXY protocol, $%s has another value on the edge; use "
			"$remote_addr, or write the value",
			known->name);
	json_t *map = TREE_OF(TREE_SOURCE, "", "from", scheme_template(nginx, request));
	tree_set(map, "exact", ports);
	return nginx_add_map(nginx, known->name, map);
}

static const char *listed_template(struct nginx *nginx, const struct nginx_request *request,
				   struct directive *user, const struct nginx_variable *known,
				   const char *suffix)
{
	bool is_serial = strcmp(known->template, NGINX_SERIAL) == 0;

	nginx->n_scoped_reads += known->is_late || known->difference;
	nginx->needs_request_id |= strcmp(known->template, "$request_id") == 0;
	if (known->is_late && request->is_early)
		return "";
	if (is_serial && word_list_has("if map", user->name))
		NGINX_WARN(nginx, user,
			   "$ssl_client_serial is in lower case on the edge, so this comparison "
			   "ignores case");
	else if (known->difference && !is_log_or_key(request))
		return nginx_refuse(nginx, user, "$%s %s", known->name, known->difference);
	if (strcmp(known->name, "scheme") == 0)
		return scheme_template(nginx, request);
	if (strcmp(known->name, "cookie_") == 0)
		return cookie_template(nginx, request, user, suffix);
	if (!is_log_or_key(request) &&
	    word_list_has("proxy_protocol_addr realip_remote_addr server_addr server_port",
			  known->name))
		return address_template(nginx, request, user, known);
	return import_printf(nginx->import, "%s%s", known->template,
			     nginx_lower_case(nginx, suffix));
}

bool nginx_listed_variable(struct nginx *nginx, const struct nginx_request *request,
			   struct directive *user, const char *name, const char **ret_template)
{
	for (size_t i = 0; i < ARRAY_LEN(nginx_variables); i++) {
		const struct nginx_variable *known = &nginx_variables[i];
		size_t len = strlen(known->name);
		bool is_family = known->name[len - 1] == '_';
		if (is_family ? strncasecmp(name, known->name, len) != 0
			      : strcasecmp(name, known->name) != 0)
			continue;
		if (is_family && strstr(known->template, "header_") &&
		    import_config_header_is_discarded(name + len))
			return false;
		*ret_template =
			listed_template(nginx, request, user, known, is_family ? name + len : "");
		return true;
	}
	bool is_line = strcasecmp(name, "request") == 0;
	const char *template =
		respelled_template(nginx, request, is_line ? "server_protocol" : name);
	if (template)
		*ret_template = nginx_join(nginx, is_line ? "$method $target " : "", template);
	return template != NULL;
}
