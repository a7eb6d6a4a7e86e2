/* SPDX-License-Identifier: Apache-2.0
 *
 * regex: PCRE2 regular expressions over bytes, JIT-compiled where possible. Hostile input can cause
 * catastrophic backtracking, so each match has a step limit. The result is then unknown.
 */
#pragma once

#include "core/base/span.h"

enum {
	REGEX_ERROR_BYTES = 160,
	REGEX_MAX_GROUPS = 32,  /* excluding the entire match */
	REGEX_MAX_BYTES = 4096, /* of a pattern */
	REGEX_MAX_STEPS = 100000,
};

struct regex; /* immutable; any thread */

/* The text is copied. `reterr` receives the error and its position. Errors: -EINVAL, -ENOMEM. */
int regex_new(struct span text, struct regex **ret_regex, char *reterr);
int regex_new_caseless(struct span text, struct regex **ret_regex, char *reterr);
void regex_free(struct regex *regex);               /* accepts NULL */
uint32_t regex_n_groups(const struct regex *regex); /* excluding the entire match */
/* Groups are numbered from 1. An unnamed group has an empty name. */
struct span regex_group_name(const struct regex *regex, uint32_t i);
/* `name`: a group's number, or its name in any case. A NULL `regex` has no groups. */
bool regex_has_group(const struct regex *regex, struct span name);

/* The working memory for matching; one for each thread. */
struct regex_scratch;
/* Errors: -ENOMEM. */
int regex_scratch_new(uint32_t max_steps, struct regex_scratch **ret_scratch);
void regex_scratch_free(struct regex_scratch *scratch); /* accepts NULL */

enum regex_outcome {
	REGEX_MATCH = 0,
	REGEX_NO_MATCH = 1,
	REGEX_LIMIT = 2, /* the step or memory limit was exceeded */
};

/* Searches the text. A match fills `groups` (regex_n_groups() + 1 entries, or NULL) with the entire
 * match and each group, borrowed from the text; .at is NULL for an unset group. */
enum regex_outcome regex_match(const struct regex *regex, struct regex_scratch *scratch,
			       struct span text, struct span *groups);
/* Returns true if a text with this prefix could match. Configuration checks use it. */
bool regex_may_match_prefix(const struct regex *regex, struct regex_scratch *scratch,
			    struct span prefix);
