/* SPDX-License-Identifier: Apache-2.0
 *
 * disk_resident: RWF_NOWAIT does not wait for missing pages, but may start reading them, which can
 * block on a busy device. So mincore(2) checks first. It needs a mapping, which is never accessed.
 */
#include "edge/cache/disk/disk_resident.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/cache/disk/disk_segment_io.h"

enum { MAX_RESIDENT_PAGES = 64 };

struct disk_resident {
	int fd;
	uint8_t *map;
	uint64_t bytes;
};

struct disk_resident *disk_resident_open(const char *path, uint64_t bytes)
{
	/* Updating the access time could wait for the file system's journal. */
	CLEANUP(fd_drop) int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC | O_NOATIME);
	CLEANUP(free_drop) struct disk_resident *file = malloc(sizeof(*file));
	uint8_t byte;
	const struct iovec iov = { &byte, 1 };

	if (fd < 0 || !file ||
	    (preadv2(fd, &iov, 1, (off_t)bytes, RWF_NOWAIT) < 0 && errno != EAGAIN))
		return NULL;
	void *map = mmap(NULL, bytes, PROT_NONE, MAP_SHARED, fd, 0);
	if (map == MAP_FAILED)
		return NULL;
	*file = (struct disk_resident){ .fd = TAKE_FD(fd), .map = map, .bytes = bytes };
	return TAKE(file);
}

void disk_resident_close(struct disk_resident *file)
{
	if (!file)
		return;
	munmap(file->map, file->bytes);
	disk_file_close(&file->fd);
	free(file);
}

static bool disk_resident_has(const struct disk_resident *file, size_t len, uint64_t at)
{
	size_t page_bytes = (size_t)getpagesize(), skip = at % page_bytes;
	size_t n_pages = (skip + len + page_bytes - 1) / page_bytes;
	uint8_t pages[MAX_RESIDENT_PAGES];

	if (at + len > file->bytes || n_pages > sizeof(pages) ||
	    mincore(file->map + at - skip, skip + len, pages) < 0)
		return false;
	for (size_t i = 0; i < n_pages; i++)
		if (!(pages[i] & 1))
			return false;
	return true;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): written through the iovec */
bool disk_resident_read(const struct disk_resident *file, uint8_t *to, size_t len, uint64_t at)
{
	const struct iovec iov = { to, len };
	struct statx now;

	return disk_resident_has(file, len, at) &&
	       statx(file->fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_NLINK, &now) == 0 &&
	       now.stx_nlink > 0 &&
	       preadv2(file->fd, &iov, 1, (off_t)at, RWF_NOWAIT) == (ssize_t)len;
}
