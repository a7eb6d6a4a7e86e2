/* SPDX-License-Identifier: Apache-2.0
 *
 * rdata_svcb: parses SVCB and HTTPS parameters (RFC 9460 2.1, 7, appendix A). A value is decoded as
 * a string and then as a comma-separated list, so a comma inside an ALPN ID is written \\,.
 */
#include "gtm/zone/rdata_priv.h"

#include <stdlib.h>

#include "core/base/obj.h"
#include "gtm/zone/rdata_check.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone_lexer.h"

enum { KEY_MANDATORY, KEY_ALPN, KEY_NO_DEFAULT_ALPN };
enum { PARAM_HEAD = 4 };

static bool add_svcb_key(struct field_parser *parser);

static bool add_alpn_id(struct field_parser *parser)
{
	struct span id = parser->token;
	size_t start = parser->out.len;

	buf_add_byte(&parser->out, 0);
	for (size_t i = 0; i < id.len; i++) {
		if (id.at[i] == '\\' && ++i == id.len)
			return field_expected(parser, "a comma or a backslash after the backslash");
		buf_add_byte(&parser->out, id.at[i]);
	}
	size_t len = parser->out.len - start - 1;
	if (len == 0 || len > UINT8_MAX)
		return field_expected(parser, "a protocol ID of 1 to 255 bytes, such as h2");
	parser->out.at[start] = (uint8_t)len;
	return true;
}

static bool add_svcb_empty(struct field_parser *parser)
{
	return parser->token.len == 0 || field_expected(parser, "no value");
}

static bool add_svcb_bytes(struct field_parser *parser)
{
	buf_add(&parser->out, parser->token);
	return true;
}

/* Indexed by key number. */
static const struct svcb_key {
	const char *name;
	bool (*add)(struct field_parser *parser);
	bool is_list;
} keys[] = {
	{ "mandatory", add_svcb_key, true },
	{ "alpn", add_alpn_id, true },
	{ "no-default-alpn", add_svcb_empty, false },
	{ "port", field_add_u16, false },
	{ "ipv4hint", field_add_ipv4, true },
	{ "ech", field_add_base64, false },
	{ "ipv6hint", field_add_ipv6, true },
	{ "dohpath", add_svcb_bytes, false },
	{ "ohttp", add_svcb_empty, false },
	{ "tls-supported-groups", field_add_u16, true },
};

/* The value of keyNNNNN is in wire format, even if the key has a name. */
static const struct svcb_key numbered_key = { "parameter", add_svcb_bytes, false };

/* Returns NULL if the current token is not a key. */
static const struct svcb_key *parse_svcb_key(struct field_parser *parser, uint16_t *ret_number)
{
	uint64_t number;

	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		if (span_eq(parser->token, span_str(keys[i].name))) {
			*ret_number = (uint16_t)i;
			return &keys[i];
		}
	}
	if (span_starts(parser->token, SPAN_LIT("key")) &&
	    span_to_u64(span_from(parser->token, 3), UINT16_MAX, &number)) {
		*ret_number = (uint16_t)number;
		return &numbered_key;
	}
	field_expected(parser, "a key such as alpn, port, ipv4hint, ipv6hint, ech or key65280");
	return NULL;
}

static bool add_svcb_key(struct field_parser *parser)
{
	uint16_t number;

	if (!parse_svcb_key(parser, &number))
		return false;
	buf_add_u16(&parser->out, number);
	return true;
}

static bool add_svcb_value(struct field_parser *parser, const struct svcb_key *key,
			   struct span value)
{
	for (size_t len = 0;; value = span_from(value, len + 1)) {
		for (len = 0; len < value.len && !(key->is_list && value.at[len] == ',');)
			len += value.at[len] == '\\' ? 2 : 1;
		parser->token = span_first(value, len);
		if (!key->add(parser))
			return false;
		if (len >= value.len)
			return true;
	}
}

static int compare_svcb_keys(const void *left, const void *right)
{
	return memcmp(left, right, 2);
}

