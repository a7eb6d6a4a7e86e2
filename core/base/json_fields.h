/* SPDX-License-Identifier: Apache-2.0
 *
 * json_fields: lenient access to the fields of a JSON object, which may be NULL. Any thread.
 */
#pragma once

#include "core/base/json.h"

/* A missing key gives "-", 0 or false. */
const char *string_at(const json_t *object, const char *key);
long long number_at(const json_t *object, const char *key);
bool flag_at(const json_t *object, const char *key);
bool has_text(const json_t *object, const char *key, const char *text);
