/* SPDX-License-Identifier: Apache-2.0
 *
 * compress_thread: compresses cached bodies on one background thread per store. The first request
 * queues the job and is served without its result, so no worker waits.
 */
#pragma once

#include "edge/cache/compressed_copy.h"
#include "edge/cache/store.h"

enum cache_encoded_outcome {
	CACHE_ENCODED_READY = 0,
	CACHE_ENCODED_NONE = 1,    /* not ready; a job is queued unless the queue is full */
	CACHE_ENCODED_USELESS = 2, /* compression would not save enough */
};
/* The caller owns one reference to the result. The object must be complete. Any thread. */
enum cache_encoded_outcome cache_encoded_get(struct cache *cache, struct cache_object *object,
					     enum coding coding,
					     struct cache_encoded **ret_encoded);
