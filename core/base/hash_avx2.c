/* SPDX-License-Identifier: Apache-2.0
 *
 * hash_avx2: on x86-64 this file is compiled with -mavx2, which selects XXH3's wider vectors.
 */
#include "core/base/hash_avx2.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

uint64_t hash_avx2_fixed(struct span bytes, uint64_t seed)
{
	return XXH3_64bits_withSeed(bytes.at, bytes.len, seed);
}
