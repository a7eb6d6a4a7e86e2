/* SPDX-License-Identifier: Apache-2.0
 *
 * match: what a route may ask of a request besides its path: the method, who the client is, fields,
 * parameters of the query, cookies. All conditions must hold. Compiled once, then only read: any
 * thread.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/buf.h"
#include "edge/http/message.h"
#include "edge/log/request_info.h"
#include "edge/match/regex.h"

/* At most one of the three; none: it is there, whatever it says. */
struct match_value_conf {
	const char *name;
	const char *value, *prefix, *regex;
	bool invert; /* it holds when this does not */
};

enum match_scheme { SCHEME_ANY, SCHEME_HTTP, SCHEME_HTTPS };

struct match_conf {
	const char **methods;
	size_t n_methods;
	int scheme; /* enum match_scheme */
	struct prefix *clients;
	size_t n_clients;
	struct match_value_conf *headers, *query, *cookies;
	size_t n_headers, n_query, n_cookies;
};

/* What is asked, and with what. */
struct match_request {
	const struct http_head *head;
	struct span path;
	const struct addr *client;
	bool secure;                   /* the client came by https */
	struct regex_scratch *scratch; /* NULL: no expression will be met */
	struct arena *arena;           /* of what the captures are kept in */
	uint32_t n_limits;             /* expressions that have run into theirs; grows */
};

struct match;

/* The configuration is borrowed. `reterr` (REGEX_TEXT) says what is wrong with the value at
 * *ret_place. Errors: -EINVAL, -ENOMEM. */
int match_new(const struct match_conf *conf, struct match **ret_match, const void **ret_place,
	      char *reterr);
void match_free(struct match *match);                   /* NULL is fine */
uint32_t match_n_conditions(const struct match *match); /* NULL has none */
/* Groups of its expressions, all of them one after the other; their names into `ret_names` (NULL:
 * nobody asks). */
uint32_t match_groups(const struct match *match, struct span *ret_names);
/* Appends what tells such requests from others of the same URL: text of a template. NULL and the
 * method tell nothing. */
void match_choosing(const struct match *match, struct buf *out);
bool match_has_regex(const struct match *match);

/* Do all hold? `groups` has room for match_groups(), which are set then. */
bool match_holds(const struct match *match, struct match_request *request, struct span *groups);

/* Does whatever `narrow` lets through pass `wide`, too? False: not certainly. */
bool match_covers(const struct match *wide, const struct match *narrow);
/* No request can pass; *ret_place is the value that contradicts another. */
bool match_is_contradictory(const struct match *match, const void **ret_place);
