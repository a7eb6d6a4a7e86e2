/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_parse: the strict parser for HTTP/1.1 and 1.0 heads (RFC 9112). Malformed or ambiguous input
 * is rejected, never repaired. Any thread. h1_find_end() searches incrementally for the end of a
 * head; h1_parse_request() or h1_parse_response() then parses it.
 */
#pragma once

#include "edge/http/close_reasons.h"
#include "edge/http/message.h"
#include "edge/http/protocol_error_log.h"

enum h1_outcome {
	H1_PARSED = 0,
	H1_NEED_MORE = 1,
	H1_MALFORMED = 2,      /* 400, or a protocol error by the origin */
	H1_URI_LONG = 3,       /* 414: the first line is over its limit */
	H1_HEAD_LARGE = 4,     /* 431 */
	H1_VERSION = 5,        /* 505 */
	H1_METHOD_REFUSED = 6, /* 405: CONNECT */
	H1_CODING_UNKNOWN = 7, /* 501 */
	H1_EXPECTATION = 8,    /* 417 */
};

struct h1_limits {
	size_t max_line_bytes; /* the first line, its CRLF included */
	size_t max_head_bytes; /* all, the last CRLF included */
	uint16_t max_headers;
};

/* The search position. Zeroed for a new head. */
struct h1_scan {
	size_t at;    /* where the search resumes */
	size_t line;  /* start of the current line */
	size_t start; /* of the head, after any leading empty line */
	bool has_line;
};

/* `input` must extend the input of the previous call. With H1_PARSED, the head is
 * input[scan->start, *ret_len). Other outcomes: H1_NEED_MORE, H1_MALFORMED, H1_URI_LONG,
 * H1_HEAD_LARGE. The outcome does not depend on how the input was split. */
int h1_find_end(struct h1_scan *scan, struct span input, const struct h1_limits *limits,
		size_t *ret_len);

struct h1_parsed {
	bool keep_alive; /* the peer allows connection reuse (RFC 9112 9.3) */
	bool chunked;
	/* With H1_HEAD_LARGE: the limit. With H1_MALFORMED: what is wrong with a response's
	 * framing, or HTTP_ERROR_NONE. */
	enum http_error_kind error;
};

/* `bytes` is a head that h1_find_end() found; the spans of `head` point into it, into the arena or
 * at static text. `scheme` is the connection's. After an outcome other than H1_PARSED, only the
 * error in `parsed` is valid. Errors: -ENOBUFS (the arena is full). */
int h1_parse_request(struct span bytes, struct span scheme, const struct h1_limits *limits,
		     struct arena *arena, struct http_head *head, struct h1_parsed *parsed);
/* `method` is the request's. `bytes` starts where the input did: a leading empty line is malformed.
 * A 1xx is H1_PARSED with HTTP_BODY_NONE. For a 101, the caller must check `upgrade`. */
int h1_parse_response(struct span bytes, enum http_method method, const struct h1_limits *limits,
		      struct arena *arena, struct http_head *head, struct h1_parsed *parsed);

/* The close reason for an outcome of h1_parse_request() other than H1_PARSED. */
enum close_reason h1_outcome_reason(enum h1_outcome outcome);

/* ---- header lines and the removal of hop-by-hop headers; internal to http1/ ---- */

enum { H1_MAX_CONNECTION_LINES = 8, H1_MAX_CONNECTION_OPTIONS = 32 };

/* The values of the headers that parsing removes from the head. */
struct h1_special {
	unsigned n_hosts, n_lengths, n_codings, n_connections;
	struct span host, length, coding, upgrade;
	bool expects_continue, expects_other, takes_trailers;
	bool too_many_headers; /* with H1_HEAD_LARGE; false: Connection is over its limits */
	/* Connection options: */
	bool close, keep_alive, names_upgrade;
	struct span connections[H1_MAX_CONNECTION_LINES]; /* n_connections are valid */
};

/* Parses all header lines into `head`, without those that message.h excludes or Connection names.
 * `bytes` runs from after the start line through the empty line. h1_find_end(), or h1_body for
 * trailers, has checked that the lines end in CRLF and contain no control character but HTAB.
 * Outcomes: H1_PARSED (fills `special`), H1_MALFORMED, H1_HEAD_LARGE. Errors: -ENOBUFS. */
int h1_headers_parse(struct span bytes, const struct h1_limits *limits, struct http_head *head,
		     struct h1_special *special);

/* Content-Length and Transfer-Encoding into head->body, body_length and has_length (RFC 9112 6.3,
 * without the cases that depend on method and status). Outcomes: H1_PARSED, H1_MALFORMED,
 * H1_CODING_UNKNOWN. */
int h1_framing_parse(const struct h1_special *special, struct http_head *head, bool *ret_chunked);

/* h1_connection_header.c. Outcomes: H1_PARSED, H1_MALFORMED, H1_HEAD_LARGE. */
int h1_connection_apply(struct http_head *head, struct h1_special *special);
