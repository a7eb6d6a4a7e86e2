/* SPDX-License-Identifier: Apache-2.0
 *
 * route: what a service does with a request. Of all routes that fit the most specific wins: by its
 * path (exact; a prefix that comes before expressions, the longest; an expression; a prefix, the
 * longest), then the one with more conditions, then the one that stands first in the file. A table
 * is built once and then only read: any thread.
 */
#pragma once

#include "edge/cache/rules.h"
#include "edge/files/document_root.h"
#include "edge/filter/compress_rules.h"
#include "edge/filter/security_headers.h"
#include "edge/guard/guard.h"
#include "edge/match/match.h"
#include "edge/route/direct_response.h"
#include "edge/route/header_rules.h"
#include "edge/route/rewrite.h"
#include "edge/route/traffic_split.h"

struct route_proxy_conf {
	bool set;
	const char *pool; /* NULL: split */
	struct split_conf split;
	const char **upgrade; /* protocols that may be asked for; not set: "websocket" */
	size_t n_upgrade;
	bool upgrade_set;
	uint64_t buffer_request_bytes;  /* 0: a request's body is streamed */
	uint64_t buffer_response_bytes; /* held for a slow client; 0: none */
};

struct mirror_conf {
	bool set;
	const char *pool;
	double percent;          /* of requests, by chance */
	uint64_t max_body_bytes; /* a request with more is not copied */
};

struct route_conf {
	/* `exact` alone, or one of the others or both: an expression for paths that begin so. */
	struct route_path_conf {
		const char *prefix, *exact, *regex;
		bool before_regex; /* with `prefix` alone */
	} path;
	struct match_conf match;
	/* Exactly one of these is set; or `proxy` with `files`, for what is not there. */
	struct route_proxy_conf proxy;
	struct route_respond_conf respond;
	struct files_conf files;
	struct route_redirect_conf redirect;
	const char **guards; /* by name; behind the service's */
	size_t n_guards;
	bool guards_set;
	struct fields_conf request_headers, response_headers;
	struct polish_conf polish; /* before response_headers */
	struct rewrite_conf rewrite;
	struct mirror_conf mirror;     /* with `proxy` */
	struct cache_rules_conf cache; /* with `proxy` */
	struct compress_conf compress;
	uint64_t max_body_bytes; /* of a request; 0: no limit */
	bool max_body_set;       /* else the service's limit applies */
	int priority;            /* enum overload_priority */
	bool access_log;         /* its requests have lines there */
	bool access_log_set;     /* else: as the service says */
};

enum route_action { ROUTE_PROXY, ROUTE_RESPOND, ROUTE_REDIRECT, ROUTE_FILES };

/* In the order in which they are asked. */
enum route_path_kind { ROUTE_EXACT, ROUTE_PREFIX_FIRST, ROUTE_REGEX, ROUTE_PREFIX };

struct route {
	const struct route_conf *conf; /* borrowed */
	enum route_path_kind kind;
	struct span path;      /* the exact one, or what it begins with; empty: with anything */
	char *alias;           /* owned; `path` in another percent-encoding; NULL: as configured */
	struct regex *regex;   /* owned; ROUTE_REGEX */
	struct match *match;   /* owned; NULL: it asks for nothing else */
	struct span *captures; /* owned: their names: of the path's groups, then of the others */
	uint32_t n_captures, n_path_captures;
	struct guard_chain *guards; /* owned; the service's, too; NULL: all may come */
	struct polish *polish;      /* owned; with what the service says; NULL: none */
	enum route_action action;
	uint32_t pool;         /* with `proxy`: its place among the pools */
	uint32_t mirror_pool;  /* likewise; with `mirror` */
	uint32_t *split_pools; /* owned; instead of it those of each part; NULL: not split */
	struct var_template *split_by; /* owned; NULL: the client's address */
	struct cache_rules *cache;     /* owned; NULL: nothing is stored */
	struct files *files;           /* owned; ROUTE_FILES */
	struct answer *answer;         /* owned; with ROUTE_RESPOND and ROUTE_REDIRECT */
	struct fields *request_fields, *response_fields; /* owned; NULL: they stay */
	struct rewrite *rewrite;                         /* owned; NULL: the URL stays */
	/* Owned; what more of a request its changes let an answer hang on: a cache's key has it,
	 * too. NULL: nothing. */
	struct var_template *choosing;
};

/* Routes of one path, in the order in which they are asked. */
struct route_run {
	const struct route *const *at;
	size_t n;
};

/* A text that routes have as exact path or as prefix. */
struct route_path {
	struct span text;
	const struct route_path *parent; /* the longest other that this begins with; NULL: none */
	struct route_run exact, first, prefix;
};

struct route_table {
	struct route *routes; /* owned, n_routes of them: as in the file, then their aliases */
	size_t n_routes;
	const struct route **order; /* owned: all, as they are asked */
	struct route_path *paths;   /* owned, sorted by their text */
	size_t n_paths;
	struct route_run regexes;
	bool has_first; /* ROUTE_PREFIX_FIRST */
	bool caches;    /* a route of it stores something */
	bool guarded;   /* a route of it has guards of its own */
	uint32_t max_captures;
};

/* What routes name: the pools' names, in the order of the configuration, the caches, the guards. */
struct route_pools {
	const char *const *names;
	size_t n;
	struct cache *const *caches;
	size_t n_caches;
	struct guard_set guards;
};

/* The configuration is borrowed and was checked: pools are there, expressions compile. Errors:
 * -ENOMEM, -EINVAL (it was not). */
int route_table_init(struct route_table *table, const struct route_conf *confs, size_t n_confs,
		     const struct route_pools *pools);
void route_table_fini(struct route_table *table); /* a zeroed one is fine */

enum route_outcome { ROUTE_FOUND = 0, ROUTE_NONE = 1 };
/* *ret_captures: what its expressions have captured, in the request's arena. Errors: -ENOBUFS. */
int route_find(const struct route_table *table, struct match_request *request,
	       const struct route **ret_route, struct facts_captures *ret_captures);
/* The longest of the table's paths that the text begins with; NULL: none. */
const struct route_path *route_path_find(const struct route_table *table, struct span text);
/* Would the route take a request for this path, if its other conditions held? */
bool route_fits_path(const struct route *route, struct match_request *request);
/* Of two that would take the same path: is `a` asked first? */
bool route_is_before(const struct route *a, const struct route *b);
/* Has it, or a condition of it, an expression? */
bool route_has_regex(const struct route *route);
