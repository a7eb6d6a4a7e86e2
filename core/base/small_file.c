/* SPDX-License-Identifier: Apache-2.0
 *
 * small_file: replaces a file by rename. A partial file would be worse than none, so the content is
 * synced before the rename.
 */
#include "core/base/small_file.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/statvfs.h>

#include "core/base/disk_call.h"
#include "core/base/error.h"
#include "core/base/obj.h"

static int read_whole_file(const struct disk_op *op)
{
	CLEANUP(fd_drop) int fd = open(op->path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return err_new(-errno);
	for (;;) {
		uint8_t piece[16384];
		ssize_t n = read(fd, piece, sizeof(piece));

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return err_new(-errno);
		if (n == 0)
			return 0;
		buf_add(op->out, span_of(piece, (size_t)n));
		if (op->out->failed)
			return err_new(-EFBIG);
	}
}

int small_file_read(const char *path, struct buf *buf)
{
	return disk_call((struct disk_op){ read_whole_file, path, .out = buf });
}

enum write_mode { REPLACE, REPLACE_NO_SYNC, CREATE };

int fd_write_all(int fd, struct span bytes)
{
	while (bytes.len > 0) {
		ssize_t n = write(fd, bytes.at, bytes.len);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0)
			return err_new(-errno);
		bytes = span_from(bytes, (size_t)n);
	}
	return 0;
}

/* A rename is durable only once the directory is synced. */
static int sync_parent_dir(const char *path)
{
	char dir[SMALL_FILE_PATH_MAX] = ".";
	const char *slash = strrchr(path, '/');

	if (slash == path)
		slash++;
	if (slash) {
		memcpy(dir, path, (size_t)(slash - path));
		dir[slash - path] = '\0';
	}
	return err_pass(disk_sync(dir));
}

/* An existing file may be left from a crash, or be a symlink that would redirect root's write. */
static int write_temp_file(const char *path, struct span bytes, mode_t mode, enum write_mode method)
{
	(void)unlink(path);
	CLEANUP(fd_drop) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (fd < 0)
		return err_new(-errno);
	int r = fd_write_all(fd, bytes);
	if (r < 0)
		return err_pass(r);
	if (fchmod(fd, mode) < 0 || (method != REPLACE_NO_SYNC && fsync(fd) < 0))
		return err_new(-errno);
	return 0;
}

static int replace_through_temp_file(const struct disk_op *op)
{
	const enum write_mode method = (enum write_mode)op->args[1];
	const char *path = op->path;
	char temp_path[SMALL_FILE_PATH_MAX + 16];
	int r;

	if (strlen(path) >= SMALL_FILE_PATH_MAX)
		return err_new(-ENAMETOOLONG);
	snprintf(temp_path, sizeof(temp_path), "%s.new%d", path, (int)getpid());
	r = write_temp_file(temp_path, op->in, (mode_t)op->args[0], method);
	if (r == 0 && !disk_call_may_commit())
		r = -DISK_EHUNG;
	if (r == 0 && method != CREATE)
		r = rename(temp_path, path) < 0 ? -errno : 0;
	else if (r == 0)
		r = link(temp_path, path) < 0 ? -errno : 0;
	if (r < 0 || method == CREATE)
		(void)unlink(temp_path);
	return r < 0 || method == REPLACE_NO_SYNC ? err_pass(r) : sync_parent_dir(path);
}

static int write_atomically(const char *path, struct span bytes, mode_t mode,
			    enum write_mode method)
{
	return disk_call((struct disk_op){ replace_through_temp_file, path, bytes,
					   .args = { mode, method }, .is_write = true });
}

int small_file_write(const char *path, struct span bytes, mode_t mode)
{
	return write_atomically(path, bytes, mode, REPLACE);
}

int small_file_write_nosync(const char *path, struct span bytes, mode_t mode)
{
	return write_atomically(path, bytes, mode, REPLACE_NO_SYNC);
}

int small_file_create(const char *path, struct span bytes, mode_t mode)
{
	return write_atomically(path, bytes, mode, CREATE);
}

int small_file_check_regular(const char *path)
{
	struct stat st;

	return disk_stat(path, &st) == 0 && !S_ISREG(st.st_mode) ? err_new(-ENOTSUP) : 0;
}

int small_file_check_private(const char *path)
{
	struct stat st;
	int r = disk_stat(path, &st);

	if (r < 0)
		return err_pass(r);
	return (st.st_mode & 027) != 0 ? err_new(-EPERM) : 0;
}

int make_parent_dirs(char *path, size_t from, mode_t mode)
{
	for (char *slash = strchr(path + from, '/'); slash; slash = strchr(slash + 1, '/')) {
		if (slash == path)
			continue;
		*slash = '\0';
		int r = disk_mkdir(path, mode);
		if (r < 0)
			return err_pass(r);
		*slash = '/';
	}
	return 0;
}

int small_file_path(const char *dir, const char *name, char *ret_path)
{
	int n = snprintf(ret_path, SMALL_FILE_PATH_MAX, "%s/%s", dir, name);

	return n < 0 || n >= SMALL_FILE_PATH_MAX ? err_new(-ENAMETOOLONG) : 0;
}

static int check_free_space(const struct disk_op *op)
{
	char copy[SMALL_FILE_PATH_MAX];
	struct statvfs fs;

	snprintf(copy, sizeof(copy), "%s", op->path);
	char *directory = dirname(copy);
	if (statvfs(directory, &fs) < 0 && (errno == EIO || statvfs(dirname(directory), &fs) < 0))
		return errno != EIO;
	/* File systems without a limit report a total of 0. */
	return !(fs.f_flag & ST_RDONLY) && (fs.f_bfree > 0 || fs.f_blocks == 0) &&
	       (fs.f_ffree > 0 || fs.f_files == 0);
}

bool storage_has_space(const char *path)
{
	return disk_call((struct disk_op){ check_free_space, .path = path }) > 0;
}

void hex_write(struct span bytes, char *text)
{
	static const char digits[] = "0123456789abcdef";

	for (size_t i = 0; i < bytes.len; i++) {
		text[2 * i] = digits[bytes.at[i] >> 4];
		text[2 * i + 1] = digits[bytes.at[i] & 15];
	}
	text[2 * bytes.len] = '\0';
}

/* 16 for an invalid digit. */
static unsigned hex_digit_value(uint8_t c)
{
	if (c >= '0' && c <= '9')
		return c - (unsigned)'0';
	return c >= 'a' && c <= 'f' ? c - (unsigned)'a' + 10 : 16;
}

bool hex_read(struct span text, uint8_t *ret_bytes, size_t len)
{
	if (text.len != 2 * len)
		return false;
	for (size_t i = 0; i < text.len; i++) {
		if (hex_digit_value(text.at[i]) > 15)
			return false;
	}
	for (size_t i = 0; i < len; i++)
		ret_bytes[i] = (uint8_t)(hex_digit_value(text.at[2 * i]) << 4 |
					 hex_digit_value(text.at[2 * i + 1]));
	return true;
}
