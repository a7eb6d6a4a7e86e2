/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_target_select: only a region's fittest edges are probed, because a draining edge that
 * responds does not help clients. A hash selects among them, so that the choice is the same on all
 * GTMs, for most services, and from one view to the next.
 */
#include "gtm/conf/probe_target_select.h"

#include "cluster/records/address_probe_record.h"
#include "cluster/records/region_probe_record.h"
#include "core/base/error.h"
#include "core/base/hash.h"

enum { PER_FAMILY = PROBE_MAX_ADDRESSES / 2, SCRATCH_BYTES = 64 * 1024 * 1024 };
_Static_assert((int)STEER_MAX_REGIONS <= (int)PROBE_MAX_TARGETS, "an ask has all regions");

enum edge_fitness {
	EDGE_NONE,
	EDGE_UNFIT,  /* unhealthy, draining or stopped: probed to detect its return */
	EDGE_SILENT, /* not live, but healthy in its last report */
	EDGE_SERVING,
};

struct target_selection {
	enum edge_fitness fitness;
	struct family {
		struct pick {
			const struct addr *addr;
			uint64_t rank;
		} picks[PER_FAMILY]; /* lowest rank first */
		size_t n;
	} families[2];
};

static bool is_v6(const struct addr *addr)
{
	return addr_ip(addr).len == 16;
}

/* `addr` is its edge's `nth` of that family. Every edge gets one pick before any gets two. */
static void offer_address(struct target_selection *selection, enum edge_fitness fitness,
			  const struct addr *addr, uint64_t nth)
{
	struct family *family = &selection->families[is_v6(addr)];
	struct pick pick = { addr, nth << 56 | hash_fixed(addr_ip(addr), 0) >> 8 };

	if (fitness < selection->fitness)
		return;
	if (fitness > selection->fitness)
		*selection = (struct target_selection){ .fitness = fitness };
	for (size_t i = 0; i < family->n; i++) {
		if (addr_ip_eq(family->picks[i].addr, addr))
			return;
	}
	for (size_t i = 0; i < family->n; i++) {
		const struct pick other = family->picks[i];

		if (pick.rank < other.rank) {
			family->picks[i] = pick;
			pick = other;
		}
	}
	if (family->n < PER_FAMILY)
		family->picks[family->n++] = pick;
}

static enum edge_fitness probe_fitness(const struct view_member *edge, const char *service_name)
{
	const struct view_service *service = view_service_by_name(edge, service_name);

	if (!service || edge->state == MEMBER_LEFT)
		return EDGE_NONE;
	if (edge->draining || edge->was_refused ||
	    (service->health != HEALTH_UP && service->health != HEALTH_DEGRADED))
		return EDGE_UNFIT;
	return member_is_live(edge->state) ? EDGE_SERVING : EDGE_SILENT;
}

static bool is_region_address(const struct gtm_region_conf *region, const struct addr *addr)
{
	return prefixes_have(region->addresses, region->n_addresses, addr);
}

static void offer_edge(struct target_selection *selection, const struct gtm_region_conf *region,
		       const struct view_member *edge, const char *service)
{
	enum edge_fitness fitness = probe_fitness(edge, service);
	uint64_t n_offered[2] = { 0 };

	for (size_t i = 0; fitness != EDGE_NONE && i < edge->n_addresses; i++) {
		const struct addr *addr = &edge->addresses[i];

		if (is_region_address(region, addr))
			offer_address(selection, fitness, addr, n_offered[is_v6(addr)]++);
	}
}

struct request_builder {
	const struct probe_plan *plan;
	const struct planned_service *services[REACH_MAX_CHECKS];
	const struct view *view;
	const struct endpoint_drains *drains;
	struct probe_request *requests;
	size_t n;
	struct arena *arena; /* of their targets */
};

