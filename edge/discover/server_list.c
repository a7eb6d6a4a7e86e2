/* SPDX-License-Identifier: Apache-2.0
 *
 * server_list: copies and compares server lists. Each list has one arena.
 */
#include "edge/discover/server_list.h"

#include "core/base/error.h"

enum { MAX_BYTES = 16 << 20 };

void server_list_fini(struct server_list *list)
{
	arena_fini(&list->arena);
	*list = (struct server_list){ .n = 0 };
}

static int server_copy(struct arena *arena, const struct origin_conf *server,
		       struct origin_conf *ret_copy)
{
	*ret_copy = *server;
	ret_copy->address = arena_copy_str(arena, span_str(server->address));
	if (server->zone)
		ret_copy->zone = arena_copy_str(arena, span_str(server->zone));
	return ret_copy->address && (ret_copy->zone || !server->zone) ? 0 : err_new(-ENOMEM);
}

int server_list_make(const struct origin_conf *servers, size_t n, struct server_list *ret_list)
{
	struct server_list list = { .n = 0 };

	arena_init(&list.arena, MAX_BYTES);
	list.servers = arena_take(&list.arena, (n + 1) * sizeof(*list.servers));
	int r = list.servers ? 0 : err_new(-ENOMEM);
	while (r == 0 && list.n < n) {
		r = server_copy(&list.arena, &servers[list.n], &list.servers[list.n]);
		list.n++;
	}
	if (r < 0) {
		server_list_fini(&list);
		return err_pass(r);
	}
	*ret_list = list;
	return 0;
}

bool server_list_same(const struct server_list *a, const struct server_list *b)
{
	bool same = a->n == b->n;

	for (size_t i = 0; same && i < a->n; i++) {
		const struct origin_conf *one = &a->servers[i], *two = &b->servers[i];
		same = span_eq(span_str(one->address), span_str(two->address)) &&
		       span_eq(span_str(one->zone), span_str(two->zone)) &&
		       one->weight == two->weight && one->backup == two->backup &&
		       one->max_connections == two->max_connections;
	}
	return same;
}

/* Searches from *from on, wrapping around, and leaves *from behind the match. */
static bool server_list_find(const struct server_list *list, const char *address, size_t *from)
{
	for (size_t i = 0; i < list->n; i++) {
		size_t at = (*from + i) % list->n;
		if (strcmp(list->servers[at].address, address) == 0) {
			*from = at + 1;
			return true;
		}
	}
	return false;
}

bool server_list_has(const struct server_list *list, const char *address)
{
	size_t from = 0;

	return server_list_find(list, address, &from);
}

/* Successive lists mostly keep their order, so this is mostly linear. */
bool server_list_covers(const struct server_list *list, const struct server_list *part)
{
	size_t from = 0;

	for (size_t i = 0; i < part->n; i++) {
		if (!server_list_find(list, part->servers[i].address, &from))
			return false;
	}
	return true;
}
