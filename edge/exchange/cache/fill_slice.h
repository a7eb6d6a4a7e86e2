/* SPDX-License-Identifier: Apache-2.0
 *
 * fill_slice: what a fill that asks for a slice does beside what all fills do: how it asks, what of
 * the answer is a slice, and what is remembered of the URL. One that an origin without ranges
 * answers with the whole becomes a fill of the whole.
 */
#pragma once

#include "edge/cache/rules.h"
#include "edge/cache/store.h"

/* The slice that a fill requests. */
struct fill_slice {
	uint64_t bytes; /* of each slice; 0: the whole response is requested */
	uint64_t index;
	bool continues;         /* it continues a response that another slice began */
	struct cache_key whole; /* the URL's key, for a response that is not a slice */
};

/* Adds Range. *ret_slice is a copy in the arena. Errors: -ENOBUFS. */
int fill_slice_ask(const struct fill_slice *slice, struct arena *arena, struct http_head *request,
		   struct fill_slice *ret_slice);
/* What came. False: nothing to be stored: no slice, no whole. Of a slice that is one the length is
 * known then. */
bool fill_slice_head(const struct fill_slice *slice, const struct cache_rules *rules, int64_t now_s,
		     struct http_head *head);
/* It is not to be stored, and so will not be what is asked for next. */
void fill_slice_pass(const struct fill_slice *slice, const struct cache_rules *rules, int64_t now_s,
		     const struct http_head *head);
/* It is about to be seen by all: from now on the slices are of its representation, or there are
 * none. Responses that vary differ, and that is no change. */
void fill_slice_heard(const struct fill_slice *slice, const struct cache_rules *rules,
		      int64_t now_s, const struct http_head *head, bool varies);
