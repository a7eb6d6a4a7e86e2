/* SPDX-License-Identifier: Apache-2.0
 *
 * drain_wait: what follows a drain that has been set: `--wait`, which returns enum command_exit.
 */
#pragma once

#include "ctl/lib/command.h"

struct drain_target {
	const char *region, *service; /* no region: one edge is drained */
	const char *edge;             /* NULL: the connected one */
	/* The quiet time is short, the time limit grows by two TTLs, and the edge, which could
	 * supply pages without end, is asked for only one. */
	bool precedes_eviction;
};

/* Returns when the traffic has left. Sets `result`, an object for --json, and prints it as text. */
int drain_wait(struct ctl *ctl, const struct drain_target *target, int64_t timeout_ms,
	       json_t *result);

/* Whether this member must confirm a drain whose traffic no edge sees. A dead GTM may only be cut
 * off, and still answer clients. */
bool drain_needs_gtm(const json_t *member);
/* Returns the last answer of `request.at`, which it keeps in the object `answers`, or NULL. */
const json_t *drain_ask_gtm(struct ctl *ctl, struct api_request request, json_t *answers);
#define DRAIN_UNCONFIRMED_TEXT                                                                     \
	"GTM %s has not confirmed the drain (if it is gone for good, run `meridianctl forget`)"

/* Warns if the drained edge was the last one in rotation in a service's primary region. */
void drain_warn_of_last_edge(struct ctl *ctl, const struct drain_target *target);
