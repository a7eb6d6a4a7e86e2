/* SPDX-License-Identifier: Apache-2.0
 *
 * hash_avx2: hash_fixed() for long inputs, such as the disk cache's blocks. Internal to hash.c.
 */
#pragma once

#include "core/base/span.h"

/* On x86-64, the CPU must support AVX2. */
uint64_t hash_avx2_fixed(struct span bytes, uint64_t seed);
