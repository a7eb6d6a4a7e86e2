/* SPDX-License-Identifier: Apache-2.0
 *
 * header_validation: header syntax, hop-by-hop headers and forbidden trailers.
 */
#include "edge/http/header_validation.h"

#include "core/base/obj.h"
#include "edge/http/host.h"
#include "edge/http/http_char.h"

bool http2_name_is_valid(struct span name)
{
	return name.len && http_all(name, HTTP_CHAR_LOWER);
}

static bool is_space_or_tab(uint8_t byte)
{
	return byte == ' ' || byte == '\t';
}

bool http_value_is_valid(struct span value)
{
	if (value.len == 0)
		return true;
	return !is_space_or_tab(value.at[0]) && !is_space_or_tab(value.at[value.len - 1]) &&
	       http_find_control(value, 0) == value.len;
}

bool http_token_is_valid(struct span text)
{
	return http_is_token(text);
}

bool http2_path_is_valid(struct span path)
{
	if (path.len == 0)
		return false;
	if (path.at[0] != '/')
		return span_eq(path, SPAN_LIT("*"));
	return http_find_target_end(path, 0) == path.len;
}

bool http2_header_is_hop_by_hop(enum http_name id, struct span name, struct span value)
{
	switch ((unsigned)id) {
	case HTTP_NAME_CONNECTION:
	case HTTP_NAME_KEEP_ALIVE:
	case HTTP_NAME_PROXY_CONNECTION:
	case HTTP_NAME_TRANSFER_ENCODING:
	case HTTP_NAME_UPGRADE:
	case HTTP_NAME_HTTP2_SETTINGS:
		return true;
	case HTTP_NAME_TE:
		return !span_ieq(value, SPAN_LIT("trailers"));
	default:
		return span_ieq(name, SPAN_LIT("http2-settings"));
	}
}

bool http_header_is_end_to_end(enum http_name id, struct span name)
{
	/* The hop-by-hop headers that have an ID were removed before this call. */
	return id != HTTP_NAME_OTHER || http_trailer_is_barred(id, name);
}

bool http_authority_parse(struct span authority, struct arena *arena, struct span *ret_host)
{
	struct http_host host;

	if (http_host_parse(authority, arena, &host) != HTTP_HOST_OK)
		return false;
	*ret_host = host.host;
	return true;
}

/* ---- trailers ---- */

/* The headers that are dropped from trailers (RFC 9110 6.5.1). A name is compared by ID if it has
 * one, otherwise by text. A barred name stays barred if it gets an ID later. */

#define NAME(literal)                                                                              \
	{                                                                                          \
		(const uint8_t *)(literal), sizeof(literal) - 1                                    \
	}

/* clang-format off */
static const struct span barred[] = {
	/* control data of a request or of a response */
	NAME("age"), NAME("cache-control"), NAME("expires"), NAME("pragma"), NAME("range"),
	NAME("vary"), NAME("warning"), NAME("allow"), NAME("alt-svc"), NAME("refresh"),
	NAME("strict-transport-security"), NAME("early-data"), NAME("origin"),
	/* authentication and session state */
	NAME("set-cookie"), NAME("www-authenticate"), NAME("proxy-authenticate"),
	NAME("proxy-authorization"),
};
/* clang-format on */

static bool is_barred_trailer_name(struct span name)
{
	for (size_t i = 0; i < ARRAY_LEN(barred); i++) {
		if (span_ieq(name, barred[i]))
			return true;
	}
	return false;
}

static bool header_name_starts(struct span name, struct span prefix)
{
	return span_ieq(span_first(name, prefix.len), prefix);
}

bool http_trailer_is_barred(enum http_name id, struct span name)
{
	switch ((unsigned)id) {
	case HTTP_NAME_HOST:
	case HTTP_NAME_CONNECTION:
	case HTTP_NAME_KEEP_ALIVE:
	case HTTP_NAME_PROXY_CONNECTION:
	case HTTP_NAME_TE:
	case HTTP_NAME_TRAILER:
	case HTTP_NAME_TRANSFER_ENCODING:
	case HTTP_NAME_UPGRADE:
	case HTTP_NAME_HTTP2_SETTINGS:
	case HTTP_NAME_EXPECT:
	case HTTP_NAME_DATE:
	case HTTP_NAME_VIA:
	case HTTP_NAME_LOCATION:
	case HTTP_NAME_MAX_FORWARDS:
	case HTTP_NAME_COOKIE:
	case HTTP_NAME_AUTHORIZATION:
	case HTTP_NAME_FORWARDED:
	case HTTP_NAME_X_REAL_IP:
	case HTTP_NAME_X_REQUEST_ID:
	case HTTP_NAME_RETRY_AFTER:
		return true;
	default:
		/* A content digest is a legitimate trailer (RFC 9530 2). */
		if (header_name_starts(name, SPAN_LIT("content-")))
			return !span_ieq(name, SPAN_LIT("content-digest"));
		return header_name_starts(name, SPAN_LIT("if-")) ||
		       header_name_starts(name, SPAN_LIT("x-forwarded-")) ||
		       is_barred_trailer_name(name);
	}
}
