/* SPDX-License-Identifier: Apache-2.0
 *
 * value_checks: checks for values that many sections have: unique names, hosts, paths, durations
 * and header values. Also normalizes common spellings of hosts, path prefixes and methods to the
 * form that requests are compared with.
 */
#include <ctype.h>

#include "edge/conf/conf_priv.h"
#include "edge/http/header_validation.h"
#include "edge/http/host.h"
#include "edge/http/message.h"

enum { HOST_BYTES = 256 };

struct name_set {
	UT_hash_handle hh;
	struct span text;
};

void name_set_free(struct name_set **names)
{
	struct name_set *name, *next;

	TABLE_FOREACH (*names, name, next)
		TABLE_DELETE(*names, name);
}

bool name_set_has(struct name_set *names, struct span text)
{
	struct name_set *name;

	TABLE_FIND(names, text, name);
	return name != NULL;
}

bool name_set_add(struct conf *conf, struct name_set **names, struct span text)
{
	struct name_set *name;

	if (name_set_has(*names, text))
		return false;
	name = conf_alloc(conf, sizeof(*name));
	if (!name)
		return true;
	name->text = text;
	(void)TABLE_ADD(*names, name->text, name);
	return true;
}

void unique_name_check(struct conf *conf, struct name_set **names, const char *const *value,
		       const char *what)
{
	if (!*value)
		return;
	if (!(*value)[0])
		conf_error(conf, value, "the name of a %s is empty", what);
	else if (!name_set_add(conf, names, span_str(*value)))
		conf_error(conf, value, "there is another %s with the name \"%s\"", what, *value);
}

/* ---- values that are written into HTTP messages ---- */

void header_value_check(struct conf *conf, const char *const *value)
{
	if (*value && ((*value)[0] == '\0' || !http_value_is_valid(span_str(*value))))
		conf_error(
			conf, value,
			"expected a header value without control characters or surrounding spaces");
}

static bool is_host_byte(uint8_t byte)
{
	return isalnum(byte) || byte == '-' || byte == '_' || byte == '.' || byte == ':' ||
	       byte == '[' || byte == ']';
}

bool host_is_valid(struct span host)
{
	if (host.len == 0 || host.len >= HOST_BYTES || host.at[host.len - 1] == '.')
		return false;
	for (size_t i = 0; i < host.len; i++) {
		if (!is_host_byte(host.at[i]))
			return false;
	}
	return true;
}

bool host_pattern_is_valid(struct span host)
{
	return host_is_valid(span_starts(host, SPAN_LIT("*.")) ? span_from(host, 2) : host);
}

void url_path_check(struct conf *conf, const char *const *path, const char *what)
{
	if (!*path)
		return;
	if ((*path)[0] != '/')
		conf_error(conf, path, "expected a %s that begins with \"/\"", what);
	else if (!http2_path_is_valid(span_str(*path)))
		conf_error(conf, path,
			   "expected a %s as clients send it: percent-encode spaces, quotes and "
			   "similar characters (%%20, %%22)",
			   what);
}

/* Accepts a name with an optional version. */
void upgrade_protocol_check(struct conf *conf, const char *const *protocol)
{
	if (!*protocol)
		return;
	struct span text = span_str(*protocol);
	size_t slash = span_find(text, '/');
	bool versioned = slash < text.len;
	if (!http_token_is_valid(span_first(text, slash)) ||
	    (versioned && !http_token_is_valid(span_from(text, slash + 1))))
		conf_error(conf, protocol,
			   "expected a protocol such as \"websocket\" or \"name/version\"");
}

void token_list_check(struct conf *conf, const char *const *words, size_t n, const char *what)
{
	for (size_t i = 0; i < n; i++) {
		if (words[i] && !http_token_is_valid(span_str(words[i])))
			conf_error(conf, &words[i], "\"%s\" is not a valid %s", words[i], what);
	}
}

void tls_versions_check(struct conf *conf, const int *min_version, const int *max_version)
{
	if (*min_version > *max_version)
		conf_error(conf, min_version,
			   "`min_version` is above `max_version`: change one of them");
}

char *value_text_copy(struct conf *conf, struct span text)
{
	char *copy = text.at ? conf_alloc(conf, text.len + 1) : NULL;

	return copy ? memcpy(copy, text.at, text.len) : NULL;
}

void spelling_fix_host(struct conf *conf, const char **host)
{
	size_t len = strlen(*host);

	if (len > 1 && (*host)[len - 1] == '.' && isalnum((unsigned char)(*host)[len - 2]))
		len--;
	char *copy = value_text_copy(conf, span_of(*host, len));
	for (size_t i = 0; copy && i < len; i++)
		copy[i] = (char)tolower((unsigned char)copy[i]);
	*host = copy ?: *host;
}

void spelling_fix_prefix(struct conf *conf, const char **prefix)
{
	const char *star = *prefix ? strchr(*prefix, '*') : NULL;

	/* ".*" is a regular expression, and gets a warning. */
	if (star && star > *prefix && star[-1] != '.' && !star[strspn(star, "*")])
		*prefix = value_text_copy(conf, span_of(*prefix, (size_t)(star - *prefix)))
				  ?: *prefix;
}

void spelling_fix_methods(const char **methods, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		for (enum http_method m = HTTP_METHOD_GET; m <= HTTP_METHOD_CONNECT; m++) {
			struct span text = http_method_text(m); /* a string literal */

			if (span_ieq(span_str(methods[i]), text))
				methods[i] = (const char *)text.at;
		}
	}
}

const char *spelling_host_advice(const char *host)
{
	for (const char *at = host; *at; at++) {
		if (!isascii(*at))
			return "clients send an internationalized name in Punycode; write its "
			       "\"xn--\" form, which `idn2 NAME` prints";
	}
	if (host[0] == '~')
		return "regular expressions are not supported here; list the names, or use "
		       "\"*.example.com\"";
	if (strchr(host, '/'))
		return "write only the host name of a URL, without scheme, port or path";
	if (strpbrk(host, " ,"))
		return "write several names as a list: [a.example, b.example]";
	return NULL;
}

void whole_seconds_warn(struct conf *conf, const int64_t *value_ms)
{
	if (*value_ms % MS_PER_S)
		conf_warn(conf, value_ms,
			  "this setting counts whole seconds, so %lldms is rounded: write %llds",
			  (long long)*value_ms, (long long)MAX(*value_ms / MS_PER_S, 1));
}

enum { HOST_ARENA_BYTES = 64 << 10 };

bool authority_is_valid(struct span text, uint16_t *ret_port)
{
	CLEANUP(arena_fini) struct arena arena;
	struct http_host host = { .port = 0 };

	arena_init(&arena, HOST_ARENA_BYTES);
	int r = http_host_parse(text, &arena, &host);
	*ret_port = host.port;
	return r != HTTP_HOST_BAD;
}
