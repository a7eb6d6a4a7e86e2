/* SPDX-License-Identifier: Apache-2.0
 *
 * secondary_answers: the one answer that secondaries give every client for a steered name or an
 * ALIAS, derived from a steering table and the host names' addresses. Pure; one thread at a time.
 */
#pragma once

#include "core/base/arena.h"
#include "gtm/steer/steer.h"

enum { SECONDARY_MAX_ADDRS = TARGET_MAX_ADDRS };

/* One family. Everything is borrowed from the source. */
struct secondary_answer {
	struct span ips[SECONDARY_MAX_ADDRS];
	size_t n;
	/* Why there are no addresses, if `n` is 0. */
	enum secondary_lack {
		SECONDARY_NONE_EXIST,
		SECONDARY_UNKNOWN, /* the last known addresses are the best answer */
		SECONDARY_PENDING, /* likewise, and it is known within seconds */
	} lack;
};

struct secondary_source {
	const struct steer_table *table;
	const struct target_set *targets;
	bool awaits_edges; /* this GTM is still joining its cluster */
	struct arena *arena;
	struct secondary_answer **memo; /* initially NULL; by name and family */
};

/* `name` is the index of a steered name. Errors: -ENOMEM. */
int secondary_answer_of_name(struct secondary_source *source, size_t name,
			     enum target_family family, struct secondary_answer *ret_answer);
/* `host` is in wire form, lower case. Errors: -ENOMEM. */
int secondary_answer_of_host(struct secondary_source *source, struct span host,
			     enum target_family family, struct secondary_answer *ret_answer);
