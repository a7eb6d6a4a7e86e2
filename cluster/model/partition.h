/* SPDX-License-Identifier: Apache-2.0
 *
 * partition: for a drill, what we and other members say to each other is lost. Calls still pass: by
 * them the drill is ended.
 */
#pragma once

#include "core/base/span.h"

struct cluster;

enum { CUT_REGIONS_BYTES = 1024 };

struct cluster_cut { /* all zeros: there is none */
	bool is_deaf, is_mute;
	bool hangs_up;                   /* our lines end, as those of a process that has died */
	char regions[CUT_REGIONS_BYTES]; /* from which, as "a,b"; "": from everybody */
};

/* In place of the last one. Any thread. Errors: -ENOMEM. */
int cluster_cut(struct cluster *cluster, const struct cluster_cut *cut);

/* Is it among those, which have commas between them? */
bool names_have(const char *names, struct span name);
