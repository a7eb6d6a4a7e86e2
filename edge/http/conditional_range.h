/* SPDX-License-Identifier: Apache-2.0
 *
 * conditional_range: applies preconditions and then Range to a response (RFC 9110 13.2.2). It
 * rewrites the 200 head as 206, 304, 412 or 416; the caller sends the selected bytes. Pure.
 */
#pragma once

#include "edge/http/multipart.h"
#include "edge/http/precondition.h"

/* The progress of a multipart/byteranges body. */
struct selected_parts {
	struct range_set ranges;
	struct multipart text;
	size_t next; /* the next part; after the last one, the closing delimiter */
	bool ended;
};

enum selection_kind {
	SELECTION_FULL,   /* the head is unchanged */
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
	enum precondition_role role;
	int64_t now_s;
	bool seekable; /* the body can be read in any order */
	struct rng *rng;
	struct arena *arena;
};

/* Returns true if the request has Range or a precondition header. Most requests have neither. */
bool selection_is_requested(const struct http_head *request);
/* `head` is the full 200 response. Ranges are ignored if its length is unknown. Errors: -ENOBUFS.
 */
int selection_apply(const struct selection_setup *setup, struct http_head *head,
		    struct selection *ret_selection);
/* Returns the next part's delimiter text and range; after the last part, the closing text and a
 * NULL range. Returns false when nothing is left. */
bool selection_next(struct selected_parts *parts, struct span *ret_text,
		    const struct range **ret_range);
