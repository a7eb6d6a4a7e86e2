/* SPDX-License-Identifier: Apache-2.0
 *
 * view_fixture: a view of managed members. Member 0 is this one, and an ID starts with the index.
 */
#pragma once

#include "cluster/rollout/rollout_record.h"
#include "core/base/clock.h"
#include "tests/unit/cluster/fixture.h"

static inline mono_t at_ms(int64_t ms)
{
	return mono_add_ms(MONO_ZERO, 1000000 + ms);
}

static inline void fixture_advertise(struct view *view, size_t i, uint64_t digest, uint64_t bundle)
{
	const struct rollout_record record = { .log_digest = digest, .bundles = { bundle } };
	uint8_t bytes[SUMMARY_RECORD_MAX_BYTES];

	view->members[i].records[RECORD_ROLLOUT] =
		view_bytes(view, rollout_record_pack(&record, bytes));
}

/* The first `n_local` members share a region. */
static inline struct view *fixture_view(size_t n_members, size_t n_local)
{
	struct view *view = view_new(n_members);

	for (size_t i = 0; i < n_members; i++) {
		view->members[i] = (struct view_member){ .id.bytes = { (uint8_t)i, 1 },
							 .name = i ? "other" : "self",
							 .region = i < n_local ? "near" : "far" };
		fixture_advertise(view, i, 0, 0);
	}
	view->self = view->members[0].id;
	return view;
}
