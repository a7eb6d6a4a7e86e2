/* SPDX-License-Identifier: Apache-2.0
 *
 * check_token: a random number by which workers recognize this process's own rollout checks. A
 * client cannot guess it, so it cannot bypass the cache or hide its traffic. Any thread.
 */
#pragma once

#include <stdatomic.h>

#include "core/base/span.h"

extern _Atomic uint64_t check_token; /* 0: no check is running */

static inline uint64_t check_token_get(void)
{
	return atomic_load_explicit(&check_token, memory_order_relaxed);
}

/* A DNS check sends the token as its client cookie. */
static inline bool check_token_matches(struct span cookie)
{
	uint64_t sent;

	if (cookie.len != sizeof(sent))
		return false;
	memcpy(&sent, cookie.at, sizeof(sent));
	return sent && sent == check_token_get();
}
