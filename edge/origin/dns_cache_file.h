/* SPDX-License-Identifier: Apache-2.0
 *
 * dns_cache_file: saves the last resolved addresses of origins, so that an edge can start while DNS
 * is down. Any thread; reads and writes block.
 */
#pragma once

#include "edge/origin/origin_view.h"

/* A hash that changes when the file needs rewriting. 0: no server has a host name. */
uint64_t dns_cache_hash(const struct origin_view *view);
/* `with_health` also records which origins are down, for a file that is read at once. Errors:
 * -ENOMEM and write errors, which leave the old file in place. */
int dns_cache_write(const struct origin_view *view, bool with_health, const char *path);
/* The caller owns the reference. NULL: no file, or an unreadable one (logged). Errors: -ENOMEM. */
int dns_cache_read(const char *path, struct origin_view **ret_view);
