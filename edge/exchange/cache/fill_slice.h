/* SPDX-License-Identifier: Apache-2.0
 *
 * fill_slice: what a fill that asks for a slice does beside what all fills do: how it asks, what of
 * the answer is a slice, and what is remembered of the URL. One that an origin without ranges
 * answers with the whole becomes a fill of the whole.
 */
#pragma once

#include "edge/cache/rules.h"
#include "edge/cache/store.h"

/* Of a URL that is fetched in slices, the one that is asked for. */
struct fill_slice {
	uint64_t bytes; /* of each; 0: the whole is asked for */
	uint64_t index;
	bool continues;         /* a response that another slice has begun */
	struct cache_key whole; /* the URL's: what is no slice is stored under it */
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
