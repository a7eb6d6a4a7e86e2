/* SPDX-License-Identifier: Apache-2.0
 *
 * member_cache_file: the saved members, outside the cluster thread. Both functions block.
 */
#pragma once

#include "cluster/agent/cluster.h"

/* Submits the current members to the state writer, for the new process of a binary upgrade. */
void member_cache_submit(struct cluster *cluster);
/* For --check. Members have only their name, region, roles, addresses, version and services. The
 * caller owns one reference. NULL: nothing is saved, or it cannot be read. */
struct view *member_cache_read_view(const struct cluster_conf *conf);
