/* SPDX-License-Identifier: Apache-2.0
 *
 * encoded: a body in a content coding, made once out of an object's own and kept beside it. Counted
 * atomically; immutable; any thread.
 */
#pragma once

#include "core/base/chain.h"
#include "edge/filter/encoder.h"

struct cache_coded {
	struct slice_owner owner;
	struct cache_coded *next; /* a reference: the same body in another coding; NULL: none */
	uint64_t length;          /* 0: it would not be smaller */
	enum coding coding;
	uint8_t bytes[];
};

/* Of a body of so many bytes in one piece. One reference is the caller's. Errors: -ENOMEM, -EIO. */
int cache_coded_new(enum coding coding, struct span body, struct cache_coded **ret_coded);
static inline void cache_coded_unref(struct cache_coded *coded) /* NULL is fine */
{
	if (coded)
		slice_owner_unref(&coded->owner);
}
