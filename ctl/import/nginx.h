/* SPDX-License-Identifier: Apache-2.0
 *
 * nginx: private to the nginx importer. It follows nginx's phases for a request of which only some
 * facts are known. Where the outcome depends on an unknown fact, it follows both cases, and each
 * path that it takes becomes one route.
 *
 * A template is text with the edge's variables, in which `$$` is a dollar sign.
 */
#pragma once

#include "core/base/hash_table.h"
#include "ctl/import/config_tree.h"
#include "ctl/import/import_config.h"
#include "ctl/import/import_report.h"
#include "ctl/import/import_source.h"
#include "ctl/import/import_value.h"

/* ---- the directive table (nginx_directive_table.c) ---- */

enum nginx_context {
	NGINX_MAIN = 1 << 0,
	NGINX_HTTP = 1 << 1,
	NGINX_SERVER = 1 << 2,
	NGINX_LOCATION = 1 << 3,
	NGINX_SERVER_IF = 1 << 4,
	NGINX_LOCATION_IF = 1 << 5,
	NGINX_LIMIT_EXCEPT = 1 << 6,
	NGINX_UPSTREAM = 1 << 7,
	NGINX_STREAM = 1 << 8,
	NGINX_STREAM_SERVER = 1 << 9,
};

/* The mapping that receives a directive's value; see nginx_apply(). */
enum nginx_group {
	NGINX_BY_CODE,
	NGINX_TO_ROOT,
	NGINX_TO_TLS,
	NGINX_TO_HTTP3,
	NGINX_TO_PROXY_ROUTE,
	NGINX_TO_ROUTE,
	NGINX_TO_POOL_TLS,
	NGINX_TO_CACHE,
	NGINX_TO_FILES,
	NGINX_TO_COMPRESS,
	NGINX_TO_TCP,
};

/* NGINX_PATH starts at the prefix, and NGINX_CONF_PATH at the directory of nginx.conf. */
enum nginx_type {
	NGINX_TEXT,
	NGINX_PATH,
	NGINX_CONF_PATH,
	NGINX_FLAG,
	NGINX_TIME,
	NGINX_SIZE,
	NGINX_NUMBER
};

struct nginx_rule {
	const char *names; /* separated by spaces; a final `*` matches any ending */
	/* Translated: the keys that receive the value, or prose with NGINX_BY_CODE. Otherwise the
	 * reason for ignoring it, or the nearest alternative. */
	const char *text;
	const char *unused; /* the reason for ignoring one that is not used; NULL: the usual one */
	const char *harmless;   /* first arguments with which it is ignored instead */
	enum finding_kind kind; /* FINDING_WARNING: translated */
	unsigned contexts;      /* enum nginx_context */
	enum nginx_group group;
	enum nginx_type type;
	uint8_t min_args, max_args;
	bool is_block;
	bool is_access;  /* without it, a request could be admitted wrongly */
	bool has_effect; /* if it is ignored or not used, that is a warning */
};
extern const struct nginx_rule nginx_rules[]; /* ends with .names NULL */
/* A word list of NAME=VALUE: the defaults of directives that are otherwise not translated. */
extern const char nginx_defaults[];

/* ---- the parsed file (nginx_parse_include.c, nginx_lookup.c) ---- */

/* Every directive of this importer is the `base` of one of these. */
struct nginx_directive {
	struct directive base;
	const struct nginx_rule *rule;
	const char *path;    /* of an included file; NULL: the main file */
	const char *wrapped; /* the last unquoted argument that starts a line, or NULL */
	/* A block lists the first child of each name, which lists the others. */
	struct nginx_directive *firsts, *next_first, *same, *last_same;
	UT_hash_handle hh;               /* in nginx.definitions */
	struct location_list *locations; /* of a block; made on first use */
	bool is_used;
	bool is_enforced;        /* a rule that the route under construction has */
	bool is_reported;        /* a finding already says why it is not translated */
	bool is_searched;        /* a server in which a client's own URI selects a location */
	bool is_shadowed;        /* a server whose name is `_`, or belongs to an earlier one */
	bool lacks_types;        /* of the root: mime.types is included, but missing */
	bool is_redirect_target; /* a location that an internal redirect reaches */
	bool lost_access;        /* a block in which an access rule may have been lost */
};

