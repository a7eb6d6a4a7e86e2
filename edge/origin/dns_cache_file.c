/* SPDX-License-Identifier: Apache-2.0
 *
 * dns_cache_file: writes one entry per address of a view, and reads them back as a view. If any
 * server has a host name, all addresses are written, because an origin that is missing counts as
 * new.
 */
#include "edge/origin/dns_cache_file.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/conf/conf.h"
#include "core/state/state_file.h"

struct cached_addr {
	const char *pool, *server;
	struct addr address;
	bool down;
};
struct cached_addrs {
	struct cached_addr *addresses;
	size_t n_addresses;
};

/* clang-format off */
static const struct conf_key addr_keys[] = {
	CONF_STRING(struct cached_addr, pool, CONF_REQUIRED, CONF_NO_INITIAL, "its name"),
	CONF_SCALAR(struct cached_addr, CONF_TYPE_ENDPOINT, server, CONF_REQUIRED, "host:port as configured or discovered"),
	CONF_SCALAR(struct cached_addr, CONF_TYPE_ADDRESS, address, CONF_REQUIRED, "one that it had"),
	CONF_BOOL(struct cached_addr, down, "false", "by its checks"),
	CONF_END
};
static const struct conf_section addr_section = {
	.name = "an address", .struct_size = sizeof(struct cached_addr), .keys = addr_keys, .help = "",
};
static const struct conf_key cached_addrs_keys[] = {
	CONF_LIST(struct cached_addrs, addresses, n_addresses, &addr_section, CONF_REQUIRED, ""),
	CONF_END
};
static const struct conf_section cached_addrs_section = {
	.name = "addresses of servers", .struct_size = sizeof(struct cached_addrs), .keys = cached_addrs_keys, .help = "",
};
/* clang-format on */

static bool has_host_name(const struct origin_info *info)
{
	struct addr literal;

	return !addr_parse(span_str(info->server), &literal);
}

uint64_t dns_cache_hash(const struct origin_view *view)
{
	uint64_t hash = 1;
	bool any = false;

	for (size_t i = 0; i < view->n_pools; i++) {
		const struct origin_pool_info *pool = &view->pools[i];
		for (size_t j = 0; j < pool->n_origins; j++) {
			any = any || has_host_name(&pool->origins[j]);
			hash = hash_fixed(span_of(&pool->origins[j].id, sizeof(uint64_t)), hash);
		}
	}
	return any ? hash : 0;
}

static void save_pool_addrs(const struct origin_pool_info *pool, bool with_health,
			    json_t *addresses)
{
	char text[ADDR_TEXT_MAX];

	for (size_t i = 0; i < pool->n_origins; i++) {
		const struct origin_info *info = &pool->origins[i];
		json_t *down = with_health && info->state == ORIGIN_DOWN ? json_true() : NULL;
		json_array_append_new(addresses,
				      json_pack("{s:s, s:s, s:s, s:o*}", "pool", pool->name,
						"server", info->server, "address",
						addr_text(&info->addr, text), "down", down));
	}
}

json_t *dns_cache_to_json(const struct origin_view *view, bool with_health)
{
	json_t *addresses = json_array();

	for (size_t i = 0; i < view->n_pools; i++)
		save_pool_addrs(&view->pools[i], with_health, addresses);
	return json_pack("{s:o}", "addresses", addresses);
}

/* The entries of one pool are adjacent. */
static size_t count_pool_addrs(const struct cached_addrs *cached, size_t from)
{
	size_t n = 1;

	while (from + n < cached->n_addresses &&
	       strcmp(cached->addresses[from + n].pool, cached->addresses[from].pool) == 0)
		n++;
	return n;
}

static int load_cached_pool(struct origin_view *view, struct origin_pool_info *pool,
			    const struct cached_addr *cached, size_t n)
{
	pool->name = arena_copy_str(&view->arena, span_str(cached[0].pool));
	pool->origins = arena_take(&view->arena, n * sizeof(*pool->origins));
	if (!pool->name || !pool->origins)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n; i++) {
		const char *server = arena_copy_str(&view->arena, span_str(cached[i].server));
		if (!server)
			return err_new(-ENOMEM);
		pool->origins[pool->n_origins++] = (struct origin_info){
			.id = origin_id(pool->name, server, &cached[i].address),
			.server = server,
			.addr = cached[i].address,
			.state = cached[i].down ? ORIGIN_DOWN : ORIGIN_UNKNOWN,
			.reason = "",
		};
	}
	return 0;
}

static int load_cached_view(const struct cached_addrs *cached, struct origin_view **ret_view)
{
	size_t n_pools = 0, n = 0;

	for (size_t i = 0; i < cached->n_addresses; i += count_pool_addrs(cached, i))
		n_pools++;
	struct origin_view *view = origin_view_new(n_pools);
	int r = view ? 0 : err_new(-ENOMEM);
	for (size_t i = 0; r == 0 && i < cached->n_addresses; i += n) {
		n = count_pool_addrs(cached, i);
		r = load_cached_pool(view, &view->pools[--n_pools], &cached->addresses[i], n);
	}
	if (r < 0) {
		origin_view_unref(view);
		return err_pass(r);
	}
	*ret_view = view;
	return 0;
}

int dns_cache_parse(struct span text, const char *path, struct origin_view **ret_view)
{
	struct conf *conf;
	void *cached;

	*ret_view = NULL;
	int r = state_json_parse(text, path, &cached_addrs_section, &conf, &cached);
	if (r == 0 && conf)
		r = load_cached_view(cached, ret_view);
	conf_free(conf);
	return err_pass(r);
}
