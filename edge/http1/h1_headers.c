/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_headers: header lines (RFC 9112 5) and Connection (RFC 9110 7.6.1).
 */
#include "edge/http1/h1_headers.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/header_validation.h"
#include "edge/http/http_char.h"

/* TE lists transfer codings and the keyword "trailers" (RFC 9110 10.1.4). */
static bool te_has_trailers(struct span value)
{
	struct span part;

	while (span_cut(&value, ',', &part)) {
		if (span_ieq(span_trim(part), SPAN_LIT("trailers")))
			return true;
	}
	return false;
}

/* "timeout=5, max=100". The lowest timeout counts. */
static void parse_keep_alive(struct http_head *head, struct span value)
{
	struct span part, name;
	uint64_t timeout_s;

	while (span_cut(&value, ',', &part)) {
		if (!span_cut(&part, '=', &name) ||
		    !span_ieq(span_trim(name), SPAN_LIT("timeout")) ||
		    !span_to_u64(span_trim(part), UINT32_MAX, &timeout_s))
			continue;
		if (!head->has_idle_timeout || timeout_s < head->idle_timeout_s)
			head->idle_timeout_s = (uint32_t)timeout_s;
		head->has_idle_timeout = true;
	}
}

/* Hop-by-hop headers, and those with their own member in struct http_head. */
static bool is_special_header(unsigned id)
{
	const uint64_t special =
		UINT64_C(1) << HTTP_NAME_HOST | UINT64_C(1) << HTTP_NAME_CONTENT_LENGTH |
		UINT64_C(1) << HTTP_NAME_TRANSFER_ENCODING | UINT64_C(1) << HTTP_NAME_CONNECTION |
		UINT64_C(1) << HTTP_NAME_EXPECT | UINT64_C(1) << HTTP_NAME_UPGRADE |
		UINT64_C(1) << HTTP_NAME_KEEP_ALIVE | UINT64_C(1) << HTTP_NAME_PROXY_CONNECTION |
		UINT64_C(1) << HTTP_NAME_TE | UINT64_C(1) << HTTP_NAME_HTTP2_SETTINGS;

	_Static_assert(HTTP_N_NAMES <= 64, "one bit a name");
	return special >> id & 1;
}

static int save_special_header(struct h1_special *special, struct http_head *head,
			       struct http_header header)
{
	switch ((unsigned)header.id) {
	case HTTP_NAME_HOST:
		special->n_hosts++;
		special->host = header.value;
		return H1_PARSED;
	case HTTP_NAME_CONTENT_LENGTH:
		special->n_lengths++;
		special->length = header.value;
		return H1_PARSED;
	case HTTP_NAME_TRANSFER_ENCODING:
		special->n_codings++;
		special->coding = header.value;
		return H1_PARSED;
	case HTTP_NAME_CONNECTION:
		if (special->n_connections == H1_MAX_CONNECTION_LINES)
			return H1_HEAD_LARGE;
		special->connections[special->n_connections++] = header.value;
		return H1_PARSED;
	case HTTP_NAME_EXPECT:
		if (span_ieq(header.value, SPAN_LIT("100-continue")))
			special->expects_continue = true;
		else
			special->expects_other = true;
		return H1_PARSED;
	case HTTP_NAME_UPGRADE:
		special->upgrade = header.value;
		return H1_PARSED;
	case HTTP_NAME_KEEP_ALIVE:
		parse_keep_alive(head, header.value);
		return H1_PARSED;
	case HTTP_NAME_TE:
		special->takes_trailers |= te_has_trailers(header.value);
		return H1_PARSED;
	default: /* the others are dropped unread */
		return H1_PARSED;
	}
}

/* One line: name ":" OWS value OWS CRLF. Leading whitespace (obs-fold, RFC 9112 5.2) and a space
 * before the colon (5.1) are malformed. Control characters were rejected earlier. */
static int parse_header_line(struct span bytes, size_t *at, struct http_head *head,
			     struct h1_special *special)
{
	size_t n = http_token_len(bytes, *at), colon = *at + n;

	if (n == 0 || colon == bytes.len || bytes.at[colon] != ':')
		return H1_MALFORMED;
	struct span name = span_of(bytes.at + *at, n);
	size_t end = http_find_cr(bytes, colon + 1);
	struct span value = span_trim(span_of(bytes.at + colon + 1, end - colon - 1));
	struct http_header header = { name, value, (uint16_t)http_name_lookup(name) };

	*at = end + 2;
	MUST(*at <= bytes.len && bytes.at[end + 1] == '\n');
	MUST_SLOW(http_find_control(value, 0) == value.len);
	if (is_special_header(header.id))
		return save_special_header(special, head, header);
	return http_head_append(head, header);
}

static void apply_connection_option(struct span option, struct http_head *head,
				    struct h1_special *special)
{
	if (span_ieq(option, SPAN_LIT("close")))
		special->close = true;
	else if (span_ieq(option, SPAN_LIT("keep-alive")))
		special->keep_alive = true;
	else if (span_ieq(option, SPAN_LIT("upgrade")))
		special->names_upgrade = true;
	else if (!http_header_is_end_to_end(http_name_lookup(option), option))
		http_head_remove_other(head, option);
}

/* Removes the hop-by-hop headers that Connection names (RFC 9110 7.6.1). The options are bounded,
 * because each costs a pass over the headers. */
static int apply_connection(struct http_head *head, struct h1_special *special)
{
	unsigned n_options = 0;

	for (unsigned i = 0; i < special->n_connections; i++) {
		struct span rest = special->connections[i], part;
		while (span_cut(&rest, ',', &part)) {
			struct span option = span_trim(part);
			if (option.len == 0)
				continue;
			if (!http_is_token(option))
				return H1_MALFORMED;
			if (n_options++ == H1_MAX_CONNECTION_OPTIONS)
				return H1_HEAD_LARGE;
			apply_connection_option(option, head, special);
		}
	}
	return H1_PARSED;
}

int h1_headers_parse(struct span bytes, const struct h1_limits *limits, struct http_head *head,
		     struct h1_special *special)
{
	unsigned n_lines = 0;
	size_t at = 0;

	memset(special, 0, offsetof(struct h1_special, connections));
	while (at < bytes.len && bytes.at[at] != '\r') {
		if (n_lines++ == limits->max_headers) {
			special->too_many_headers = true;
			return H1_HEAD_LARGE;
		}
		int r = parse_header_line(bytes, &at, head, special);
		if (r != H1_PARSED)
			return r < 0 ? err_pass(r) : r;
	}
	MUST(at + 2 == bytes.len);
	return special->n_connections ? apply_connection(head, special) : H1_PARSED;
}
