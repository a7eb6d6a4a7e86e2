/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_parse: request lines, status lines, headers, target forms, body framing and consistency
 * checks. Parsing starts when the head is complete, so the only state between reads is the search
 * position.
 */
#include "edge/http1/h1_parse.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/header_validation.h"
#include "edge/http/host.h"
#include "edge/http/http_char.h"

/* ---- header lines (RFC 9112 5) ---- */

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
		/* TE lists transfer codings and the keyword "trailers" (RFC 9110 10.1.4). */
		special->takes_trailers |= http_list_has(header.value, SPAN_LIT("trailers"));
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
	return special->n_connections ? h1_connection_apply(head, special) : H1_PARSED;
}

/* ---- Content-Length and Transfer-Encoding ---- */

/* Only `chunked` is supported. An invalid list, or one that does not end in a single chunked, is a
 * 400 (RFC 9112 6.3); an unknown coding before it is a 501 (6.1). */
static int parse_transfer_coding(struct span value)
{
	const struct span chunked = SPAN_LIT("chunked");
	bool unknown = false, before_was_chunked = false;
	struct span part;

	if (span_ieq(value, chunked))
		return H1_PARSED;
	if (value.len == 0)
		return H1_MALFORMED;
	while (span_cut(&value, ',', &part)) {
		struct span coding = span_trim(part);
		if (before_was_chunked || !http_is_token(coding))
			return H1_MALFORMED;
		before_was_chunked = span_ieq(coding, chunked);
		unknown |= !before_was_chunked;
	}
	return unknown && before_was_chunked ? H1_CODING_UNKNOWN : H1_MALFORMED;
}

int h1_framing_parse(const struct h1_special *special, struct http_head *head, bool *ret_chunked)
{
	*ret_chunked = false;
	if (special->n_codings) {
		/* With a length or in HTTP/1.0, hops may disagree (RFC 9112 6.1). */
		if (special->n_lengths || special->n_codings > 1 || head->version_minor == 0)
			return H1_MALFORMED;
		head->body = HTTP_BODY_STREAM;
		*ret_chunked = true;
		return parse_transfer_coding(special->coding);
	}
	if (special->n_lengths > 1 ||
	    (special->n_lengths && !span_to_u64(special->length, INT64_MAX, &head->body_length)))
		return H1_MALFORMED;
	head->has_length = special->n_lengths != 0;
	head->body = head->body_length ? HTTP_BODY_LENGTH : HTTP_BODY_NONE;
	return H1_PARSED;
}

/* RFC 9112 6.3: a body that is not chunked lasts until the close, so nothing after it can be
 * misread. An unknown token therefore counts as no coding. A known coding does not: it would reach
 * the client undecoded and undeclared. Nor does a token that looks like a mistyped chunked. */
static bool is_unknown_coding(const struct h1_special *special)
{
	static const char *const known[] = { "gzip", "x-gzip", "compress", "x-compress",
					     "deflate" };
	const struct span chunked = SPAN_LIT("chunked");
	struct span coding = special->coding;

	if (special->n_codings != 1 || special->n_lengths || !http_is_token(coding))
		return false;
	if (span_in_nocase(coding, known, ARRAY_LEN(known)))
		return false;
	for (size_t i = 0; i + chunked.len <= coding.len; i++) {
		if (span_ieq(span_first(span_from(coding, i), chunked.len), chunked))
			return false;
	}
	return true;
}

/* RFC 9112 6.3. Invalid framing is rejected even if the response has no body. */
static int parse_response_framing(const struct h1_special *special, enum http_method method,
				  struct http_head *head, struct h1_parsed *parsed)
{
	bool until_close = is_unknown_coding(special);

	parsed->chunked = false;
	int r = until_close ? H1_PARSED : h1_framing_parse(special, head, &parsed->chunked);
	bool declares_body = until_close || head->body != HTTP_BODY_NONE;

