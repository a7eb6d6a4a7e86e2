/* SPDX-License-Identifier: Apache-2.0
 *
 * list_cache: the last list of a source on disk, so that an edge that starts while the
 * registry is away begins with the servers that it had. Any thread; all block for a
 * file's time.
 */
#pragma once

#include "core/base/small_file.h"
#include "edge/discover/discover_conf.h"

/* In that folder, for that pool: `ret_path` has SMALL_FILE_PATH_MAX. Errors: -ENAMETOOLONG. */
int discover_memory_path(const char *folder, const char *pool, char *ret_path);
/* *ret_list is of *ret_conf, which the caller frees; both NULL when there is none, or none that can
 * be read: that is logged. Errors: -ENOMEM. */
int discover_memory_read(const char *path, struct conf **ret_conf,
			 const struct origin_list_conf **ret_list);
/* `has_removal`: the old file lists a removed server. The write then waits for the disk, and if it
 * fails the old file is deleted. Errors: -ENOMEM, those of writing. */
int discover_memory_write(const char *path, const struct origin_conf *servers, size_t n,
			  bool has_removal);
