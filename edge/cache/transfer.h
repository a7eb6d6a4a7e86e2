/* SPDX-License-Identifier: Apache-2.0
 *
 * transfer: the stream that carries memory caches from the old process of a binary upgrade to the
 * new one. docs/internals/shared-cache.md explains why it undoes no purge or invalidation.
 */
#pragma once

#include "edge/cache/memory_store.h"

/* ---- the old process; `fd` is a non-blocking stream socket ---- */

/* Begins the stream with the cluster purges that all stores have applied. If `positions` is
 * NULL, no contents follow. Does not block. */
bool transfer_send_positions(int fd, const struct purge_sources *positions);
/* Moves the stores' contents to the stream, and waits until they are read. Blocks for at most 10 s.
 * No request may use the stores any more. */
void transfer_send_stores(int fd, struct cache *const *stores, size_t n_stores, int64_t now_s);

/* ---- the new process; any thread, one at a time ---- */

struct transfer_reader {
	struct cache *
		*stores; /* borrowed; without a disk, and unused until the positions are read */
	size_t n_stores;
	uint64_t n_objects; /* stored so far */
	bool has_positions;
	/* Private; initially zero: */
	uint64_t purge_seq;         /* each store's log position after the positions */
	struct cache *store;        /* being filled; NULL: items are skipped */
	struct cache_writer writer; /* holds a reference to its object */
};

/* Consumes the whole frames at the start of *bytes. Returns false if the stream must end. */
bool transfer_read(struct transfer_reader *reader, struct span *bytes, int64_t now_s);
void transfer_reader_fini(struct transfer_reader *reader);
/* Whether the old process has edge/purge/upgrade_link.h. Call it before reading the stream. */
bool transfer_announces_link(int fd);
