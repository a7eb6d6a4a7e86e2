/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_build: the interface between the steps that build a zone; also for gtm/dnssec/.
 *
 * Records are sorted by name (canonically) and type, with RRSIGs after the RRset that they cover.
 * zone_nodes.c then builds the nodes, the hash table and the links between nodes. Signing happens
 * between sorting and building, when each RRset's records are adjacent.
 */
#pragma once

#include "core/base/buf.h"
#include "gtm/zone/zone_order.h"
#include "gtm/zone/zone_priv.h"

enum { ZONE_STEERED = 0 }; /* a pseudo-type whose data is a struct zone_steered */

struct zone_item {
	uint64_t first; /* the key's first bytes, which decide most comparisons */
	const uint8_t *key, *rdata;
	uint32_t ttl_s;
	struct zone_pos pos;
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

/* Counts the leading sorted items that have the same name. */
size_t zone_items_of_name(const struct zone_item *items, size_t n);
/* Sorts and returns the items, which are valid until the next addition. */
const struct zone_item *zone_builder_sort(struct zone_builder *builder, size_t *ret_n);
/* Returns the items without sorting them. */
const struct zone_item *zone_builder_items(const struct zone_builder *builder);
struct span zone_builder_apex(const struct zone_builder *builder);

/* zone_builder_finish() reports warnings to `warn`, with the same `arg` as errors. */
void zone_builder_warn_by(struct zone_builder *builder, zone_error_fn warn);

/* True for the types that only a signer generates. */
bool zone_type_is_generated(uint16_t type);
/* Adds another zone's records, without steering. The filter is optional. Errors: -ENOMEM. */
typedef bool (*zone_skip_fn)(uint16_t type, struct span rdata, void *arg);
int zone_builder_add_zone(struct zone_builder *builder, const struct zone *zone, zone_skip_fn skip,
			  void *arg);
/* The same for one node. The filter's `arg` is NULL. */
int zone_builder_add_node(struct zone_builder *builder, const struct zone *zone,
			  const struct zone_node *node, zone_skip_fn skip);
void zone_builder_remove_type(struct zone_builder *builder, uint16_t type);
/* Removes the records that steering answers in place of: addresses, CNAME, ALIAS and HTTPS. */
void zone_builder_remove_shadowed(struct zone_builder *builder);
/* Makes a version that borrows the zone's block, without its overlay. Errors: -ENOMEM. */
int zone_share_block(const struct zone *zone, struct zone **ret_version);

struct zone_errors {
	zone_error_fn fn;
	void *arg;
	size_t n;
};
void zone_error(struct zone_errors *errors, const struct zone_item *item, const char *reason);

/* Builds zone->nodes from sorted items. Reports invalid data to `errors`. Errors: -ENOMEM. */
int zone_build_nodes(struct zone *zone, const struct zone_item *items, size_t n_items,
		     struct zone_errors *errors);
/* Builds zone->slots and the links between nodes. Errors: -ENOMEM. */
int zone_build_table(struct zone *zone);
/* Builds zone->chain if the zone is signed. Errors: -ENOMEM. */
int zone_build_chain(struct zone *zone);
bool zone_node_is_in_chain(const struct zone_node *node, uint16_t chain_type);
struct span zone_node_key(const struct zone_node *node, uint8_t key[ZONE_KEY_MAX]);
/* For a zone with an overlay. Returns the last node of the chain at or before the sort key,
 * wrapping around. Before a node leaves the chain, its predecessor must be put into the overlay. */
const struct zone_node *zone_chain_floor(const struct zone *zone, struct span key);
/* Replaces zone->aliases with those among the sorted items. Errors: -ENOMEM. */
int zone_build_aliases(struct zone *zone, const struct zone_item *items, size_t n_items);

/* ---- shared by zone_nodes.c and semantic_checks.c ---- */

enum { SOA_TAIL = 20, MAX_RECORDS = 4096 };

struct node_pass {
	struct zone *zone;
	struct zone_errors *errors;
	struct buf out;             /* becomes zone->nodes */
	struct span last, occluder; /* sort keys: the previous name; the last cut or DNAME */
	bool has_occluder;
	struct span rdata[MAX_RECORDS]; /* of the current RRset; last, because it is not zeroed */
};

/* Appends one node to pass->out, and the negative SOA after the apex. `flags` may have
 * ZONE_OCCLUDED and ZONE_WILDCARD. Errors: -ENOMEM, -EINVAL (reported). */
int zone_build_lone_node(struct node_pass *pass, struct span key, uint8_t flags,
			 const struct zone_item *run, size_t n);

/* `run` has the sorted items of one name. The checks report to pass->errors. */
const struct zone_item *find_item_of_type(const struct zone_item *run, size_t n, uint16_t type);
void check_name_records(struct node_pass *pass, const struct zone_item *run, size_t n);
void check_apex(struct node_pass *pass, const struct zone_item *run, size_t n);
