/* SPDX-License-Identifier: Apache-2.0
 *
 * disk_format: the file format of the disk cache. Pure. A segment is a sequence of records, each
 * aligned to 16 bytes:
 *
 *     header (64) | head | { checksum (8) | at most 128 KiB of body } … | zero padding
 *
 * A complete ("sealed") segment ends with a summary: a 40-byte entry per record, and a 64-byte
 * trailer. A tombstone is a record without head and body. Integers are little-endian. Every
 * checksum is seeded with the store's salt, the segment number and the record's offset, so
 * leftover, misplaced or forged bytes never verify.
 */
#pragma once

#include "core/base/buf.h"
#include "edge/cache/disk/disk.h"

enum {
	DISK_ALIGN_BYTES = 16,
	DISK_HEADER_BYTES = 64,
	DISK_SUM_BYTES = 8,
	DISK_ENTRY_BYTES = 40,
	DISK_TRAILER_BYTES = 64,
	DISK_STORE_BYTES = 40,
	DISK_SEGMENT_RECORDS_MAX = 256 * 1024,
};
#define DISK_BODY_BYTES_MAX (UINT64_C(1) << 36) /* an offset is 32 bits, in units of 16 bytes */

/* A record's entry in the index or a summary. */
struct disk_entry {
	struct disk_id id;
	uint64_t seq;
	uint64_t body_bytes;
	uint64_t offset; /* in the segment */
	uint32_t segment;
	uint32_t head_bytes;
	bool is_tombstone;
	bool used; /* set only by the index */
};

uint64_t disk_record_bytes(uint32_t head_bytes, uint64_t body_bytes);
/* The offset of block `i` in its record, starting at the checksum; and the block's body bytes. */
uint64_t disk_block_at(uint32_t head_bytes, uint64_t i);
size_t disk_block_bytes(uint64_t body_bytes, uint64_t i);

uint64_t disk_seed(uint64_t salt, uint32_t segment, uint64_t offset);
uint64_t disk_head_sum(uint64_t seed, struct span head);
uint64_t disk_block_sum(uint64_t seed, uint64_t i, struct span bytes);

void disk_header_write(uint8_t to[DISK_HEADER_BYTES], const struct disk_entry *entry, uint64_t seed,
		       uint64_t head_sum);
/* Returns false unless the header is valid for `seed`. The caller sets segment and offset. */
bool disk_header_read(struct span bytes, uint64_t seed, struct disk_entry *ret_entry,
		      uint64_t *ret_head_sum);

void disk_entry_write(struct buf *to, const struct disk_entry *entry);
/* Returns false if the entry is invalid, or its record extends beyond `end`. */
bool disk_entry_read(const uint8_t from[DISK_ENTRY_BYTES], uint32_t segment, uint64_t end,
		     struct disk_entry *ret_entry);

struct disk_trailer {
	uint64_t entries_at; /* the file offset at which the records end */
	uint64_t entries_sum;
	uint32_t n_entries;
};
void disk_trailer_write(uint8_t to[DISK_TRAILER_BYTES], const struct disk_trailer *trailer,
			uint64_t salt, uint32_t segment);
/* `bytes` is the end of the file. Returns false if the segment is not sealed. */
bool disk_trailer_read(struct span bytes, uint64_t salt, uint32_t segment, uint64_t file_bytes,
		       struct disk_trailer *ret_trailer);
uint64_t disk_entries_sum(struct span entries, uint64_t salt, uint32_t segment);

/* The contents of the file `store`. */
struct disk_store {
	uint64_t salt;
	uint64_t floor; /* records with a lower `seq` are dropped */
};
void disk_store_write(uint8_t to[DISK_STORE_BYTES], const struct disk_store *store);
bool disk_store_read(struct span bytes, struct disk_store *ret_store);

/* Scans the headers of a segment that has no summary. Invalid bytes are skipped up to the next
 * valid header, so a bit flip loses only the records that it hits. Readers verify the bodies. */
struct disk_scan {
	uint64_t salt, file_bytes;
	uint64_t at;  /* the next offset to examine */
	uint64_t end; /* the end of the last record found */
	uint32_t segment;
};
enum disk_scan_outcome {
	DISK_SCAN_RECORD = 0,
	DISK_SCAN_MORE = 1, /* supply at least DISK_HEADER_BYTES from `at` on */
	DISK_SCAN_END = 2,
};
/* `window` holds the file's bytes from `window_at` on. */
int disk_scan_next(struct disk_scan *scan, struct span window, uint64_t window_at,
		   struct disk_entry *ret_entry);
