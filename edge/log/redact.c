/* SPDX-License-Identifier: Apache-2.0
 *
 * redact: scans a text once, delimiter by delimiter. In ambiguous cases it masks too much.
 */
#include "edge/log/redact.h"

#include <ctype.h>

#include "core/base/obj.h"
#include "core/base/url_userinfo.h"

struct redact redact_of(const struct redact_conf *conf)
{
	return (struct redact){ .names = conf->names,
				.truncate_addresses = conf->truncate_addresses,
				.drop_query = conf->drop_query };
}

bool redact_is_secret(const struct redact *redact, struct span name)
{
	return redact->masks_every_parameter || secret_names_match(&redact->names, name);
}

/* Returns the text before the first byte that is in `ends`, or all of it. */
static struct span until_any(struct span text, const char *ends)
{
	size_t i = 0;

	while (i < text.len && !(text.at[i] && strchr(ends, text.at[i])))
		i++;
	return span_first(text, i);
}

static bool begins_parameter(uint8_t before)
{
	return before == '?' || before == '#' || before == '&' || before == ';' || before == '=';
}

/* The bytes to keep at a position, and the bytes to mask after them. */
struct redaction {
	size_t keep, hide;
};

/* The length of the text before the first byte in `ends` whose spelling has at most `max_len`
 * bytes. */
static size_t len_until_escaped(struct span text, const char *ends, size_t max_len)
{
	size_t at = 0;

	while (at < text.len) {
		struct escaped_byte next = secret_names_next_byte(span_from(text, at));
		if (next.len <= max_len && next.byte && strchr(ends, next.byte))
			break;
		at += next.len;
	}
	return at;
}

/* `before` began the parameter. If its `=` is escaped, it is in another parameter's value. */
static struct redaction parameter_redaction(const struct redact *redact, struct span text,
					    uint8_t before)
{
	size_t len = len_until_escaped(text, "=?#&;", SIZE_MAX);

	if (len == text.len)
		return (struct redaction){ 0 };
	struct escaped_byte sign = secret_names_next_byte(span_from(text, len));
	if (sign.byte != '=' || !redact_is_secret(redact, span_first(text, len)))
		return (struct redaction){ 0 };
	struct span value = span_from(text, len + sign.len);
	if (before == '=' && value.len && secret_names_next_byte(value).byte == '=')
		return (struct redaction){ 0 }; /* the padding of base64 */
	/* A path parameter ends with its segment. A query parameter may contain ';' or '?'. */
	const char *ends = before == ';' ? "/?#&;" : "&#";
	return (struct redaction){ .keep = len + sign.len,
				   .hide = len_until_escaped(value, ends, sign.len) };
}

/* After `%2F%2F`: the length of an encoded URL's user name and password. Their own delimiters
 * are escaped once more than the slash. */
static size_t encoded_userinfo_len(struct span text, size_t slash_len)
{
	struct span authority = span_first(text, len_until_escaped(text, "/?#& \"", slash_len));
	size_t len = 0;

	for (size_t at = 0; at < authority.len;) {
		struct escaped_byte next = secret_names_next_byte(span_from(authority, at));

		if (next.byte == '@')
			len = at;
		at += next.len;
	}
	return len;
}

/* After a quotation mark: `password":…`. The JSON is not parsed, so the rest of it is masked. */
static struct redaction json_member_redaction(const struct redact *redact, struct span text)
{
	size_t len = len_until_escaped(text, "\"&#", SIZE_MAX), keep = len;

	for (const char *wanted = "\":"; *wanted;) {
		if (keep == text.len)
			return (struct redaction){ 0 };
		struct escaped_byte next = secret_names_next_byte(span_from(text, keep));
		if (next.byte == (uint8_t)*wanted)
			wanted++;
		else if (next.byte != ' ' && next.byte != '+')
			return (struct redaction){ 0 };
		keep += next.len;
	}
	if (!redact_is_secret(redact, span_first(text, len)))
		return (struct redaction){ 0 };
	return (struct redaction){ .keep = keep,
				   .hide = until_any(span_from(text, keep), "&#").len };
}

