/* SPDX-License-Identifier: Apache-2.0
 *
 * small_file: reads a whole file with a size limit, and replaces one atomically, so that a crash
 * leaves the old or the new content. Daemons save their state through core/state/state_file.h. Any
 * thread; calls block on the disk.
 */
#pragma once

#include <sys/types.h>

#include "core/base/buf.h"

/* Appends the content to `buf`. Errors: -EFBIG (over the limit of `buf`), -errno. */
int small_file_read(const char *path, struct buf *buf);
/* Writes a temporary file, syncs and renames it, and syncs the directory. `mode` is exact, whatever
 * the umask. */
int small_file_write(const char *path, struct span bytes, mode_t mode);
/* As small_file_write(), but without fsync: after a power cut the file may be empty. */
int small_file_write_nosync(const char *path, struct span bytes, mode_t mode);
/* As small_file_write(), but never replaces a file: -EEXIST. */
int small_file_create(const char *path, struct span bytes, mode_t mode);
/* Repeats write(2) until all bytes are written. On failure, a part may have been written. */
int fd_write_all(int fd, struct span bytes);
/* -ENOTSUP if the path exists but is not a regular file. Reading a pipe could block forever. */
int small_file_check_regular(const char *path);
/* -EPERM if the file is group-writable, or if other users have any access. Other errors: -errno. */
int small_file_check_private(const char *path);
/* The message for that -EPERM, to follow the file's name. */
#define SMALL_FILE_NOT_PRIVATE "it is world-readable or writable by others: chmod 640"

enum { SMALL_FILE_PATH_MAX = 1024 };
/* Writes "dir/name" into `ret_path` (SMALL_FILE_PATH_MAX). Errors: -ENAMETOOLONG. */
int small_file_path(const char *dir, const char *name, char *ret_path);
/* Creates the missing directories above `path`, except those in its first `from` bytes. After an
 * error, `path` names the directory that could not be created. */
int make_parent_dirs(char *path, size_t from, mode_t mode);
/* False if statvfs() shows that the file system for `path` is full or read-only. The directory need
 * not exist yet. */
bool storage_has_space(const char *path);
enum { STORAGE_RETRY_MS = 1000 }; /* between attempts to write to such a file system */

/* Lower-case hexadecimal. `text` needs 2 * bytes.len + 1 bytes. */
void hex_write(struct span bytes, char *text);
/* False unless `text` is exactly 2 * len lower-case digits. */
bool hex_read(struct span text, uint8_t *ret_bytes, size_t len);
