/* SPDX-License-Identifier: Apache-2.0
 *
 * suspects: a set-associative table. A new network replaces the oldest of its set.
 */
#include "edge/outcome/suspects.h"

#include <stddef.h>

#include "cluster/model/thresholds.h"

/* Returns the network's way, or else the oldest. The lowest bit of a network is always 1. */
static size_t suspects_way(const struct client_record *set, uint32_t network)
{
	size_t oldest = 0;

	for (size_t i = 0; i < SUSPECTS_WAYS; i++) {
		if (set[i].network == network)
			return i;
		if (set[i].seen_at + set[i].is_failing <
		    set[oldest].seen_at + set[oldest].is_failing)
			oldest = i;
	}
	return oldest;
}

enum standing suspects_standing(const struct suspects *suspects, uint32_t network, bool is_stray,
				uint32_t second)
{
	const struct client_record *set = suspects->sets[network / 2 % SUSPECTS_SETS];
	const struct client_record *client = &set[suspects_way(set, network)];
	bool others_are_served =
		second < suspects->served_until && network != suspects->served_network;

	if (client->network != network)
		return is_stray ? STANDING_IGNORED : STANDING_ORDINARY;
	if (!client->is_failing)
		return STANDING_ORDINARY;
	if (client->was_served)
		return others_are_served && suspects->last_was_served ? STANDING_SUSPECT
								      : STANDING_ORDINARY;
	return others_are_served || client->n_alone == SERVED_RUN || is_stray ? STANDING_IGNORED
									      : STANDING_ORDINARY;
}

void suspects_add(struct suspects *suspects, uint32_t network, bool failed, uint32_t second)
{
	struct client_record *set = suspects->sets[network / 2 % SUSPECTS_SETS];
	struct client_record *client = &set[suspects_way(set, network)];

	if (client->network != network)
		*client = (struct client_record){ .network = network };
	client->seen_at = second;
	if (!client->is_failing)
		suspects->last_was_served = !failed;
	if (!client->is_failing && !failed) {
		suspects->served_network = network;
		suspects->served_until = second + EVIDENCE_S;
	}
	if (!failed || (client->n_alone < SERVED_RUN && suspects->last_was_served))
		client->n_alone = failed ? client->n_alone + 1 : 0;
	if (failed) {
		client->is_failing = true;
		client->n_in_run = 0;
	} else if (++client->n_in_run >=
		   (client->is_failing && !client->was_served ? NEVER_SERVED_RUN : SERVED_RUN)) {
		client->is_failing = false;
		client->was_served = true;
	}
}
