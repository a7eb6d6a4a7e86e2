/* SPDX-License-Identifier: Apache-2.0
 *
 * member_cache_file: the saved members, outside the cluster thread. All functions block.
 */
#pragma once

#include "cluster/agent/cluster.h"

/* Submits the current members to the state writer, for the new process of a binary upgrade. */
void member_cache_submit(struct cluster *cluster);
/* For that process: waits, usually 12 s at most, for the file to differ from `stamp`, which it has
 * taken before it asked for the sockets. */
uint64_t member_cache_stamp(const struct cluster_conf *conf);
void member_cache_await_save(const struct cluster_conf *conf, uint64_t stamp);
/* For --check. Members have only their name, region, roles, addresses, version and services. The
 * caller owns one reference. NULL: nothing is saved, or it cannot be read. */
struct view *member_cache_read_view(const struct cluster_conf *conf);