static bool may_need_redaction(const struct redact *redact, struct span text)
{
	for (const char *byte = redact->drop_query ? "@=%\"?#" : "@=%\""; *byte; byte++) {
		if (span_find(text, (uint8_t)*byte) < text.len)
			return true;
	}
	return false;
}

/* `first` is the byte that preceded the text, or 0. A mask is never longer than what it replaces,
 * so the copy needs at most text.len bytes. */
static struct span redact_after(const struct redact *redact, struct span text, uint8_t first,
				struct arena *arena)
{
	if (!may_need_redaction(redact, text))
		return text;
	uint8_t *out = arena_take_bytes(arena, text.len);
	struct escaped_byte before = { first, 1 };
	size_t len = 0;
	bool after_slash = false;
	while (out && text.len) {
		struct redaction redaction = { 0 };
		if (begins_parameter(before.byte))
			redaction = parameter_redaction(redact, text, before.byte);
		else if (before.byte == '"')
			redaction = json_member_redaction(redact, text);
		else if (before.byte == '/' && after_slash)
			redaction.hide = before.len == 1 ? url_userinfo_len(text)
							 : encoded_userinfo_len(text, before.len);
		if (redaction.hide) {
			memcpy(out + len, text.at, redaction.keep);
			len += redaction.keep;
			memcpy(out + len, REDACT_MASK.at, MIN(redaction.hide, REDACT_MASK.len));
			len += MIN(redaction.hide, REDACT_MASK.len);
			text = span_from(text, redaction.keep + redaction.hide);
		}
		if (!text.len || (redact->drop_query && (text.at[0] == '?' || text.at[0] == '#')))
			break;
		after_slash = before.byte == '/';
		before = secret_names_next_byte(text);
		for (size_t i = 0; i < before.len; i++)
			out[len++] = text.at[i];
		text = span_from(text, before.len);
	}
	return span_of(out, len);
}

struct span redact_text(const struct redact *redact, struct span text, struct arena *arena)
{
	return redact_after(redact, text, 0, arena);
}

struct span redact_query(const struct redact *redact, struct span query, struct arena *arena)
{
	return redact->drop_query ? SPAN_LIT("") : redact_after(redact, query, '?', arena);
}

struct addr redact_addr(const struct redact *redact, const struct addr *addr)
{
	return redact->truncate_addresses ? addr_network(addr) : *addr;
}

/* "192.0.2.1", "192.0.2.1:4711", "[2001:db8::1]:4711" */
static bool parse_address_token(struct span token, struct addr *ret_addr)
{
	return token.len >= 2 &&
	       (isxdigit(token.at[0]) || token.at[0] == ':' || token.at[0] == '[') &&
	       (addr_parse_ip(token, ret_addr) || addr_parse(token, ret_addr)) &&
	       addr_ip(ret_addr).len > 0;
}

struct span redact_header(const struct redact *redact, struct span value, struct arena *arena)
{
	static const char separators[] = " \t,;=\"";
	struct addr addr;
	char text[IP_TEXT_MAX];

	value = redact_text(redact, value, arena);
	if (!redact->truncate_addresses || !value.len)
		return value;
	uint8_t *out = arena_take_bytes(arena, value.len);
	size_t len = 0;
	while (out && value.len) {
		struct span token = until_any(value, separators);
		size_t n = token.len;
		if (parse_address_token(token, &addr)) {
			addr = redact_addr(redact, &addr); /* never has more digits than before */
			token = span_first(span_str(addr_ip_text(&addr, text)), token.len);
		}
		if (token.len)
			memcpy(out + len, token.at, token.len);
		len += token.len;
		value = span_from(value, n);
		if (value.len)
			out[len++] = value.at[0];
		value = span_from(value, 1);
	}
	return span_of(out, len);
}
