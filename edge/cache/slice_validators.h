/* SPDX-License-Identifier: Apache-2.0
 *
 * slice_validators: identifies the byte range and representation of a 206 response, so that slices
 * fetched separately can be combined safely (RFC 9110 15.3.7.3). Pure.
 */
#pragma once

#include "edge/http/message.h"

struct cache_part {
	/* Identifies the representation by its length and its strong ETag, or else its
	 * Last-Modified. 0 if it has no strong validator. */
	uint64_t version;
	uint64_t first, end; /* the byte range [first, end) */
	uint64_t complete;   /* the representation's length */
};

/* Returns false if the 206 gives no range or no complete length. */
bool cache_part_read(const struct http_head *response, struct cache_part *ret_part);
/* True if the part is exactly slice `index`. Slices have `bytes` bytes; the last may be shorter. */
bool cache_part_is_slice(const struct cache_part *part, uint64_t index, uint64_t bytes);
/* The `version` of a response whose whole body has `complete` bytes. */
uint64_t cache_representation_id(const struct http_head *response, uint64_t complete);
