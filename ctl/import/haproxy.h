/* SPDX-License-Identifier: Apache-2.0
 *
 * haproxy: what the files of the HAProxy importer share. Everything lives in the import's arena,
 * except jansson values, whose owners are stated.
 *
 *   haproxy_parse.c               text to sections, by the table in haproxy_keyword_table.c
 *   haproxy.c                     the global section, and frontends to services
 *   haproxy_bind.c                `bind` lines to listeners
 *   haproxy_rule_order.c          follows a frontend's rules, and splits at each condition
 *   haproxy_actions.c             what one rule does to a route
 *   haproxy_auth_limits.c         userlists and stick tables to guards, and the client's address
 *   haproxy_acl.c                 ACLs to conditions
 *   haproxy_boolean_logic.c       reasons about conditions, and writes them as a route's `match`
 *   haproxy_fetches_converters.c  sample expressions and log formats to text with variables
 *   haproxy_backend_pool.c        backends to pools, with haproxy_health_check.c
 *   haproxy_accounting.c          reports the rules that no route has
 *   haproxy_tcp.c                 routes of a TCP frontend to a listener's `tcp` and guard
 */
#pragma once

#include "ctl/import/config_tree.h"
#include "ctl/import/import_config.h"
#include "ctl/import/import_report.h"
#include "ctl/import/import_source.h"
#include "ctl/import/import_value.h"
#include "ctl/lib/command.h"

enum { HAP_MAX_WORDS = 256 }; /* on one line */
enum { HAP_MINUTE_MS = 60000, HAP_DAY_MS = 86400000, HAP_WEEK_MS = 7 * HAP_DAY_MS };

static inline bool hap_is(const char *a, const char *b)
{
	return a && b && strcmp(a, b) == 0;
}

