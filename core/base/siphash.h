/* SPDX-License-Identifier: Apache-2.0
 *
 * siphash: SipHash-2-4, for DNS cookies, which other servers must compute from the same secret (RFC
 * 9018 4.4). Hash tables use the faster hash_keyed(). Any thread.
 */
#pragma once

#include "core/base/span.h"

enum { SIPHASH_KEY_BYTES = 16 };

/* On the wire, the result is little-endian. */
uint64_t siphash(const uint8_t key[SIPHASH_KEY_BYTES], struct span bytes);
