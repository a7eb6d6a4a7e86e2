/* SPDX-License-Identifier: Apache-2.0
 *
 * dns_cache_file: saves the last resolved addresses of origins, so that an edge can start while DNS
 * is down. Any thread.
 */
#pragma once

#include "core/base/json.h"
#include "edge/origin/origin_view.h"

/* A hash that changes when the file needs rewriting. 0: no server has a host name. */
uint64_t dns_cache_hash(const struct origin_view *view);
/* `with_health` also records which origins are down, for a file that is read at once. */
json_t *dns_cache_to_json(const struct origin_view *view, bool with_health);
/* The caller owns the reference. NULL: invalid text, logged with `path`. Errors: -ENOMEM. */
int dns_cache_parse(struct span text, const char *path, struct origin_view **ret_view);
