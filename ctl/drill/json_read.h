/* SPDX-License-Identifier: Apache-2.0
 *
 * json_read: reads plan and report JSON of any shape, and formats its numbers for display.
 */
#pragma once

#include "ctl/lib/command.h"

static inline bool has_number_at(const json_t *object, const char *key)
{
	const json_t *value = json_object_get(object, key);

	return json_is_number(value);
}

static inline double real_at(const json_t *object, const char *key)
{
	return json_number_value(json_object_get(object, key));
}

/* Returns the member's own error text, without the admin address. */
static inline const char *error_text_of(const struct api_response *answer)
{
	return json_object_get(answer->json, "error") ? string_at(answer->json, "error")
						      : answer->error;
}

/* Returned by value, for use as a printf argument: human_ms(1200).text. */
struct human_text {
	char text[48];
};
struct human_text human_ms(double ms);           /* "4.2 ms", "310 ms", "1.2 s", "43.2 min" */
struct human_text human_pct(double pct);         /* "97.33%", "0.0041%"; "100%" only if exact */
struct human_text human_date(long long wall_ms); /* "2026-12-25 10:22:12 UTC" */
/* Formats the number at `key` in the unit of its suffix (_ms, _pct), or "-" if it is missing. */
struct human_text human_at(const json_t *object, const char *key);
