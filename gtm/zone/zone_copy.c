/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_copy: the records of a zone that is there, for one that is built of them.
 */
#include "gtm/zone/rrset_wire_read.h"
#include "gtm/zone/zone_build.h"

struct repeat {
	struct zone_builder *builder;
	const struct zone *zone;
	zone_leave_out_fn leave_out;
	void *arg;
	uint8_t packet[IMAGE_READ_ROOM], rdata[UINT16_MAX];
};

bool zone_type_is_made(uint16_t type)
{
	return type == DNS_TYPE_RRSIG || type == DNS_TYPE_NSEC || type == DNS_TYPE_NSEC3 ||
	       type == DNS_TYPE_NSEC3PARAM;
}

static int add_set(struct repeat *repeat, struct span name, const struct rr_image *set)
{
	struct zone_record record = { .name = name, .type = set->type, .ttl_s = image_ttl_s(set) };
	struct image_reader reader;
	size_t len;
	int r = 0;

	image_read_begin(&reader, zone_name(repeat->zone), set, repeat->packet);
	while (r == 0 && image_read_next(&reader, repeat->rdata, &len)) {
		record.rdata = span_of(repeat->rdata, len);
		if (!repeat->leave_out ||
		    !repeat->leave_out(record.type, record.rdata, repeat->arg))
			r = zone_builder_add(repeat->builder, &record);
	}
	return err_pass(r);
}

static int add_node(struct repeat *repeat, const struct zone_node *node)
{
	const struct rr_image *set = zone_node_images(node);
	uint8_t name[ZONE_MAX_NAME];
	struct span owner = zone_node_name(repeat->zone, node, name);
	int r = 0;

	for (unsigned i = 0; r == 0 && i < node->n_sets; i++, set = image_next(set))
		r = add_set(repeat, owner, set);
	return err_pass(r);
}

int zone_builder_add_zone(struct zone_builder *builder, const struct zone *zone,
			  zone_leave_out_fn leave_out, void *arg)
{
	struct repeat *repeat = calloc(1, sizeof(*repeat));
	int r = 0;

	if (!repeat)
		return err_new(-ENOMEM);
	repeat->builder = builder;
	repeat->zone = zone;
	repeat->leave_out = leave_out;
	repeat->arg = arg;
	for (const struct zone_node *node = zone_first(zone); r == 0 && node;
	     node = zone_next(zone, node))
		r = add_node(repeat, node);
	free(repeat);
	return err_pass(r);
}
