/* SPDX-License-Identifier: Apache-2.0
 *
 * dns_cache: the addresses that names of servers had last, on disk, so that an edge that starts
 * while no name server answers still finds them. Any thread; it blocks for a file's time.
 */
#pragma once

#include "edge/origin/origin_view.h"

/* Changes when there is something else to remember; 0: nothing is, for no server has a name. */
uint64_t origin_memory_stamp(const struct origin_view *view);
/* `with_health`: also who is down, for a file that is read at once. Errors: -ENOMEM, those of
 * writing. The file that was there stays then. */
int origin_memory_write(const struct origin_view *view, bool with_health, const char *path);
/* What an earlier process knew. The reference is the caller's; NULL: there is none, or none that
 * can be read, which is logged. Errors: -ENOMEM. */
int origin_memory_read(const char *path, struct origin_view **ret_view);
