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

/* True if the text contains one of the keywords, ignoring case. */
bool waf_match_has(struct span text, const char *const *keywords, size_t n_keywords);
/* Returns the variable that `data` names, such as "ARGS:name", but never a value. May be empty. */
struct span waf_match_variable(struct span data);
/* Returns that variable's value, or all of `data` if it does not have the usual form. */
struct span waf_match_value(struct span data);
