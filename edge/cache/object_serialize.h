/* SPDX-License-Identifier: Apache-2.0
 *
 * object_serialize: serializes everything of an object except its body into the head of a disk
 * record. Records are read on the machine that wrote them, but validated like untrusted input.
 */
#pragma once

#include "core/base/buf.h"
#include "edge/cache/body.h"
#include "edge/cache/disk/disk.h"

/* Hashes a key. Ids can collide, so the reader of a record must compare the key. */
struct disk_id cache_record_id(struct span key);
/* Tells a record from other records of its key. */
uint64_t cache_record_sum(struct span head, uint64_t body_bytes);

/* Appends to `out`; check out->failed. */
void cache_record_write(const struct cache_object *object, struct buf *out);

/* Appends a record of a URL's Vary names, in the form of cache_vary_names(). */
void cache_record_write_vary(struct span key, struct span names, struct buf *out);

/* A parsed record. The spans point into the input. */
struct cache_record {
	struct span key;
	uint32_t url_len;
	struct reuse_expiry expiry;
	uint64_t fetch_seq;
	uint32_t scope;
	uint16_t status; /* 0: a Vary record, with the names in `head` */
	uint16_t n_tags;
	struct span tags;     /* uint32_t hashes, possibly unaligned */
	struct span head;     /* packed headers, not yet validated */
	struct span trailers; /* packed, not yet validated; may be empty */
};
/* Returns false if the record is malformed or has another version. */
bool cache_record_read(struct span packed, struct cache_record *ret_record);
/* Creates the record's object, and starts a zeroed writer for its body. `setup` supplies what a
 * record lacks, and `fetch_seq`. The caller owns writer->object, even on failure. Errors: -EBADMSG,
 * -ENOBUFS, -ENOMEM. */
int cache_record_object(const struct cache_record *record, struct cache_object_setup setup,
			struct cache_writer *writer);
