/* SPDX-License-Identifier: Apache-2.0
 *
 * rdata_pattern: each eat_*() consumes the start of `*text`, and returns false if that does not
 * match. regcomp() is no substitute: it accepts forms that POSIX leaves undefined and BIND rejects,
 * and nested intervals make it allocate gigabytes.
 */
#include "gtm/zone/rdata_pattern.h"

#include <ctype.h>

#include "core/base/json.h"
#include "core/base/obj.h"

enum { MAX_REPEATS = 255, MAX_PREFIX = 9999 };

/* Returns 0 at the end. */
static int peek_pattern(const struct span *text)
{
	return text->len ? text->at[0] : 0;
}

static int next_pattern_byte(struct span *text)
{
	int byte = peek_pattern(text);

	*text = span_from(*text, 1);
	return byte;
}

static bool eat_one_of(struct span *text, const char *bytes)
{
	return peek_pattern(text) && strchr(bytes, text->at[0]) && next_pattern_byte(text);
}

static bool eat_literal(struct span *text, const char *literal)
{
	if (!span_starts(*text, span_str(literal)))
		return false;
	*text = span_from(*text, strlen(literal));
	return true;
}

static bool eat_decimal(struct span *text, uint64_t max, uint64_t *ret_value)
{
	const struct span start = *text;

	while (isdigit(peek_pattern(text)))
		next_pattern_byte(text);
	return span_to_u64(span_first(start, start.len - text->len), max, ret_value);
}

/* ---- POSIX extended regular expressions ---- */

/* After "{". */
static bool eat_interval(struct span *text)
{
	uint64_t min, max;

	if (!eat_decimal(text, MAX_REPEATS, &min))
		return false;
	if (eat_literal(text, "}") || eat_literal(text, ",}"))
		return true;
	return eat_literal(text, ",") && eat_decimal(text, MAX_REPEATS, &max) && min <= max &&
	       eat_literal(text, "}");
}

/* After a "[" inside brackets: [:digit:], [.x.], [=x=], or nothing if the "[" is a literal. */
static bool eat_bracket_class(struct span *text)
{
	static const char *const classes[] = {
		"alnum", "alpha", "blank", "cntrl", "digit", "graph",
		"lower", "print", "punct", "space", "upper", "xdigit"
	};
	int kind = peek_pattern(text);

	if (eat_one_of(text, ".="))
		return next_pattern_byte(text) && next_pattern_byte(text) == kind &&
		       eat_literal(text, "]");
	if (!eat_literal(text, ":"))
		return true;
	for (size_t i = 0; i < ARRAY_LEN(classes); i++) {
		if (eat_literal(text, classes[i]))
			return eat_literal(text, ":]");
	}
	return false;
}

/* After "[". BIND rejects a hyphen after a range, even in [a-z-]. */
static bool eat_brackets(struct span *text)
{
	bool is_valid = true, follows_range = false;
	int low = 0; /* the previous character, if it can start a range */

	eat_literal(text, "^");
	for (bool is_first = true; is_valid && text->len; is_first = false) {
		int byte = next_pattern_byte(text);

		if (byte == '[') {
			is_valid = eat_bracket_class(text);
			low = 0;
		} else if (is_first || (byte != '-' && byte != ']')) {
			low = byte;
			follows_range = false;
		} else if (byte == ']' || eat_literal(text, "]")) {
			return byte == ']' || !follows_range;
		} else {
			int high = next_pattern_byte(text);

			is_valid = low && !follows_range && high >= low && high != '[';
			follows_range = true;
		}
	}
	return false;
}

struct regex_scan {
	enum { AFTER_NOTHING, AFTER_ATOM, AFTER_OPERATOR } place; /* in the current alternative */
	int depth, n_groups;
};

