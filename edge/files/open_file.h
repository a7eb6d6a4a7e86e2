/* SPDX-License-Identifier: Apache-2.0
 *
 * open_file: an open regular file, with its size, ETag and Last-Modified at the time of
 * opening, and the cache of such files.
 *
 * A small file is held in memory. For a large one the descriptor stays open, and data read from it
 * is valid only while file_is_unchanged(). The kernel confines path resolution to the given
 * directory (openat2(2), Linux 5.6).
 *
 * Any thread may open a file. Its references are not atomic, and belong to one worker.
 */
#pragma once

#include <bsd/sys/queue.h>
#include <sys/stat.h>

#include "core/base/chain.h"
#include "core/base/clock.h"
#include "core/base/hash_table.h"
#include "core/event/loop.h"
#include "edge/http/accept_encoding.h"
#include "edge/http/date.h"

enum {
	FILE_IN_MEMORY_BYTES = BLOCK_BYTES, /* at most */
	FILE_ETAG_BYTES = 64,
};

struct file {
	struct slice_owner owner; /* reference count; slices of its bytes also count */
	int fd;                   /* -1: the content is in `bytes` */
	const uint8_t *bytes;     /* NULL: not in memory */
	uint64_t size;
	struct timespec modified;
	char etag[FILE_ETAG_BYTES];
	char last_modified[HTTP_DATE_BYTES + 1]; /* "": no meaningful modification time */
	struct span type;                        /* borrowed: Content-Type; empty: none */
	struct file *encoded[HTTP_N_CODINGS];    /* references: precompressed variants */
	bool has_encoded;                        /* at least one variant exists */
	struct {
		uint64_t from, end;
		mono_t until;
	} resident; /* a range that was just read, and so is in the page cache */
	/* ---- for the open file cache ---- */
	UT_hash_handle hh;
	TAILQ_ENTRY(file) link;
	mono_t cached_at;
	struct span key; /* in the same allocation */
};

enum file_outcome {
	FILE_OPEN = 0,
	FILE_NOT_FOUND = 1,
	FILE_IS_DIR = 2,
	FILE_FORBIDDEN = 3,   /* no permission, a forbidden symlink, or a special file */
	FILE_WOULD_BLOCK = 4, /* opening would block on the disk */
};

enum file_symlinks { FILE_LINKS_INSIDE, FILE_LINKS_NONE, FILE_LINKS_ANYWHERE };

struct file_request {
	int dir_fd;
	const char *name; /* relative to the directory, without ".." */
	enum file_symlinks links;
	bool may_block; /* false: return FILE_WOULD_BLOCK instead */
	struct span key;
};

/* Errors: -EMFILE, -ENOMEM, -EIO and similar. */
int file_open(const struct file_request *request, struct file **ret_file);
/* Opens a directory to search in. The result has only a descriptor. */
int file_open_dir(const char *path, bool may_block, struct span key, struct file **ret_dir);
/* Tests whether openat2(2) works. A container's seccomp profile may block it on a new kernel. */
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

/* For a file with a descriptor: true if it is unchanged or, with `may_grow`, has not shrunk. Data
 * read before the call is then valid. */
bool file_is_unchanged(const struct file *file, bool may_grow);

/* ---- the open file cache ---- */

/* The files that a worker opened in the last second. A popular file is looked up, opened and read
 * once per second, so a change on disk shows within that time. Each worker has its own cache, which
 * only its thread uses. */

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