	if (r != H1_PARSED) {
		parsed->error = !special->n_codings  ? HTTP_ERROR_LENGTH
				: special->n_lengths ? HTTP_ERROR_LENGTH_AND_CODING
						     : HTTP_ERROR_CODING;
		return H1_MALFORMED;
	}
	/* 1xx and 204 cannot have a body (RFC 9112 6.1, RFC 9110 8.6). An origin that declares one
	 * may send it, and it would be read as the next response. */
	if (head->status < 200 && declares_body) {
		parsed->error = HTTP_ERROR_INTERIM;
		return H1_MALFORMED;
	}
	parsed->keep_alive &= !until_close && !(head->status == 204 && declares_body);
	if (!http_status_has_body(head->status) || method == HTTP_METHOD_HEAD) {
		head->body = HTTP_BODY_NONE;
		parsed->chunked = false;
		head->has_length &= head->status >= 200 && head->status != 204;
	} else if (!parsed->chunked && !head->has_length) {
		head->body = HTTP_BODY_UNTIL_CLOSE;
		parsed->keep_alive = false;
	}
	return H1_PARSED;
}

/* ---- the end of a head ---- */

/* One empty line before a request is tolerated (RFC 9112 2.2). A first byte that cannot start a
 * method fails at once, so that a TLS hello on a plain port does not wait for the timeout. */
static int check_head_start(struct h1_scan *scan, struct span input)
{
	if (input.len == scan->start)
		return H1_NEED_MORE;
	if (scan->start == 0 && input.at[0] == '\r') {
		if (input.len == 1)
			return H1_NEED_MORE;
		if (input.at[1] != '\n')
			return H1_MALFORMED;
		scan->start = scan->at = scan->line = 2;
		if (input.len == 2)
			return H1_NEED_MORE;
	}
	return http_char_is(input.at[scan->start], HTTP_CHAR_TOKEN) ? H1_PARSED : H1_MALFORMED;
}

static int check_head_size(const struct h1_scan *scan, size_t len, const struct h1_limits *limits)
{
	if (!scan->has_line && len - scan->start > limits->max_line_bytes)
		return H1_URI_LONG;
	return len - scan->start > limits->max_head_bytes ? H1_HEAD_LARGE : H1_PARSED;
}

/* Any control character other than CRLF is invalid. RFC 9112 2.2 permits a bare LF, but the next
 * hop may parse it differently. */
static bool is_line_end(struct span input, size_t at)
{
	return input.at[at] == '\r' && input.at[at + 1] == '\n'; /* a byte follows every CR */
}

/* A version ends a request line and begins a status line. A peer of another protocol (SSH,
 * HTTP/0.9) may wait for a reply after its first line, and would do so until the timeout. */
static bool has_http_version(struct span line)
{
	static const struct span prefix = { (const uint8_t *)"HTTP/", 5 };

	return span_starts(line, prefix) ||
	       (line.len > 8 && span_starts(span_from(line, line.len - 8), prefix));
}

/* Checks the control characters in the next n bytes, at most 64. H1_PARSED: the head has ended. */
static int scan_control_chars(struct h1_scan *scan, struct span input, size_t n,
			      const struct h1_limits *limits)
{
	size_t from = scan->at, line = scan->line;
	uint64_t mask = http_controls(input.at + from, n);
	bool is_near = check_head_size(scan, from + n + 1, limits) != H1_PARSED; /* to a limit */

	for (; mask; mask &= mask - 1) {
		size_t at = from + (unsigned)__builtin_ctzll(mask);
		if (at < line)
			continue; /* the LF of the line before */
		size_t end = at + (input.at[at] == '\r' ? 2 : 1);
		int r = is_near ? check_head_size(scan, end, limits) : H1_PARSED;
		if (r != H1_PARSED)
			return r;
		if (!is_line_end(input, at))
			return H1_MALFORMED;
		if (!scan->has_line &&
		    !has_http_version(span_from(span_first(input, at), scan->start)))
			return H1_MALFORMED;
		scan->has_line = true;
		scan->line = end;
		if (at == line)
			return H1_PARSED;
		line = end;
	}
	scan->at = MAX(from + n, line);
	return H1_NEED_MORE;
}

