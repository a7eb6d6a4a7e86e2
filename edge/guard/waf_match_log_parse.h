/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_match_log_parse: parses libmodsecurity's log line for a matched rule. The client controls
 * parts of the line, so a line in which they imitate the log format is rejected.
 */
#pragma once

#include "core/base/span.h"

struct waf_match {
	uint64_t rule; /* its id */
	struct span message;
	struct span target; /* the rule's input, such as "ARGS:q"; may be empty */
	struct span data;   /* the matched text and its variable, still escaped; may be empty */
	struct span severity;
};

/* The result is borrowed from `text`. Returns false if the line is malformed or ambiguous. */
bool waf_match_read(struct span text, struct waf_match *ret_match);

/* Returns the variable that matched, such as "ARGS:name". May be empty. */
struct span waf_match_variable(const struct waf_match *match);

/* Where the matched data comes from. */
enum waf_source {
	WAF_SOURCE_NAMED,   /* one parameter, header or cookie, which the match shows whole */
	WAF_SOURCE_REQUEST, /* the URL or the body, possibly without the name beside it */
	WAF_SOURCE_UNKNOWN, /* an earlier rule of a chain, whose input is not logged */
};

enum waf_source waf_match_source(const struct waf_match *match);
