/* SPDX-License-Identifier: Apache-2.0
 *
 * forget_channel: removes dead and departed members from the views of all members.
 */
#pragma once

#include "cluster/agent/cluster.h"
#include "cluster/model/forgotten_members.h"

/* Copies the entries, of which only `id` and `incarnation` are read. Any thread. Errors: -ENOMEM.
 */
int cluster_forget(struct cluster *cluster, const struct forgotten *members);
