/* SPDX-License-Identifier: Apache-2.0
 *
 * cookie_url_rules: configured rules for the URL in Location and Refresh, and for the Path
 * and Domain of Set-Cookie, like nginx's proxy_redirect, proxy_cookie_path and proxy_cookie_domain.
 * Immutable once compiled; any thread.
 *
 * The first matching rule of a list applies. A rule is skipped if a variable would add a control
 * character, or an attribute to a cookie.
 */
#pragma once

#include "core/conf/variable_template.h"
#include "core/metrics/metrics.h"
#include "edge/log/request_info.h"
#include "edge/match/regex.h"

enum response_part { RESPONSE_LOCATION, RESPONSE_COOKIE_PATH, RESPONSE_COOKIE_DOMAIN };
enum { RESPONSE_N_PARTS = 3, RESPONSE_MAX_RULES = 256 /* for each part */ };

struct response_rule_conf {
	const char *from, *regex; /* exactly one; `from` may contain variables */
	const char *to;           /* with variables, and the groups of `regex` */
};

struct response_rules_conf {
	struct response_rule_conf *at;
	size_t n;
};

struct response_rewrite;

/* `confs` has RESPONSE_N_PARTS lists, and is borrowed; empty ones yield NULL. `reterr`
 * (REGEX_ERROR_BYTES) describes the invalid value at *ret_place. Errors: -EINVAL, -ENOMEM. */
int response_rewrite_new(const struct response_rules_conf *confs,
			 struct response_rewrite **ret_rewrite, const void **ret_place,
			 char *reterr);
void response_rewrite_free(struct response_rewrite *rewrite); /* accepts NULL */

/* The request whose response is rewritten, and its worker's resources. */
struct response_context {
	const struct request_info *info;
	struct arena *arena;
	struct regex_scratch *scratch;
	struct metric_block *metrics; /* counts the matches that exceed the step limit */
};

enum response_outcome { RESPONSE_UNCHANGED = 0, RESPONSE_REWRITTEN = 1 };
/* Both change their last argument, and return a response_outcome. Errors: -ENOBUFS. */
int response_rewrite_url(const struct response_rewrite *rewrite,
			 const struct response_context *context, struct span *url);
int response_rewrite_cookie(const struct response_rewrite *rewrite,
			    const struct response_context *context, struct span *cookie);
