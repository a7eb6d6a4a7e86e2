/* SPDX-License-Identifier: Apache-2.0
 *
 * region_select: selects a client's region: by the name's `overrides`, a pin, an exploration, or
 * else the first region in the policy's ranking that admits it. A region that is down, or that the
 * name does not use, has no edges in the table.
 *
 * A and AAAA get the same region, because dual-stack clients prefer IPv6 and would all follow an
 * AAAA record of the standby. Only the ranking of `nearest` skips regions that lack the family.
 */
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "gtm/steer/table.h"

enum { PREFIX_BITS_V4 = 24, PREFIX_BITS_V6 = 56, MAPPED_BITS = 96 };

struct asking {
	const struct steer_table *table;
	const struct steer_name_conf *name;
	const struct steer_row *row;
	enum steer_family family;
	const struct client_net *client;
};

uint64_t steer_hash(const struct client_net *client)
{
	uint8_t key[16] = { 0 };

	memcpy(key, client->key,
	       (client->is_v4 ? MAPPED_BITS + PREFIX_BITS_V4 : PREFIX_BITS_V6) / 8);
	return hash_fixed(span_of(key, sizeof(key)), 0);
}

/* The value differs by region; otherwise all regions would reject the same clients. */
unsigned steer_lot(uint64_t client_hash, const struct steer_region_conf *region)
{
	return (unsigned)((client_hash * (region->name_hash | 1) >> 32) * ALL_PERMILLE >> 32);
}

static uint64_t hash_client(const struct asking *asking, struct steer_route *route)
{
	uint8_t bits = asking->client->is_v4 ? PREFIX_BITS_V4 : PREFIX_BITS_V6;

	route->scope_bits = MAX(route->scope_bits, bits);
	return steer_hash(asking->client);
}

/* A region that has lost IPv4 passes A queries on: IPv4-only clients have no other way in. */
static bool can_answer(const struct asking *asking, enum steer_by by, uint8_t region)
{
	const struct steer_site *site = &asking->row->sites[region];

	if (site->families[asking->family].n_edges > 0)
		return true;
	if (asking->name->policy == STEER_NEAREST &&
	    (by == STEER_BY_POLICY || by == STEER_BY_TRIAL))
		return false;
	return steer_site_n_edges(site) > 0 && !site->has_lost_ipv4;
}

static bool take_first(const struct asking *asking, enum steer_by by, struct span order,
		       struct steer_route *route)
{
	route->by = by;
	route->order = order;
	for (size_t i = 0; i < order.len; i++) {
		if (can_answer(asking, by, order.at[i])) {
			route->region = order.at[i];
			return true;
		}
	}
	return false;
}

/* gtm/policy/flow_model.c models this function, and must match it. */
static void take_admitting(const struct asking *asking, struct span order,
			   struct steer_route *route)
{
	const struct standing *standings = asking->row->standings;

	if (!take_first(asking, STEER_BY_POLICY, order, route) || !asking->row->is_spilled)
		return;
	uint64_t hash = hash_client(asking, route);
	bool is_guest = false;
	for (size_t i = 0; i < order.len; i++) {
		uint8_t region = order.at[i];
		const struct admits *admits = &standings[region].admits;
		unsigned permille = is_guest ? admits->guests_permille : admits->own_permille;

		is_guest |= (asking->row->known & region_bit(region)) != 0;
		if (!can_answer(asking, STEER_BY_POLICY, region))
			continue;
		bool is_admitted =
			steer_lot(hash, &asking->table->conf->regions[region]) < permille;
		if (is_admitted || admits->rest > standings[route->region].admits.rest)
			route->region = region;
		if (is_admitted)
			return;
	}
}

static struct near_match match_near(const struct asking *asking, const struct client_net *client)
{
	return near_map_match(asking->table->course->map, client_net_ip(client));
}

static bool take_pin(const struct asking *asking, const struct near_leaf *leaf,
		     struct steer_route *route)
{
	const struct near_pin *pin =
		leaf->pin ? &asking->table->conf->ground->pins[leaf->pin - 1] : NULL;

