/* SPDX-License-Identifier: Apache-2.0
 *
 * registry_entries: the servers that a registry has reported, grouped by its keys.
 */
#pragma once

#include "edge/discover/server_list.h"

struct registry_entry;
struct registry_entries {
	struct registry_entry *table; /* hash table */
	size_t n_servers;
	/* Unready servers, which remove and clear affect too. Borrowed; NULL: not tracked. */
	struct registry_entries *unready;
};

/* Replaces the key's servers. Errors: -ENOMEM. */
int registry_entries_put(struct registry_entries *entries, struct span key,
			 const struct origin_conf *servers, size_t n);
void registry_entries_remove(struct registry_entries *entries, struct span key);
void registry_entries_clear(struct registry_entries *entries); /* accepts a zeroed struct */
/* For a new full list: mark each key that it has, then sweep, which removes all other keys. */
void registry_entries_mark(struct registry_entries *entries, struct span key);
void registry_entries_sweep(struct registry_entries *entries);
/* All servers, sorted by key. The caller frees the array; strings are borrowed. Errors: -ENOMEM. */
int registry_entries_read(const struct registry_entries *entries, struct origin_conf **ret_servers);
