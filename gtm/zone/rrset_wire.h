/* SPDX-License-Identifier: Apache-2.0
 *
 * rrset_wire: a resource record set as it goes on the wire, made once when its zone is loaded and
 * copied into each answer. The owner of its records is a pointer to the question; names inside
 * their data are compressed as far as RFC 3597 4 allows, against the zone's name, which ends every
 * question that the zone answers, and against each other. What a copy has to mend is listed behind
 * the records: nothing for an address.
 *
 * The signatures of a set are an image of type RRSIG that lies directly behind it (zone.h).
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/buf.h"

enum {
	IMAGE_QUESTION_AT = 12,     /* where a question's name stands in a packet */
	IMAGE_MAX_POINTER = 0x3fff, /* RFC 1035 4.1.4 */
	IMAGE_RECORD_HEAD = 12,     /* owner, type, class, TTL, length */
};

struct rr_image {
	uint16_t type;
	uint16_t n_records;
	uint16_t len;     /* of the records */
	uint16_t n_names; /* of the image_name behind them */
	uint8_t bytes[];
};

/* A name inside the data that is compressed, or whose addresses go with it. */
struct image_name {
	uint16_t at;            /* from `bytes` */
	uint16_t pointer_at;    /* its compression pointer, from `bytes`; 0: written out */
	uint32_t from_zone : 1; /* the pointer counts from the zone's name, else from `bytes` */
	uint32_t node : 31;     /* who has its addresses (zone_node_at()); 0: nobody here */
};

static inline size_t image_align(size_t len)
{
	return (len + 3) & ~(size_t)3;
}

static inline const struct image_name *image_names(const struct rr_image *image)
{
	return (const struct image_name *)(const void *)(image->bytes + image_align(image->len));
}

/* What lies behind it in a node. */
static inline const struct rr_image *image_next(const struct rr_image *image)
{
	return (const struct rr_image *)(const void *)(image_names(image) + image->n_names);
}

/* The data of the record that begins there; the next one begins behind it. */
static inline struct span image_record_data(const uint8_t *record)
{
	return span_of(record + IMAGE_RECORD_HEAD, (size_t)record[10] << 8 | record[11]);
}

/* Where a copy goes, and what stands already in that packet. */
struct image_place {
	uint8_t *packet;
	size_t at;
	size_t owner_at; /* the records' owner */
	size_t zone_at;  /* the zone's name */
};
/* Copies `len` bytes. Every place is at most IMAGE_MAX_POINTER / 2 where the image has names. */
void image_put(const struct rr_image *image, const struct image_place *place);

uint32_t image_ttl_s(const struct rr_image *image);

/* One A or AAAA record for an address (an IPv4 gives A). Owned by the caller: free(). NULL without
 * memory. */
struct rr_image *image_address(const struct addr *addr, uint32_t ttl_s);

/* ---- making them, for zone_build ------------------------------------------------------------ */

struct image_source {
	uint16_t type;
	uint32_t ttl_s;
	struct span zone;         /* its name */
	const struct span *rdata; /* names written out; of each record once */
	size_t n_records;
};
/* Appends an image to `out`, whose length is a multiple of 4 and stays it. Errors: -ENOMEM,
 * -EMSGSIZE (no packet can hold the set), -EINVAL (a name in the data is none). */
int image_make(const struct image_source *source, struct buf *out);
/* Do the addresses of this type's names belong into the additional section? (RFC 1034 4.3.2, 2782,
 * 9460 4.1) */
bool image_wants_addresses(uint16_t type);
