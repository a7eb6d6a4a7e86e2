/* SPDX-License-Identifier: Apache-2.0
 *
 * url_pattern: a path segment also ends at its '=', which removes a value such as ;jsessionid=….
 */
#include "core/base/url_pattern.h"

#include "core/base/obj.h"

bool url_pattern_next(struct span *rest, uint8_t separator, struct span *ret_name)
{
	size_t len = span_find(*rest, separator);

	if (!rest->len)
		return false;
	*ret_name = span_first(*rest, span_find(span_first(*rest, len), '='));
	*rest = span_from(*rest, len + 1);
	return true;
}

bool url_pattern_is_id(struct span name)
{
	for (size_t i = 0; i < name.len; i++) {
		if (name.at[i] >= '0' && name.at[i] <= '9')
			return true;
	}
	return false;
}

static void url_pattern_add(struct buf *out, struct span name, bool is_masked)
{
	if (is_masked)
		name = SPAN_LIT("*");
	while (name.len) {
		size_t n = 0;

		while (n < name.len && name.at[n] > ' ' && name.at[n] <= '~')
			n++;
		buf_add(out, span_first(name, n));
		if (n < name.len)
			buf_printf(out, "%%%02X", name.at[n]);
		name = span_from(name, n + 1);
	}
}

void url_pattern_write(struct buf *out, struct span path, struct span query, bool masks_ids)
{
	struct span name;

	for (struct span rest = path; url_pattern_next(&rest, '/', &name);) {
		url_pattern_add(out, name, masks_ids && url_pattern_is_id(name));
		if (rest.len || span_ends(path, SPAN_LIT("/")))
			buf_add_byte(out, '/');
	}
	for (struct span rest = query; url_pattern_next(&rest, '&', &name);) {
		size_t end = (size_t)(name.at - query.at) + name.len;
		/* Base64 text ends with '=' too. */
		bool has_value = end + 1 < query.len && query.at[end] == '=' &&
				 query.at[end + 1] != '=' && query.at[end + 1] != '&';

		buf_add_byte(out, name.at == query.at ? '?' : '&');
		url_pattern_add(out, name, !has_value || url_pattern_is_id(name));
	}
}