struct nginx {
	struct import *import;
	struct directive *root;
	const char *conf_directory; /* of nginx.conf; import->directory is nginx's prefix */
	struct nginx_directive *definitions;
	json_t *maps; /* the templates of translated maps; null for one that is being translated */
	json_t *logs; /* an access log's text maps to its item in the configuration */
	json_t *pages, *zones, *certificates; /* what is already translated */
	size_t n_routes, n_open_maps;
	size_t n_scoped_reads; /* of variables whose template may differ between routes */
	bool needs_request_id;
	bool is_fragment; /* the file is the inside of an `http` block */
	bool lost_access; /* by the route that is being translated */
};

static inline struct nginx_directive *nginx_of(struct directive *directive)
{
	return (struct nginx_directive *)directive;
}

/* The root block, with included files in place; NULL after a syntax error. It sets
 * nginx->conf_directory, and without --prefix also import->directory. */
struct directive *nginx_parse(struct nginx *nginx, const char *file, struct span text);
/* The absolute form of a path or pattern that nginx resolves from the directory of nginx.conf. */
const char *nginx_conf_path(struct nginx *nginx, const char *path);

/* Checks each directive against the table, and indexes the valid ones. */
void nginx_index(struct nginx *nginx);
struct nginx_directive *nginx_peek(struct directive *block, const char *name);
/* Unlike nginx_peek(), these mark what they return as used, and accept NULL. */
struct directive *nginx_own(struct directive *block, const char *name);
/* The first of that name in the nearest block that has one: nginx's rule of inheritance. */
struct directive *nginx_find(struct directive *scope, const char *name);
struct directive *nginx_next(struct directive *directive); /* of the same name and block */
/* An `upstream`, `map`, `log_format` or zone by its name. `stream` has its own names. */
struct directive *nginx_definition(struct nginx *nginx, const struct directive *user,
				   const char *directive, const char *name);
/* The nearest block of that name, which may be `scope`. */
struct directive *nginx_enclosing(struct directive *scope, const char *name);
/* NOLINTBEGIN(bugprone-macro-parentheses): a name that is declared */
#define NGINX_EACH(item, first)                                                                    \
	for (struct directive *item = (first); item; item = nginx_next(item))
/* NOLINTEND(bugprone-macro-parentheses) */

const char *nginx_value(struct directive *scope, const char *name, const char *otherwise);
bool nginx_is(struct directive *scope, const char *name, const char *value);
/* The text after "NAME=" among the arguments, "" for the word NAME alone, or NULL. */
const char *nginx_option(const struct directive *directive, const char *name);
/* Refuses arguments after the first `n_fixed` whose names are not in the word list. */
void nginx_check_options(struct nginx *nginx, struct directive *directive, size_t n_fixed,
			 const char *known);
/* The value in the edge's spelling. NULL: `text` is NULL, or invalid and reported. */
const char *nginx_convert(struct nginx *nginx, struct directive *directive, enum nginx_type type,
			  const char *text);
/* The same for the first argument. NULL also if `directive` is. */
const char *nginx_argument(struct nginx *nginx, struct directive *directive, enum nginx_type type);
/* Sets the keys of all directives of the group that apply in `scope`. */
void nginx_apply(struct nginx *nginx, struct directive *scope, enum nginx_group group,
		 json_t *node);
/* Sets a key that several servers share. A later, different value gets a warning. */
void nginx_set_shared(struct nginx *nginx, const struct directive *directive, json_t *node,
		      const char *key, const char *value);
/* Raises a limit on headers, which all routes share, to `n` times the size in `text`. */
void nginx_raise_header_limit(struct nginx *nginx, struct directive *directive, const char *key,
			      const char *text, uint64_t n);
/* Reports an error. Returns NULL. */
__attribute__((format(printf, 3, 4))) void *
nginx_refuse(struct nginx *nginx, struct directive *directive, const char *fmt, ...);
#define NGINX_WARN(nginx, directive, ...)                                                          \
	import_report((nginx)->import, directive, FINDING_WARNING, __VA_ARGS__)
/* Whether a block around `scope`, or the current route, lost an access rule. */
bool nginx_lost_access(const struct nginx *nginx, struct directive *scope);

