/* SPDX-License-Identifier: Apache-2.0
 *
 * open_file_cache: the files that a worker opened in the last second. A popular file is looked up,
 * opened and read once per second, so a change on disk shows within that time. Each worker has its
 * own cache, which only its thread uses.
 */
#pragma once

#include "core/event/loop.h"
#include "edge/files/open_file.h"

enum { FILE_CACHE_MS = 1000, FILE_CACHE_MAX = 512 };

struct file_cache;

/* Errors: -ENOMEM. */
int file_cache_new(struct loop *loop, struct file_cache **ret_cache);
void file_cache_free(struct file_cache *cache); /* NULL is fine; files in use stay open */
/* The result is borrowed for this loop iteration. Returns NULL on a miss. */
struct file *file_cache_find(struct file_cache *cache, struct span key);
/* Takes a reference, unless the file's key is already cached. A full cache evicts its oldest. */
void file_cache_put(struct file_cache *cache, struct file *file);
/* Releases all files, for use when descriptors run out. */
void file_cache_clear(struct file_cache *cache);
