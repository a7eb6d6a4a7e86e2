/* SPDX-License-Identifier: Apache-2.0
 *
 * siphash: SipHash-2-4, for what other programs have to compute alike from a shared secret (RFC
 * 9018 4.4). Tables have hash_keyed(), which is faster. Any thread.
 */
#pragma once

#include "core/base/span.h"

enum { SIPHASH_KEY_BYTES = 16 };

/* As a number: its bytes go on the wire the least significant first. */
uint64_t siphash(const uint8_t key[SIPHASH_KEY_BYTES], struct span bytes);
