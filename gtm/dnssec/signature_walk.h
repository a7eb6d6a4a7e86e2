/* SPDX-License-Identifier: Apache-2.0
 *
 * signature_walk: iterates over a zone's signatures.
 */
#pragma once

#include "gtm/zone/zone.h"

struct signature_walk {
	const struct zone *zone;
	/* The current RRSIG's RDATA, the RRset that it covers, and their node. */
	const uint8_t *rrsig;
	const struct rr_image *set;
	const struct zone_node *node;
	/* Private: */
	const struct rr_image *image;
	unsigned n_left; /* RRsets in the node */
	size_t at;       /* offset of the next record */
};

struct signature_walk signature_walk(const struct zone *zone);
/* Advances to the first or next RRSIG. The negative SOA's come last. Returns false at the end. */
bool signature_walk_next(struct signature_walk *walk);
