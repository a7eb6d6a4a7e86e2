/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_regex: supervises libmodsecurity's regular expressions. The library treats a pattern that
 * does not compile, and a match that PCRE2 aborts, as no match, and reports neither. It also lets
 * one match run for minutes. A watch applies to the thread that began it.
 */
#pragma once

#include "core/base/span.h"

struct waf_regex_watch {
	/* A pattern was invalid or a match was aborted, so the rules' verdict is not valid. Later
	 * matches fail at once. */
	bool has_failed;
	char invalid[160]; /* the first invalid pattern and its error; empty: none */
	unsigned n_compiled;
	int64_t slow_match_us; /* CPU time */
	struct pcre2_real_match_context_8 *limits;
};

/* Errors: -ENOMEM. */
int waf_regex_watch_begin(struct waf_regex_watch *watch);
/* The findings stay valid. */
void waf_regex_watch_end(struct waf_regex_watch *watch);
