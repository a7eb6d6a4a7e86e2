/* SPDX-License-Identifier: Apache-2.0
 *
 * partition: simulates a network partition for a drill by dropping messages between members. RPCs
 * still pass, because they end the drill.
 */
#pragma once

#include "core/base/span.h"

struct cluster;

enum { CUT_REGIONS_BYTES = 1024 };

struct cluster_cut { /* all zeros: no partition */
	bool is_deaf, is_mute;
	bool hangs_up;                   /* closes TCP connections, as a crashed process does */
	char regions[CUT_REGIONS_BYTES]; /* the far side, as "a,b"; "": all members */
};

/* Replaces the previous partition. Any thread. Errors: -ENOMEM. */
int cluster_cut(struct cluster *cluster, const struct cluster_cut *cut);

/* `names` is a comma-separated list. */
bool names_have(const char *names, struct span name);
