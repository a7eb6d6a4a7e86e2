/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_thread: compresses cached bodies on one background thread per store. The first request
 * queues the job and is served without its result, so no worker waits.
 */
#pragma once

#include "edge/cache/encoded.h"
#include "edge/cache/store.h"

enum cache_coded_outcome {
	CACHE_CODED_READY = 0,
	CACHE_CODED_NONE = 1,    /* not ready; a job is queued unless the queue is full */
	CACHE_CODED_USELESS = 2, /* compression would not save enough */
};
/* The caller owns one reference to the result. The object must be complete. Any thread. */
enum cache_coded_outcome cache_coded_get(struct cache *cache, struct cache_object *object,
					 enum coding coding, struct cache_coded **ret_coded);
