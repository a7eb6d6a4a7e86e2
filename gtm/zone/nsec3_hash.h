/* SPDX-License-Identifier: Apache-2.0
 *
 * nsec3_hash: hashed owner names (RFC 5155 5). Any thread.
 */
#pragma once

#include "core/base/span.h"

enum {
	NSEC3_LABEL = 33, /* including the length byte */
	NSEC3_HASH = 20,
	NSEC3_MAX_ITERATIONS = 100, /* the most that resolvers accept (RFC 9276 3.2) */
};

struct nsec3_params {
	uint16_t iterations;
	uint8_t salt_len;
	uint8_t salt[255];
};

/* Returns false if the NSEC3PARAM data is invalid, or has too many iterations. */
bool nsec3_params_read(struct span rdata, struct nsec3_params *ret_params);
/* `name` is in wire form, lower case. Errors: -EIO from OpenSSL. */
int nsec3_hash(const struct nsec3_params *params, struct span name, uint8_t ret_hash[NSEC3_HASH]);
/* Encodes the hash as lower-case base32hex, which preserves its order. */
void nsec3_label(const uint8_t hash[NSEC3_HASH], uint8_t ret_label[NSEC3_LABEL]);
