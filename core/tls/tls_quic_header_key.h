/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_quic_header_key: the key that masks a QUIC packet's number (header protection, RFC 9001 5.4).
 * One thread at a time for each key.
 */
#pragma once

#include "core/tls/tls13_keys.h"

enum { HEADER_SAMPLE_BYTES = 16, HEADER_MASK_BYTES = 5 };

struct header_key;

/* Returns NULL without memory. */
struct header_key *header_key_new(const struct tls13_suite *suite, struct span secret);
void header_key_free(struct header_key *key); /* NULL is fine */
/* False if OpenSSL fails. */
bool header_key_mask(struct header_key *key, const uint8_t sample[HEADER_SAMPLE_BYTES],
		     uint8_t ret_mask[HEADER_MASK_BYTES]);
