/* SPDX-License-Identifier: Apache-2.0
 *
 * target_refresh_cache: the answers of recursive resolvers for targets outside the served zones. It
 * refreshes each before its TTL ends, and keeps the last good one while the resolvers fail (RFC
 * 8767). Names are in wire form, lower case. One thread, that of the loop.
 */
#pragma once

#include "core/base/json.h"
#include "core/event/loop.h"
#include "gtm/resolve/target_response_parse.h"

enum {
	TARGET_MAX_RETRY_MS = 30000, /* also the longest that NXDOMAIN is kept without a query */
	TARGET_STALE_TTL_S = 30,     /* RFC 8767 4 */
	TARGET_UNUSED_MS = 600000,   /* how long an answer is kept after its last use */
	TARGET_FILE_MAX_BYTES = 64 << 20,
};

struct target_cache;

struct target_cache_counts {
	uint64_t n_answered, n_failed; /* queries */
	uint64_t revision;             /* rises when an answer or its state changes */
};

/* `on_change` runs in a later loop iteration than the changes; may be NULL. Errors: -ENOMEM. */
int target_cache_new(struct loop *loop, void (*on_change)(void *arg), void *arg,
		     struct target_cache **ret_cache);
void target_cache_free(struct target_cache *cache); /* accepts NULL */
/* Without addresses, the servers are those of /etc/resolv.conf. Errors: -ENOMEM. */
int target_cache_set_resolvers(struct target_cache *cache, const struct addr *servers, size_t n);
struct target_cache_counts target_cache_count(const struct target_cache *cache);

/* Marks the name as used, and starts to resolve it if it is new. The addresses are borrowed until
 * the loop runs again. Errors: -ENOMEM. */
int target_cache_use(struct target_cache *cache, struct span name,
		     struct target_rrset ret_families[TARGET_N_FAMILIES]);
/* As target_cache_use(), but changes nothing. A name that is not in use is TARGET_PENDING. */
void target_cache_peek(const struct target_cache *cache, struct span name,
		       struct target_rrset ret_families[TARGET_N_FAMILIES]);
/* Copies the results of `from`, except for names that are in use and have a good answer. */
void target_cache_merge(struct target_cache *cache, const struct target_cache *from);
/* Stops refreshing the names that were not used since the last sweep. */
void target_cache_sweep(struct target_cache *cache);

/* The good answers, for targets.json. Owned by the caller; NULL: out of memory. */
json_t *target_cache_save(const struct target_cache *cache);
/* Adds saved answers as stale ones. Errors: -ENOMEM, -EBADMSG (the valid entries were added). */
int target_cache_load(struct target_cache *cache, struct span text);
/* {"state", "ttl_s", "addresses"}. Owned by the caller. */
json_t *target_rrset_to_json(const struct target_rrset *rrset);
/* Appends the servers in the form of struct resolver_conf. */
void target_cache_list_resolvers(struct buf *list, const struct addr *servers, size_t n);
