/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_headers: parses header lines and removes hop-by-hop headers. Internal to http1/.
 */
#pragma once

#include "edge/http1/h1_body_framing.h"
#include "edge/http1/h1_parse.h"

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
