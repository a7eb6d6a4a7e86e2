/* SPDX-License-Identifier: Apache-2.0
 *
 * uri_escape: applies RFC 3986 strictly to output, and leniently to predict other parsers.
 */
#include "edge/http/uri_escape.h"

#include <ctype.h>

#include "edge/http/http_char.h"

static bool uri_allows_byte(struct span text, size_t at, enum uri_part part)
{
	uint8_t byte = text.at[at];

	if (part == URI_OPAQUE) /* the unreserved characters (RFC 3986 2.3) */
		return byte < 0x7f && (isalnum(byte) || (byte && strchr("-._~", byte)));
	switch (byte) {
	case '%':
		return part != URI_FILE_PATH && part != URI_DECODED_PATH &&
		       http_is_escape(text, at);
	case '#':
		return part == URI_FULL;
	case '?':
		return part != URI_PATH && part != URI_FILE_PATH && part != URI_DECODED_PATH;
	case '[':
	case ']':
		return part != URI_FILE_PATH;
	case '&':
		return part != URI_PARAMETER;
	case '"':
	case '<':
	case '>':
	case '\\':
	case '^':
	case '`':
	case '{':
	case '|':
	case '}':
		return false;
	default:
		return byte > ' ' && byte < 0x7f;
	}
}

struct span uri_encode(struct span text, enum uri_part part, struct arena *arena)
{
	static const char digits[] = "0123456789ABCDEF";
	size_t n_escapes = 0, n = 0;

	for (size_t i = 0; i < text.len; i++)
		n_escapes += !uri_allows_byte(text, i, part);
	if (n_escapes == 0)
		return text;
	uint8_t *out = arena_take_bytes(arena, text.len + 2 * n_escapes);
	if (!out)
		return SPAN_NONE;
	for (size_t i = 0; i < text.len; i++) {
		uint8_t byte = text.at[i];
		if (uri_allows_byte(text, i, part)) {
			out[n++] = byte;
			continue;
		}
		out[n++] = '%';
		out[n++] = (uint8_t)digits[byte >> 4];
		out[n++] = (uint8_t)digits[byte & 15];
	}
	return span_of(out, n);
}

struct span uri_one_slash(struct span path)
{
	while (span_starts(path, SPAN_LIT("//")))
		path = span_from(path, 1);
	return path;
}

uint8_t uri_decode_byte(struct span path, size_t *at)
{
	size_t i = *at;

	if (!http_is_escape(path, i)) {
		*at = i + 1;
		return path.at[i];
	}
	*at = i + 3;
	return (uint8_t)(http_hex_value(path.at[i + 1]) << 4 | http_hex_value(path.at[i + 2]));
}

/* A segment's parameters are ignored (";x" of RFC 2396 3.3, which servlets still parse). */
static bool ends_segment_name(uint8_t byte)
{
	return byte == '/' || byte == '\\' || byte == ';';
}

bool uri_path_has_dotdot(struct span path)
{
	size_t n_dots = 0, n_bytes = 0; /* in the current segment */

	for (size_t at = 0; at < path.len;) {
		uint8_t byte = uri_decode_byte(path, &at);
		if (ends_segment_name(byte) && n_dots == 2 && n_bytes == 2)
			return true;
		n_bytes = byte == '/' || byte == '\\' ? 0 : n_bytes + 1;
		n_dots = n_bytes ? n_dots + (byte == '.') : 0;
	}
	return n_dots == 2 && n_bytes == 2;
}