int h1_find_end(struct h1_scan *scan, struct span input, const struct h1_limits *limits,
		size_t *ret_len)
{
	size_t len = input.len;
	int r;

	MUST(scan->at <= len);
	if (scan->at == scan->start) {
		r = check_head_start(scan, input);
		if (r != H1_PARSED)
			return r;
	}
	if (input.at[len - 1] == '\r')
		len--; /* checked together with the next byte */
	while (scan->at < len) {
		r = scan_control_chars(scan, input, MIN(len - scan->at, (size_t)64), limits);
		if (r == H1_PARSED)
			*ret_len = scan->line;
		if (r != H1_NEED_MORE)
			return r;
	}
	r = check_head_size(scan, input.len, limits);
	return r == H1_PARSED ? H1_NEED_MORE : r;
}

/* ---- common to requests and responses ---- */

static bool h1_is_digit(uint8_t byte)
{
	return byte >= '0' && byte <= '9';
}

/* "HTTP/" DIGIT "." DIGIT (RFC 9112 2.3). A higher minor version counts as 1.1 (RFC 9110 2.5). */
static int parse_http_version(const uint8_t *at, struct http_head *head)
{
	head->version_major = 1;
	head->version_minor = 1;
	if (memcmp(at, "HTTP/1.1", 8) == 0)
		return H1_PARSED;
	if (memcmp(at, "HTTP/", 5) != 0 || !h1_is_digit(at[5]) || at[6] != '.' ||
	    !h1_is_digit(at[7]))
		return H1_MALFORMED;
	head->version_minor = at[7] != '0';
	return at[5] == '1' ? H1_PARSED : H1_VERSION;
}

static bool allows_keep_alive(const struct http_head *head, const struct h1_special *special)
{
	return !special->close && (head->version_minor > 0 || special->keep_alive);
}

static int parse_head_headers(struct span bytes, const struct h1_limits *limits,
			      struct http_head *head, struct h1_special *special,
			      struct h1_parsed *parsed)
{
	int r = h1_headers_parse(bytes, limits, head, special);

	if (r == H1_HEAD_LARGE)
		parsed->error = special->too_many_headers ? HTTP_ERROR_HEADER_COUNT
							  : HTTP_ERROR_CONNECTION_OPTIONS;
	return r;
}

/* ---- requests ---- */

/* Returns 0 unless a valid method and a space come first. */
static size_t method_len(struct span bytes)
{
	size_t n = 0;

	if (bytes.len >= 4 && memcmp(bytes.at, "GET ", 4) == 0)
		return 3;
	while (n < bytes.len && n <= HTTP_MAX_METHOD && http_char_is(bytes.at[n], HTTP_CHAR_TOKEN))
		n++;
	return n <= HTTP_MAX_METHOD && n < bytes.len && bytes.at[n] == ' ' ? n : 0;
}

/* method SP target SP version CRLF, one space each (RFC 9112 3). Advances *bytes. */
static int parse_request_line(struct span *bytes, struct http_head *head)
{
	size_t method = method_len(*bytes);
	size_t end = http_find_target_end(*bytes, method + 1);

	if (method == 0 || end == method + 1 || end == bytes->len || bytes->at[end] != ' ')
		return H1_MALFORMED;
	struct span rest = span_from(*bytes, end + 1);
	if (rest.len < 10 || rest.at[8] != '\r' || rest.at[9] != '\n')
		return H1_MALFORMED;
	int r = parse_http_version(rest.at, head);
	if (r != H1_PARSED)
		return r;
	head->method_text = span_first(*bytes, method);
	head->target = span_of(bytes->at + method + 1, end - method - 1);
	*bytes = span_from(rest, 10);
	head->method = http_method_lookup(head->method_text);
	/* CONNECT (RFC 9110 9.3.6) is not supported, so its authority-form is not parsed. */
	return head->method == HTTP_METHOD_CONNECT ? H1_METHOD_REFUSED : H1_PARSED;
}

