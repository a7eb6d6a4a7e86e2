/* SPDX-License-Identifier: Apache-2.0
 *
 * check_priv: what the checks of the configuration's parts share. Each adds what it finds to
 * conf's errors, at the place of the value that it is given by its address in the struct.
 */
#pragma once

#include "core/base/hash_table.h"
#include "core/net/resolver.h"
#include "edge/conf/edge_conf.h"

/* Names seen: each may come once. */
struct name;
void names_free(struct name **names);
bool name_known(struct name *names, struct span text);
/* In the document's memory. False: it was there already. Without memory it passes. */
bool name_add(struct conf *conf, struct name **names, struct span text);
void name_check(struct conf *conf, struct name **names, const char *const *value, const char *what);

/* What stands in messages: none may end a line that it is part of. */
void field_value_check(struct conf *conf, const char *const *value);
bool is_host(struct span host); /* with or without a port */
void path_check(struct conf *conf, const char *const *path, const char *what);
void protocol_check(struct conf *conf, const char *const *protocol); /* RFC 9110 7.8 */
void versions_check(struct conf *conf, const int *min_version, const int *max_version);

bool is_host_pattern(struct span host); /* also "*.name" */
/* Names a pool that there is. */
void pool_name_check(struct conf *conf, const struct edge_conf *edge, const char *const *name);

void tcp_check(struct conf *conf, const struct edge_conf *edge, const struct tcp_conf *tcp);
/* A template of the edge's variables. */
void template_check(struct conf *conf, const char *const *text);
/* Of maps it names only the first `n_known`. */
void map_names_check(struct conf *conf, const struct var_template *template,
		     const char *const *place, size_t n_known);
void maps_check(struct conf *conf, const struct edge_conf *edge);
/* A name that a request's fields can have here. */
void field_name_check(struct conf *conf, const char *const *name);
enum fields_side { FIELDS_OF_REQUEST, FIELDS_OF_RESPONSE };
void fields_check(struct conf *conf, const struct fields_conf *fields, enum fields_side side);
void redirect_check(struct conf *conf, const struct route_conf *route);
/* Of one that leads to itself. */
void redirect_warn(struct conf *conf, const struct edge_conf *edge,
		   const struct service_conf *service, const struct route_conf *route);
void rewrite_check(struct conf *conf, const struct route_conf *route);
void mirror_check(struct conf *conf, const struct edge_conf *edge, const struct route_conf *route);
/* One pool, or several. */
void proxy_pools_check(struct conf *conf, const struct edge_conf *edge,
		       const struct route_proxy_conf *proxy);

void access_logs_check(struct conf *conf, const struct edge_conf *edge);
void tracing_check(struct conf *conf, const struct edge_conf *edge);
void public_ports_check(struct conf *conf, const struct edge_conf *edge);
void listeners_check(struct conf *conf, const struct edge_conf *edge);
void acme_check(struct conf *conf, const struct edge_conf *edge); /* after the listeners' */
void acme_name_check(struct conf *conf, const struct edge_conf *edge, const char *const *name);
void pools_check(struct conf *conf, const struct edge_conf *edge);
void health_check_check(struct conf *conf, const struct pool_conf *pool);
void discover_check(struct conf *conf, const struct pool_conf *pool);
void outliers_check(struct conf *conf, const struct outliers_conf *outliers);
void balance_check(struct conf *conf, const struct pool_conf *pool, const char *zone);
void retry_check(struct conf *conf, const struct pool_retry_conf *retry);
void stores_check(struct conf *conf, const struct edge_conf *edge);
void cache_check(struct conf *conf, const struct edge_conf *edge, const struct route_conf *route);
/* Conditions of a route's `match`, or of a rule's. */
void match_values_check(struct conf *conf, const struct match_value_conf *values, size_t n);
void files_check(struct conf *conf, const struct route_conf *route);
void compress_check(struct conf *conf, const struct compress_conf *compress);
void routes_check(struct conf *conf, const struct edge_conf *edge,
		  const struct service_conf *service);
void guard_access_check(struct conf *conf, const struct edge_conf *edge,
			const struct access_conf *access);
void guard_limit_check(struct conf *conf, const struct edge_conf *edge,
		       const struct limit_conf *limit);
/* Warns if the file sets `key`, which is bound to `value` and has no effect without `needs`. */
void guard_ignored_warn(struct conf *conf, const void *value, const char *key, const char *needs);
/* Gives every `jwt.header` to the caches, the access logs and the WAFs. */
void guard_token_headers_derive(struct conf *conf, const struct edge_conf *edge);
/* Rules that cannot work in the place where listeners, services and routes use them. */
void guard_uses_check(struct conf *conf, const struct edge_conf *edge);
void guard_identity_check(struct conf *conf, const struct guard_conf *guard, struct name **rules);
/* Of a service or of a route. */
void polish_check(struct conf *conf, const struct polish_conf *polish);
void guards_check(struct conf *conf, const struct edge_conf *edge);
void guard_ask_check(struct conf *conf, const struct edge_conf *edge, const struct ask_conf *ask,
		     struct name **rules);
void guard_waf_check(struct conf *conf, const struct waf_conf *waf, struct name **rules);
/* Names guards that there are. */
void guard_names_check(struct conf *conf, const struct edge_conf *edge, const char *const *names,
		       size_t n);
void services_check(struct conf *conf, const struct edge_conf *edge);
void error_pages_check(struct conf *conf, const struct error_page_conf *pages, size_t n);
