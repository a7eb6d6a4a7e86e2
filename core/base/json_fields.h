/* SPDX-License-Identifier: Apache-2.0
 *
 * json_fields: lenient access to the fields of a JSON object, which may be NULL. Any thread.
 */
#pragma once

#include "core/base/json.h"

/* A missing key gives "-", 0 or false. */
const char *string_at(const json_t *object, const char *key);
long long number_at(const json_t *object, const char *key);
struct span span_at(const json_t *object, const char *key); /* a missing key gives no bytes */
bool flag_at(const json_t *object, const char *key);
bool has_text(const json_t *object, const char *key, const char *text);
/* Returns a sorted shallow copy of a JSON list. The caller owns it. */
json_t *list_sorted(const json_t *items, int (*compare)(const void *a, const void *b));
int json_compare_at_us(const void *a, const void *b); /* oldest first, by the field "at_us" */
int json_compare_name(const void *a, const void *b);  /* by the field "name" */
