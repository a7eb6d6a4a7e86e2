/* SPDX-License-Identifier: Apache-2.0
 *
 * rrset_wire: an RRset in wire format, built when its zone is loaded and copied into each answer.
 * Each record's owner is a pointer to the question. Names in RDATA are compressed, where RFC 3597 4
 * allows, against each other and the apex, which ends every question for the zone. A list of
 * pointers to relocate follows the records; addresses have none. An RRset's signatures are a
 * separate RRset of type RRSIG, directly after it (zone.h).
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/buf.h"

enum {
	IMAGE_QUESTION_AT = 12,     /* offset of the question's name in a packet */
	IMAGE_MAX_POINTER = 0x3fff, /* RFC 1035 4.1.4 */
	IMAGE_RECORD_HEAD = 12,     /* owner, type, class, TTL, length */
};

struct rr_image {
	uint16_t type;
	uint16_t n_records;
	uint16_t len;     /* of the records */
	uint16_t n_names; /* struct rrset_name entries after the records */
	uint8_t bytes[];
};

/* A name in RDATA that is compressed, or needs addresses in the additional section. */
struct image_name {
	uint16_t at;            /* offset in `bytes` */
	uint16_t pointer_at;    /* offset of its compression pointer; 0: uncompressed */
	uint32_t from_zone : 1; /* the pointer is relative to the apex, not to `bytes` */
	uint32_t node : 31;     /* the node with its addresses (zone_node_at()); 0: none */
};

static inline size_t image_align(size_t len)
{
	return (len + 3) & ~(size_t)3;
}

static inline const struct image_name *image_names(const struct rr_image *image)
{
	return (const struct image_name *)(const void *)(image->bytes + image_align(image->len));
}

static inline const struct rr_image *image_next(const struct rr_image *image)
{
	return (const struct rr_image *)(const void *)(image_names(image) + image->n_names);
}

/* Returns the record's RDATA. The next record follows it. */
static inline struct span image_record_data(const uint8_t *record)
{
	return span_of(record + IMAGE_RECORD_HEAD, (size_t)record[10] << 8 | record[11]);
}

/* The destination of a copy, as offsets in the packet. */
struct image_place {
	uint8_t *packet;
	size_t at;
	size_t owner_at;
	size_t zone_at; /* the apex name */
};
/* Copies `len` bytes. If the RRset has names, no offset may exceed WIRE_MAX_POINTER / 2. */
void image_put(const struct rr_image *image, const struct image_place *place);

uint32_t image_ttl_s(const struct rr_image *image);

/* Builds one A or AAAA record, which the caller must free(). Returns NULL if memory runs out. */
struct rr_image *image_address(const struct addr *addr, uint32_t ttl_s);

struct image_source {
	uint16_t type;
	uint32_t ttl_s;
	struct span zone;         /* the apex name */
	const struct span *rdata; /* uncompressed, without duplicates */
	size_t n_records;
};
/* Appends the RRset to `out`, whose length is and stays a multiple of 4. Errors: -ENOMEM, -EMSGSIZE
 * (too large for any packet), -EINVAL (invalid name in RDATA). */
int image_make(const struct image_source *source, struct buf *out);
/* True if the type's targets get additional addresses (RFC 1034 4.3.2, 2782, 9460 4.1). */
bool image_wants_addresses(uint16_t type);

/* ---- reading records with decompressed names, for transfers and signing ---- */

enum { IMAGE_READ_ROOM = 65535 + 512 };

struct image_reader {
	const struct rr_image *set;
	uint8_t *packet;  /* borrowed; holds the RRset as in an answer */
	size_t start, at; /* the RRset's offset, and the position within it */
	size_t next_name;
};

/* `packet` must hold WIRE_QUESTION_AT bytes, `zone` and the RRset: RRSET_READ_BYTES at most. */
void image_read_begin(struct image_reader *reader, struct span zone, const struct rr_image *set,
		      uint8_t *packet);
/* Copies the next RDATA to `rdata` (65535 bytes). Returns false at the end. */
bool image_read_next(struct image_reader *reader, uint8_t *rdata, size_t *ret_len);
