/* SPDX-License-Identifier: Apache-2.0
 *
 * heads: heads out of text, and their fields as text again.
 */
#pragma once

#include "edge/http/message.h"
#include "tests/unit/edge/edge_test.h"

/* Lines "Name: value\n", borrowed. */
static inline struct http_head head_of(struct arena *arena, const char *lines)
{
	struct span rest = span_str(lines), line;
	struct http_head head = { .status = 200, .method = HTTP_METHOD_GET };

	assert_int_equal(http_head_init(&head, arena), 0);
	while (span_cut(&rest, '\n', &line)) {
		size_t colon = span_find(line, ':');
		if (line.len)
			assert_int_equal(http_head_add_other(&head, span_first(line, colon),
							     span_trim(span_from(line, colon + 1))),
					 0);
	}
	return head;
}

static inline void assert_fields(const struct http_head *head, const char *lines)
{
	char text[4096];
	size_t n = 0;

	text[0] = '\0';
	for (uint16_t i = 0; i < head->n_headers; i++)
		n += (size_t)snprintf(text + n, sizeof(text) - n, "%.*s: %.*s\n",
				      SPAN_FMT(head->headers[i].name),
				      SPAN_FMT(head->headers[i].value));
	assert_string_equal(text, lines);
}
