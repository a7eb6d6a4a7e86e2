/* SPDX-License-Identifier: Apache-2.0
 *
 * regex: an expression of PCRE2 over bytes, compiled to machine code where the machine lets us. A
 * text that a stranger has chosen may make some expressions run for ages: each match has a number
 * of steps, and one that needs more ends as a limit, which is no match.
 */
#pragma once

#include "core/base/span.h"

enum {
	REGEX_TEXT = 160,       /* of what is wrong with one */
	REGEX_MAX_GROUPS = 32,  /* besides the whole */
	REGEX_MAX_BYTES = 4096, /* of an expression */
	REGEX_MAX_STEPS = 100000,
};

struct regex; /* immutable; any thread */

/* The text is copied. `reterr` says what is wrong with it, and where. Errors: -EINVAL, -ENOMEM. */
int regex_new(struct span text, struct regex **ret_regex, char *reterr);
void regex_free(struct regex *regex);               /* NULL is fine */
uint32_t regex_n_groups(const struct regex *regex); /* besides the whole */
/* Of group `i`, from 1; empty: it has none. */
struct span regex_group_name(const struct regex *regex, uint32_t i);
/* `name`: a group's number, or its name in any case. A NULL `regex` has no groups. */
bool regex_has_group(const struct regex *regex, struct span name);

/* Memory that matches need; one a thread. */
struct regex_scratch;
/* Errors: -ENOMEM. */
int regex_scratch_new(uint32_t max_steps, struct regex_scratch **ret_scratch);
void regex_scratch_free(struct regex_scratch *scratch); /* NULL is fine */

enum regex_outcome {
	REGEX_FITS = 0,
	REGEX_FITS_NOT = 1,
	REGEX_LIMIT = 2, /* it would have taken more steps, or more memory */
};

/* Is it anywhere in the text? `groups` (regex_n_groups() + 1; NULL: nobody asks): the whole, then
 * each group, borrowed from the text; .at NULL: that one took no part. Left as it is otherwise. */
enum regex_outcome regex_match(const struct regex *regex, struct regex_scratch *scratch,
			       struct span text, struct span *groups);
/* Could a text that begins so fit? For who checks a configuration. */
bool regex_may_follow(const struct regex *regex, struct regex_scratch *scratch, struct span begin);
