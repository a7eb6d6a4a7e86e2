/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_build: what the builder of a zone hands from one step to the next; for those who build zones
 * and gtm/dnssec/ alone.
 *
 *     records in any order -> sorted: canonical order, then type, signatures behind what they sign
 *     -> nodes and images (zone_nodes.c) -> the table, and what leads from node to node
 *
 * Who signs a zone (gtm/dnssec/) does it between the first two steps: there every set stands
 * together.
 */
#pragma once

#include "core/base/buf.h"
#include "gtm/zone/zone_order.h"
#include "gtm/zone/zone_priv.h"

enum { ZONE_STEERED = 0 }; /* a type that no record has: the data is a struct zone_steered */

struct zone_item {
	uint64_t first; /* of the key: settles most comparisons */
	const uint8_t *key, *rdata;
	uint32_t ttl_s;
	struct zone_place place;
	uint16_t type;
	uint16_t key_len, rdata_len;
};

static inline struct span zone_item_key(const struct zone_item *item)
{
	return span_of(item->key, item->key_len);
}

static inline struct span zone_item_rdata(const struct zone_item *item)
{
	return span_of(item->rdata, item->rdata_len);
}

/* What was added so far, in order; borrowed until the next is added. */
const struct zone_item *zone_builder_sort(struct zone_builder *builder, size_t *ret_n);
/* As they stand. */
const struct zone_item *zone_builder_items(const struct zone_builder *builder);
struct span zone_builder_apex(const struct zone_builder *builder);

/* zone_builder_finish() reports warnings to `warn`, with the same `arg` as faults. */
void zone_builder_warn_by(struct zone_builder *builder, zone_fault_fn warn);

/* What a signer makes, whoever it was. */
bool zone_type_is_made(uint16_t type);
/* Adds the records of another zone, but for steering and for what is left out; NULL: nothing is.
 * Errors: -ENOMEM. */
typedef bool (*zone_leave_out_fn)(uint16_t type, struct span rdata, void *arg);
int zone_builder_add_zone(struct zone_builder *builder, const struct zone *zone,
			  zone_leave_out_fn leave_out, void *arg);

struct zone_faults {
	zone_fault_fn fn;
	void *arg;
	size_t n;
};
void zone_fault(struct zone_faults *faults, const struct zone_item *item, const char *why);

/* Makes zone->nodes of sorted items. Errors: -ENOMEM; what is wrong with the zone is a fault. */
int zone_nodes_make(struct zone *zone, const struct zone_item *items, size_t n_items,
		    struct zone_faults *faults);
/* Makes zone->slots, and what depends on finding other nodes. Errors: -ENOMEM. */
int zone_table_make(struct zone *zone);
/* Makes zone->chain, if it is signed. Errors: -ENOMEM. */
int zone_chain_make(struct zone *zone);
