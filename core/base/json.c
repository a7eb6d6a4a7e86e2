/* SPDX-License-Identifier: Apache-2.0
 *
 * json: adds what jansson lacks: escaping of invalid UTF-8, and limits on depth and memory.
 */
#include "core/base/json.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/plain_text.h"

enum { MAX_LEVELS = 64, MIN_MEMORY_BYTES = 160 << 20, MEMORY_PER_BYTE = 20 };

static void escape_into(struct buf *out, struct span value)
{
	while (value.len) {
		size_t len = utf8_char_len(value);
		if (len)
			buf_add(out, span_first(value, len));
		else
			buf_printf(out, "\\x%02X", value.at[0]);
		value = span_from(value, len ? len : 1);
	}
}

int json_set_span(json_t *object, const char *key, struct span value)
{
	struct buf text;
	int failed;

	buf_init(&text, 4 * value.len + 1);
	escape_into(&text, value);
	failed = text.failed;
	if (!failed)
		failed = json_object_set_new_nocheck(
			object, key,
			json_stringn_nocheck(text.len ? (const char *)text.at : "", text.len));
	buf_fini(&text);
	return failed ? err_new(-ENOMEM) : 0;
}

static int dump_piece(const char *piece, size_t len, void *arg)
{
	struct buf *out = arg;

	buf_add(out, span_of(piece, len));
	return out->failed ? -1 : 0;
}

void json_into(struct buf *out, const json_t *json)
{
	if (!json || json_dump_callback(json, dump_piece, out, JSON_COMPACT | JSON_ENCODE_ANY) < 0)
		out->failed = true;
}

struct json_shape {
	unsigned depth;
	size_t memory_bytes; /* an estimate of what jansson would allocate, without the text */
};

/* Measures by the punctuation outside strings. jansson allows 2048 levels, each a stack frame, and
 * has no memory limit. */
static struct json_shape json_measure(struct span text)
{
	enum { OBJECT_BYTES = 224, ARRAY_BYTES = 128, VALUE_BYTES = 64, KEY_BYTES = 64 };
	struct json_shape shape = { 0 };
	unsigned depth = 0;
	bool in_string = false;

	for (size_t i = 0; i < text.len; i++) {
		uint8_t byte = text.at[i];

		if (in_string && byte == '\\') {
			i++; /* an escaped quote does not end the string */
		} else if (byte == '"') {
			in_string = !in_string;
		} else if (in_string) {
			continue;
		} else if (byte == '[' || byte == '{') {
			depth++;
			shape.depth = MAX(shape.depth, depth);
			shape.memory_bytes += byte == '{' ? OBJECT_BYTES : ARRAY_BYTES;
		} else if ((byte == ']' || byte == '}') && depth > 0) {
			depth--;
		} else if (byte == ',' || byte == ':') {
			shape.memory_bytes += byte == ',' ? VALUE_BYTES : KEY_BYTES;
		}
	}
	return shape;
}

json_t *json_from(struct span text, size_t max_bytes, char *reterr, size_t reterr_len)
{
	json_error_t error;

	if (text.len > max_bytes) {
		snprintf(reterr, reterr_len, "longer than %zu bytes", max_bytes);
		return NULL;
	}
	const struct json_shape shape = json_measure(text);
	size_t max_memory = MAX((size_t)MIN_MEMORY_BYTES, MEMORY_PER_BYTE * text.len);

	if (shape.memory_bytes > max_memory) {
		snprintf(reterr, reterr_len,
			 "too many values: they need more than the limit of %zu MiB of memory",
			 max_memory >> 20);
		return NULL;
	}
	if (shape.depth > MAX_LEVELS) {
		snprintf(reterr, reterr_len, "nested deeper than %d levels", MAX_LEVELS);
		return NULL;
	}
	json_t *json = json_loadb(text.len ? (const char *)text.at : "", text.len,
				  JSON_REJECT_DUPLICATES, &error);
	if (!json)
		snprintf(reterr, reterr_len, "line %d, column %d: %.100s", error.line, error.column,
			 error.text);
	return json;
}
