/* SPDX-License-Identifier: Apache-2.0
 *
 * compressed_copy: a compressed copy of a cached body, made once and stored with the object. It is
 * immutable and atomically reference-counted, so any thread may use it.
 *
 * Each store compresses on one background thread. The first request queues the job and is served
 * without its result, so no worker waits.
 */
#pragma once

#include "core/base/chain.h"
#include "edge/filter/encoder.h"

struct cache;
struct cache_object;

struct cache_encoded {
	struct slice_owner owner;
	struct cache_encoded *next; /* a reference to the next content coding, or NULL */
	uint64_t length;            /* 0: compression would not save enough */
	enum coding coding;
	uint8_t bytes[];
};

/* Compresses `body`. The caller owns one reference. Errors: -ENOMEM, -EIO. */
int cache_encoded_new(enum coding coding, struct span body, struct cache_encoded **ret_encoded);
static inline void cache_encoded_unref(struct cache_encoded *encoded) /* accepts NULL */
{
	if (encoded)
		slice_owner_unref(&encoded->owner);
}

enum cache_encoded_outcome {
	CACHE_ENCODED_READY = 0,
	CACHE_ENCODED_NONE = 1,    /* not ready; a job is queued unless the queue is full */
	CACHE_ENCODED_USELESS = 2, /* compression would not save enough */
};
/* The caller owns one reference to the result. The object must be complete. Any thread. */
enum cache_encoded_outcome cache_encoded_get(struct cache *cache, struct cache_object *object,
					     enum coding coding,
					     struct cache_encoded **ret_encoded);
