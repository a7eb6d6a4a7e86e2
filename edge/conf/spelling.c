/* SPDX-License-Identifier: Apache-2.0
 *
 * spelling: see the header.
 */
#include "edge/conf/spelling.h"

#include <ctype.h>

#include "edge/http/message.h"

/* NULL without memory, which the document records. */
static char *text_copy(struct conf *conf, const char *text, size_t len)
{
	char *copy = conf_alloc(conf, len + 1);

	if (copy) {
		memcpy(copy, text, len);
		copy[len] = '\0';
	}
	return copy;
}

void spelling_fix_host(struct conf *conf, const char **host)
{
	size_t len = strlen(*host);

	if (len > 1 && (*host)[len - 1] == '.' && isalnum((unsigned char)(*host)[len - 2]))
		len--;
	char *copy = text_copy(conf, *host, len);
	for (size_t i = 0; copy && i < len; i++)
		copy[i] = (char)tolower((unsigned char)copy[i]);
	*host = copy ?: *host;
}

void spelling_fix_prefix(struct conf *conf, const char **prefix)
{
	const char *star = *prefix ? strchr(*prefix, '*') : NULL;

	/* ".*" is a regular expression, and gets a warning. */
	if (star && star > *prefix && star[-1] != '.' && !star[strspn(star, "*")])
		*prefix = text_copy(conf, *prefix, (size_t)(star - *prefix)) ?: *prefix;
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
