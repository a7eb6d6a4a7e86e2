/* SPDX-License-Identifier: Apache-2.0
 *
 * seed_resolve: resolves the seed members of `cluster.join`. Names are resolved again periodically,
 * because addresses change, and sooner after a failure. Cluster thread only.
 */
#pragma once

#include "core/base/addr.h"
#include "core/event/loop.h"

struct seeds;

enum { SEEDS_MAX_ADDRS = 64 };

/* Receives all current addresses, which are valid during the call. */
typedef void (*seeds_fn)(const struct addr *addrs, size_t n, void *arg);

/* `join` ("host:port", "[::1]:7946") is borrowed. fn runs in a later loop iteration, whenever the
 * addresses change. Errors: -ENOMEM, -EIO. */
int seeds_new(struct loop *loop, const char *const *join, size_t n_join, seeds_fn fn, void *arg,
	      struct seeds **ret_seeds);
void seeds_free(struct seeds *seeds); /* NULL is fine */
