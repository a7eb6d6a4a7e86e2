/* SPDX-License-Identifier: Apache-2.0
 *
 * file: a regular file as it was when it was opened, with what a response says of it.
 *
 * A small one is in memory whole; of a large one the descriptor is kept, and what is read from it
 * is only good while file_is_unchanged(). It never leaves the folder below which it was asked for:
 * the kernel sees to that (openat2(2), Linux 5.6).
 *
 * Opened on any thread; its references are plain, and one worker's.
 */
#pragma once

#include <sys/stat.h>

#include <bsd/sys/queue.h>

#include "core/base/chain.h"
#include "core/base/clock.h"
#include "core/base/hash_table.h"
#include "edge/http/accept_encoding.h"
#include "edge/http/date.h"

enum {
	FILE_IN_MEMORY_BYTES = BLOCK_BYTES, /* at most */
	FILE_ETAG_BYTES = 64,
};

struct file {
	struct slice_owner owner; /* file_ref(), file_unref(): slices of its bytes hold it, too */
	int fd;                   /* -1: all is in `bytes` */
	const uint8_t *bytes;     /* NULL: not in memory */
	uint64_t size;
	struct timespec modified;
	char etag[FILE_ETAG_BYTES];
	char last_modified[HTTP_DATE_BYTES + 1]; /* "": its time says nothing */
	struct span type;                        /* borrowed: Content-Type; empty: none is said */
	struct file *coded[HTTP_N_CODINGS];      /* references: the same, compressed ahead */
	bool is_coded;                           /* there is one of these */
	/* ---- for the shelf ---- */
	UT_hash_handle hh;
	TAILQ_ENTRY(file) link;
	mono_t shelved_at;
	struct span key; /* in the same memory */
};

enum file_outcome {
	FILE_OPEN = 0,
	FILE_NONE = 1,    /* there is nothing of this name */
	FILE_FOLDER = 2,  /* it is a folder */
	FILE_REFUSED = 3, /* no permission, a link that may not be followed, a device or the like */
	FILE_LATER = 4,   /* not without waiting for a disk */
};

enum file_links { FILE_LINKS_INSIDE, FILE_LINKS_NONE, FILE_LINKS_ANYWHERE };

struct file_place {
	int folder_fd;
	const char *name; /* below the folder, without ".." */
	enum file_links links;
	bool may_wait; /* for a disk; else FILE_LATER */
	struct span key;
};

/* Errors: -EMFILE, -ENOMEM, -EIO and the like. */
int file_open(const struct file_place *place, struct file **ret_file);
/* A folder to look in, as a file that has a descriptor alone. */
int file_open_folder(const char *path, bool may_wait, struct span key, struct file **ret_folder);
/* Does this kernel keep files in their folder? A container's profile may refuse what it could. */
bool file_can_open(void);

static inline struct file *file_ref(struct file *file)
{
	slice_owner_ref(&file->owner);
	return file;
}
static inline void file_unref(struct file *file) /* NULL is fine */
{
	if (file)
		slice_owner_unref(&file->owner);
}

/* Of a file with a descriptor: it is as it was, or has only become longer, if that is said to do.
 * What was read before the call was good. */
bool file_is_unchanged(const struct file *file, bool may_grow);
