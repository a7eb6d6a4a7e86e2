/* SPDX-License-Identifier: Apache-2.0
 *
 * signal_text: async-signal-safe formatting, for code that also runs in the crash handler.
 * snprintf() may allocate, and gmtime_r() takes a lock. What does not fit is cut off, and the text
 * is always NUL-terminated.
 */
#pragma once

#include <time.h>

#include "core/base/span.h"

struct signal_text {
	char *at; /* borrowed */
	size_t len, max_bytes;
};

struct signal_text signal_text_in(char *at, size_t max_bytes);
void signal_text_span(struct signal_text *text, struct span bytes);
void signal_text_str(struct signal_text *text, const char *s);
/* Adds `prefix` and the number, padded with zeros. `base` is 10 or 16. */
void signal_text_number(struct signal_text *text, const char *prefix, uint64_t value, unsigned base,
			unsigned min_digits);
/* "2026-03-01T12:00:00", without a fraction or a zone. Times are seconds since 1970. */
void signal_text_rfc3339(struct signal_text *text, time_t time_s);
void signal_text_rfc3164(struct signal_text *text, time_t time_s); /* "Mar  1 12:00:00" */
