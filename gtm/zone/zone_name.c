/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_name: converts domain names in the configuration. Labels consist of letters, digits, '-',
 * '_', '*' and '/' (RFC 2317), which may also be escaped as in a zone file.
 */
#include <ctype.h>
#include <stdio.h>

#include "gtm/zone/zone.h"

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
			int n = snprintf(text + used, text_len - used, is_literal ? "%c" : "\\%03u",
					 name.at[i]);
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
