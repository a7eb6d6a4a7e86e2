/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_match: what libmodsecurity writes of a rule that has matched, read back. Parts of such a line
 * are the client's: one who has made them look like the rest is not believed.
 */
#pragma once

#include "core/base/span.h"

struct waf_match {
	uint64_t rule; /* its id */
	struct span message;
	struct span data; /* what it has found, and where; in the library's escapes; may be empty */
	struct span severity;
};

/* All is borrowed from the text. False: it is none, or says two things. */
bool waf_match_read(struct span text, struct waf_match *ret_match);

/* Is one of the words in it, in whatever case? */
bool waf_match_has(struct span text, const char *const *words, size_t n_words);
/* The variable of `data`: "ARGS:name"; never a value. Empty: it names none. */
struct span waf_match_place(struct span data);
