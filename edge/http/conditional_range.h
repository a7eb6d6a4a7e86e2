/* SPDX-License-Identifier: Apache-2.0
 *
 * conditional_range: how much of a representation answers a request: conditions first, then ranges
 * (RFC 9110 13.2.2). The head of the whole becomes that of what is sent; whoever has the bytes
 * gives those that are told. Pure: whoever calls says what time it is.
 */
#pragma once

#include "edge/http/multipart.h"
#include "edge/http/precondition.h"

/* multipart/byteranges under way. */
struct selected_parts {
	struct range_set ranges;
	struct multipart text;
	size_t next; /* the part that comes next; past the last: the closing line */
	bool ended;
};

enum selection_kind {
	SELECTION_WHOLE,  /* the head stays as it was */
	SELECTION_EMPTY,  /* 304, 412 or 416 */
	SELECTION_RANGE,  /* 206, of `range` */
	SELECTION_RANGES, /* 206, of `parts` */
};

struct selection {
	enum selection_kind kind;
	struct range range;
	struct selected_parts *parts; /* in the arena */
};

struct selection_setup {
	const struct http_head *request;
	enum precondition_judge judge;
	int64_t now_s;
	bool goes_back; /* the body can be read in any order */
	struct rng *rng;
	struct arena *arena;
};

/* May the answer to this request be less than the whole? Most ask for all. */
bool selection_is_asked(const struct http_head *request);
/* `head`: of the whole, a 200, with its length if that is known: without one it has no parts.
 * Errors: -ENOBUFS. */
int selection_make(const struct selection_setup *setup, struct http_head *head,
		   struct selection *ret_selection);
/* What stands before the next part, and that part; behind the last the closing text, and no range.
 * False: all was told. */
bool selection_next(struct selected_parts *parts, struct span *ret_text,
		    const struct range **ret_range);
