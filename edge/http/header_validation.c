/* SPDX-License-Identifier: Apache-2.0
 *
 * header_validation: header syntax and hop-by-hop headers. forbidden_trailers.c checks trailers.
 */
#include "edge/http/header_validation.h"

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
