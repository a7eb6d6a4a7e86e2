/* SPDX-License-Identifier: Apache-2.0
 *
 * registry_entries: what a registry has said so far: under each of its keys some servers.
 */
#pragma once

#include "edge/discover/server_list.h"

struct registry_page;
struct registry_book {
	struct registry_page *pages; /* a table */
	size_t n_servers;
	/* Servers that exist but are not ready. Borrowed; NULL: not tracked. Removing and clearing
	 * apply to it too. */
	struct registry_book *unready;
};

/* Takes the place of what stood there. Errors: -ENOMEM. */
int registry_book_put(struct registry_book *book, struct span key,
		      const struct origin_conf *servers, size_t n);
void registry_book_remove(struct registry_book *book, struct span key);
void registry_book_clear(struct registry_book *book); /* a zeroed one is fine */
/* For a new full list: keep each key that it has, then sweep, which removes all other keys. */
void registry_book_keep(struct registry_book *book, struct span key);
void registry_book_sweep(struct registry_book *book);
/* All servers, in the order of their keys; owned by the caller, their words by the book. Errors:
 * -ENOMEM. */
int registry_book_read(const struct registry_book *book, struct origin_conf **ret_servers);
