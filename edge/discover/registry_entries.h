/* SPDX-License-Identifier: Apache-2.0
 *
 * registry_entries: the servers that a registry has reported, grouped by its keys.
 */
#pragma once

#include "edge/discover/server_list.h"

struct registry_page;
struct registry_book {
	struct registry_page *pages; /* hash table */
	size_t n_servers;
	/* Unready servers, which remove and clear affect too. Borrowed; NULL: not tracked. */
	struct registry_book *unready;
};

/* Replaces the key's servers. Errors: -ENOMEM. */
int registry_book_put(struct registry_book *book, struct span key,
		      const struct origin_conf *servers, size_t n);
void registry_book_remove(struct registry_book *book, struct span key);
void registry_book_clear(struct registry_book *book); /* accepts a zeroed struct */
/* For a new full list: mark each key that it has, then sweep, which removes all other keys. */
void registry_book_keep(struct registry_book *book, struct span key);
void registry_book_sweep(struct registry_book *book);
/* All servers, sorted by key. The caller frees the array; strings are borrowed. Errors: -ENOMEM. */
int registry_book_read(const struct registry_book *book, struct origin_conf **ret_servers);
