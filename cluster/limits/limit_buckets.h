/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_buckets: this edge's copy of the token buckets of one `scope: cluster` limit. Workers take
 * from them, and the cluster thread charges what other edges have admitted. The caller supplies the
 * time. docs/internals/guards.md explains the method.
 */
#pragma once

#include "cluster/limits/limit_usage.h"
#include "core/base/gcra.h"
#include "core/base/siphash.h"

struct limit_buckets;

/* A reload may keep the buckets and change the rate. */
struct cluster_limit {
	uint32_t id; /* the same on all edges */
	struct gcra_rate rate;
	struct limit_buckets *buckets;
};

/* `seed` must be secret, and differ between edges. Takes 194 bytes per key. Returns one reference.
 * Any thread. Errors: -ENOMEM. */
int limit_buckets_new(size_t n_keys, uint64_t seed, struct limit_buckets **ret_buckets);
struct limit_buckets *limit_buckets_ref(struct limit_buckets *buckets);
void limit_buckets_unref(struct limit_buckets *buckets); /* NULL is fine */

struct limit_verdict {
	struct gcra_result result;
	int64_t full_at_ns; /* for gcra_remaining() */
	bool has_evicted;   /* the key replaced one in use */
};

/* Like gcra_take(). Any thread. */
struct limit_verdict limit_buckets_take(const struct cluster_limit *limit, struct span key,
					mono_t now);

/* ---- one thread at a time ---- */

/* Until the first call, the edge is alone. Buckets survive a change of the secret. */
void limit_buckets_join(struct limit_buckets *buckets, const uint8_t secret[SIPHASH_KEY_BYTES],
			uint16_t n_edges);
/* Counts requests that other edges have admitted. */
void limit_buckets_charge(const struct cluster_limit *limit, const struct limit_row *row,
			  mono_t now);
/* Takes the rows of the keys that were busy since the last call, at most LIMIT_MAX_ROWS, and
 * returns their number. Adds those that did not fit to *n_dropped. */
size_t limit_buckets_collect(struct limit_buckets *buckets, struct limit_row *ret_rows,
			     uint64_t *n_dropped);
