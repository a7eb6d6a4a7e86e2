/* SPDX-License-Identifier: Apache-2.0
 *
 * redact: scans a text once, delimiter by delimiter. In ambiguous cases it masks too much.
 */
#include "edge/log/redact.h"

#include <ctype.h>

#include "core/base/obj.h"
#include "core/base/url_userinfo.h"

/* clang-format off */
const char *const scrub_usual_secrets[] = {
	"access_token", "api_key", "apikey", "auth_token", "client_secret", "id_token", "jsessionid", "jwt",
	"passwd", "password", "phpsessid", "pwd", "refresh_token", "secret", "session", "session_id",
	"sessionid", "sid", "sig", "signature", "token", "x_amz_security_token", "x_amz_signature",
	"x_api_key", "x_auth_token", "x_goog_signature", NULL
};
static const char *const secret_fields[] = {
	"authorization", "proxy_authorization", "cookie", "set_cookie",
};
/* clang-format on */

struct scrub scrub_of(const struct scrub_conf *conf)
{
	struct scrub scrub = { .secrets = scrub_usual_secrets,
			       .token_headers = conf->token_headers,
			       .n_token_headers = conf->n_token_headers,
			       .truncate_addresses = conf->truncate_addresses,
			       .drop_query = conf->drop_query };

	if (conf->secrets_set) {
		scrub.secrets = conf->secrets;
		scrub.n_secrets = conf->n_secrets;
		return scrub;
	}
	while (scrub_usual_secrets[scrub.n_secrets])
		scrub.n_secrets++;
	return scrub;
}

static int folded(int byte)
{
	return byte == '-' ? '_' : tolower(byte);
}

static bool name_is(struct span name, const char *secret)
{
	size_t i = 0;

	while (i < name.len && secret[i] && folded(name.at[i]) == folded((uint8_t)secret[i]))
		i++;
	return i == name.len && !secret[i];
}

static bool name_is_among(struct span name, const char *const *secrets, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (name_is(name, secrets[i]))
			return true;
	}
	return false;
}

bool scrub_hides(const struct scrub *scrub, struct span name)
{
	return name_is_among(name, scrub->secrets, scrub->n_secrets);
}

bool scrub_hides_field(const struct scrub *scrub, struct span name)
{
	return name_is_among(name, secret_fields, ARRAY_LEN(secret_fields)) ||
	       name_is_among(name, scrub->token_headers, scrub->n_token_headers) ||
	       scrub_hides(scrub, name);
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
	return before == '?' || before == '#' || before == '&' || before == ';';
}

/* The bytes to keep at a position, and the bytes to mask after them. */
struct hiding {
	size_t keep, hide;
};

static struct hiding hiding_of_parameter(const struct scrub *scrub, struct span text,
					 uint8_t before)
{
	struct span name = until_any(text, "=?#&;");

	if (name.len == text.len || text.at[name.len] != '=' || !scrub_hides(scrub, name))
		return (struct hiding){ 0 };
	/* A path parameter ends with its segment. A query parameter may contain ';' or '?'. */
	struct span value =
		until_any(span_from(text, name.len + 1), before == ';' ? "/?#&;" : "&#");
	return (struct hiding){ .keep = name.len + 1, .hide = value.len };
}

static bool has_something(const struct scrub *scrub, struct span text)
{
	for (size_t i = 0; i < text.len; i++) {
		if (text.at[i] == '@' || text.at[i] == '=' ||
		    (scrub->drop_query && (text.at[i] == '?' || text.at[i] == '#')))
			return true;
	}
	return false;
}

/* `before` is the byte that preceded the text, or 0. A mask is never longer than what it replaces,
 * so the copy needs at most text.len bytes. */
static struct span scrub_after(const struct scrub *scrub, struct span text, uint8_t before,
			       struct arena *arena)
{
	if (!has_something(scrub, text))
		return text;
	uint8_t *out = arena_take_bytes(arena, text.len);
	size_t len = 0;
	bool after_slash = false;
	while (out && text.len) {
		struct hiding hiding = { 0 };
		if (begins_parameter(before))
			hiding = hiding_of_parameter(scrub, text, before);
		else if (before == '/' && after_slash)
			hiding.hide = url_user_len(text);
		memcpy(out + len, text.at, hiding.keep);
		len += hiding.keep;
		memcpy(out + len, SCRUB_MASK.at, MIN(hiding.hide, SCRUB_MASK.len));
		len += MIN(hiding.hide, SCRUB_MASK.len);
		text = span_from(text, hiding.keep + hiding.hide);
		if (!text.len || (scrub->drop_query && (text.at[0] == '?' || text.at[0] == '#')))
			break;
		after_slash = before == '/';
		before = out[len++] = text.at[0];
		text = span_from(text, 1);
	}
	return span_of(out, len);
}

struct span scrub_text(const struct scrub *scrub, struct span text, struct arena *arena)
{
	return scrub_after(scrub, text, 0, arena);
}

struct span scrub_query(const struct scrub *scrub, struct span query, struct arena *arena)
{
	return scrub->drop_query ? SPAN_LIT("") : scrub_after(scrub, query, '?', arena);
}

struct addr scrub_addr(const struct scrub *scrub, const struct addr *addr)
{
	return scrub->truncate_addresses ? addr_network(addr) : *addr;
}

/* "192.0.2.1", "192.0.2.1:4711", "[2001:db8::1]:4711" */
static bool addr_read(struct span word, struct addr *ret_addr)
{
	return word.len >= 2 && (isxdigit(word.at[0]) || word.at[0] == ':' || word.at[0] == '[') &&
	       (addr_parse_ip(word, ret_addr) || addr_parse(word, ret_addr)) &&
	       addr_ip(ret_addr).len > 0;
}

struct span scrub_field(const struct scrub *scrub, struct span value, struct arena *arena)
{
	static const char separators[] = " \t,;=\"";
	struct addr addr;
	char text[IP_TEXT_MAX];

	value = scrub_text(scrub, value, arena);
	if (!scrub->truncate_addresses || !value.len)
		return value;
	uint8_t *out = arena_take_bytes(arena, value.len);
	size_t len = 0;
	while (out && value.len) {
		struct span word = until_any(value, separators);
		size_t n = word.len;
		if (addr_read(word, &addr)) {
			addr = scrub_addr(scrub, &addr); /* never has more digits than before */
			word = span_first(span_str(addr_ip_text(&addr, text)), word.len);
		}
		if (word.len)
			memcpy(out + len, word.at, word.len);
		len += word.len;
		value = span_from(value, n);
		if (value.len)
			out[len++] = value.at[0];
		value = span_from(value, 1);
	}
	return span_of(out, len);
}