/* After "http://authority" comes a path, a query, or nothing. */
static int parse_absolute_path(struct span rest, struct arena *arena, struct http_head *head)
{
	if (rest.len == 0) {
		/* RFC 9112 3.2.4: server-wide OPTIONS is forwarded as "*". */
		head->target = head->method == HTTP_METHOD_OPTIONS ? SPAN_LIT("*") : SPAN_LIT("/");
		return H1_PARSED;
	}
	head->target = rest;
	if (rest.at[0] == '/')
		return H1_PARSED;
	uint8_t *at = arena_take_bytes(arena, rest.len + 1);
	if (!at)
		return err_new(-ENOBUFS);
	at[0] = '/';
	memcpy(at + 1, rest.at, rest.len);
	head->target = span_of(at, rest.len + 1);
	return H1_PARSED;
}

static size_t scheme_len(struct span target)
{
	if (span_ieq(span_first(target, 7), SPAN_LIT("http://")))
		return 7;
	return span_ieq(span_first(target, 8), SPAN_LIT("https://")) ? 8 : 0;
}

/* RFC 9112 3.2.2. The authority must match Host, or two hops could choose different servers. */
static int parse_absolute_form(struct http_head *head, const struct http_host *host,
			       struct arena *arena)
{
	struct http_host target_host;
	size_t scheme = scheme_len(head->target);
	struct span rest = span_from(head->target, scheme);
	size_t end = 0;

	if (scheme == 0)
		return H1_MALFORMED;
	while (end < rest.len && rest.at[end] != '/' && rest.at[end] != '?')
		end++;
	int r = http_host_parse(span_first(rest, end), arena, &target_host);
	if (r != HTTP_HOST_OK)
		return r < 0 ? err_pass(r) : H1_MALFORMED;
	struct span scheme_text = span_first(head->target, scheme - 3);
	/* RFC 9110 7.4: an https target must have arrived over TLS. MediaWiki's PURGE does not. */
	if (scheme == 8 && !span_ieq(head->scheme, SPAN_LIT("https")) &&
	    !span_eq(head->method_text, SPAN_LIT("PURGE")))
		return H1_MALFORMED;
	if (host->host.len && !http_host_same(host, &target_host, scheme_text))
		return H1_MALFORMED;
	if (!host->host.len) { /* HTTP/1.0 without Host */
		head->authority = target_host.authority;
		head->host = target_host.host;
	}
	return parse_absolute_path(span_from(rest, end), arena, head);
}

/* RFC 9112 3.2. */
static int parse_request_target(struct http_head *head, const struct http_host *host,
				struct arena *arena)
{
	int r = H1_PARSED;

	if (span_eq(head->target, SPAN_LIT("*")))
		r = head->method == HTTP_METHOD_OPTIONS ? H1_PARSED : H1_MALFORMED;
	else if (head->target.at[0] != '/')
		r = parse_absolute_form(head, host, arena);
	if (r != H1_PARSED)
		return r < 0 ? err_pass(r) : r;
	size_t mark = span_find(head->target, '?');
	head->path = span_first(head->target, mark);
	head->query = span_from(head->target, mark + 1);
	return H1_PARSED;
}

/* RFC 9112 3.2: exactly one Host; HTTP/1.0 may omit it. */
static int parse_host_header(const struct h1_special *special, struct arena *arena,
			     struct http_head *head, struct http_host *ret_host)
{
	*ret_host = (struct http_host){ 0 };
	if (special->n_hosts == 0)
		return head->version_minor == 0 ? H1_PARSED : H1_MALFORMED;
	if (special->n_hosts > 1)
		return H1_MALFORMED;
	int r = http_host_parse(special->host, arena, ret_host);
	if (r != HTTP_HOST_OK)
		return r < 0 ? err_pass(r) : H1_MALFORMED;
	head->authority = ret_host->authority;
	head->host = ret_host->host;
	return H1_PARSED;
}

/* RFC 9110 10.1.1. */
static int check_expect(const struct h1_special *special, struct http_head *head)
{
	if (special->expects_other)
		return H1_EXPECTATION;
	head->expects_continue = special->expects_continue && head->version_minor > 0 &&
				 head->body != HTTP_BODY_NONE;
	return H1_PARSED;
}

int h1_parse_request(struct span bytes, struct span scheme, const struct h1_limits *limits,
		     struct arena *arena, struct http_head *head, struct h1_parsed *parsed)
{
	struct h1_special special;
	struct http_host host;

