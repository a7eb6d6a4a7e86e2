/* SPDX-License-Identifier: Apache-2.0
 *
 * small_file: keys, identities and what an operator has saved: read whole with a limit, written
 * whole so that a crash leaves either the old or the new one. Any thread; they block for as long as
 * a disk takes to sync.
 */
#pragma once

#include <sys/types.h>

#include "core/base/buf.h"

/* All bytes behind what `buf` holds already. Errors: -ENOENT, -EACCES, …, -EFBIG (past buf's
 * limit). */
int small_file_read(const char *path, struct buf *buf);
/* By a new file beside it, fsync, and rename; the folder is synced too. `mode` exactly, whatever
 * the umask. */
int small_file_write(const char *path, struct span bytes, mode_t mode);
/* The same, without waiting for the disk: for what can be learned again. After a power cut the file
 * may be empty. */
int small_file_write_soon(const char *path, struct span bytes, mode_t mode);
/* As small_file_write(), but never over a file that is there: -EEXIST. */
int small_file_create(const char *path, struct span bytes, mode_t mode);
/* To a file that is open, in as many calls as it takes. What fails may have written a part. */
int fd_write_all(int fd, struct span bytes);
/* 0, or -ENOTSUP: it is there, but no file on a disk: to read a pipe may take for ever. */
int small_file_check_plain(const char *path);
/* 0, -EPERM when others than the owner and his group may read it, or others than the owner write
 * it, or -errno. */
int small_file_check_private(const char *path);
/* What to say then, behind the file's name. */
#define SMALL_FILE_NOT_PRIVATE "it is world-readable or writable by others: chmod 640"

enum { SMALL_FILE_PATH_MAX = 1024 };
/* "folder/name" into `ret_path` (SMALL_FILE_PATH_MAX). Errors: -ENAMETOOLONG. */
int small_file_path(const char *folder, const char *name, char *ret_path);
/* False if statvfs() shows that the file system for `path` is full or read-only. The directory need
 * not exist yet. */
bool storage_has_space(const char *path);
enum { STORAGE_RETRY_MS = 1000 }; /* between attempts to write to such a file system */

/* Hexadecimal, lower case; `text` has room for 2 * bytes.len + 1. */
void hex_write(struct span bytes, char *text);
/* Exactly len bytes from exactly 2 * len digits. */
bool hex_read(struct span text, uint8_t *ret_bytes, size_t len);
