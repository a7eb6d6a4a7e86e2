/* SPDX-License-Identifier: Apache-2.0
 *
 * match: a route's conditions other than its path: method, scheme, client address, headers, query
 * parameters, cookies and variables. All must be true. A compiled match is immutable: any thread.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/buf.h"
#include "edge/http/message.h"
#include "edge/log/request_info.h"
#include "edge/match/regex.h"

/* At most one of `value`, `prefix` and `regex` is set. With none, the name only has to be present,
 * or for a variable to expand to neither "" nor "0". */
struct match_value_conf {
	const char *name;
	const char *value, *prefix, *regex;
	bool invert;
};

enum match_scheme { SCHEME_ANY, SCHEME_HTTP, SCHEME_HTTPS };

struct match_conf {
	const char **methods;
	size_t n_methods;
	int scheme; /* enum match_scheme */
	struct prefix *clients, *except_clients;
	size_t n_clients, n_except_clients;
	struct match_value_conf *headers, *query, *cookies, *variables;
	size_t n_headers, n_query, n_cookies, n_variables;
};

enum match_source { MATCH_HEADER, MATCH_QUERY, MATCH_COOKIE, MATCH_VARIABLE };
enum match_test { MATCH_PRESENT, MATCH_EQUAL, MATCH_PREFIX, MATCH_REGEX, MATCH_TRUE };

struct match_condition {
	const struct match_value_conf *conf; /* borrowed */
	enum match_source source;
	enum match_test test;
	struct span name, text;
	enum http_name id;             /* MATCH_HEADER */
	struct regex *regex;           /* owned; MATCH_REGEX */
	struct var_template *template; /* owned; MATCH_VARIABLE */
	uint32_t first_group;          /* the index among all groups */
	uint32_t test_id;              /* a hash of all but `invert` */
	uint16_t name_id;              /* match_name_id() */
	bool is_last;                  /* of its match */
};

struct match_request;

/* Takes the place of match_one_condition(), to record or replay its results. */
struct match_hook {
	bool (*test)(struct match_hook *hook, const struct match_condition *c,
		     struct match_request *request, struct span *groups);
};

struct match_request {
	const struct http_head *head;
	struct span path;
	const struct addr *client;
	bool secure;                   /* the client used HTTPS */
	struct regex_scratch *scratch; /* NULL if there are no regular expressions */
	struct arena *arena;           /* for the captures */
	uint32_t n_limits;             /* incremented when a regular expression exceeds its limit */
	/* Supplies the values of variables. Called only for a condition that has them. */
	void (*describe)(const void *subject, struct request_info *ret_info);
	const void *subject;
	struct request_captures captures; /* of the candidate route; .n 0: the subject's */
	bool is_decoded;                  /* `path`, and so its captures */
	struct match_hook *hook;          /* NULL: none */
};

/* Percent-encodes the captures of a decoded path. False: the arena is full. */
bool captures_encode(struct request_captures *captures, struct arena *arena);

bool match_conf_is_empty(const struct match_conf *conf);

struct match;

/* The configuration is borrowed. On error, `reterr` (REGEX_ERROR_BYTES) describes the value at
 * *ret_place. Errors: -EINVAL, -ENOMEM. */
int match_new(const struct match_conf *conf, struct match **ret_match, const void **ret_place,
	      char *reterr);
void match_free(struct match *match);                   /* accepts NULL */
uint32_t match_n_conditions(const struct match *match); /* 0 for NULL */
/* Returns the number of groups in all regular expressions. Fills `ret_names` unless it is NULL. */
uint32_t match_groups(const struct match *match, struct span *ret_names);
/* Appends template text that distinguishes matching requests from others with the same URL. Appends
 * nothing for NULL, or if only the method is tested. */
void match_vary_key(const struct match *match, struct buf *out);

/* Returns true if all conditions are met, and then fills the match_groups() entries of `groups`. */
bool match_evaluate(const struct match *match, struct match_request *request, struct span *groups);
/* Ignores `invert`. */
bool match_one_condition(const struct match_condition *c, struct match_request *request,
			 struct span *groups);
/* NULL past the last one, and for a NULL match. */
const struct match_condition *match_condition_at(const struct match *match, size_t i);
/* A header's enum http_name if it has one. Otherwise a larger number, which is a hash. */
uint16_t match_name_id(enum match_source source, struct span name);

/* Returns true if every request that matches `narrow` provably matches `wide`. */
bool match_covers(const struct match *wide, const struct match *narrow);
/* Returns true if no request can match. *ret_place is the value that contradicts another. */
bool match_is_contradictory(const struct match *match, const void **ret_place);
