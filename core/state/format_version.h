/* SPDX-License-Identifier: Apache-2.0
 *
 * format_version: the version of a stored file. A file of a newer format is never read, replaced or
 * removed, so a rollback cannot destroy what a later release wrote (docs/reference/formats.md).
 *
 * Any file can state its version in a first line, `version N`. Some encodings also have a field for
 * it. A file that states none has version 1. Any thread; the functions that take a path block.
 */
#pragma once

#include "core/base/error.h"
#include "core/base/small_file.h"

enum {
	FORMAT_VERSION = 1,           /* the newest that this release reads, and what it writes */
	FORMAT_PEEK_BYTES = 16 << 10, /* enough for a version that is near the start */
};

/* Where an encoding keeps its own version field. */
struct format {
	/* The version stated in the file's first `peek_bytes`; 0 if none is. NULL: no field. */
	uint64_t (*version)(struct span start);
	size_t peek_bytes;
};
extern const struct format format_plain; /* no field */
extern const struct format format_json;  /* "version" in the top-level object */

/* For struct format.version. Each returns 0 if the text states no version. */
uint64_t format_number_after(struct span text, const char *prefix);
uint64_t format_number_in_line(struct span text, const char *prefix); /* at any line's start */
uint64_t format_number_in_json(struct span text, const char *key);

/* 0, or -FORMAT_ENEWER after logging the file, both versions and the remedy. */
int format_check_version(const char *path, uint64_t version);
/* The same for the version that the file states. A file that cannot be read passes: the caller's
 * own read or write reports that. Other errors: -ENOMEM. */
int format_check(const struct format *format, const char *path);

/* format_check(), then small_file_read(). For logs and zone files; state files use state_file.h. */
int format_read(const struct format *format, const char *path, struct buf *buf);
