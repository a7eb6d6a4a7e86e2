/* SPDX-License-Identifier: Apache-2.0
 *
 * small_file: replaces a file by rename. A partial file would be worse than none, so the content is
 * synced before the rename.
 */
#include "core/base/small_file.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "core/base/error.h"
#include "core/base/obj.h"

int small_file_read(const char *path, struct buf *buf)
{
	CLEANUP(fd_drop) int fd = open(path, O_RDONLY | O_CLOEXEC);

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
		buf_add(buf, span_of(piece, (size_t)n));
		if (buf->failed)
			return err_new(-EFBIG);
	}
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
	CLEANUP(fd_drop) int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0 || fsync(fd) < 0)
		return err_new(-errno);
	return 0;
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

static int write_atomically(const char *path, struct span bytes, mode_t mode,
			    enum write_mode method)
{
	char temp_path[SMALL_FILE_PATH_MAX + 16];
	int r;

	if (strlen(path) >= SMALL_FILE_PATH_MAX)
		return err_new(-ENAMETOOLONG);
	snprintf(temp_path, sizeof(temp_path), "%s.new%d", path, (int)getpid());
	r = write_temp_file(temp_path, bytes, mode, method);
	if (r == 0 && method != CREATE)
		r = rename(temp_path, path) < 0 ? -errno : 0;
	else if (r == 0)
		r = link(temp_path, path) < 0 ? -errno : 0;
	if (r < 0 || method == CREATE)
		(void)unlink(temp_path);
	return r < 0 || method == REPLACE_NO_SYNC ? err_pass(r) : sync_parent_dir(path);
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

	return stat(path, &st) == 0 && !S_ISREG(st.st_mode) ? err_new(-ENOTSUP) : 0;
}

int small_file_check_private(const char *path)
{
	struct stat st;

	if (stat(path, &st) < 0)
		return err_new(-errno);
	return (st.st_mode & 027) != 0 ? err_new(-EPERM) : 0;
}

int make_parent_dirs(char *path, size_t from, mode_t mode)
{
	for (char *slash = strchr(path + from, '/'); slash; slash = strchr(slash + 1, '/')) {
		if (slash == path)
			continue;
		*slash = '\0';
		if (mkdir(path, mode) < 0 && errno != EEXIST)
			return err_new(-errno);
		*slash = '/';
	}
	return 0;
}

int small_file_path(const char *dir, const char *name, char *ret_path)
{
	int n = snprintf(ret_path, SMALL_FILE_PATH_MAX, "%s/%s", dir, name);

	return n < 0 || n >= SMALL_FILE_PATH_MAX ? err_new(-ENAMETOOLONG) : 0;
}

bool storage_has_space(const char *path)
{
	char copy[SMALL_FILE_PATH_MAX];
	struct statvfs fs;

	snprintf(copy, sizeof(copy), "%s", path);
	char *directory = dirname(copy);
	if (statvfs(directory, &fs) < 0 && statvfs(dirname(directory), &fs) < 0)
		return true;
	/* File systems without a limit report a total of 0. */
	return !(fs.f_flag & ST_RDONLY) && (fs.f_bfree > 0 || fs.f_blocks == 0) &&
	       (fs.f_ffree > 0 || fs.f_files == 0);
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