static inline bool hap_has_upper(const char *text)
{
	return strpbrk(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != NULL;
}

/* The rest of `text` after `prefix`, or NULL. */
static inline const char *hap_after(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

struct hap_flow;

/* ---- keywords ---- */

enum hap_scope {
	HAP_GLOBAL,
	HAP_PROXY, /* defaults, frontend, backend and listen */
	HAP_OTHER, /* the remaining sections */
	HAP_SECTION,
	HAP_BIND,
	HAP_SERVER,
	HAP_ACTION,
	HAP_FETCH,
	HAP_CONVERTER,
};

enum hap_support {
	HAP_TRANSLATED,
	HAP_DIFFERS, /* translated, and `text` is a warning */
	HAP_IGNORED,
	HAP_LOST,   /* an error */
	HAP_UNSAFE, /* an error, and the affected requests are refused */
};

struct hap_keyword {
	enum hap_scope scope;
	enum hap_support support;
	const char *names; /* separated by ", "; an option's second word stands for its argument */
	const char *text;  /* the Meridian key, the reason or the nearest alternative */
	/* A directive's group. An option's key, with its value unless that is the argument. A
	 * fetch's variable, with the value that means true. */
	const char *key, *value;
};

/* ---- the parsed file ---- */

struct hap_line {
	struct directive at; /* its name is the whole keyword, such as "timeout client" */
	const struct hap_keyword *keyword;
	struct hap_line *next; /* in its group */
	bool is_negated, is_inherited;
	bool is_evaluated, is_taken; /* of a rule: a flow has read it; a route has it */
};

/* The lines of a section that have the same keyword, or the same `key` in the table. */
struct hap_group {
	const char *name;
	struct hap_line *first, *last;
	struct hap_group *next;
};

struct hap_section {
	struct directive at;
	const char *name;
	struct hap_group *groups; /* including the lines of its `defaults` */
	struct hap_section *next;
	bool is_closed; /* an untranslated line may restrict access, so all requests get 403 */
	bool is_used;
	bool forwards;               /* some of its requests reach an origin */
	const char *pool, *pool_key; /* the latest result of hap_pool(), and what it depends on */
};

struct haproxy {
	struct import *import;
	struct hap_section global, *sections;
	json_t *keywords;                /* owned; an index of the table */
	json_t *memo;                    /* owned; files, maps and password hashes */
	const struct directive *set_src; /* the rule that has become `forwarded.trusted` */
	const struct hap_section *set_src_frontend;
	bool has_read_source; /* an HTTP rule has used the client's address */
};

/* NULL: unknown. `ret_argument` receives an option's placeholder, such as "TIME", or "". */
const struct hap_keyword *hap_keyword_find(struct haproxy *hap, enum hap_scope scope,
					   const char *name, const char **ret_argument);
/* Reports what the table says about a keyword, which may be NULL. `word` is for the message. */
enum hap_support hap_keyword_report(struct haproxy *hap, const struct directive *at,
				    const struct hap_keyword *keyword, const char *word);
/* Reports an error at the current rule, after `word` unless that is NULL. Returns false. */
bool hap_error(const struct hap_flow *flow, const char *word, const char *why);
void hap_warn(const struct hap_flow *flow, const char *text);
void hap_keywords_print(struct buf *out, enum finding_kind kind);

void hap_parse(struct haproxy *hap, const char *file, struct span text);
/* `kinds` is a list such as "backend listen". */
struct hap_section *hap_section_find(struct haproxy *hap, const char *kinds, const char *name);
/* These accept a NULL section. */
struct hap_line *hap_lines(const struct hap_section *section, const char *group);
struct hap_line *hap_setting(const struct hap_section *section, const char *group);
const char *hap_value(const struct hap_section *section, const char *group); /* NULL: not set */
#define HAP_EACH(line, section, group)                                                             \
	for (const struct hap_line *line = hap_lines(section, group); line; (line) = (line)->next)
/* The word after `name` among the words, or NULL. */
const char *hap_word_after(const char *const *words, const char *name);
bool hap_has_word(const char *const *words, const char *name);
/* Reports an invalid time, and returns 0 for it. */
uint64_t hap_time_ms(struct haproxy *hap, const struct directive *at, const char *text);
/* A `timeout` for a key of the edge that allows up to `max_ms`. NULL: not set. */
const char *hap_timeout(struct haproxy *hap, const struct hap_line *line, uint64_t max_ms);
/* A file's text, or NULL after a finding of that kind. */
const char *hap_file(struct haproxy *hap, const struct directive *at, const char *path,
		     enum finding_kind kind);
/* The next line of a pattern file, map file or crt-list that is not a comment, or NULL. */
const char *hap_next_entry(struct haproxy *hap, struct span *rest);
/* Adds the options of a `bind` or `server` line to a mapping. False: one of them is unsafe. */
bool hap_read_options(struct haproxy *hap, const struct directive *at, enum hap_scope scope,
		      const char *const *words, json_t *options);
/* Sets the keys that the table gives for these options. */
void hap_apply_options(struct haproxy *hap, enum hap_scope scope, json_t *options, json_t *node);
/* A certificate's or CA's path, below the directory that the global keyword `base` sets. */
const char *hap_tls_path(struct haproxy *hap, const char *base, const char *path);

/* ---- conditions ---- */

enum hap_subject {
	HAP_TEXT,
	HAP_HEADER,
	HAP_QUERY,
	HAP_COOKIE,
	HAP_CLIENT,
	/* No route can match by these. */
	HAP_AUTH,
	HAP_COUNTER,
	HAP_UNREADABLE,
};

enum hap_method { HAP_STR, HAP_BEG, HAP_END, HAP_SUB, HAP_DIR, HAP_DOM, HAP_REG, HAP_FOUND };

#define HAP_HELLO   "$ssl_hello_type" /* a subject for TCP listeners only */
#define HAP_LOWERED "\002" /* precedes a stored value that the `lower` converter has changed */
#define HAP_SNI     "$tls_server_name"

struct hap_sample {
	enum hap_subject subject;
	const char *name;  /* of the header, parameter, cookie, userlist or counter */
	const char *text;  /* with variables */
	const char *truth; /* the text that means true, if the sample is a boolean or an integer */
	const char *table; /* of a counter */
	json_t *map;       /* borrowed; the item of `maps` that gives `text` */
	bool ignores_case; /* the `lower` converter or -i */
	bool needs_group;  /* http_auth_group */
	bool is_list;      /* each comma-separated value is matched */
};

/* True if the sample matches one of the patterns. */
struct hap_test {
	struct hap_sample sample;
	enum hap_method method;
	const char **patterns;
	size_t n_patterns;
};

/* A list of literals is their conjunction. Lists are immutable, and share their tails. */
struct hap_literal {
	const struct hap_test *test;
	bool is_negated;
	const struct hap_literal *next;
};

/* A condition is a list of terms, of which one must be true. NULL is false. */
struct hap_term {
	const struct hap_literal *literals;
	const struct hap_term *next;
};

/* The requests that have come the same way through the rules, up to the current one. */
struct hap_flow {
	struct haproxy *hap;
	struct hap_section *frontend, *backend;
	const char *port; /* if all of the frontend's listeners have the same */
	bool is_tcp, is_tls, has_proxy_protocol;
	const struct hap_literal *facts; /* become the route's conditions */
	const struct hap_term *excluded; /* earlier routes have taken these requests */
	json_t *route;                   /* owned */
	/* Owned. What rules have set: "path", "query", "header NAME", "var NAME", "track N" and
	 * "auth USERLIST". null: a value that could not be translated. */
	json_t *values;
	const struct directive *at;         /* the current rule */
	const struct directive *source;     /* of the route */
	const struct directive *refused_at; /* not NULL: the route answers 403 */
	const struct hap_section *owner;    /* of the current rule */
	struct hap_line *line, *next;       /* the current and the next rule */
	size_t phase, depth;
	bool is_response;
};

struct hap_route {
	const struct hap_literal *facts;
	json_t *action; /* owned */
	const struct directive *source;
	struct hap_route *next;
};

const struct hap_literal *hap_literal_new(struct import *import, const struct hap_test *test,
					  bool is_negated, const struct hap_literal *next);
const struct hap_term *hap_term_new(struct import *import, const struct hap_literal *literals,
				    const struct hap_term *next);
/* The condition that a text with variables matches one pattern. */
const struct hap_term *hap_text_is(struct import *import, struct hap_sample sample,
				   enum hap_method method, const char *pattern);
const struct hap_term *hap_or(struct import *import, const struct hap_term *a,
			      const struct hap_term *b);
const struct hap_term *hap_and(struct import *import, const struct hap_term *a,
			       const struct hap_term *b);
const struct hap_term *hap_not(struct import *import, const struct hap_term *a);
/* These three answer false, false and true when they cannot tell. */
bool hap_implies(struct import *import, const struct hap_literal *facts,
		 const struct hap_literal *all);
bool hap_contradicts(struct import *import, const struct hap_literal *a,
		     const struct hap_literal *b);
bool hap_is_possible(const struct hap_flow *flow, const struct hap_test *test, bool is_negated);

const char *hap_test_regex(struct import *import, const struct hap_test *test);
void hap_write_match(struct import *import, const struct hap_literal *facts, json_t *route);

/* `words` begins with "if" or "unless", or is empty. */
const struct hap_term *hap_condition(struct hap_flow *flow, const char *const *words);
/* Reads a suffix such as "beg". */
bool hap_method_named(const char *name, enum hap_method *ret_method);

/* ---- samples. False or NULL: an error has been reported at flow->at. ---- */

/* `ret_method` receives the method of an ACL keyword such as path_beg. NULL refuses those. */
bool hap_sample(struct hap_flow *flow, const char *expression, struct hap_sample *ret_sample,
		enum hap_method *ret_method);
enum hap_format_use { HAP_FOR_OUTPUT, HAP_FOR_REPLACEMENT, HAP_FOR_COMPARISON };
bool hap_format(struct hap_flow *flow, const char *format, enum hap_format_use use,
		struct hap_sample *ret_sample);

/* A variable with `replacement` if the text matches, and otherwise the text. */
const char *hap_replace(struct hap_flow *flow, const char *text, const char *regex,
			const char *replacement);
/* A variable with `yes` if the literal is true, and otherwise `no`. */
const char *hap_choose(struct hap_flow *flow, const struct hap_literal *literal, const char *yes,
		       const char *no);
const char *hap_path(const struct hap_flow *flow);
const char *hap_target(const struct hap_flow *flow);
/* The key of a header in flow->values. */
const char *hap_header_key(const struct hap_flow *flow, const char *name);

/* ---- routes ---- */

struct hap_rule {
	const char *action;
	const char *const *args; /* without the condition; ends with NULL */
	const char *source;      /* of the responses that it changes, as in tree_header_rule */
	const struct hap_literal *only_if; /* a test of the response, or NULL */
};

/* The frontend's routes in the order in which they are tried. */
struct hap_route *hap_routes(struct hap_flow *start);
void hap_routes_free(struct hap_route *routes);
/* Applies a rule to flow->route. False: the requests must be refused. */
bool hap_act(struct hap_flow *flow, const struct hap_rule *rule);
/* Answers as HAProxy does with its own error page. */
void hap_respond(struct hap_flow *flow, const char *status);
void hap_forward(struct hap_flow *flow);
/* Adds a guard to the route, and takes it. */
void hap_add_guard(struct hap_flow *flow, const char *name, json_t *guard);
/* Translates a rule whose condition tests a password or a counter. False: an error. */
bool hap_guard_rule(struct hap_flow *flow, const struct hap_rule *rule,
		    const struct hap_literal *literal);
/* Translates `set-src`, or refuses the flow. `is_late`: an earlier rule has used the address. */
void hap_trust_proxies(struct hap_flow *flow, const char *expression,
		       const struct hap_term *condition, bool is_late);
const char *hap_deny_status(const struct hap_rule *rule);

/* The name of the backend's pool, or NULL if it has no servers. It may close the backend. */
const char *hap_pool(struct hap_flow *flow);
void hap_tcp_listener(struct hap_flow *start, json_t *listener);

/* haproxy_accounting.c */
void hap_account_sections(struct haproxy *hap);

/* haproxy_bind.c. The caller owns the list of listeners. */
json_t *hap_frontend_listeners(struct haproxy *hap, struct hap_section *frontend);
const char *hap_listener_port(const json_t *listener);
/* HAProxy can bind a dual-stack socket beside one for IPv4, and the edge cannot. */
void hap_separate_address_families(struct import *import);

/* haproxy_health_check.c */
void hap_set_check_transport(struct hap_flow *flow, json_t *options, json_t *settings);
void hap_complete_health_check(struct haproxy *hap, const struct hap_section *backend,
			       json_t *pool);
/* A check port that all origins share becomes the pool's. */
void hap_share_check_port(json_t *pool);
