/* SPDX-License-Identifier: Apache-2.0
 *
 * server_list: a list of origin servers that owns its memory.
 */
#pragma once

#include "core/base/arena.h"
#include "edge/discover/discover_conf.h"

struct server_list {
	struct arena arena;
	struct origin_conf *servers;
	size_t n;
};

/* Copies the servers. Errors: -ENOMEM. */
int server_list_make(const struct origin_conf *servers, size_t n, struct server_list *ret_list);
void server_list_fini(struct server_list *list); /* accepts an empty list */
bool server_list_same(const struct server_list *a, const struct server_list *b);
bool server_list_has(const struct server_list *list, const char *address);
/* Does `list` have every address of `part`? */
bool server_list_covers(const struct server_list *list, const struct server_list *part);
