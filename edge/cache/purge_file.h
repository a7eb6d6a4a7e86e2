/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_file: the purge log of a store that outlives its process, beside its records on disk. A
 * purge is on the disk for good before it is confirmed, so that what it means is not served after a
 * restart either, or a crash. A file that cannot be read is begun anew with numbers above all that
 * were given: then every record is older than the log, and its origin is asked. So a disk that has
 * no room for a purge still has one for the word that something is missing: an empty file.
 *
 * A thread of its own writes, and syncs once for all that has come meanwhile: whoever purges is one
 * other thread, and never waits for the disk but in opening and closing.
 */
#pragma once

#include "core/event/mailbox.h"
#include "edge/cache/purge.h"

struct purge_file;

/* Whoever waits until a purge lasts. The mail is posted to `mailbox`; then r is set. */
struct purge_sync {
	struct mail mail;
	struct mailbox *mailbox;
	int r; /* 0, or the error of the disk: it holds for this life alone */
};

/* Makes the log, with what the file holds. Errors: -ENOMEM, -EAGAIN (threads), -FORMAT_ENEWER,
 * those of the file: then there is no log either. `now_s`: the wall time, of which the first number
 * is made. */
int purge_file_open(const char *path, int64_t now_s, struct purge_file **ret_file,
		    struct purge_log **ret_log);
/* What was added is written; waits for the disk. NULL is fine. */
void purge_file_close(struct purge_file *file);
/* As purge_add(); from now on it holds, and soon it lasts. */
int purge_file_add(struct purge_file *file, struct purge_log *log, const struct purge *purge,
		   uint64_t *ret_number);
/* As purge_sources_hear() for those of the log, likewise. */
int purge_file_hear(struct purge_file *file, struct purge_log *log, struct span source,
		    uint64_t number);
/* Has word sent when all that was added by now lasts, or cannot. */
void purge_file_sync(struct purge_file *file, struct purge_sync *sync);
