/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_thread: the thread of a store that makes coded bodies. Whoever serves an object and finds
 * none asks for it, and does without; who comes later finds it. No worker waits.
 */
#pragma once

#include "edge/cache/encoded.h"
#include "edge/cache/store.h"

enum cache_coded_outcome {
	CACHE_CODED_READY = 0,
	CACHE_CODED_NONE = 1,    /* not yet: it is asked for, unless too much waits already */
	CACHE_CODED_USELESS = 2, /* it would not be smaller */
};
/* One reference is the caller's. The object is whole. Any thread. */
enum cache_coded_outcome cache_coded_get(struct cache *cache, struct cache_object *object,
					 enum coding coding, struct cache_coded **ret_coded);
