/* SPDX-License-Identifier: Apache-2.0
 *
 * date: formats HTTP dates (IMF-fixdate, RFC 9110 5.6.7) and parses all three date formats.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "core/base/span.h"

enum { HTTP_DATE_BYTES = 29 }; /* "Sun, 06 Nov 1994 08:49:37 GMT" */

/* NUL-terminates `text`. Times outside the years 0 to 9999 are clamped. */
struct span http_date(int64_t wall_s, char text[HTTP_DATE_BYTES + 1]);

/* Spacing must be exact. Day and month names and GMT may have any case, which is unambiguous. A
 * two-digit year is in the last 100 years, or at most 50 after `now_s`. Returns false if invalid.
 */
bool http_date_parse(struct span text, int64_t now_s, int64_t *ret_wall_s);

/* Caches the Date value of the current second. Initialize it with zeros. */
struct http_date_cache {
	int64_t at_s;
	char text[HTTP_DATE_BYTES + 1];
};
struct span http_date_now(struct http_date_cache *cache, int64_t wall_s);
