/* SPDX-License-Identifier: Apache-2.0
 *
 * path_normalize: most paths are already normal, which one scan detects.
 */
#include "edge/http/path_normalize.h"

#include "core/base/error.h"
#include "edge/http/http_char.h"
#include "edge/http/uri_escape.h"

/* A normal path has no escapes, and no segment that is empty or starts with a dot. */
static bool path_is_normal(struct span path)
{
	for (size_t i = 0; i < path.len; i = http_find_not_name(path, i + 1)) {
		if (path.at[i] == '%' || path.at[i] == '\0')
			return false;
		if (path.at[i] == '/' && i + 1 < path.len &&
		    (path.at[i + 1] == '/' || path.at[i + 1] == '.'))
			return false;
	}
	return true;
}

/* Decodes the byte at *i and advances *i. Returns -1 if the byte is invalid. */
static int decode_path_byte(struct span path, size_t *i)
{
	uint8_t byte = path.at[(*i)++];

	if (byte != '%')
		return byte ? byte : -1;
	if (path.len - *i < 2)
		return -1;
	int high = http_hex_value(path.at[*i]), low = http_hex_value(path.at[*i + 1]);
	*i += 2;
	if (high < 0 || low < 0)
		return -1;
	int decoded = high << 4 | low;
	return decoded == 0 || decoded == '/' ? -1 : decoded;
}

/* Ends the segment out[from..n). Returns the new length of `out`, or -1 for "..". */
static int64_t segment_end(const uint8_t *out, size_t from, size_t n)
{
	if (n - from == 1 && out[from] == '.')
		return (int64_t)from;
	if (n - from == 2 && out[from] == '.' && out[from + 1] == '.')
		return -1;
	return (int64_t)n;
}

int path_normalize(struct span path, struct arena *arena, struct span *ret_normal)
{
	size_t i = 1, n = 1, from = 1; /* the start of the current segment */

	if (path.len == 0 || path.at[0] != '/')
		return PATH_INVALID;
	if (path_is_normal(path)) {
		*ret_normal = path;
		return PATH_OK;
	}
	uint8_t *out = arena_take_bytes(arena, path.len);
	if (!out)
		return err_new(-ENOBUFS);
	out[0] = '/';
	while (i <= path.len) {
		bool ended = i == path.len || path.at[i] == '/';
		int byte = ended ? '/' : decode_path_byte(path, &i);
		if (byte < 0)
			return PATH_INVALID;
		if (!ended) {
			out[n++] = (uint8_t)byte;
			continue;
		}
		int64_t end = segment_end(out, from, n);
		if (end < 0)
			return PATH_INVALID;
		n = (size_t)end;
		if (i++ < path.len && n > from)
			out[n++] = '/';
		from = n;
	}
	*ret_normal = span_of(out, n);
	return PATH_OK;
}

static bool path_is_unambiguous(struct span path)
{
	for (size_t i = 0; i < path.len; i++) {
		uint8_t next = i + 1 < path.len ? path.at[i + 1] : 0;
		if (path.at[i] == '%' || path.at[i] == ';' || path.at[i] == '\\' ||
		    (path.at[i] == '/' && (next == '/' || next == '.')))
			return false;
	}
	return true;
}

/* Keeps malformed escapes. `backslash` is written for each backslash. */
static size_t decode_lenient(struct span path, uint8_t backslash, uint8_t *out)
{
	size_t n = 0;

	for (size_t i = 0; i < path.len; i++) {
		uint8_t byte = path.at[i];
		int high = byte == '%' && path.len - i > 2 ? http_hex_value(path.at[i + 1]) : -1;
		int low = high < 0 ? -1 : http_hex_value(path.at[i + 2]);
		if (low >= 0) {
			byte = (uint8_t)(high << 4 | low);
			i += 2;
		}
		out[n++] = byte == '\\' ? backslash : byte;
	}
	return n;
}

/* Works in place, because the output is never longer than the input consumed. Unless
 * `is_lenient`, `;` parameters are kept, and a ".." above the root returns 0. */
