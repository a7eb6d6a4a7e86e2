/* SPDX-License-Identifier: Apache-2.0
 *
 * open_file_cache: the files that a worker has opened in the last second, so that one that many ask
 * for is looked up, opened and read once a second. What changes on the disk is seen after as long.
 * One a worker; its thread alone.
 */
#pragma once

#include "core/event/loop.h"
#include "edge/files/file.h"

enum { FILE_SHELF_MS = 1000, FILE_SHELF_MAX = 512 };

struct file_shelf;

/* Errors: -ENOMEM. */
int file_shelf_new(struct loop *loop, struct file_shelf **ret_shelf);
void file_shelf_free(struct file_shelf *shelf); /* NULL is fine; files that are in use stay */
/* Borrowed for this turn; NULL: it is not there. */
struct file *file_shelf_find(struct file_shelf *shelf, struct span key);
/* Takes a reference, by the file's key, unless one of that key is there. Of too many the oldest
 * goes. */
void file_shelf_put(struct file_shelf *shelf, struct file *file);
/* Lets go of all: descriptors are short. */
void file_shelf_empty(struct file_shelf *shelf);
