/* SPDX-License-Identifier: Apache-2.0
 *
 * folder: a folder with files in it, that goes away with all that it has.
 */
#pragma once

#include "tests/unit/edge/edge_test.h"

#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <sys/stat.h>

struct folder {
	char path[64];
	int fd;
};

static inline void folder_open_at(struct folder *folder, const char *parent)
{
	snprintf(folder->path, sizeof(folder->path), "%s/meridian-files-XXXXXX", parent);
	assert_non_null(mkdtemp(folder->path));
	folder->fd = open(folder->path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	assert_true(folder->fd >= 0);
}

static inline void folder_open(struct folder *folder)
{
	folder_open_at(folder, "/tmp");
}

/* With its time of change, in seconds; 0: now. */
static inline void folder_write(const struct folder *folder, const char *name, const void *text,
				size_t len, time_t modified_s)
{
	const struct timespec times[2] = { { modified_s, 0 }, { modified_s, 5 } };
	int fd = openat(folder->fd, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);

	assert_true(fd >= 0);
	assert_int_equal(write(fd, text, len), len);
	if (modified_s)
		assert_int_equal(futimens(fd, times), 0);
	close(fd);
}

static inline void folder_text(const struct folder *folder, const char *name, const char *text)
{
	folder_write(folder, name, text, strlen(text), 1000000000);
}

static inline void folder_append(const struct folder *folder, const char *name, const char *text)
{
	int fd = openat(folder->fd, name, O_WRONLY | O_APPEND | O_CLOEXEC);

	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	close(fd);
}

static inline int folder_item_drop(const char *path, const struct stat *stat, int type,
				   struct FTW *ftw)
{
	(void)stat;
	(void)type;
	(void)ftw;
	return remove(path);
}

static inline void folder_close(struct folder *folder)
{
	close(folder->fd);
	assert_int_equal(nftw(folder->path, folder_item_drop, 8, FTW_DEPTH | FTW_PHYS), 0);
}
