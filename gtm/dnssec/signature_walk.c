/* SPDX-License-Identifier: Apache-2.0
 *
 * signature_walk: see the header.
 */
#include "gtm/dnssec/signature_walk.h"

static void enter(struct signature_walk *walk, const struct zone_node *node)
{
	walk->node = node;
	walk->n_left = node->n_sets;
	walk->image = walk->set = zone_node_images(node);
	walk->at = 0;
}

struct signature_walk signature_walk(const struct zone *zone)
{
	struct signature_walk walk = { .zone = zone };

	enter(&walk, zone_first(zone));
	return walk;
}

static bool next_node(struct signature_walk *walk)
{
	if (walk->node == zone_denial(walk->zone))
		return false;
	const struct zone_node *next = zone_next(walk->zone, walk->node);
	enter(walk, next ? next : zone_denial(walk->zone));
	return true;
}

bool signature_walk_next(struct signature_walk *walk)
{
	for (;;) {
		if (walk->n_left == 0) {
			if (!next_node(walk))
				return false;
			continue;
		}
		if (walk->image->type == DNS_TYPE_RRSIG && walk->at < walk->image->len) {
			struct span data = image_record_data(walk->image->bytes + walk->at);
			walk->rrsig = data.at;
			walk->at += IMAGE_RECORD_HEAD + data.len;
			return true;
		}
		if (walk->image->type != DNS_TYPE_RRSIG)
			walk->set = walk->image;
		walk->image = image_next(walk->image);
		walk->n_left--;
		walk->at = 0;
	}
}
