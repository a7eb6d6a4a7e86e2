/* SPDX-License-Identifier: Apache-2.0
 *
 * open_file_cache: the files that a worker opened in the last second. A popular file is looked up,
 * opened and read once per second, so a change on disk shows within that time. Each worker has its
 * own cache, which only its thread uses.
 */
#pragma once

#include "core/event/loop.h"
#include "edge/files/file.h"

enum { FILE_SHELF_MS = 1000, FILE_SHELF_MAX = 512 };

struct file_shelf;

/* Errors: -ENOMEM. */
int file_shelf_new(struct loop *loop, struct file_shelf **ret_shelf);
void file_shelf_free(struct file_shelf *shelf); /* NULL is fine; files in use stay open */
/* The result is borrowed for this loop iteration. Returns NULL on a miss. */
struct file *file_shelf_find(struct file_shelf *shelf, struct span key);
/* Takes a reference, unless the file's key is already cached. A full cache evicts its oldest. */
void file_shelf_put(struct file_shelf *shelf, struct file *file);
/* Releases all files, for use when descriptors run out. */
void file_shelf_empty(struct file_shelf *shelf);
