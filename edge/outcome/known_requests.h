/* SPDX-License-Identifier: Apache-2.0
 *
 * known_requests: remembers which requests have been answered, and which may have killed an origin
 * or blocked those of two regions. One of the second sort that is not of the first must not reach
 * another region. All workers share one fixed table. Any thread.
 */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { KNOWN_REQUEST_SLOTS = 1 << 14 };

struct known_requests { /* starts zeroed */
	_Atomic uint32_t answered[KNOWN_REQUEST_SLOTS];
	_Atomic uint64_t fatal[KNOWN_REQUEST_SLOTS]; /* with the second until which it counts */
};

/* Hashes of all that identifies a request, and of its kind. A kind that has never been answered may
 * be fatal with any ID. */
struct request_marks {
	uint64_t hashes[2];
};

void known_requests_add_answer(struct known_requests *known, struct request_marks request);
/* Hashes of the name of a header of an answered request, and of that with its value. */
void known_requests_add_header(struct known_requests *known, uint64_t name, uint64_t value);
/* True if values of that header recur, unlike request IDs, and this one has never been answered. */
bool known_requests_is_new_value(const struct known_requests *known, uint64_t name, uint64_t value);
void known_requests_add_harm(struct known_requests *known, struct request_marks request,
			     uint32_t second);
bool known_requests_is_fatal(const struct known_requests *known, struct request_marks request,
			     uint32_t second);
