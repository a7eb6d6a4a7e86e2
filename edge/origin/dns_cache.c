/* SPDX-License-Identifier: Apache-2.0
 *
 * dns_cache: writes one entry per address of a view, and reads them back as a view. If any server
 * has a host name, all addresses are written, because an origin that is missing counts as new.
 */
#include "edge/origin/dns_cache.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/conf/conf.h"
#include "core/state/state_file.h"

struct line {
	const char *pool, *server;
	struct addr address;
	bool down;
};
struct lines {
	struct line *addresses;
	size_t n_addresses;
};

/* clang-format off */
static const struct conf_key line_keys[] = {
	CONF_STRING(struct line, pool, CONF_REQUIRED, CONF_NO_INITIAL, "its name"),
	CONF_SCALAR(struct line, CONF_TYPE_ENDPOINT, server, CONF_REQUIRED, "host:port as configured or discovered"),
	CONF_SCALAR(struct line, CONF_TYPE_ADDRESS, address, CONF_REQUIRED, "one that it had"),
	CONF_BOOL(struct line, down, "false", "by its checks"),
	CONF_END
};
static const struct conf_section line_section = {
	.name = "an address", .struct_size = sizeof(struct line), .keys = line_keys, .help = "",
};
static const struct conf_key lines_keys[] = {
	CONF_LIST(struct lines, addresses, n_addresses, &line_section, CONF_REQUIRED, ""),
	CONF_END
};
static const struct conf_section lines_section = {
	.name = "addresses of servers", .struct_size = sizeof(struct lines), .keys = lines_keys, .help = "",
};
/* clang-format on */

static bool has_name(const struct origin_fact *fact)
{
	struct addr literal;

	return !addr_parse(span_str(fact->server), &literal);
}

uint64_t origin_memory_stamp(const struct origin_view *view)
{
	uint64_t stamp = 1;
	bool any = false;

	for (size_t i = 0; i < view->n_pools; i++) {
		const struct origin_pool_fact *pool = &view->pools[i];
		for (size_t j = 0; j < pool->n_origins; j++) {
			any = any || has_name(&pool->origins[j]);
			stamp = hash_fixed(span_of(&pool->origins[j].id, sizeof(uint64_t)), stamp);
		}
	}
	return any ? stamp : 0;
}

static void pool_put(const struct origin_pool_fact *pool, bool with_health, json_t *addresses)
{
	char text[ADDR_TEXT_MAX];

	for (size_t i = 0; i < pool->n_origins; i++) {
		const struct origin_fact *fact = &pool->origins[i];
		json_t *down = with_health && fact->state == ORIGIN_DOWN ? json_true() : NULL;
		json_array_append_new(addresses,
				      json_pack("{s:s, s:s, s:s, s:o*}", "pool", pool->name,
						"server", fact->server, "address",
						addr_text(&fact->addr, text), "down", down));
	}
}

int origin_memory_write(const struct origin_view *view, bool with_health, const char *path)
{
	CLEANUP(json_drop) json_t *root = json_object();
	json_t *addresses = json_array();

	for (size_t i = 0; i < view->n_pools; i++)
		pool_put(&view->pools[i], with_health, addresses);
	json_object_set_new(root, "addresses", addresses);
	return err_pass(state_file_save_json(&state_json_cache, path, root));
}

/* The entries of one pool are adjacent. */
static size_t pool_lines(const struct lines *lines, size_t from)
{
	size_t n = 1;

	while (from + n < lines->n_addresses &&
	       strcmp(lines->addresses[from + n].pool, lines->addresses[from].pool) == 0)
		n++;
	return n;
}

static int pool_fill(struct origin_view *view, struct origin_pool_fact *pool,
		     const struct line *lines, size_t n)
{
	pool->name = arena_copy_str(&view->arena, span_str(lines[0].pool));
	pool->origins = arena_take(&view->arena, n * sizeof(*pool->origins));
	if (!pool->name || !pool->origins)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n; i++) {
		const char *server = arena_copy_str(&view->arena, span_str(lines[i].server));
		if (!server)
			return err_new(-ENOMEM);
		pool->origins[pool->n_origins++] = (struct origin_fact){
			.id = origin_id(pool->name, server, &lines[i].address),
			.server = server,
			.addr = lines[i].address,
			.state = lines[i].down ? ORIGIN_DOWN : ORIGIN_UNKNOWN,
			.reason = "",
		};
	}
	return 0;
}

static int view_make(const struct lines *lines, struct origin_view **ret_view)
{
	size_t n_pools = 0, n = 0;

	for (size_t i = 0; i < lines->n_addresses; i += pool_lines(lines, i))
		n_pools++;
	struct origin_view *view = origin_view_new(n_pools);
	int r = view ? 0 : err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < lines->n_addresses; i += n) {
		n = pool_lines(lines, i);
		r = pool_fill(view, &view->pools[--n_pools], &lines->addresses[i], n);
	}
	if (r < 0) {
		origin_view_unref(view);
		return err_pass(r);
	}
	*ret_view = view;
	return 0;
}

int origin_memory_read(const char *path, struct origin_view **ret_view)
{
	struct conf *conf;
	void *lines;

	*ret_view = NULL;
	int r = state_file_load_json(path, &lines_section, &conf, &lines);
	if (r == 0 && conf)
		r = view_make(lines, ret_view);
	conf_free(conf);
	return err_pass(r);
}
