/* SPDX-License-Identifier: Apache-2.0
 *
 * disk_resident: reads the parts of a segment file that are in the page cache, without waiting for
 * the disk. Any thread may read.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct disk_resident;

/* Covers the first `bytes` of the file, which may still grow to that size. May block. Returns NULL
 * on any error, such as a file system without non-blocking reads. */
struct disk_resident *disk_resident_open(const char *path, uint64_t bytes);
void disk_resident_close(struct disk_resident *file); /* accepts NULL */
/* Returns false if part of the range is not in the page cache, if the range is much longer than a
 * block, or if the file was deleted. */
bool disk_resident_read(const struct disk_resident *file, uint8_t *to, size_t len, uint64_t at);