/* ---- accounting for access rules and cache keys (nginx_accounting.c) ---- */

/* The directive if it restricts access, else the first one inside it that does, or NULL. */
const struct directive *nginx_access_rule_in(struct directive *directive);
/* Refuses each rule of the scope that the route or TCP listener needs, and that has not been marked
 * with `is_enforced` since the last call. */
void nginx_account_route(struct nginx *nginx, struct directive *scope, const json_t *route);
/* Reports the rules in the translated block that no route has used. False: one is lost. */
bool nginx_account_block(struct nginx *nginx, struct directive *block);
/* Lists the remaining unused directives. */
void nginx_report_unused(struct nginx *nginx, struct directive *block);

/* ---- what is known about a request ---- */

struct nginx_condition {
	const char *subject; /* a template */
	const char *op;      /* "value", "prefix", "regex", or NULL for neither empty nor "0" */
	const char *text;
	const char *written;      /* `text` as the route has it; NULL: the route need not test it */
	const char *group_prefix; /* of the names that numbered groups have in `written` */
	bool is_negated;
	const struct nginx_condition *previous;
};

struct nginx_binding {
	const char *name, *template;
	const struct nginx_binding *previous;
};

enum { NGINX_MAX_FORKS = 64 }; /* conditions and rewrites on the way to one route */

/* Copied at each fork. */
struct nginx_request {
	struct directive *scope;
	struct directive *auth_scope;       /* in which auth_request has run; may be NULL */
	json_t *routes;                     /* receives the results */
	const char *exact, *prefix, *regex; /* of the client's path; `prefix` is never NULL */
	const struct nginx_condition *conditions;
	const struct nginx_binding *bindings; /* of `set`, and of captured groups */
	const char *uri, *query;              /* templates; NULL: the client's */
	const char *unknown_variable;         /* its text; NULL: it is an error */
	const struct directive *rewritten_in; /* the location of the last `rewrite ... last` */
	unsigned n_forks, n_redirects;
	bool is_rerouted;   /* `uri` changed after the location was selected */
	bool has_break;     /* after a rewrite, so proxy_pass sends the whole of `uri` */
	bool is_query;      /* numbered groups are escaped, as in the query of `rewrite` */
	bool is_early;      /* variables of the response are still empty */
	bool is_subrequest; /* for authentication or an error page: only the action matters */
	const struct directive *passed_limit; /* a limit_except that lists its method */
	bool is_before_locations;             /* nginx has not checked the body's size yet */
	bool is_fallback; /* the last entry of try_files, which is assumed to exist */
};

/* ---- templates (nginx_variables_maps.c) ---- */

#define NGINX_AUTH_HEADER "$upstream_http_"
#define NGINX_SERIAL      "$tls_client_serial" /* in lower case, so comparisons must ignore case */

/* Translates text with nginx's variables. NULL after an error, or if `text` is NULL. */
const char *nginx_template(struct nginx *nginx, const struct nginx_request *request,
			   struct directive *directive, const char *text);
/* As nginx_template(), but the result must be constant, and is returned as plain text. */
const char *nginx_constant(struct nginx *nginx, const struct nginx_request *request,
			   struct directive *directive, const char *text);
const char *nginx_join(struct nginx *nginx, const char *a, const char *b);
/* The plain text before the first variable. *ret_rest receives the rest of the template. */
const char *nginx_literal_start(struct nginx *nginx, const char *template, const char **ret_rest);
const char *nginx_uri(struct nginx *nginx, const struct nginx_request *request);
void nginx_bind(struct nginx *nginx, struct nginx_request *request, const char *name,
		const char *template);

/* Binds the groups of a regular expression that the edge evaluates beside the template. */
void nginx_bind_own_groups(struct nginx *nginx, struct nginx_request *request, const char *regex);
/* A rewritten query, in which `&` precedes the client's query only if there is one. */
const char *nginx_query_text(struct nginx *nginx, const char *query);
/* Empties $1 to $9. */
void nginx_unbind_groups(struct nginx *nginx, struct nginx_request *request);
bool nginx_map_is_volatile(struct nginx *nginx, const struct directive *map);
/* Binds the maps that the text uses, because nginx evaluates a map once for each request. */
void nginx_bind_maps(struct nginx *nginx, struct nginx_request *request,
		     struct directive *directive, const char *text);
