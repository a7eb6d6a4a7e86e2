/* SPDX-License-Identifier: Apache-2.0
 *
 * redact: scans a text once, delimiter by delimiter. In ambiguous cases it masks too much.
 */
#include "edge/log/redact.h"

#include <ctype.h>

#include "core/base/obj.h"
#include "core/base/url_userinfo.h"

/* clang-format off */
const char *const redact_default_secrets[] = {
	"access_token", "api_key", "apikey", "auth_token", "client_secret", "id_token", "jsessionid", "jwt",
	"passwd", "password", "phpsessid", "pwd", "refresh_token", "secret", "session", "session_id",
	"sessionid", "sid", "sig", "signature", "token", "x_amz_security_token", "x_amz_signature",
	"x_api_key", "x_auth_token", "x_goog_signature", NULL
};
static const char *const secret_headers[] = {
	"authorization", "proxy_authorization", "cookie", "set_cookie",
};
/* clang-format on */

struct redact redact_of(const struct redact_conf *conf)
{
	struct redact redact = { .secrets = redact_default_secrets,
				 .token_headers = conf->token_headers,
				 .n_token_headers = conf->n_token_headers,
				 .token_parameters = conf->token_parameters,
				 .n_token_parameters = conf->n_token_parameters,
				 .truncate_addresses = conf->truncate_addresses,
				 .drop_query = conf->drop_query };

	if (conf->secrets_set) {
		redact.secrets = conf->secrets;
		redact.n_secrets = conf->n_secrets;
		return redact;
	}
	while (redact_default_secrets[redact.n_secrets])
		redact.n_secrets++;
	return redact;
}

static bool secret_name_equals(struct span name, const char *secret)
{
	size_t i = 0;

	while (i < name.len && secret[i] &&
	       redact_fold(name.at[i]) == redact_fold((uint8_t)secret[i]))
		i++;
	return i == name.len && !secret[i];
}

static bool secret_list_has(struct span name, const char *const *secrets, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (secret_name_equals(name, secrets[i]))
			return true;
	}
	return false;
}

bool redact_is_secret(const struct redact *redact, struct span name)
{
	return secret_list_has(name, redact->secrets, redact->n_secrets) ||
	       secret_list_has(name, redact->token_parameters, redact->n_token_parameters);
}

bool redact_is_secret_header(const struct redact *redact, struct span name)
{
	return secret_list_has(name, secret_headers, ARRAY_LEN(secret_headers)) ||
	       secret_list_has(name, redact->token_headers, redact->n_token_headers) ||
	       redact_is_secret(redact, name);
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
struct redaction {
	size_t keep, hide;
};

static struct redaction parameter_redaction(const struct redact *redact, struct span text,
					    uint8_t before)
{
	struct span name = until_any(text, "=?#&;");

	if (name.len == text.len || text.at[name.len] != '=' || !redact_is_secret(redact, name))
		return (struct redaction){ 0 };
	/* A path parameter ends with its segment. A query parameter may contain ';' or '?'. */
	struct span value =
		until_any(span_from(text, name.len + 1), before == ';' ? "/?#&;" : "&#");
	return (struct redaction){ .keep = name.len + 1, .hide = value.len };
}

static bool may_need_redaction(const struct redact *redact, struct span text)
{
	for (const char *byte = redact->drop_query ? "@=?#" : "@="; *byte; byte++) {
		if (span_find(text, (uint8_t)*byte) < text.len)
			return true;
	}
	return false;
}

/* `before` is the byte that preceded the text, or 0. A mask is never longer than what it replaces,
 * so the copy needs at most text.len bytes. */
static struct span redact_after(const struct redact *redact, struct span text, uint8_t before,
				struct arena *arena)
{
	if (!may_need_redaction(redact, text))
		return text;
	uint8_t *out = arena_take_bytes(arena, text.len);
	size_t len = 0;
	bool after_slash = false;
	while (out && text.len) {
		struct redaction redaction = { 0 };
		if (begins_parameter(before))
			redaction = parameter_redaction(redact, text, before);
		else if (before == '/' && after_slash)
			redaction.hide = url_userinfo_len(text);
		memcpy(out + len, text.at, redaction.keep);
		len += redaction.keep;
		memcpy(out + len, REDACT_MASK.at, MIN(redaction.hide, REDACT_MASK.len));
		len += MIN(redaction.hide, REDACT_MASK.len);
		text = span_from(text, redaction.keep + redaction.hide);
		if (!text.len || (redact->drop_query && (text.at[0] == '?' || text.at[0] == '#')))
			break;
		after_slash = before == '/';
		before = out[len++] = text.at[0];
		text = span_from(text, 1);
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
