/* SPDX-License-Identifier: Apache-2.0 */
#include "core/conf/request_headers.h"

#include <ctype.h>
#include <fnmatch.h>

#include "core/base/error.h"
#include "core/base/small_file.h"

#define TRANSPORT_HEADERS                                                                          \
	"@(?(Proxy-)Connection|Content-Length|Expect|Keep-Alive|TE|Trailer|Transfer-Encoding|"     \
	"Upgrade)"

static bool request_header_matches(const char *pattern, const char *name)
{
	return fnmatch(pattern, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static bool request_header_name_ok(const char *name)
{
	for (const char *at = name; *at; at++) {
		if (!isalnum((uint8_t)*at) && !strchr("!#$%&'*+-.^_`|~", *at))
			return false;
	}
	return *name;
}

static bool request_header_value_ok(struct span value)
{
	for (size_t i = 0; i < value.len; i++) {
		if (iscntrl(value.at[i]) && value.at[i] != '\t')
			return false;
	}
	return span_trim(value).len == value.len;
}

/* ${NAME}, Caddy's {env.NAME}, or a last word $NAME, $name or secret:NAME. A token with a dollar
 * sign in it is none of these. */
static bool request_header_has_placeholder(const char *value)
{
	const char *word = strrchr(value, ' ');

	word = word ? word + 1 : value;
	if (span_starts(span_str(word), SPAN_LIT("secret:")))
		return true;
	if ((strstr(value, "${") || strstr(value, "{env.")) && strchr(value, '}'))
		return true;
	return word[0] == '$' && isalpha((unsigned char)word[1]) &&
	       (!word[1 + strspn(word + 1, "ABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789")] ||
		!word[1 + strspn(word + 1, "abcdefghijklmnopqrstuvwxyz_")]);
}

const char *request_header_read(const char *path, struct buf *value)
{
	int r = small_file_check_regular(path);

	if (r == 0)
		r = small_file_read(path, value);
	if (r < 0)
		return r == -EFBIG ? "the file exceeds the limit of 16 KiB" : err_text(r);
	size_t start = value->len - span_skip_bom(buf_span(value)).len;
	while (start < value->len && isspace(value->at[start]))
		start++;
	while (value->len > start && value->at[value->len - 1] <= ' ')
		value->len--;
	if (start)
		buf_drop_front(value, start);
	return request_header_value_ok(buf_span(value))
		       ? NULL
		       : "expected one line without control characters";
}

bool request_headers_check(struct conf *conf, struct request_header *const *headers, size_t n,
			   const char *sender, const char *own)
{
	if (n > REQUEST_MAX_HEADERS) {
		conf_error(conf, headers, "%zu headers exceed the limit of %d: remove some", n,
			   REQUEST_MAX_HEADERS);
		return false;
	}
	for (size_t i = 0; i < n; i++) {
		const struct request_header *header = &(*headers)[i];
		struct span value = span_str(header->value);

		if (!request_header_name_ok(header->name)) {
			conf_error(conf, &header->name,
				   "invalid header name: expected letters, digits and `-`, as in "
				   "`X-Api-Key: value`");
			continue;
		}
		if (request_header_matches(TRANSPORT_HEADERS, header->name) ||
		    request_header_matches(own, header->name))
			conf_error(conf, &header->name, "the %s controls the header %s: remove it",
				   sender, header->name);
		for (const struct request_header *other = *headers; other < header; other++) {
			if (strcasecmp(other->name, header->name) == 0)
				conf_error(conf, &header->name,
					   "the header %s is set twice, because names are "
					   "case-insensitive: remove one",
					   header->name);
		}
		if (!header->file && (value.len == 0 || value.len > REQUEST_MAX_VALUE_BYTES ||
				      !request_header_value_ok(value)))
			conf_error(conf, &header->name,
				   "invalid value for the header %s: expected `{file: PATH}`, or 1 "
				   "to %d bytes without control characters or surrounding spaces",
				   header->name, REQUEST_MAX_VALUE_BYTES);
		if (header->value && request_header_has_placeholder(header->value))
			conf_warn(conf, &header->name,
				  "the value of the header %s is sent literally, because neither "
				  "environment "
				  "nor request variables are expanded: write the value itself, or "
				  "`{file: PATH}`",
				  header->name);
	}
	return true;
}
