/* SPDX-License-Identifier: Apache-2.0
 *
 * summary_codec: encodes and decodes one page of a reporter's region summary. Pages arrive in any
 * order, so each is self-contained. The same edges give the same bytes, whichever member reports
 * them. One thread at a time.
 */
#pragma once

#include "cluster/codec/fact_codec.h"

enum {
	SUMMARY_MAX_ROWS = 128,
	SUMMARY_MAX_NODE_BYTES = 256,
	SUMMARY_NO_SERVICE = 255,
};

/* Fingerprints of a keyring's secrets, to check whether another member has the same ones. */
struct summary_secrets {
	uint8_t fingerprints[KEYRING_MAX_SECRETS][4];
	size_t n;
};

struct summary_row {
	struct member_id id;
	char name[VIEW_NAME_MAX];
	enum member_state state;
	uint64_t incarnation; /* while it is live: 0, or one above a forgotten entry */
	bool is_forgotten;
	bool draining;
	enum staleness staleness;
	struct addr gossip_addr;
	struct span node;            /* its encoded node fact */
	struct span config, rollout; /* its records; empty: none */
	const uint8_t
		*health; /* per service of the page: enum health_state or SUMMARY_NO_SERVICE */
	uint32_t *capacities_rps; /* per service; NULL: none has a capacity */
	struct summary_secrets secrets;
};

/* Edges with the same values for the services of a slice. */
struct summary_group {
	struct member_id *ids;
	size_t n_ids;
	const uint8_t *health;    /* as in a row */
	uint32_t *capacities_rps; /* as in a row */
};

/* Some of the region's services, at all of its edges (cluster/groups/region_summary_shards.c). */
struct summary_slice {
	const char **services; /* in ascending order */
	size_t n_services;
	struct summary_group *groups;
	size_t n_groups;
};

struct summary_fact {
	const char **services; /* ascending; at most FACT_MAX_SERVICES */
	size_t n_services;
	struct summary_row *rows;
	size_t n_rows;
	/* The key of the next page with rows, in a ring, so that a missing page shows. 0: unset. */
	uint32_t next_key;
	/* If set, the rows' services are in the slices of all pages. `services` then is ignored. */
	const struct summary_slice *slice;
};

/* Returns the length, or 0 if over `max` or out of memory. Uses the decoder as scratch space. */
size_t summary_pack(struct pb_decoder *decoder, const struct summary_fact *page, uint8_t *at,
		    size_t max);
/* The result lives in `arena`. Returns false if the bytes are invalid or the arena is full. */
bool summary_unpack(struct pb_decoder *decoder, struct span bytes, struct arena *arena,
		    struct summary_fact *ret_page);
