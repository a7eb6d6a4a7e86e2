/* SPDX-License-Identifier: Apache-2.0
 *
 * site_input_diff: an edge that two views share is recognized by its `details_id` and
 * `services_hash`, without reading its addresses or services.
 */
#include "gtm/health/site_input_diff.h"

#include "core/base/hash.h"
#include "gtm/health/capacity_signals.h"

/* ---- edges ---- */

static bool edge_details_equal(const struct view_member *a, const struct view_member *b)
{
	if (a->details_id && a->details_id == b->details_id)
		return true;
	bool is_equal = a->n_addresses == b->n_addresses && a->ports.n_http3 == b->ports.n_http3 &&
			strcmp(a->name, b->name) == 0;

	for (size_t i = 0; is_equal && i < a->n_addresses; i++)
		is_equal = addr_eq(&a->addresses[i], &b->addresses[i]);
	for (size_t i = 0; is_equal && i < a->ports.n_http3; i++)
		is_equal = a->ports.http3[i].port == b->ports.http3[i].port &&
			   a->ports.http3[i].addresses == b->ports.http3[i].addresses;
	return is_equal;
}

/* Compares what concerns all services of an edge. */
static bool edges_equal(const struct view_member *a, const struct view_member *b)
{
	return member_id_equal(&a->id, &b->id) && a->state == b->state &&
	       a->draining == b->draining && a->is_cached == b->is_cached &&
	       a->is_indirect == b->is_indirect && a->capacity_rps == b->capacity_rps &&
	       !a->n_services == !b->n_services && edge_details_equal(a, b);
}

static bool load_shares_equal(const struct view_member *a, const struct view_member *b)
{
	return a->services_share.from == b->services_share.from &&
	       a->services_share.to == b->services_share.to;
}

static bool service_loads_equal(const struct view_service *a, const struct view_service *b,
				bool has_same_share)
{
	return a->load_rps == b->load_rps && (has_same_share || !a->load_rps) &&
	       a->capacity_rps == b->capacity_rps && a->share_pct == b->share_pct &&
	       a->is_stale == b->is_stale;
}

static void mark_changed_site(struct site_changes *changes, size_t region, const char *name)
{
	size_t service = steer_conf_service(changes->conf, name);

	if (service == changes->conf->n_services)
		return;
	if (changes->of_service)
		changes->of_service[service] |= region_bit(region);
	else
		changes->of_all |= region_bit(region);
}

static void add_service_changes(struct site_changes *changes, size_t region,
				const struct view_member *a, const struct view_member *b)
{
	bool has_same_report = a->services_hash && a->services_hash == b->services_hash;
	bool has_same_share = load_shares_equal(a, b);
	size_t i = 0, k = 0;

	if (has_same_report &&
	    (!changes->includes_load || (a->services == b->services && has_same_share)))
		return;
	while (i < a->n_services && k < b->n_services) {
		const struct view_service *x = &a->services[i], *y = &b->services[k];
		int order = has_same_report ? 0 : strcmp(x->name, y->name);

		if (order != 0 || x->health != y->health ||
		    (changes->includes_load && !service_loads_equal(x, y, has_same_share)))
			mark_changed_site(changes, region, order < 0 ? x->name : y->name);
		i += order <= 0;
		k += order >= 0;
	}
	for (; i < a->n_services; i++)
		mark_changed_site(changes, region, a->services[i].name);
	for (; k < b->n_services; k++)
		mark_changed_site(changes, region, b->services[k].name);
}

void site_changes_add_edges(struct site_changes *changes, size_t region, const struct edge_set *a,
			    const struct edge_set *b)
{
	if (a == b)
		return;
	bool is_equal = a && b && a->n == b->n && a->n_excluded == b->n_excluded;

	for (size_t i = 0; is_equal && i < a->n + a->n_excluded; i++) {
		const struct view_member *x = a->edges[i], *y = b->edges[i];
		bool repeats_previous = i > 0 && signals_share_services(x, a->edges[i - 1]) &&
					signals_share_services(y, b->edges[i - 1]) &&
					load_shares_equal(x, y) ==
						load_shares_equal(a->edges[i - 1], b->edges[i - 1]);

		edge_set_prefetch(a, i);
		edge_set_prefetch(b, i);
		is_equal =
			edges_equal(x, y) && (!changes->includes_load || signals_same_limit(x, y));
		if (is_equal && !repeats_previous)
			add_service_changes(changes, region, x, y);
	}
	if (!is_equal)
		changes->of_all |= region_bit(region);
}

/* ---- addresses that fail their probes ---- */

static bool region_may_answer_with(const struct steer_region_conf *region, const struct addr *addr)
{
	return addrs_have_ip(region->static_addresses, region->n_static_addresses, addr) ||
	       prefixes_have(region->addresses, region->n_addresses, addr);
}

/* Hashes what unreachable_has() and unreachable_lacks_http3() read for the region's addresses. */
static uint64_t hash_left_out(const struct unreachable *set, const struct steer_region_conf *region)
{
	uint64_t hash = 0;

	for (size_t i = 0; set && i < set->n; i++) {
		const struct unreachable_address *address = &set->all[i];

		if (!region_may_answer_with(region, &address->addr))
			continue;
		if (address->state == UNREACHABLE_NO_HTTP3)
			hash += reach_key(&address->addr, NULL);
		else if (i < set->n_left_out)
			hash += hash_fixed(span_str(address->service ?: ""),
					   hash_keyed(addr_ip(&address->addr)) + !address->edge);
	}
	for (size_t i = 0; hash && i < set->n_probed_services; i++)
		hash = hash_fixed(span_str(set->probed_services[i]), hash);
	return hash;
}

void site_changes_add_unreachable(struct site_changes *changes, const struct unreachable *a,
				  const struct unreachable *b)
{
	for (size_t i = 0; a != b && i < changes->conf->n_regions; i++) {
		const struct steer_region_conf *region = &changes->conf->regions[i];

		if (hash_left_out(a, region) != hash_left_out(b, region))
			changes->of_all |= region_bit(i);
	}
}
