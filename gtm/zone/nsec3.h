/* SPDX-License-Identifier: Apache-2.0
 *
 * nsec3: how a name is called in a chain of hashes (RFC 5155 5). Any thread.
 */
#pragma once

#include "core/base/span.h"

enum {
	NSEC3_LABEL = 33, /* with its length */
	NSEC3_HASH = 20,
	NSEC3_MAX_ITERATIONS = 100, /* RFC 9276 3.2: what resolvers still follow */
};

struct nsec3_params {
	uint16_t iterations;
	uint8_t salt_len;
	uint8_t salt[255];
};

/* False: the data of an NSEC3PARAM is wrong, or asks for more than we are willing to do. */
bool nsec3_params_read(struct span rdata, struct nsec3_params *ret_params);
/* Of a name in wire form, lower case. Errors: -EIO when OpenSSL refuses. */
int nsec3_hash(const struct nsec3_params *params, struct span name, uint8_t ret_hash[NSEC3_HASH]);
/* As a label: base32hex in lower case, whose order is the hashes'. */
void nsec3_label(const uint8_t hash[NSEC3_HASH], uint8_t ret_label[NSEC3_LABEL]);
