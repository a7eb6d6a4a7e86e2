/* SPDX-License-Identifier: Apache-2.0
 *
 * regex: a wrapper around PCRE2. UTF mode is disabled, so that no input is invalid.
 */
#include "edge/match/regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"

enum { STACK_START_BYTES = 32 << 10, STACK_MAX_BYTES = 256 << 10, HEAP_MAX_KIB = 1024 };

struct regex {
	pcre2_code *code; /* owned */
	uint32_t n_groups;
	struct span names[REGEX_MAX_GROUPS + 1]; /* borrowed from the code */
};

struct regex_scratch {
	pcre2_match_context *context;
	pcre2_match_data *data;
	pcre2_jit_stack *stack;
};

/* Each fixed-size entry of the name table has a two-byte group number and a NUL-terminated name. */
static void regex_read_names(struct regex *regex)
{
	uint32_t n = 0, entry_bytes = 0;
	PCRE2_SPTR table = NULL;

	pcre2_pattern_info(regex->code, PCRE2_INFO_NAMECOUNT, &n);
	pcre2_pattern_info(regex->code, PCRE2_INFO_NAMEENTRYSIZE, &entry_bytes);
	pcre2_pattern_info(regex->code, PCRE2_INFO_NAMETABLE, &table);
	for (uint32_t i = 0; i < n; i++) {
		const uint8_t *entry = table + (size_t)i * entry_bytes;
		unsigned group = (unsigned)entry[0] << 8 | entry[1];
		regex->names[group] = span_str((const char *)entry + 2);
	}
}

static int regex_compile(struct regex *regex, struct span text, uint32_t more, char *reterr)
{
	const uint32_t options = more | PCRE2_NEVER_UTF | PCRE2_NEVER_UCP |
				 PCRE2_NEVER_BACKSLASH_C | PCRE2_DOLLAR_ENDONLY;
	unsigned char why[REGEX_ERROR_BYTES - 32];
	PCRE2_SIZE at;
	int number;

	if (text.len > REGEX_MAX_BYTES) {
		snprintf(reterr, REGEX_ERROR_BYTES, "a regular expression is limited to %d bytes",
			 REGEX_MAX_BYTES);
		return err_new(-EINVAL);
	}
	regex->code = pcre2_compile(text.at, text.len, options, &number, &at, NULL);
	if (!regex->code) {
		pcre2_get_error_message(number, why, sizeof(why));
		snprintf(reterr, REGEX_ERROR_BYTES,
			 "invalid regular expression: %.100s, at byte %zu", (const char *)why,
			 at + 1);
		return err_new(-EINVAL);
	}
	pcre2_pattern_info(regex->code, PCRE2_INFO_CAPTURECOUNT, &regex->n_groups);
	if (regex->n_groups > REGEX_MAX_GROUPS) {
		snprintf(reterr, REGEX_ERROR_BYTES,
			 "a regular expression is limited to %d groups, and this one has %u",
			 REGEX_MAX_GROUPS, regex->n_groups);
		return err_new(-EINVAL);
	}
	regex_read_names(regex);
	/* Without executable memory the JIT fails, and PCRE2 interprets the pattern. */
	(void)pcre2_jit_compile(regex->code, PCRE2_JIT_COMPLETE);
	return 0;
}

static int regex_new_with(struct span text, uint32_t options, struct regex **ret_regex,
			  char *reterr)
{
	struct regex *regex = calloc(1, sizeof(*regex));

	if (!regex)
		return err_new(-ENOMEM);
	int r = regex_compile(regex, text, options, reterr);
	if (r < 0) {
		regex_free(regex);
		return err_pass(r);
	}
	*ret_regex = regex;
	return 0;
}

int regex_new(struct span text, struct regex **ret_regex, char *reterr)
{
	return err_pass(regex_new_with(text, 0, ret_regex, reterr));
}

int regex_new_caseless(struct span text, struct regex **ret_regex, char *reterr)
{
	return err_pass(regex_new_with(text, PCRE2_CASELESS, ret_regex, reterr));
}