/* Takes an item for `maps`, and returns its variable. */
const char *nginx_add_map(struct nginx *nginx, const char *name, json_t *map);
/* nginx_variable_table.c. False: nginx has no such variable of the request, or the edge has nothing
 * like it. Otherwise *ret_template is set, to NULL after an error. */
bool nginx_listed_variable(struct nginx *nginx, const struct nginx_request *request,
			   struct directive *user, const char *name, const char **ret_template);
/* A template for the first group of `regex` in the template `from`, by way of a map. */
const char *nginx_extract(struct nginx *nginx, const char *name, const char *from,
			  const char *regex);
/* The name of the next variable in nginx's text, or NULL. Advances *text. */
const char *nginx_next_variable(struct nginx *nginx, const char **text);
const char *nginx_lower_case(struct nginx *nginx, const char *text);
const char *nginx_header_name(struct nginx *nginx, const char *variable); /* x_user: X-User */

/* ---- conditions (nginx_conditions.c) ---- */

enum nginx_truth { NGINX_NEVER, NGINX_MAYBE, NGINX_ALWAYS };
/* Adds the condition to what is known, and binds its groups. A NULL subject is the current URI. */
enum nginx_truth nginx_assume(struct nginx *nginx, struct nginx_request *request,
			      struct directive *directive, struct nginx_condition condition);
/* Records that a condition is false, because earlier routes take the requests that meet it. */
void nginx_exclude(struct nginx *nginx, struct nginx_request *request,
		   struct nginx_condition condition);
/* Whether the edge's variable is a part of the path, which the edge percent-encodes. */
bool nginx_is_path_variable(struct nginx *nginx, const struct nginx_condition *conditions,
			    const char *name);
/* The condition's text in the spelling that its subject has in the edge. NULL after an error. */
const char *nginx_compared_text(struct nginx *nginx, const struct nginx_request *request,
				struct directive *directive, struct nginx_condition condition);
/* The template of a numbered group, escaped for a query. */
const char *nginx_escaped_group(struct nginx *nginx, const char *template);
/* A new route for the requests that match what is known. */
json_t *nginx_route_new(struct nginx *nginx, const struct nginx_request *request,
			const struct directive *source);

/* ---- phases ---- */

/* nginx_rewrite_if.c. Runs `rewrite`, `return`, `set` and `if` in a block, and then the next phase.
 */
void nginx_run(struct nginx *nginx, struct nginx_request request, struct directive *block);
/* The routes after an internal redirect to a URI or a named location. The caller owns them. */
json_t *nginx_redirect(struct nginx *nginx, struct nginx_request request, struct directive *from,
		       const char *target);
/* nginx_locations.c. Selects the location for the current URI. */
void nginx_locate(struct nginx *nginx, struct nginx_request request);
/* Runs a selected location, beginning with its limit_except. */
void nginx_run_location(struct nginx *nginx, struct nginx_request request, struct directive *block);
/* The path of an exact or prefix location; NULL for a regular expression or a name. */
const char *nginx_location_path(struct directive *block);
/* Whether another location may match the path of an index file below the request's prefix. */
bool nginx_may_reroute_index(struct nginx *nginx, const struct nginx_request *request);
/* nginx_route_action.c */
void nginx_content(struct nginx *nginx, struct nginx_request request);
/* Adds the scope's response settings and appends the route, which it takes. A route without an
 * action answers 501, and one that lost an access rule 403. */
void nginx_finish_route(struct nginx *nginx, const struct nginx_request *request, json_t *route);
void nginx_add_return(struct nginx *nginx, const struct nginx_request *request,
		      struct directive *source, const char *status, const char *template);
void nginx_add_rewrite(const struct nginx_request *request, json_t *route);
/* nginx_headers.c */
void nginx_headers_add(struct nginx *nginx, const struct nginx_request *request, json_t *route);
/* nginx_compression.c */
void nginx_compression_add(struct nginx *nginx, struct directive *scope, json_t *route);
/* nginx_proxy_pass.c */
void nginx_proxy(struct nginx *nginx, struct nginx_request request, struct directive *pass);
/* Whether the name is a proxy_* directive and `scope` uses grpc_pass, or the reverse. */
bool nginx_is_other_module(struct directive *scope, struct span name);
/* nginx_find() for proxy_SUFFIX or grpc_SUFFIX, whichever applies in `scope`. */
struct directive *nginx_find_for_pass(struct nginx *nginx, struct directive *scope,
				      const char *suffix);
