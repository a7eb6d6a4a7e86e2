/* SPDX-License-Identifier: Apache-2.0
 *
 * suspects: sets apart the client networks that keep failing while others are served, because their
 * requests are not comparable with anyone else's. Earlier requests decide that, so the other
 * networks' requests remain a fair sample. Pure; one thread at a time.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { SUSPECTS_SETS = 64, SUSPECTS_WAYS = 4 };

enum standing {
	STANDING_ORDINARY,
	STANDING_SUSPECT, /* it was served before, so it may do better elsewhere */
	STANDING_IGNORED, /* it never was, like a scanner */
};

/* The latest client networks of one service. Starts zeroed. */
struct suspects {
	struct client_record {
		uint32_t network, seen_at;
		uint8_t n_in_run; /* successes */
		uint8_t n_alone;  /* failures in a row, while other networks were served */
		bool is_failing, was_served;
	} sets[SUSPECTS_SETS][SUSPECTS_WAYS];
	uint32_t served_network, served_until; /* the last one served, and a second */
	bool last_was_served; /* the last request of a network that was not failing */
};

/* A request `is_stray` if it has failed, and none like it has worked, although others have. */
enum standing suspects_standing(const struct suspects *suspects, uint32_t network, bool is_stray,
				uint32_t second);
void suspects_add(struct suspects *suspects, uint32_t network, bool failed, uint32_t second);
