/* SPDX-License-Identifier: Apache-2.0
 *
 * structured_fields: follows the algorithms of RFC 8941 4.2. Each parser consumes its item from the
 * front of *rest, and returns false if the item is invalid.
 */
#include "edge/http/structured_fields.h"

#include <ctype.h>

#include "core/base/obj.h"
#include "edge/http/http_char.h"

enum { MAX_INTEGER_DIGITS = 15, MAX_DECIMAL_DIGITS = 12, MAX_FRACTION_DIGITS = 3 };

static bool sf_peek(const struct span *rest, uint8_t byte)
{
	return rest->len && rest->at[0] == byte;
}

static bool sf_accept(struct span *rest, uint8_t byte)
{
	if (!sf_peek(rest, byte))
		return false;
	*rest = span_from(*rest, 1);
	return true;
}

static struct span sf_consume(struct span *rest, size_t n)
{
	struct span taken = span_first(*rest, n);

	*rest = span_from(*rest, n);
	return taken;
}

static void sf_skip_spaces(struct span *rest)
{
	while (sf_accept(rest, ' '))
		;
}

static void sf_skip_ows(struct span *rest)
{
	while (sf_accept(rest, ' ') || sf_accept(rest, '\t'))
		;
}

static bool sf_parse_key(struct span *rest, struct span *ret_key)
{
	size_t n = 0;

	if (!rest->len || !(islower(rest->at[0]) || rest->at[0] == '*'))
		return false;
	while (n < rest->len && (islower(rest->at[n]) || isdigit(rest->at[n]) ||
				 span_find(SPAN_LIT("_-.*"), rest->at[n]) < 4))
		n++;
	*ret_key = sf_consume(rest, n);
	return true;
}

static size_t count_digits(struct span text)
{
	size_t n = 0;

	while (n < text.len && isdigit(text.at[n]))
		n++;
	return n;
}

/* "-"? 1*15DIGIT, or 1*12DIGIT "." 1*3DIGIT */
static bool sf_parse_number(struct span *rest, struct sf_member *member)
{
	struct span all = *rest;
	bool negative = sf_accept(rest, '-');
	size_t n = count_digits(*rest);

	if (n == 0 || n > MAX_INTEGER_DIGITS)
		return false;
	member->type = SF_INTEGER;
	member->integer = 0;
	for (size_t i = 0; i < n; i++)
		member->integer = member->integer * 10 + (rest->at[i] - '0');
	if (negative)
		member->integer = -member->integer;
	*rest = span_from(*rest, n);
	if (!sf_accept(rest, '.'))
		return true;
	size_t n_fraction = count_digits(*rest);
	if (n > MAX_DECIMAL_DIGITS || n_fraction == 0 || n_fraction > MAX_FRACTION_DIGITS)
		return false;
	*rest = span_from(*rest, n_fraction);
	member->type = SF_DECIMAL;
	member->text = span_first(all, all.len - rest->len);
	return true;
}

static bool sf_parse_string(struct span *rest, struct sf_member *member)
{
	size_t i = 1;

	for (; i < rest->len && rest->at[i] != '"'; i++) {
		if (rest->at[i] == '\\' && ++i < rest->len && rest->at[i] != '"' &&
		    rest->at[i] != '\\')
			return false;
		if (i < rest->len && (rest->at[i] < ' ' || rest->at[i] > '~'))
			return false;
	}
	if (i >= rest->len)
		return false;
	member->type = SF_STRING;
	member->text = span_from(span_first(*rest, i), 1);
	*rest = span_from(*rest, i + 1);
	return true;
}

static bool sf_parse_token(struct span *rest, struct sf_member *member)
{
	size_t n = 1;

	while (n < rest->len && (http_char_is(rest->at[n], HTTP_CHAR_TOKEN) || rest->at[n] == ':' ||
				 rest->at[n] == '/'))
		n++;
	member->type = SF_TOKEN;
	member->text = sf_consume(rest, n);
	return true;
}

static bool sf_parse_bytes(struct span *rest, struct sf_member *member)
{
	struct span after = span_from(*rest, 1);
	size_t n = span_find(after, ':');

	if (n == after.len)
		return false;
	for (size_t i = 0; i < n; i++) {
		uint8_t byte = after.at[i];
		if (!isalpha(byte) && !isdigit(byte) && span_find(SPAN_LIT("+/="), byte) == 3)
			return false;
	}
	member->type = SF_BYTES;
	member->text = span_first(after, n);
	*rest = span_from(after, n + 1);
	return true;
}

static bool sf_parse_boolean(struct span *rest, struct sf_member *member)
{
	*rest = span_from(*rest, 1);
	member->type = SF_BOOLEAN;
	member->boolean = sf_peek(rest, '1');
	return sf_accept(rest, member->boolean ? '1' : '0');
}

static bool sf_parse_bare_item(struct span *rest, struct sf_member *member)
{
	uint8_t first = rest->len ? rest->at[0] : 0;

	if (first == '-' || isdigit(first))
		return sf_parse_number(rest, member);
	if (first == '"')
		return sf_parse_string(rest, member);
	if (first == ':')
		return sf_parse_bytes(rest, member);
	if (first == '?')
		return sf_parse_boolean(rest, member);
	return (first == '*' || isalpha(first)) && sf_parse_token(rest, member);
}

static bool parameters_skip(struct span *rest)
{
	struct sf_member unused;

	while (sf_accept(rest, ';')) {
		sf_skip_spaces(rest);
		if (!sf_parse_key(rest, &unused.key) ||
		    (sf_accept(rest, '=') && !sf_parse_bare_item(rest, &unused)))
			return false;
	}
	return true;
}

static bool sf_parse_inner_list(struct span *rest, struct sf_member *member)
{
	struct span all = *rest;
	struct sf_member unused;

	sf_accept(rest, '(');
	for (;;) {
		sf_skip_spaces(rest);
		if (sf_accept(rest, ')'))
			break;
		if (!sf_parse_bare_item(rest, &unused) || !parameters_skip(rest) ||
		    !(sf_peek(rest, ' ') || sf_peek(rest, ')')))
			return false;
	}
	member->type = SF_INNER_LIST;
	member->text = span_first(all, all.len - rest->len);
	return true;
}

static bool sf_parse_value(struct span *rest, struct sf_member *member)
{
	if (!sf_accept(rest, '=')) {
		member->type = SF_BOOLEAN;
		member->boolean = true;
		return true;
	}
	return sf_peek(rest, '(') ? sf_parse_inner_list(rest, member)
				  : sf_parse_bare_item(rest, member);
}

enum sf_outcome sf_dictionary_next(struct span *rest, struct sf_member *ret_member)
{
	sf_skip_spaces(rest);
	if (!rest->len)
		return SF_END;
	if (!sf_parse_key(rest, &ret_member->key) || !sf_parse_value(rest, ret_member) ||
	    !parameters_skip(rest))
		return SF_MALFORMED;
	sf_skip_ows(rest);
	if (!rest->len)
		return SF_MEMBER;
	if (!sf_accept(rest, ','))
		return SF_MALFORMED;
	sf_skip_ows(rest);
	return rest->len ? SF_MEMBER : SF_MALFORMED; /* a trailing comma */
}
