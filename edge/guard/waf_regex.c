/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_regex: the program defines three functions of PCRE2, so libmodsecurity calls these. Outside
 * a watch, they only call the real ones.
 *
 * PCRE2 counts steps for each start position, so a limit that suits a long harmless text allows
 * minutes of work in total. A match therefore begins with a low limit. If it exceeds that, it is
 * repeated on ever shorter ranges of start positions, each with a higher limit, so that every call
 * returns soon and the request's CPU time can be checked.
 */
#include "edge/guard/waf_regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <dlfcn.h>
#include <pcre2.h>
#include <stdio.h>
#include <time.h>

#include "core/base/error.h"
#include "core/base/obj.h"

enum {
	MAX_STEPS_PER_CALL = 1 << 20,
	LONGEST_RANGE = 1024, /* start positions */
	PARTS_PER_RANGE = 32,
	QUICK_MATCH_STEPS = MAX_STEPS_PER_CALL / LONGEST_RANGE,
	SLOW_MATCHES_MAX_US = 2 * 1000 * 1000, /* for one request */
	MAX_HEAP_KIB = 64 * 1024,
};

static __typeof__(pcre2_compile) *real_compile;
static __typeof__(pcre2_match) *real_match, *real_jit_match;
static _Thread_local struct waf_regex_watch *current_watch;

static void find_real_function(const char *name, void *ret_function)
{
	void *function = dlsym(RTLD_NEXT, name);

	MUST(function);
	memcpy(ret_function, &function, sizeof(function));
}

__attribute__((constructor)) static void find_real_functions(void)
{
	find_real_function("pcre2_compile_8", &real_compile);
	find_real_function("pcre2_match_8", &real_match);
	find_real_function("pcre2_jit_match_8", &real_jit_match);
}

int waf_regex_watch_begin(struct waf_regex_watch *watch)
{
	*watch = (struct waf_regex_watch){ .limits = pcre2_match_context_create(NULL) };
	if (!watch->limits)
		return err_new(-ENOMEM);
	pcre2_set_match_limit(watch->limits, QUICK_MATCH_STEPS);
	pcre2_set_heap_limit(watch->limits, MAX_HEAP_KIB);
	current_watch = watch;
	return 0;
}

void waf_regex_watch_end(struct waf_regex_watch *watch)
{
	pcre2_match_context_free(TAKE(watch->limits));
	current_watch = NULL;
}

pcre2_code *pcre2_compile(PCRE2_SPTR pattern, PCRE2_SIZE len, uint32_t options, int *ret_error,
			  PCRE2_SIZE *ret_offset, pcre2_compile_context *context)
{
	struct waf_regex_watch *watch = current_watch;
	pcre2_code *code =
		real_compile(pattern, len, options | (watch ? PCRE2_USE_OFFSET_LIMIT : 0),
			     ret_error, ret_offset, context);
	PCRE2_UCHAR cause[80];

	if (!watch)
		return code;
	watch->n_compiled++;
	if (code)
		return code;
	pcre2_get_error_message(*ret_error, cause, sizeof(cause));
	if (!watch->has_failed)
		snprintf(watch->invalid, sizeof(watch->invalid), "\"%.*s\" (%s)",
			 (int)MIN(len, (PCRE2_SIZE)60), pattern, cause);
	watch->has_failed = true;
	/* libmodsecurity leaks memory for an invalid pattern, which a macro lets clients send. */
	return real_compile((PCRE2_SPTR) "(*FAIL)", PCRE2_ZERO_TERMINATED, PCRE2_USE_OFFSET_LIMIT,
			    ret_error, ret_offset, context);
}

static int64_t thread_cpu_us(void)
{
	struct timespec now = { 0 };

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
	return now.tv_sec * 1000 * 1000 + now.tv_nsec / 1000;
}

struct slow_match {
	struct waf_regex_watch *watch;
	const pcre2_code *code;
	struct span subject;
	uint32_t options;
	pcre2_match_data *data;
	int64_t began_us; /* as if the request's earlier slow matches had just run */
};