	int r = http_head_init(head, arena);

	if (r < 0)
		return err_pass(r);
	head->scheme = scheme;
	parsed->error = HTTP_ERROR_NONE;
	r = parse_request_line(&bytes, head);
	if (r == H1_PARSED)
		r = parse_head_headers(bytes, limits, head, &special, parsed);
	if (r == H1_PARSED)
		r = parse_host_header(&special, arena, head, &host);
	if (r == H1_PARSED)
		r = parse_request_target(head, &host, arena);
	if (r == H1_PARSED)
		r = h1_framing_parse(&special, head, &parsed->chunked);
	if (r == H1_PARSED)
		r = check_expect(&special, head);
	if (r != H1_PARSED)
		return r < 0 ? err_pass(r) : r;
	parsed->keep_alive = allows_keep_alive(head, &special);
	head->accepts_trailers = special.takes_trailers && head->version_minor > 0;
	if (special.names_upgrade && head->version_minor > 0)
		head->upgrade = special.upgrade;
	return H1_PARSED;
}

/* ---- responses ---- */

/* version SP 3DIGIT [SP [reason]] CRLF (RFC 9112 4). The second space is required, but many servers
 * omit it. Statuses outside 100 to 599 are invalid (RFC 9110 15). Advances *bytes. */
static int parse_status_line(struct span *bytes, struct http_head *head)
{
	size_t end = http_find_control(*bytes, 0);
	struct span line = span_first(*bytes, end);

	if (bytes->len - end < 2 || bytes->at[end] != '\r' || bytes->at[end + 1] != '\n')
		return H1_MALFORMED;
	if (line.len < 12 || line.at[8] != ' ' || !h1_is_digit(line.at[9]) ||
	    !h1_is_digit(line.at[10]) || !h1_is_digit(line.at[11]) ||
	    (line.len > 12 && line.at[12] != ' '))
		return H1_MALFORMED;
	head->status = (uint16_t)((line.at[9] - '0') * 100 + (line.at[10] - '0') * 10 +
				  (line.at[11] - '0'));
	head->reason = span_from(line, 13);
	if (head->status < 100 || head->status > 599)
		return H1_MALFORMED;
	*bytes = span_from(*bytes, end + 2);
	return parse_http_version(line.at, head) == H1_PARSED ? H1_PARSED : H1_MALFORMED;
}

int h1_parse_response(struct span bytes, enum http_method method, const struct h1_limits *limits,
		      struct arena *arena, struct http_head *head, struct h1_parsed *parsed)
{
	struct h1_special special;
	int r = http_head_init(head, arena);

	if (r < 0)
		return err_pass(r);
	parsed->error = HTTP_ERROR_NONE;
	r = parse_status_line(&bytes, head);
	if (r == H1_PARSED)
		r = parse_head_headers(bytes, limits, head, &special, parsed);
	if (r != H1_PARSED)
		return r < 0 ? err_pass(r) : r;
	parsed->keep_alive = allows_keep_alive(head, &special);
	r = parse_response_framing(&special, method, head, parsed);
	if (r != H1_PARSED)
		return r;
	if (head->status == 101 && special.names_upgrade)
		head->upgrade = special.upgrade;
	return H1_PARSED;
}

enum close_reason h1_outcome_reason(enum h1_outcome outcome)
{
	switch (outcome) {
	case H1_URI_LONG:
		return REASON_CLIENT_URI_LONG;
	case H1_HEAD_LARGE:
		return REASON_CLIENT_HEAD_LARGE;
	case H1_VERSION:
		return REASON_CLIENT_VERSION;
	case H1_METHOD_REFUSED:
		return REASON_METHOD_REFUSED;
	case H1_CODING_UNKNOWN:
		return REASON_CODING_UNKNOWN;
	case H1_EXPECTATION:
		return REASON_EXPECTATION_UNKNOWN;
	case H1_MALFORMED:
		return REASON_CLIENT_MALFORMED;
	case H1_PARSED:
	case H1_NEED_MORE:
		break;
	}
	UNREACHABLE();
}
