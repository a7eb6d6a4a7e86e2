/* SPDX-License-Identifier: Apache-2.0
 *
 * state_writer: a thread that writes state files, so that a loop does not wait for the disk. Files
 * are written in the order of submission. At most one write per file waits: a newer one replaces
 * it. Call from one thread.
 */
#pragma once

#include "core/base/hash_table.h"
#include "core/base/small_file.h"

/* Embedded in a struct that owns the content. */
struct state_write {
	UT_hash_handle hh;
	char path[SMALL_FILE_PATH_MAX];
	bool must_sync; /* for run(); also set if the write that this one replaced had it */
	void (*run)(struct state_write *write);  /* on the writer's thread; logs its errors */
	void (*free)(struct state_write *write); /* on either thread */
};

struct state_writer;

/* Errors: -ENOMEM. */
int state_writer_new(struct state_writer **ret_writer);
/* Finishes all writes first. NULL is fine. */
void state_writer_free(struct state_writer *writer);
/* `write` is moved. Without a writer, a thread or memory, it runs before this returns. */
void state_writer_submit(struct state_writer *writer, struct state_write *write);
/* Waits until all submitted writes have finished. NULL is fine. */
void state_writer_flush(struct state_writer *writer);
