/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_name: converts domain names between text and wire form. In a zone file, a label may hold any
 * byte. In the configuration, labels consist of letters, digits, '-', '_', '*' and '/' (RFC 2317),
 * which may also be escaped as in a zone file.
 */
#include <ctype.h>
#include <stdio.h>

#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"
#include "gtm/zone/zone_lexer.h"

enum { MAX_LABEL = 63 };

static bool is_label_byte(uint8_t byte)
{
	return isalnum(byte) || byte == '-' || byte == '_' || byte == '*' || byte == '/';
}

/* Takes one character, \X or \DDD from a label that is not empty. 0: an invalid escape. */
static uint8_t read_label_byte(struct span *label)
{
	size_t len = label->at[0] != '\\' ? 1 : label->len > 1 && isdigit(label->at[1]) ? 4 : 2;
	uint64_t byte = 0;

	if (len > label->len)
		return 0;
	if (len < 4)
		byte = label->at[len - 1];
	else if (!span_to_u64(span_of(label->at + 1, 3), UINT8_MAX, &byte))
		return 0;
	*label = span_from(*label, len);
	return (uint8_t)byte;
}

/* Returns the bytes written, or 0 if the label is invalid. */
static size_t add_name_label(struct span label, uint8_t *at, size_t space)
{
	size_t len = 0;

	if (label.len == 0)
		return 0;
	while (label.len) {
		uint8_t byte = read_label_byte(&label);
		if (!is_label_byte(byte) || ++len > MAX_LABEL || len + 1 > space)
			return 0;
		at[len] = (uint8_t)tolower(byte);
	}
	at[0] = (uint8_t)len;
	return len + 1;
}

size_t zone_name_from_text(const char *text, uint8_t name[ZONE_MAX_NAME])
{
	struct span rest = span_str(text), label;
	size_t len = 0;

	if (span_ends(rest, SPAN_LIT(".")))
		rest.len--;
	if (rest.len == 0) /* the root, if it was a dot */
		rest = SPAN_NONE;
	while (span_cut(&rest, '.', &label)) {
		size_t n = add_name_label(label, name + len, ZONE_MAX_NAME - 1 - len);
		if (n == 0)
			return 0;
		len += n;
	}
	if (len == 0 && strcmp(text, ".") != 0)
		return 0;
	name[len] = 0;
	return len + 1;
}

const char *zone_name_to_text(struct span name, char *text, size_t text_len)
{
	size_t used = 0;

	text[0] = '\0';
	while (name.len > 1 && name.at[0] > 0 && name.at[0] < name.len) {
		for (size_t i = 1; i <= name.at[0]; i++) {
			bool is_literal =
				isgraph(name.at[i]) && name.at[i] != '.' && name.at[i] != '\\';
			if (is_literal && used + 1 < text_len) {
				text[used++] = (char)name.at[i];
				text[used] = '\0';
				continue;
			}
			int n = snprintf(text + used, text_len - used, "\\%03u", name.at[i]);
			if (n < 0 || (size_t)n >= text_len - used)
				return text;
			used += (size_t)n;
		}
		if (used + 1 < text_len) {
			text[used++] = '.';
			text[used] = '\0';
		}
		name = span_from(name, (size_t)name.at[0] + 1);
	}
	return used ? text : ".";
}

/* ---- names in zone files (RFC 1035 5.1) ---- */

static const char name_too_long[] = "a name of at most 255 bytes, including the origin";

/* Reads labels up to the end or the final dot. Returns like zone_text_parse_name(). */
static const char *read_name_labels(struct span word, uint8_t name[WIRE_MAX_NAME], size_t *len,
				    bool *absolute)
{
	size_t label = 0; /* offset of the current label's length byte */

	*len = 1;
	*absolute = false;
	for (size_t i = 0, used; i < word.len; i += used) {
		uint8_t byte = word.at[i];
		if (*len >= WIRE_MAX_NAME)
			return name_too_long;
		used = byte == '\\' ? read_zone_escape(span_from(word, i), &byte) : 1;
		if (used == 0)
			return "a name whose escapes are \\X or \\000 to \\255";
		if (used == 1 && byte == '.') {
			if (*len == label + 1)
				return "a name without an empty label (remove the extra dot)";
			*absolute = i + 1 == word.len;
			name[label] = (uint8_t)(*len - label - 1);
			label = (*len)++;
		} else {
			name[(*len)++] = byte;
		}
		if (*len - label > WIRE_MAX_LABEL + 1)
			return "a name with at most 63 bytes in each label";
	}
	name[label] = (uint8_t)(*len - label - 1);
	return NULL;
}

const char *zone_text_parse_name(struct span word, struct span origin, uint8_t name[WIRE_MAX_NAME],
				 size_t *ret_len)
{
	size_t len = 0;
	bool absolute = false;

	if (word.len == 0)
		return "a domain name";
	if (span_eq(word, SPAN_LIT("."))) {
		origin = SPAN_LIT("\0");
	} else if (!span_eq(word, SPAN_LIT("@"))) {
		const char *expected = read_name_labels(word, name, &len, &absolute);
		if (expected)
			return expected;
	}
	if (!absolute) {
		if (len + origin.len > WIRE_MAX_NAME)
			return name_too_long;
		memcpy(name + len, origin.at, origin.len);
		len += origin.len;
	}
	*ret_len = len;
	return NULL;
}

size_t zone_text_name(struct span word, struct span origin, uint8_t name[WIRE_MAX_NAME])
{
	size_t len;

	if (zone_text_parse_name(word, origin, name, &len))
		return 0;
	for (size_t i = 0; i < len; i++)
		name[i] = wire_lower(name[i]);
	return len;
}

const char *zone_text_name_warning(struct span word)
{
	if (!span_starts(word, SPAN_LIT("@.")) && !span_ends(word, SPAN_LIT(".@")))
		return NULL;
	return "has \"@\" as a literal label, because \"@\" means the origin only on its own; "
	       "remove it, or write \\@";
}