void regex_free(struct regex *regex)
{
	if (!regex)
		return;
	pcre2_code_free(regex->code);
	free(regex);
}

uint32_t regex_n_groups(const struct regex *regex)
{
	return regex->n_groups;
}

struct span regex_group_name(const struct regex *regex, uint32_t i)
{
	MUST(i <= regex->n_groups);
	return regex->names[i];
}

bool regex_has_group(const struct regex *regex, struct span name)
{
	uint64_t number;

	if (!regex || name.len == 0)
		return false;
	if (span_to_u64(name, REGEX_MAX_GROUPS, &number))
		return number <= regex_n_groups(regex);
	for (uint32_t i = 1; i <= regex_n_groups(regex); i++) {
		if (span_ieq(regex_group_name(regex, i), name))
			return true;
	}
	return false;
}

int regex_scratch_new(uint32_t max_steps, struct regex_scratch **ret_scratch)
{
	struct regex_scratch *scratch = calloc(1, sizeof(*scratch));

	if (!scratch)
		return err_new(-ENOMEM);
	scratch->context = pcre2_match_context_create(NULL);
	scratch->data = pcre2_match_data_create(REGEX_MAX_GROUPS + 1, NULL);
	scratch->stack = pcre2_jit_stack_create(STACK_START_BYTES, STACK_MAX_BYTES, NULL);
	/* The stack may be NULL if there is no JIT. */
	if (!scratch->context || !scratch->data) {
		regex_scratch_free(scratch);
		return err_new(-ENOMEM);
	}
	pcre2_set_match_limit(scratch->context, max_steps);
	pcre2_set_depth_limit(scratch->context, max_steps);
	pcre2_set_heap_limit(scratch->context, HEAP_MAX_KIB);
	if (scratch->stack)
		pcre2_jit_stack_assign(scratch->context, NULL, scratch->stack);
	*ret_scratch = scratch;
	return 0;
}

void regex_scratch_free(struct regex_scratch *scratch)
{
	if (!scratch)
		return;
	pcre2_match_context_free(scratch->context);
	pcre2_match_data_free(scratch->data);
	pcre2_jit_stack_free(scratch->stack);
	free(scratch);
}

/* An empty span may have a NULL pointer, which PCRE2 rejects. */
static PCRE2_SPTR regex_subject(struct span text)
{
	return text.at ? text.at : (PCRE2_SPTR) "";
}

enum regex_outcome regex_match(const struct regex *regex, struct regex_scratch *scratch,
			       struct span text, struct span *groups)
{
	int r = pcre2_match(regex->code, regex_subject(text), text.len, 0, 0, scratch->data,
			    scratch->context);

	if (r < 0)
		return r == PCRE2_ERROR_NOMATCH ? REGEX_NO_MATCH : REGEX_LIMIT;
	MUST(r > 0);
	const PCRE2_SIZE *ends = pcre2_get_ovector_pointer(scratch->data);
	for (uint32_t i = 0; groups && i <= regex->n_groups; i++) {
		PCRE2_SIZE from = ends[2 * (size_t)i], to = ends[2 * (size_t)i + 1];
		bool part = i < (uint32_t)r && from != PCRE2_UNSET && from <= to;
		groups[i] = part ? span_of(regex_subject(text) + from, to - from) : SPAN_NONE;
	}
	return REGEX_MATCH;
}

bool regex_may_match_prefix(const struct regex *regex, struct regex_scratch *scratch,
			    struct span prefix)
{
	uint32_t options = 0;

	pcre2_pattern_info(regex->code, PCRE2_INFO_ALLOPTIONS, &options);
	if (!(options & PCRE2_ANCHORED)) /* it could match later in the text */
		return true;
	return pcre2_match(regex->code, regex_subject(prefix), prefix.len, 0, PCRE2_PARTIAL_HARD,
			   scratch->data, scratch->context) != PCRE2_ERROR_NOMATCH;
}