static bool eat_regex_token(struct span *text, struct regex_scan *scan)
{
	const bool is_empty = scan->place == AFTER_NOTHING, can_repeat = scan->place == AFTER_ATOM;
	int byte = next_pattern_byte(text);

	scan->place = strchr("^$*+?", byte) ? AFTER_OPERATOR : AFTER_ATOM;
	switch (byte) {
	case '(':
		scan->n_groups++;
		if (!eat_literal(text, ")")) {
			scan->depth++;
			scan->place = AFTER_NOTHING;
		}
		return true;
	case ')': /* a literal outside a group */
		scan->depth -= scan->depth > 0;
		return !is_empty;
	case '|':
		scan->place = AFTER_NOTHING;
		return !is_empty;
	case '[':
		return eat_brackets(text);
	case '\\':
		byte = next_pattern_byte(text);
		return !isdigit(byte) || byte - '0' <= scan->n_groups;
	case '{':
		if (!isdigit(peek_pattern(text)))
			return true;
		scan->place = AFTER_OPERATOR;
		return can_repeat && eat_interval(text);
	default:
		return can_repeat || !strchr("*+?", byte);
	}
}

/* Up to and including the next delimiter that no backslash escapes. */
static bool eat_delimited(struct span *text, int delimiter, struct span *ret_part)
{
	size_t len = 0;

	while (len < text->len && text->at[len] != delimiter)
		len += text->at[len] == '\\' ? 2 : 1;
	*ret_part = span_first(*text, len);
	*text = span_from(*text, len);
	return next_pattern_byte(text) == delimiter;
}

bool rdata_pattern_is_substitution(struct span text)
{
	struct regex_scan scan = { .place = AFTER_NOTHING };
	struct span regex, replacement;
	int delimiter = next_pattern_byte(&text);

	if (!delimiter || strchr("0123456789i\\", delimiter) || span_find(text, 0) < text.len ||
	    !eat_delimited(&text, delimiter, &regex) ||
	    !eat_delimited(&text, delimiter, &replacement))
		return false;
	while (regex.len) {
		if (!eat_regex_token(&regex, &scan))
			return false;
	}
	while (replacement.len) {
		int escaped = next_pattern_byte(&replacement) == '\\'
				      ? next_pattern_byte(&replacement)
				      : 0;

		if (escaped == '0' || (isdigit(escaped) && escaped - '0' > scan.n_groups))
			return false;
	}
	eat_literal(&text, "i");
	return text.len == 0 && scan.depth == 0 && scan.place != AFTER_NOTHING;
}

/* ---- URI templates ---- */

static bool eat_percent_escape(struct span *text)
{
	if (text->len < 3 || text->at[0] != '%' || !isxdigit(text->at[1]) || !isxdigit(text->at[2]))
		return false;
	*text = span_from(*text, 3);
	return true;
}

static bool eat_template_literal(struct span *text)
{
	return eat_percent_escape(text) || next_pattern_byte(text) != '%';
}

/* After "{". BIND overlooks a variable that follows a prefix modifier, as in {?a:1,dns}. */
static bool eat_template_expression(struct span *text, bool *has_dns)
{
	bool has_prefix = false;
	uint64_t prefix;

	eat_one_of(text, "+#./;?&");
	do {
		struct span name = *text;

		while (eat_percent_escape(text) || eat_literal(text, "_") ||
		       (isalnum(peek_pattern(text)) && next_pattern_byte(text)))
			continue;
		name.len -= text->len;
		*has_dns |= !has_prefix && span_eq(name, SPAN_LIT("dns"));
		has_prefix = !eat_literal(text, "*") && eat_literal(text, ":");
		if (!name.len || (has_prefix && (peek_pattern(text) == '0' ||
						 !eat_decimal(text, MAX_PREFIX, &prefix))))
			return false;
	} while (eat_literal(text, ","));
	return eat_literal(text, "}");
}

bool rdata_pattern_is_dohpath(struct span text)
{
	/* NULL unless the text is UTF-8. */
	CLEANUP(json_drop) json_t *utf8 = json_stringn((const char *)text.at, text.len);
	bool is_valid = utf8 && eat_literal(&text, "/"), has_dns = false;

	while (is_valid && text.len)
		is_valid = eat_literal(&text, "{") ? eat_template_expression(&text, &has_dns)
						   : eat_template_literal(&text);
	return is_valid && has_dns;
}
