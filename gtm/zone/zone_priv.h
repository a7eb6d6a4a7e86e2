/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_priv: how a zone lies in memory. For zone.c and those who build it alone.
 */
#pragma once

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "gtm/zone/nsec3.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

enum { ZONE_UNIT = 4 }; /* bytes; nodes are counted in them, from the start of `nodes` */

struct zone_slot {
	uint32_t tag; /* the upper half of the hash */
	uint32_t at;  /* of the node; 0: free */
};

struct zone_chain {      /* zone_nsec_index.c */
	uint16_t type;   /* DNS_TYPE_NSEC or DNS_TYPE_NSEC3; 0: none */
	uint64_t *first; /* owned; of each node's key */
	uint32_t *at;    /* owned; the nodes */
	size_t n;
	struct nsec3_params params;
};

struct zone {
	uint32_t kind;
	_Atomic uint32_t n_sets; /* that have it; 0: it is still its maker's */
	struct zone_slot *slots; /* owned; mask + 1 of them, a power of two, at most half full */
	size_t mask;
	uint8_t *nodes; /* owned; in canonical order, the first at ZONE_UNIT, then the denial */
	size_t len, denial_at;
	size_t n_nodes;
	struct zone_chain chain;
	struct zone *plain;        /* owned; NULL: itself */
	struct snapshot *attached; /* a reference; NULL: none */
	uint32_t serial;
	uint32_t index; /* in each set that it is in */
	uint8_t apex_len;
	uint8_t apex[ZONE_MAX_NAME];
};

#define ZONE_KIND OBJ_KIND('z', 'o', 'n', 'e')

/* The labels in front of the zone's name are what nodes are found by, keyed with this process's
 * secret: a stranger who may add names to a zone cannot choose which collide. */
static inline uint64_t zone_hash(struct span labels)
{
	return hash_keyed(labels);
}

static inline uint32_t zone_node_offset(const struct zone *zone, const struct zone_node *node)
{
	return (uint32_t)((size_t)((const uint8_t *)node - zone->nodes) / ZONE_UNIT);
}

/* Memory for what queries jump about in, in pages of 2 MiB where it fills most of one: a small page
 * that the processor has forgotten takes some 30 ns to find, half of what we do for an answer. Not
 * cleared; free(). NULL: none. */
void *zone_room(size_t len);

const struct zone_node *zone_find(const struct zone *zone, struct span labels, uint64_t hash);
