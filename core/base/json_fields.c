/* SPDX-License-Identifier: Apache-2.0
 *
 * json_fields: a value of another type counts as missing.
 */
#include "core/base/json_fields.h"

const char *string_at(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text ? text : "-";
}

long long number_at(const json_t *object, const char *key)
{
	return (long long)json_integer_value(json_object_get(object, key));
}

bool flag_at(const json_t *object, const char *key)
{
	return json_is_true(json_object_get(object, key));
}

bool has_text(const json_t *object, const char *key, const char *text)
{
	return strcmp(string_at(object, key), text) == 0;
}
