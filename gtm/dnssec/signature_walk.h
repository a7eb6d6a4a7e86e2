/* SPDX-License-Identifier: Apache-2.0
 *
 * signature_walk: each signature of a zone in turn: first all nodes', then those of the denial.
 *
 *     struct signature_walk walk = signature_walk(zone);
 *     while (signature_walk_next(&walk))
 *             …
 */
#pragma once

#include "gtm/zone/zone.h"

struct signature_walk {
	const struct zone *zone;
	/* The signature: its data, what it covers, whose that is. */
	const uint8_t *rrsig;
	const struct rr_image *set;
	const struct zone_node *node;
	/* For signature_walk.c: */
	const struct rr_image *image;
	unsigned n_left; /* images of the node */
	size_t at;       /* of the next record in the image */
};

struct signature_walk signature_walk(const struct zone *zone);
/* False: there is none. */
bool signature_walk_next(struct signature_walk *walk);