static int match_range(const struct slow_match *match, size_t start, uint32_t n_positions)
{
	pcre2_match_context *limits = match->watch->limits;

	pcre2_set_match_limit(limits, MAX_STEPS_PER_CALL / n_positions);
	pcre2_set_offset_limit(limits, start + n_positions - 1);
	int r = real_match(match->code, match->subject.at, match->subject.len, start,
			   match->options, match->data, limits);
	if (r == PCRE2_ERROR_JIT_STACKLIMIT)
		r = real_match(match->code, match->subject.at, match->subject.len, start,
			       match->options | PCRE2_NO_JIT, match->data, limits);
	match->watch->slow_match_us = thread_cpu_us() - match->began_us;
	return r;
}

/* Tries the start positions from `start` to `last`. */
static int match_in_ranges(const struct slow_match *match, size_t start, size_t last)
{
	uint32_t n_positions = start == last ? 1 : LONGEST_RANGE;

	for (size_t n_done = 0; start + n_done <= last;) {
		if (match->watch->slow_match_us > SLOW_MATCHES_MAX_US)
			return PCRE2_ERROR_MATCHLIMIT;
		int r = match_range(match, start + n_done, n_positions);
		if (r == PCRE2_ERROR_MATCHLIMIT && n_positions > 1) {
			n_positions /= PARTS_PER_RANGE;
			continue;
		}
		if (r != PCRE2_ERROR_NOMATCH)
			return r;
		n_done += n_positions;
		while (n_positions < LONGEST_RANGE &&
		       n_done % ((size_t)n_positions * PARTS_PER_RANGE) == 0)
			n_positions *= PARTS_PER_RANGE;
	}
	return PCRE2_ERROR_NOMATCH;
}

static int match_slowly(struct waf_regex_watch *watch, const pcre2_code *code, struct span subject,
			size_t start, uint32_t options, pcre2_match_data *data)
{
	const struct slow_match match = { watch,   code, subject,
					  options, data, thread_cpu_us() - watch->slow_match_us };
	uint32_t pattern_options = 0;

	pcre2_pattern_info(code, PCRE2_INFO_ALLOPTIONS, &pattern_options);
	int r = match_in_ranges(&match, start,
				(options | pattern_options) & PCRE2_ANCHORED ? start : subject.len);
	pcre2_set_match_limit(watch->limits, QUICK_MATCH_STEPS);
	pcre2_set_offset_limit(watch->limits, PCRE2_UNSET);
	watch->has_failed = r < PCRE2_ERROR_NOMATCH;
	return MAX(r, PCRE2_ERROR_NOMATCH);
}

static inline int match_watched(__typeof__(pcre2_match) *match, const pcre2_code *code,
				struct span subject, size_t start, uint32_t options,
				pcre2_match_data *data)
{
	struct waf_regex_watch *watch = current_watch;

	if (watch->has_failed)
		return PCRE2_ERROR_NOMATCH;
	current_watch = NULL; /* the real pcre2_match() calls the pcre2_jit_match() below */
	int r = match(code, subject.at, subject.len, start, options, data, watch->limits);
	if (r < PCRE2_ERROR_NOMATCH)
		r = match_slowly(watch, code, subject, start, options, data);
	current_watch = watch;
	return r;
}

/* NOLINTNEXTLINE(readability-function-size): PCRE2's signature */
int pcre2_match(const pcre2_code *code, PCRE2_SPTR subject, PCRE2_SIZE len, PCRE2_SIZE start,
		uint32_t options, pcre2_match_data *data, pcre2_match_context *context)
{
	return current_watch ? match_watched(real_match, code, span_of(subject, len), start,
					     options, data)
			     : real_match(code, subject, len, start, options, data, context);
}

/* NOLINTNEXTLINE(readability-function-size): PCRE2's signature */
int pcre2_jit_match(const pcre2_code *code, PCRE2_SPTR subject, PCRE2_SIZE len, PCRE2_SIZE start,
		    uint32_t options, pcre2_match_data *data, pcre2_match_context *context)
{
	return current_watch ? match_watched(real_jit_match, code, span_of(subject, len), start,
					     options, data)
			     : real_jit_match(code, subject, len, start, options, data, context);
}
