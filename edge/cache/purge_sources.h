/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_sources: up to which of its purges each source was heard. A source (another member of the
 * cluster, whoever publishes pages) numbers its purges from 1 and sends them in order, as often as
 * it likes: each is applied once, and one that is missing is noticed by the next.
 *
 * Not locked: whoever purges is one thread.
 */
#pragma once

#include "core/base/buf.h"

enum { PURGE_SOURCES_MAX = 1024, PURGE_SOURCE_BYTES = 64 };

/* So begin the names of members of the cluster. Their numbers are times, and members come and go:
 * when there is no room the one that has purged longest ago is forgotten. */
#define PURGE_SOURCE_MEMBER "member/"

struct purge_source {
	char name[PURGE_SOURCE_BYTES + 1];
	uint64_t number; /* of the last one that was applied */
};

struct purge_sources {
	struct purge_source *at; /* owned, n of them; zeroed: none */
	size_t n;
};

enum purge_turn {
	PURGE_TURN_NEXT,  /* it is to be applied */
	PURGE_TURN_KNOWN, /* it was */
	PURGE_TURN_GAP,   /* one before it was not */
};

void purge_sources_fini(struct purge_sources *sources);
uint64_t purge_sources_number(const struct purge_sources *sources, struct span name); /* 0: none */
/* `after`: the source's one before it, as numbers may jump. */
enum purge_turn purge_sources_turn(const struct purge_sources *sources, struct span name,
				   uint64_t number, uint64_t after);
/* It is applied, and with it all before. Errors: -EINVAL: such a name cannot be; -ENOBUFS: there
 * are too many; -ENOMEM. */
int purge_sources_hear(struct purge_sources *sources, struct span name, uint64_t number);
