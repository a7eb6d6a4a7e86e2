/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_invalid_response: diagnoses an invalid response head, and rewrites one with tolerable errors
 * (edge/http/protocol_error.def) into valid HTTP/1.1. The result still has to pass
 * h1_parse_response(), which alone decides where the body ends. Any thread.
 */
#pragma once

#include "edge/http1/h1_parse.h"

/* As h1_find_end(), but a line may end in LF alone and empty lines may come first. They count as
 * part of the head. Outcomes: H1_PARSED, H1_NEED_MORE, H1_HEAD_LARGE; H1_MALFORMED: it is not HTTP.
 */
int h1_repair_find_end(struct h1_scan *scan, struct span input, const struct h1_limits *limits,
		       size_t *ret_len);
/* Returns the intolerable error, or else the first one, if any. `input` may end before or after the
 * head does. The header's name points into it. */
struct http_error h1_diagnose(struct span input);
/* `head` is as h1_repair_find_end() found it, and h1_diagnose() found nothing intolerable. The
 * result is in the arena; .at is NULL when that is full. */
struct span h1_repair(struct span head, struct arena *arena);
