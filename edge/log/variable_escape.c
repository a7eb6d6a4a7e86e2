/* SPDX-License-Identifier: Apache-2.0
 *
 * variable_escape: makes an untrusted value safe for a log line, a JSON string or an HTML page.
 */
#include "edge/log/variables.h"

static bool is_plain_text(uint8_t byte)
{
	return byte >= 0x20 && byte < 0x7f && byte != '"' && byte != '\\';
}

static bool is_plain_html(uint8_t byte)
{
	return byte >= 0x20 && byte < 0x7f && byte != '"' && byte != '\'' && byte != '<' &&
	       byte != '>' && byte != '&';
}

static struct span escape_html(struct span value, struct arena *arena)
{
	enum { MAX_FACTOR = 6 }; /* &#NNN; */
	uint8_t *out = arena_take_bytes(arena, value.len * MAX_FACTOR);
	size_t n = 0;

	for (size_t i = 0; out && i < value.len; i++) {
		uint8_t byte = value.at[i];
		if (is_plain_html(byte)) {
			out[n++] = byte;
			continue;
		}
		out[n++] = '&';
		out[n++] = '#';
		if (byte >= 100)
			out[n++] = (uint8_t)('0' + byte / 100);
		out[n++] = (uint8_t)('0' + byte / 10 % 10);
		out[n++] = (uint8_t)('0' + byte % 10);
		out[n++] = ';';
	}
	return span_of(out, n);
}

static struct span escape_backslash(struct span value, enum value_escape how, struct arena *arena)
{
	enum { MAX_FACTOR = 6 }; /* \u00NN */
	static const char hex[] = "0123456789abcdef";
	uint8_t *out = arena_take_bytes(arena, value.len * MAX_FACTOR);
	size_t n = 0;

	for (size_t i = 0; out && i < value.len; i++) {
		uint8_t byte = value.at[i];
		if (is_plain_text(byte)) {
			out[n++] = byte;
			continue;
		}
		out[n++] = '\\';
		if (byte == '"' || byte == '\\') {
			out[n++] = byte;
			continue;
		}
		out[n++] = how == VALUE_ESCAPE_JSON ? 'u' : 'x';
		if (how == VALUE_ESCAPE_JSON) {
			out[n++] = '0';
			out[n++] = '0';
		}
		out[n++] = (uint8_t)hex[byte >> 4];
		out[n++] = (uint8_t)hex[byte & 15];
	}
	return span_of(out, n);
}

struct span sanitize_value(const struct request_info *info, struct span value, struct arena *arena)
{
	size_t i = 0;

	if (info->redact)
		value = redact_text(info->redact, value, arena);
	if (info->max_value_bytes)
		value = span_first(value, info->max_value_bytes);
	if (info->escape == VALUE_ESCAPE_NONE)
		return value;
	if (info->escape == VALUE_ESCAPE_HTML)
		return escape_html(value, arena);
	while (i < value.len && is_plain_text(value.at[i]))
		i++;
	return i == value.len ? value : escape_backslash(value, info->escape, arena);
}
