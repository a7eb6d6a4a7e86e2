/* SPDX-License-Identifier: Apache-2.0
 *
 * list_cache: saves the last discovered list, so that an edge that starts while the registry is
 * down has its previous servers. Any thread; reads and writes block.
 */
#pragma once

#include "core/base/small_file.h"
#include "edge/discover/discover_conf.h"

/* `ret_path` has SMALL_FILE_PATH_MAX bytes. Errors: -ENAMETOOLONG. */
int list_cache_path(const char *dir, const char *pool, char *ret_path);
/* *ret_list points into *ret_conf, which the caller frees. Both are NULL if the file is missing, or
 * unreadable, which is logged. Errors: -ENOMEM. */
int list_cache_read(const char *path, struct conf **ret_conf,
		    const struct origin_list_conf **ret_list);
/* `has_removal`: the old file lists a removed server. The write then waits for the disk, and if it
 * fails the old file is deleted. Errors: -ENOMEM, those of writing. */
int list_cache_write(const char *path, const struct origin_conf *servers, size_t n,
		     bool has_removal);