static size_t segments_resolve(uint8_t *text, size_t len, bool is_lenient)
{
	size_t n = 0, i = 0;

	while (i < len) {
		size_t from = ++i; /* skip the slash */
		while (i < len && text[i] != '/')
			i++;
		struct span segment = span_of(text + from, i - from);
		if (is_lenient)
			segment = span_first(segment, span_find(segment, ';'));
		bool is_parent = span_eq(segment, SPAN_LIT(".."));
		if (is_parent && n == 0 && !is_lenient)
			return 0;
		while (is_parent && n && text[--n] != '/')
			;
		bool keep = segment.len && !is_parent && !span_eq(segment, SPAN_LIT("."));
		if (keep || i == len)
			text[n++] = '/';
		if (keep) {
			memmove(text + n, segment.at, segment.len);
			n += segment.len;
		}
	}
	return n;
}

int path_resolve_lenient(struct span path, struct arena *arena, struct span *ret_resolved)
{
	*ret_resolved = path;
	if (path.len == 0 || path.at[0] != '/' || path_is_unambiguous(path))
		return 0;
	uint8_t *text = arena_take_bytes(arena, path.len);
	if (!text)
		return err_new(-ENOBUFS);
	*ret_resolved =
		span_of(text, segments_resolve(text, decode_lenient(path, '/', text), true));
	return 0;
}

struct span path_decode(struct span path, struct arena *arena)
{
	if (span_find(path, '%') == path.len)
		return path;
	uint8_t *text = arena_take_bytes(arena, path.len);
	return span_of(text, text ? decode_lenient(path, '\\', text) : 0);
}

int path_resolve(struct span path, struct arena *arena, struct span *ret_resolved)
{
	size_t n_escapes = 0;

	if (path.len == 0 || path.at[0] != '/')
		return PATH_INVALID;
	if (path_is_normal(path)) {
		*ret_resolved = path;
		return PATH_OK;
	}
	uint8_t *text = arena_take_bytes(arena, path.len);
	if (!text)
		return err_new(-ENOBUFS);
	for (size_t i = 0; i < path.len; i++)
		n_escapes += path.at[i] == '%';
	size_t len = decode_lenient(path, '\\', text);
	if (len + 2 * n_escapes != path.len || memchr(text, '\0', len))
		return PATH_INVALID;
	len = segments_resolve(text, len, false);
	if (len == 0)
		return PATH_INVALID;
	*ret_resolved = span_of(text, len);
	return PATH_OK;
}

struct span path_canonical(struct span path, struct arena *arena)
{
	struct span resolved = SPAN_NONE;
	int r = path_resolve(path, arena, &resolved);

	if (r == PATH_INVALID)
		r = path_resolve_lenient(path, arena, &resolved);
	return r < 0 ? SPAN_NONE : uri_encode(resolved, URI_DECODED_PATH, arena);
}

size_t path_sent_offset(struct span sent, struct span normal)
{
	size_t at = 0;

	for (size_t i = 0; i < normal.len && at < sent.len; i++) {
		/* Skips empty and "." segments. */
		for (size_t next = at; i > 0 && normal.at[i - 1] == '/' && next < sent.len;) {
			uint8_t byte = uri_decode_byte(sent, &next);

			if (byte == '.' && next < sent.len)
				byte = uri_decode_byte(sent, &next);
			if (byte != '/')
				break;
			at = next;
		}
		if (at < sent.len)
			(void)uri_decode_byte(sent, &at);
	}
	return at;
}

bool path_is_hidden(struct span normal)
{
	static const struct span well_known = { (const uint8_t *)"/.well-known/", 13 };
	size_t from = span_starts(normal, well_known) ? well_known.len - 1 : 0;

	for (size_t i = from; i + 1 < normal.len; i++) {
		if (normal.at[i] == '/' && normal.at[i + 1] == '.')
			return true;
	}
	return false;
}

struct span path_extension(struct span path)
{
	size_t i = path.len;

	while (i > 0 && path.at[i - 1] != '/') {
		if (path.at[--i] == '.')
			return span_from(path, i + 1);
	}
	return SPAN_NONE;
}