/* A template for what follows the prefix of the directive's location; NULL after an error. */
const char *nginx_after_location(struct nginx *nginx, struct nginx_request *request,
				 struct directive *directive);
/* nginx_static_files.c */
void nginx_files(struct nginx *nginx, struct nginx_request request);
const char *nginx_content_type(struct nginx *nginx, const struct nginx_request *request);
/* nginx_error_pages.c */
struct directive *nginx_error_page(struct directive *scope, const char *status); /* or NULL */
bool nginx_page_is_fallback(const struct directive *page); /* it has `=` or `=200`; accepts NULL */
void nginx_add_error_pages(struct nginx *nginx, const struct nginx_request *request, json_t *route);
/* nginx_cache.c. NGINX_CACHE_KEY keeps two routes apart if `set` gives them different keys: the
 * edge's key has the route's conditions. It is never printed. */
#define NGINX_CACHE_KEY "nginx_key"
void nginx_add_cache(struct nginx *nginx, const struct nginx_request *request, json_t *route);
/* nginx_upstream.c. A new pool for an upstream's name or an address; NULL after an error. */
json_t *nginx_pool(struct nginx *nginx, const struct nginx_request *request, struct directive *pass,
		   const char *scheme, const char *host);
/* nginx_access_limits.c. The first `allow` or `deny` of the nearest block that has one, or NULL. */
struct directive *nginx_first_address_rule(struct directive *scope);
/* Text that is equal for scopes with the same address rules and authentication; NULL: none. */
const char *nginx_restriction(struct nginx *nginx, struct directive *scope);
/* The `deny all` that refuses every request in the scope, or NULL. */
struct directive *nginx_denial(struct directive *scope);
/* Adds `guards` to a route or a TCP listener. A subrequest's route is never printed, and instead
 * gets nginx_restriction() as NGINX_RESTRICTED, and NGINX_LIMITED if it has limits of its own. */
#define NGINX_RESTRICTED "restricted"
#define NGINX_LIMITED    "limited"
void nginx_add_guards(struct nginx *nginx, const struct nginx_request *request, json_t *node);

/* ---- listeners (nginx_listen_tls.c) ---- */

/* One address, with the parameters of all `listen` directives for it. */
struct nginx_port {
	json_t *listener;
	const char *name;
	struct directive *default_server, *proxy_protocol; /* the latter's `listen`, or NULL */
	bool has_tls, has_http2;
	struct nginx_port *next;
};
/* One `listen` directive for TCP. */
struct server_port {
	struct directive *server;
	struct nginx_port *port;
	bool has_quic; /* the server also listens on this address with `quic` */
	struct server_port *next;
};
/* Adds the listeners of an `http` block. Returns their uses, in the order of the servers. */
const struct server_port *nginx_http_listeners(struct nginx *nginx, struct directive *block);
const char *nginx_listen_address(struct nginx *nginx, struct directive *listen); /* or NULL */
/* The server's port for each scheme, as a new mapping. NULL: a scheme has several. */
json_t *nginx_ports_by_scheme(struct nginx *nginx, struct directive *server);
void nginx_add_tls_versions(struct nginx *nginx, struct directive *protocols, json_t *tls);
/* Adds a server's TLS settings and trusted proxies. The default server comes first. */
void nginx_configure_listener(struct nginx *nginx, struct directive *server,
			      const struct nginx_port *port);

/* ---- sections (nginx_servers.c, nginx_stream.c) and logs (nginx_log.c) ---- */

void nginx_http(struct nginx *nginx, struct directive *block);
void nginx_stream(struct nginx *nginx, struct directive *stream);
void nginx_error_log(struct nginx *nginx);
void nginx_access_logs(struct nginx *nginx, struct directive *server, const char *service);
void nginx_route_access_log(struct nginx *nginx, struct directive *scope, json_t *route);
