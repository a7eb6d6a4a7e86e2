/* SPDX-License-Identifier: Apache-2.0
 *
 * table: what a steer table is made of. For steer/ alone: table.c builds it, steer.c chooses from
 * it, explain.c tells of it.
 *
 * A *site* is one region for one steered name. Its edges stand in one list a family (A, AAAA), and
 * a small table of buckets says, for each hash of a client prefix, which edges come first: weighted
 * rendezvous, worked out when the table is built, so that an edge that leaves moves its own clients
 * alone.
 */
#pragma once

#include "gtm/steer/steer.h"

enum { STEER_BUCKETS = 512, STEER_MAX_EDGES = 4096, STEER_N_FAMILIES = 2 };
enum steer_family { STEER_A, STEER_AAAA };

struct steer_edge {
	const char *name; /* of the member, or the address's text for a static one */
	struct addr addr;
	uint32_t weight; /* its capacity; 1 where none is said */
	uint64_t id_hash;
	struct rr_image *image;            /* owned */
	const struct rr_image *signatures; /* of it alone; the keeper's */
};

struct steer_site_family {
	struct steer_edge *edges; /* owned */
	size_t n_edges;
	uint16_t *buckets; /* owned: STEER_BUCKETS rows of n_picks edge indexes */
	size_t n_picks;
	const struct rr_image **signatures; /* owned; one a bucket, where n_picks > 1 */
};

struct steer_signed {
	struct rr_image *image;            /* owned */
	const struct rr_image *signatures; /* the keeper's */
};

struct steer_hints {
	struct steer_signed *records; /* owned */
	size_t n;
	uint16_t *buckets; /* owned: which of them each has; NULL: there are none */
};

struct steer_site {
	struct steer_site_family families[STEER_N_FAMILIES];
	struct steer_hints hints; /* HTTPS records, where the name has them */
	uint16_t n_refused;       /* addresses claimed that the configuration does not allow */
	bool has_lost_ipv4;       /* it has IPv4 addresses, and all are out of service */
};

struct steer_row {                /* one steered name */
	struct steer_site *sites; /* owned; one a region, and behind them all in one (STEER_ALL) */
	uint8_t *orders;          /* owned; of regions, one a bucket (STEER_WEIGHTED) */
	const struct standing *standings; /* the course's; one a region */
	uint32_t ttl_s;
	struct rr_image *fallback[STEER_N_FAMILIES][STEER_MAX_ANSWERS]; /* owned */
	size_t n_fallback[STEER_N_FAMILIES];
	const struct rr_image *fallback_signatures[STEER_N_FAMILIES];
	struct steer_signed fallback_hints; /* of these; also when no region has an address */
	const struct zone_node *deniers[STEER_N_FAMILIES]; /* the keeper's; NULL: the zone's own */
	bool may_have[STEER_N_FAMILIES]; /* by the configuration, whatever is up */
	region_set known;                /* those of its regions that have the service */
	bool is_spilled;                 /* some region admits only a part of those who come */
	bool fail_open;                  /* no region was up: all count as up */
};

struct steer_table {
	struct snapshot snapshot;
	uint32_t kind;
	const struct steer_conf *conf;
	struct course *course;   /* a reference */
	struct snapshot *keeper; /* a reference: whose signatures are used; NULL: nobody's */
	uint8_t everywhere;      /* the site behind those of the regions */
	struct steer_row *rows;  /* owned; conf->n_names */
};

#define STEER_TABLE_KIND OBJ_KIND('s', 't', 'e', 'r')

static inline size_t steer_site_n_edges(const struct steer_site *site)
{
	return site->families[STEER_A].n_edges + site->families[STEER_AAAA].n_edges;
}

/* Does the configuration give the region an address of that family, or allow its edges one? */
bool steer_region_may_have(const struct steer_region_conf *region, enum steer_family family);

/* The HTTPS records of a row whose sites are filled. Errors: -ENOMEM. */
int steer_hints_make(const struct steer_table *table, size_t name);
void steer_hints_free(struct steer_hints *hints);

/* Of a client's /24 or /56, the same on every GTM. */
uint64_t steer_hash(const struct client_net *client);
static inline unsigned steer_bucket(const struct client_net *client)
{
	return (unsigned)(steer_hash(client) % STEER_BUCKETS);
}
/* What it has drawn at a region, under 1,000: it is admitted where that is under the share. */
unsigned steer_lot(uint64_t client_hash, const struct steer_region_conf *region);

/* How a client came to its region. */
struct steer_route {
	int region;         /* -1: none. It may have no address of the family: NODATA */
	uint8_t scope_bits; /* inside which all come there, in the family's own counting */
	enum steer_by { STEER_BY_OVERRIDE, STEER_BY_PIN, STEER_BY_TRIAL, STEER_BY_POLICY } by;
	struct span order; /* the regions that were tried for that */
};
struct steer_route steer_route(const struct steer_table *table, size_t name,
			       enum steer_family family, const struct client_net *client);
/* Has any region an address of that family? */
bool steer_has_family(const struct steer_table *table, const struct steer_row *row,
		      enum steer_family family);

/* Appends a step to `explain` for each of the name's addresses that fails its probe. */
void steer_explain_unreachable(json_t *steps, const struct steer_table *table, size_t name);