/* The offset of the first parameter whose key is at least `key`, or params.len. */
static size_t find_svcb_param(struct span params, uint16_t key)
{
	size_t at = 0;

	while (at < params.len && wire_get_u16(params.at + at) < key)
		at += PARAM_HEAD + wire_get_u16(params.at + at + 2);
	return at;
}

static bool has_svcb_param(struct span params, uint16_t key)
{
	size_t at = find_svcb_param(params, key);

	return at < params.len && wire_get_u16(params.at + at) == key;
}

/* Moves the last parameter, which starts at `last`, to its place among those from `first` on. */
static bool insert_svcb_param(struct field_parser *parser, size_t first, size_t last)
{
	struct buf *out = &parser->out, *copy = &parser->scratch;
	struct span before = span_of(out->at + first, last - first);
	uint16_t key = wire_get_u16(out->at + last);
	size_t at = first + find_svcb_param(before, key);

	if (has_svcb_param(before, key))
		return field_fail(parser, "%s: key %u occurs twice; remove one", parser->field,
				  key);
	buf_reset(copy);
	buf_add(copy, span_from(buf_span(out), last));
	if (copy->failed)
		return false;
	memmove(out->at + at + copy->len, out->at + at, last - at);
	memcpy(out->at + at, copy->at, copy->len);
	return true;
}

static bool add_svcb_param(struct field_parser *parser, struct span word, size_t first)
{
	struct buf *out = &parser->out;
	size_t start = out->len, equals = span_find(word, '=');
	uint16_t number;

	parser->field = numbered_key.name;
	parser->token = span_first(word, equals);
	const struct svcb_key *key = parse_svcb_key(parser, &number);
	if (!key)
		return false;
	parser->field = key->name;
	struct span rest = span_from(word, equals + 1);
	parser->token = rest;
	if (zone_text_token(&rest, &parser->token) && rest.len)
		return field_fail(parser, "%s: quotes must enclose the whole value", key->name);
	buf_add_u16(out, number);
	buf_add_u16(out, 0);
	buf_reset(&parser->scratch);
	if (!field_unescape(parser, &parser->scratch) ||
	    !add_svcb_value(parser, key,
			    parser->scratch.len ? buf_span(&parser->scratch) : SPAN_LIT("")) ||
	    out->failed)
		return false;
	size_t len = out->len - start - PARAM_HEAD;
	if (!rdata_check_svc_value(number, span_from(buf_span(out), start + PARAM_HEAD)))
		return field_fail(parser,
				  "the value of key%u must be in wire format; write %s= instead",
				  number, keys[number].name);
	wire_put_u16(out->at + start + 2, (uint32_t)len);
	if (number == KEY_MANDATORY)
		qsort(out->at + start + PARAM_HEAD, len / 2, 2, compare_svcb_keys);
	return insert_svcb_param(parser, first, start);
}

/* Clients ignore a record that breaks these rules (RFC 9460 7.1.1 and 8). */
static void warn_if_inconsistent(struct field_parser *parser, struct span params)
{
	size_t len = has_svcb_param(params, KEY_MANDATORY) ? wire_get_u16(params.at + 2) : 0;

	if (has_svcb_param(params, KEY_NO_DEFAULT_ALPN) && !has_svcb_param(params, KEY_ALPN))
		field_fail(
			parser,
			"no-default-alpn without alpn makes clients ignore the record; add alpn");
	for (size_t i = 0, previous = KEY_MANDATORY; i + 2 <= len; i += 2) {
		uint16_t key = wire_get_u16(params.at + PARAM_HEAD + i);
		if (key == previous || !has_svcb_param(params, key)) {
			field_fail(parser,
				   "mandatory: key %u makes clients ignore the record; list only "
				   "other keys of the record, each once",
				   key);
			return;
		}
		previous = key;
	}
}

bool zone_svcb_read(struct field_parser *parser)
{
	size_t first = parser->out.len;

	for (struct span word; zone_text_word(&parser->rest, &word);) {
		if (!add_svcb_param(parser, word, first))
			return false;
	}
	warn_if_inconsistent(parser, span_from(buf_span(&parser->out), first));
	return true;
}
