/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_table: the table by which nodes are found; then, as they can be found, which have a wildcard
 * below them, and where the addresses are that go with the names in a record set.
 */
#include "gtm/zone/zone_build.h"

enum { MIN_SLOTS = 4, SCRATCH_HEAD = IMAGE_QUESTION_AT };

static size_t offset_of(const struct zone *zone, const void *part)
{
	return (size_t)((const uint8_t *)part - zone->nodes);
}

static void put(struct zone *zone, const struct zone_node *node)
{
	uint64_t hash = zone_hash(span_of(node->name, node->name_len));
	size_t at = hash & zone->mask;

	if (node->flags & ZONE_HASH)
		return;
	while (zone->slots[at].at)
		at = (at + 1) & zone->mask;
	zone->slots[at] = (struct zone_slot){ .tag = (uint32_t)(hash >> 32),
					      .at = zone_node_offset(zone, node) };
}

static void mark_wildcard(struct zone *zone, const struct zone_node *node)
{
	struct span labels = span_of(node->name, node->name_len);

	if (!span_starts(labels, SPAN_LIT("\1*")))
		return;
	labels = wire_parent(labels);
	size_t parent_at = offset_of(zone, zone_find(zone, labels, zone_hash(labels)));
	((struct zone_node *)(void *)(zone->nodes + parent_at))->flags |= ZONE_WILDCARD;
}

static bool has_address(const struct zone_node *node)
{
	return zone_node_set(node, DNS_TYPE_A) || zone_node_set(node, DNS_TYPE_AAAA);
}

/* The RRset is placed after the apex, as in an answer, so that its names can be read. */
static void link_image(struct zone *zone, const struct rr_image *image, struct buf *scratch)
{
	struct image_name *names = (void *)(zone->nodes + offset_of(zone, image_names(image)));
	size_t start = SCRATCH_HEAD + (size_t)zone->apex_len;
	uint8_t *packet = scratch->at, wire[ZONE_MAX_NAME];

	image_put(image, &(struct image_place){ packet, start, SCRATCH_HEAD, SCRATCH_HEAD });
	for (size_t i = 0; i < image->n_names; i++) {
		size_t len = wire_read_name(span_of(packet, start + image->len),
					    start + names[i].at, wire);
		struct span name = span_of(wire, len);
		if (!len || !wire_is_below(name, zone_name(zone)))
			continue;
		const struct zone_node *node = zone_exact(zone, name);
		if (node && has_address(node))
			names[i].node = (uint32_t)(offset_of(zone, node) / ZONE_UNIT) & INT32_MAX;
	}
}

static void link_node(struct zone *zone, const struct zone_node *node, struct buf *scratch)
{
	const struct rr_image *image = zone_node_images(node);

	for (unsigned i = 0; i < node->n_sets; i++, image = image_next(image)) {
		if (image_wants_addresses(image->type))
			link_image(zone, image, scratch);
	}
}

static int link_all(struct zone *zone)
{
	struct buf scratch;

	buf_init(&scratch, SCRATCH_HEAD + ZONE_MAX_NAME + UINT16_MAX);
	if (!buf_room(&scratch, SCRATCH_HEAD + ZONE_MAX_NAME + UINT16_MAX))
		return err_new(-ENOMEM);
	memcpy(scratch.at + SCRATCH_HEAD, zone->apex, zone->apex_len);
	for (const struct zone_node *node = zone_first(zone); node; node = zone_next(zone, node)) {
		mark_wildcard(zone, node);
		link_node(zone, node, &scratch);
	}
	buf_fini(&scratch);
	return 0;
}

int zone_table_make(struct zone *zone)
{
	size_t n_slots = MIN_SLOTS;

	while (n_slots < zone->n_nodes * 2)
		n_slots *= 2;
	zone->slots = zone_room(n_slots * sizeof(*zone->slots));
	if (!zone->slots)
		return err_new(-ENOMEM);
	memset(zone->slots, 0, n_slots * sizeof(*zone->slots));
	zone->mask = n_slots - 1;
	for (const struct zone_node *node = zone_first(zone); node; node = zone_next(zone, node))
		put(zone, node);
	return err_pass(link_all(zone));
}
