/* SPDX-License-Identifier: Apache-2.0
 *
 * rewrite_path_query: rewrites a request's path and query parameters. Immutable once compiled; any
 * thread.
 *
 * The result is a valid target (RFC 9112 3.2.1) for any input: illegal bytes are percent-encoded,
 * it starts with one slash, and a path that escapes the new prefix with ".." is rejected.
 */
#pragma once

#include "core/base/buf.h"
#include "core/conf/variable_template.h"
#include "edge/http/message.h"
#include "edge/log/request_info.h"
#include "edge/route/cookie_url_rules.h"

struct parameter_conf {
	const char *name, *value; /* the value may contain variables */
};

struct rewrite_conf {
	/* At most one: it replaces the route's prefix or the whole path. Variables are allowed. */
	const char *prefix, *path;
	struct rewrite_query_conf {
		const char *replace; /* the whole query, with variables; NULL: the client's */
		const char **remove; /* names, or prefixes such as "utm_*" */
		size_t n_remove;
		struct parameter_conf *set;
		size_t n_set;
	} query;
	bool redirects;     /* rewrite the origin's Location (location_rewrite.h) */
	bool redirects_set; /* else rules for Location turn `redirects` off */
	struct response_rules_conf response[RESPONSE_N_PARTS]; /* by enum response_part */
};

bool rewrite_changes_url(const struct rewrite_conf *conf);

enum { REWRITE_TEXT = 160 }; /* the size of an error message */

struct rewrite;

/* `prefix` is the route's. Borrows the configuration; an empty one yields NULL. `reterr`
 * (REWRITE_TEXT) describes the invalid value at *ret_place. Errors: -EINVAL, -ENOMEM. */
int rewrite_new(const struct rewrite_conf *conf, struct span prefix, struct rewrite **ret_rewrite,
		const void **ret_place, char *reterr);
void rewrite_free(struct rewrite *rewrite); /* accepts NULL */
/* NULL: none, or no `rewrite`. */
const struct response_rewrite *rewrite_response_rules(const struct rewrite *rewrite);
/* Appends the variables of the templates that the cache key must include. */
void rewrite_key_vars(const struct rewrite *rewrite, struct buf *out);

struct url_target {
	struct span target, path, query; /* as in struct http_head */
	struct span replacement;         /* what replaced the prefix; .at NULL: nothing */
};
enum rewrite_outcome { REWRITE_DONE = 0, REWRITE_TRAVERSAL = 1 };
/* Leaves *ret_target unchanged if there are rules only for the response. Errors: -ENOBUFS. */
int rewrite_target(const struct rewrite *rewrite, const struct http_head *request,
		   struct request_info *info, struct arena *arena, struct url_target *ret_target);