static void offer_endpoints(struct target_selection *selection, const struct endpoints *endpoints,
			    const struct request_builder *builder)
{
	const struct addr *addr;

	for (size_t i = 0;
	     (addr = endpoints_address(endpoints, builder->plan->targets, builder->drains, i));
	     i++) {
		if (!endpoint_is_drained(builder->drains, addr_ip(addr)))
			offer_address(selection, EDGE_SERVING, addr, 0);
	}
}

static int add_probe_target(struct probe_request *request, const char *region,
			    const struct target_selection *selection, struct arena *arena)
{
	struct probe_target *target = ARENA_NEW(arena, struct probe_target);

	if (!target)
		return err_new(-ENOMEM);
	target->region = region;
	for (size_t i = 0; i < ARRAY_LEN(selection->families); i++) {
		for (size_t k = 0; k < selection->families[i].n; k++)
			target->addresses[target->n_addresses++] =
				*selection->families[i].picks[k].addr;
	}
	request->targets[request->n_targets++] = target;
	return 0;
}

static int add_region_targets(const struct request_builder *builder, size_t index)
{
	const struct gtm_region_conf *region = &builder->plan->gtm->regions[index];
	const struct endpoints statics = { .addresses = region->static_addresses,
					   .n_addresses = region->n_static_addresses };
	CLEANUP(free_drop)
	struct target_selection *selections = calloc(builder->n, sizeof(*selections));
	int r = 0;

	if (!selections)
		return err_new(-ENOMEM);
	for (size_t k = 0; builder->view && k < builder->view->n_members; k++) {
		const struct view_member *member = &builder->view->members[k];
		bool is_here =
			(member->roles & ROLE_EDGE) && strcmp(member->region, region->name) == 0;

		for (size_t i = 0; is_here && i < builder->n; i++)
			offer_edge(&selections[i], region, member, builder->requests[i].service);
	}
	for (size_t i = 0; r == 0 && i < builder->n; i++) {
		const struct planned_service *service = builder->services[i];
		const struct endpoints *endpoints = service->endpoints[index];

		if (!((endpoints ? ~service->mixed_regions : service->edge_regions) &
		      region_bit(index)))
			continue;
		if (endpoints)
			selections[i] = (struct target_selection){ .fitness = EDGE_NONE };
		offer_endpoints(&selections[i], endpoints ?: &statics, builder);
		if (selections[i].fitness != EDGE_NONE)
			r = add_probe_target(&builder->requests[i], region->name, &selections[i],
					     builder->arena);
	}
	return err_pass(r);
}

int probe_requests_pack_regions(const struct probe_plan *plan, const struct view *view,
				const struct endpoint_drains *drains, struct buf *out,
				size_t *ret_n_left_out)
{
	CLEANUP(arena_fini) struct arena arena;
	struct request_builder builder = { plan, .view = view, .drains = drains, .arena = &arena };
	int r = 0;

	arena_init(&arena, SCRATCH_BYTES);
	builder.requests = arena_take(&arena, (MIN(plan->n_gossiped, (size_t)REACH_MAX_CHECKS) +
					       1) * sizeof(*builder.requests));
	if (!builder.requests)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < plan->n_gossiped; i++) {
		if (!plan->gossiped[i]->check.http)
			continue;
		builder.services[builder.n] = plan->gossiped[i];
		builder.requests[builder.n++] = *plan->gossiped[i]->check.http;
	}
	size_t n = builder.n;
	for (size_t i = 0; r == 0 && n > 0 && i < plan->request.n_regions; i++)
		r = add_region_targets(&builder, i);
	if (r < 0)
		return err_pass(r);
	while ((r = probe_requests_pack(builder.requests, builder.n, out)) == -EMSGSIZE && n > 0) {
		for (size_t k = 1 + n / 8; k > 0; k--)
			builder.requests[--n].n_targets = 0;
	}
	if (r == 0)
		*ret_n_left_out = builder.n - n;
	return err_pass(r);
}
