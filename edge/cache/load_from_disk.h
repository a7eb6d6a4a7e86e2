/* SPDX-License-Identifier: Apache-2.0
 *
 * load_from_disk: loads an object from the disk cache into memory. A load is an in-flight fetch, so
 * concurrent requests join it and stream the body as it arrives. A stale object is loaded
 * completely before they are woken, because it is revalidated next.
 *
 * The body stays on disk if it is large, if memory is short, or if only the head is needed. The
 * index then gets an object without it, and each request streams the body (body_stream.h).
 *
 * Runs on one worker's thread, which must call cache_loads_stop() before closing its mailbox.
 */
#pragma once

#include "edge/cache/memory_store.h"

struct cache_load;
LIST_HEAD(cache_loads, cache_load);

struct cache_load_setup {
	struct cache_inflight *inflight; /* the load takes over the reference */
	struct cache_key key;            /* copied */
	struct loop *loop;               /* supplies the time */
	struct mailbox *mailbox;         /* of the calling thread */
	struct cache_loads *loads;       /* lists the load while it runs */
	bool head_only;                  /* for HEAD */
};

/* Returns whether the key may be on disk. Does no I/O. */
bool cache_load_possible(struct cache *cache, const struct cache_key *key);
/* Returns false if the record is missing or unreadable now; the caller then keeps `inflight`. */
bool cache_load_begin(const struct cache_load_setup *setup);
void cache_loads_stop(struct cache_loads *loads);
