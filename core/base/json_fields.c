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

struct span span_at(const json_t *object, const char *key)
{
	return span_str(json_string_value(json_object_get(object, key)));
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

int json_compare_at_us(const void *a, const void *b)
{
	long long x = number_at(*(const json_t *const *)a, "at_us");
	long long y = number_at(*(const json_t *const *)b, "at_us");

	return (x > y) - (x < y);
}

int json_compare_name(const void *a, const void *b)
{
	return strcmp(string_at(*(json_t *const *)a, "name"),
		      string_at(*(json_t *const *)b, "name"));
}

json_t *list_sorted(const json_t *items, int (*compare)(const void *a, const void *b))
{
	size_t n = json_array_size(items);
	json_t **list = calloc(n + 1, sizeof(json_t *)), *result = json_array();

	for (size_t i = 0; list && i < n; i++)
		list[i] = json_array_get(items, i);
	if (list)
		qsort(list, n, sizeof(json_t *), compare);
	for (size_t i = 0; list && i < n; i++)
		json_array_append(result, list[i]);
	free(list);
	return result;
}
