/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_sequence_numbers: tracks the last numbered purge applied from each sender, such as a
 * cluster member or a publishing system. A sender numbers its purges from 1, sends them in order,
 * and may repeat them. Each is applied once, and the next one reveals a gap.
 *
 * Not locked: only one thread purges.
 */
#pragma once

#include "core/base/buf.h"

enum { PURGE_SOURCES_MAX = 1024, PURGE_SOURCE_BYTES = 64 };

/* The name prefix of cluster members, whose numbers are timestamps. Members come and go, so a full
 * table forgets the member that purged longest ago. */
#define PURGE_SOURCE_MEMBER "member/"

struct purge_source {
	char name[PURGE_SOURCE_BYTES + 1];
	uint64_t number;      /* of the last purge applied */
	uint64_t member_hash; /* as in a purge_mark; 0: it is not a member */
};

struct purge_sources {
	struct purge_source *at; /* owned, `n` elements; a zeroed struct is empty */
	size_t n;
};

enum purge_order {
	PURGE_ORDER_NEXT,      /* the purge must be applied */
	PURGE_ORDER_DUPLICATE, /* it was already applied */
	PURGE_ORDER_GAP,       /* an earlier one is missing */
};

void purge_sources_fini(struct purge_sources *sources);
/* 0: unknown */
uint64_t purge_sources_number(const struct purge_sources *sources, struct span name);
/* `after` is the number of the sender's previous purge, because numbers may jump. */
enum purge_order purge_sources_check(const struct purge_sources *sources, struct span name,
				     uint64_t number, uint64_t after);
/* Records that all purges up to `number` are applied. Errors: -EINVAL for an invalid name; -ENOBUFS
 * if there are too many senders; -ENOMEM. */
int purge_sources_update(struct purge_sources *sources, struct span name, uint64_t number);
