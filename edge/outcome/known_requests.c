/* SPDX-License-Identifier: Apache-2.0
 *
 * known_requests: the low half of a hash selects the slot, which holds the high half.
 */
#include "edge/outcome/known_requests.h"

#include "cluster/model/rules.h"
#include "cluster/model/thresholds.h"
#include "core/base/obj.h"

static uint32_t request_tag(uint64_t hash)
{
	return (uint32_t)(hash >> 32) | 1;
}

static bool was_answered(const struct known_requests *known, uint64_t hash)
{
	return known->answered[hash % KNOWN_REQUEST_SLOTS] == request_tag(hash);
}

void known_requests_add_answer(struct known_requests *known, struct request_marks request)
{
	for (size_t i = 0; i < ARRAY_LEN(request.hashes); i++) {
		uint64_t hash = request.hashes[i];

		if (!was_answered(known, hash))
			known->answered[hash % KNOWN_REQUEST_SLOTS] = request_tag(hash);
	}
}

void known_requests_add_header(struct known_requests *known, uint64_t name, uint64_t value)
{
	uint64_t hash = was_answered(known, value) ? name : value;

	known_requests_add_answer(known, (struct request_marks){ { hash, hash } });
}

bool known_requests_is_new_value(const struct known_requests *known, uint64_t name, uint64_t value)
{
	return was_answered(known, name) && !was_answered(known, value);
}

void known_requests_add_harm(struct known_requests *known, struct request_marks request,
			     uint32_t second)
{
	for (size_t i = 0; i < ARRAY_LEN(request.hashes); i++) {
		uint64_t hash = request.hashes[i];

		if (!was_answered(known, hash))
			known->fatal[hash % KNOWN_REQUEST_SLOTS] =
				(uint64_t)request_tag(hash) << 32 | (second + QUARANTINE_S);
	}
}

bool known_requests_is_fatal(const struct known_requests *known, struct request_marks request,
			     uint32_t second)
{
	for (size_t i = 0; RULE(quarantine) && i < ARRAY_LEN(request.hashes); i++) {
		uint64_t hash = request.hashes[i], slot = known->fatal[hash % KNOWN_REQUEST_SLOTS];

		if (slot >> 32 == request_tag(hash) && second < (uint32_t)slot &&
		    !was_answered(known, hash))
			return true;
	}
	return false;
}