	return pin &&
	       take_first(asking, STEER_BY_PIN, span_of(pin->regions, pin->n_regions), route);
}

/* An answer for the resolver's address must not be cached for routable subnets. */
static void limit_to_reserved(const struct asking *asking, struct steer_route *route)
{
	route->scope_bits = MAX(route->scope_bits, asking->client->reserved_bits);
}

static void take_nearest(const struct asking *asking, enum near_way way, struct steer_route *route)
{
	const struct steer_conf *conf = asking->table->conf;
	const struct near_match match = match_near(asking, asking->client);
	const struct near_leaf *leaf = match.leaf;

	route->scope_bits = MAX(route->scope_bits, match.scope_bits);
	if (take_pin(asking, leaf, route))
		return;
	if (asking->client->reserved_bits && !leaf->is_known) {
		const struct client_net resolver = client_net_resolver(asking->client);

		leaf = match_near(asking, &resolver).leaf;
		if (leaf != match.leaf)
			limit_to_reserved(asking, route);
		if (take_pin(asking, leaf, route))
			return;
	}
	if (leaf->trial != NO_REGION && asking->name->explores &&
	    asking->row->standings[leaf->trial].is_roomy &&
	    take_first(asking, STEER_BY_TRIAL, span_of(&leaf->trial, 1), route))
		return;
	take_admitting(asking, span_of(leaf->orders + way * conf->n_regions, conf->n_regions),
		       route);
}

/* For an unroutable subnet that no static route matches. A pin that matches takes precedence. */
static const struct steer_override *override_of_resolver(const struct asking *asking,
							 struct steer_route *route)
{
	const struct client_net resolver = client_net_resolver(asking->client);
	uint8_t depth;
	const struct steer_override *override =
		steer_overrides_find(asking->name->overrides, &resolver, &depth);

	if (!override)
		return NULL;
	limit_to_reserved(asking, route);
	if (!steer_is_by_distance(asking->name))
		return override;
	const struct near_match match = match_near(asking, asking->client);
	route->scope_bits = MAX(route->scope_bits, match.scope_bits);
	return match.leaf->pin ? NULL : override;
}

static bool take_override(const struct asking *asking, struct steer_route *route)
{
	const struct steer_override *override =
		steer_overrides_find(asking->name->overrides, asking->client, &route->scope_bits);

	if (!override && asking->client->reserved_bits)
		override = override_of_resolver(asking, route);
	return override && take_first(asking, STEER_BY_OVERRIDE,
				      span_of(override->regions, override->n_regions), route);
}

struct steer_route steer_route(const struct steer_table *table, size_t name,
			       enum steer_family family, const struct client_net *client)
{
	const struct asking asking = { table, &table->conf->names[name], &table->rows[name], family,
				       client };
	struct steer_route route = { .region = -1 };
	size_t n = asking.name->n_regions;

	if (asking.name->overrides && take_override(&asking, &route))
		return route;
	switch (asking.name->policy) {
	case STEER_NEAREST:
		take_nearest(&asking, NEAR_BY_ALL, &route);
		break;
	case STEER_LATENCY:
		take_nearest(&asking, NEAR_BY_LATENCY, &route);
		break;
	case STEER_FAILOVER:
		take_admitting(&asking, span_of(asking.name->regions, n), &route);
		break;
	case STEER_WEIGHTED:
		take_admitting(&asking,
			       span_of(asking.row->orders +
					       hash_client(&asking, &route) % STEER_BUCKETS * n,
				       n),
			       &route);
		break;
	case STEER_ALL:
		(void)take_first(&asking, STEER_BY_POLICY, span_of(&table->everywhere, 1), &route);
		break;
	}
	return route;
}

bool steer_has_family(const struct steer_table *table, const struct steer_row *row,
		      enum steer_family family)
{
	for (size_t i = 0; i <= table->conf->n_regions; i++) {
		if (row->sites[i].families[family].n_edges > 0)
			return true;
	}
	return false;
}
