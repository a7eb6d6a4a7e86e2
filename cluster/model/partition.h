/* SPDX-License-Identifier: Apache-2.0
 *
 * partition: simulates a network partition for a drill by dropping messages between members. RPCs
 * still pass, because they end the drill.
 */
#pragma once

#include "core/base/span.h"

struct cluster;

enum { PARTITION_REGIONS_BYTES = 1024 };

struct cluster_partition { /* all zeros: no partition */
	bool drops_inbound, drops_outbound;
	bool closes_tcp; /* closes TCP connections, as a crashed process does */
	char regions[PARTITION_REGIONS_BYTES]; /* the far side, as "a,b"; "": all members */
};

/* Replaces the previous partition. Any thread. Errors: -ENOMEM. */
int cluster_set_partition(struct cluster *cluster, const struct cluster_partition *cut);

/* `names` is a comma-separated list. */
bool name_list_contains(const char *names, struct span name);
