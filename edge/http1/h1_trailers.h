/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_trailers: parses the trailers after a chunked body (RFC 9112 7.1.2). Internal to http1/.
 */
#pragma once

#include "edge/http1/h1_parse.h"
#include "edge/http1/h1_read_buffer.h"

/* Removes the trailer section from `in` and parses it into the arena, as strictly as headers.
 * Forbidden trailers (RFC 9110 6.5.1) are dropped; *ret_trailers is NULL if none remain. Outcomes:
 * H1_PARSED, H1_MALFORMED. Errors: -ENOBUFS. */
int h1_trailers_parse(struct h1_in *in, struct arena *arena, const struct http_head **ret_trailers);
