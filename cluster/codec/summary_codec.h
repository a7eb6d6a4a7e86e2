/* SPDX-License-Identifier: Apache-2.0
 *
 * summary_codec: one page of what a speaker says of its region, to bytes and back. A page stands by
 * itself: pages arrive in any order, and none is read wrongly for lack of another. The same
 * edges give the same bytes, whoever speaks. One thread at a time.
 */
#pragma once

#include "cluster/codec/fact_codec.h"

enum {
	ROSTER_MAX_ROWS = 128,
	ROSTER_MAX_NODE_BYTES = 256,
	ROSTER_NO_SERVICE = 255,
};

/* The secrets of a keyring, as far as is needed to tell whether another member has the same. */
struct roster_secrets {
	uint8_t marks[KEYRING_MAX_SECRETS][4];
	size_t n;
};

struct roster_row {
	struct member_id id;
	char name[VIEW_NAME_MAX];
	enum member_state state;
	bool draining;
	enum staleness staleness;
	struct addr gossip_addr;
	struct span node; /* its fact, as it is */
	const uint8_t
		*health; /* for each service of the page: enum health_state, ROSTER_NO_SERVICE */
	uint32_t *capacities_rps; /* likewise; NULL: none has one */
	struct roster_secrets secrets;
};

/* Edges with the same values for the services of a slice. */
struct roster_group {
	struct member_id *ids;
	size_t n_ids;
	const uint8_t *health;    /* as in a row */
	uint32_t *capacities_rps; /* likewise */
};

/* Some of the region's services, at all of its edges (cluster/groups/summary_shards.c). */
struct roster_slice {
	const char **services; /* in rising order */
	size_t n_services;
	struct roster_group *groups;
	size_t n_groups;
};

struct roster {
	const char **services; /* in rising order; at most CONTENT_MAX_SERVICES */
	size_t n_services;
	struct roster_row *rows;
	size_t n_rows;
	/* The fact of the next page that has rows, in a ring: so who has one page sees whether he
	 * lacks any. 0: not said. */
	uint32_t next_key;
	/* If set, the rows' services are in the slices of all pages. `services` then is empty, or
	 * holds those that fit while a member of release 0.1.0 is alive. */
	const struct roster_slice *slice;
};

/* The length; 0 also when it does not fit, or memory is short. Uses the door for scratch. */
size_t roster_pack(struct door *door, const struct roster *roster, uint8_t *at, size_t max);
/* All of it lies in `arena`. False: the bytes are not that, or the arena is full. */
bool roster_unpack(struct door *door, struct span bytes, struct arena *arena,
		   struct roster *ret_roster);
