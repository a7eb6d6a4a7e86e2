/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_serialize: serialises a struct http_head as HTTP/1.1. Internal to http1/.
 */
#pragma once

#include "edge/http1/h1_write_queue.h"

/* Sets the framing of `out`. `end`: no body follows. */
void h1_write_request(struct h1_out *out, const struct http_head *head, bool end);

struct h1_response_opts {
	enum http_method method; /* of the request */
	uint8_t version_minor;   /* of the client */
	bool keep_alive;         /* the edge is willing to reuse the connection */
	struct span date;        /* added if the response has none; empty: omit */
};

/* Writes a final response's head and sets the framing of `out`. Returns whether the connection can
 * be reused, which it cannot if a close ends the body. */
bool h1_write_response(struct h1_out *out, const struct http_head *head, bool end,
		       const struct h1_response_opts *opts);
/* Writes a 101, after which raw bytes follow. */
void h1_write_tunnel(struct h1_out *out, const struct http_head *head);
/* Other 1xx. */
void h1_write_interim(struct h1_out *out, const struct http_head *head);
/* Writes a complete error response with a one-line body and Connection: close. */
void h1_write_error(struct h1_out *out, unsigned status, bool to_head, struct span date);
