/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt: twenty places of the world, and the round trips between them.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

enum { N_PLACES = 20 };

int64_t rtt_us(size_t from, size_t to);
