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

/* Returns one of the service's names that use the region, or NULL. They have the same endpoints. */
static const struct gtm_steer_conf *find_service_name(const struct gtm_conf *gtm,
						      const char *service, const char *region)
{
	for (size_t i = 0; i < gtm->dns.n_zones; i++) {
		for (size_t k = 0; k < gtm->dns.zones[i].n_steer; k++) {
			const struct gtm_steer_conf *steer = &gtm->dns.zones[i].steer[k];

			if (strcmp(steer->service, service) == 0 &&
			    gtm_steer_uses_region(steer, region))
				return steer;
		}
	}
	return NULL;
}

static void offer_endpoints(struct target_selection *selection, const struct endpoints *endpoints,
			    const struct target_set *targets)
{
	const struct addr *addr;

	*selection = (struct target_selection){ .fitness = EDGE_NONE };
	for (size_t i = 0; (addr = endpoints_address(endpoints, targets, i)); i++)
		offer_address(selection, EDGE_SERVING, addr, 0);
}

struct request_builder {
	const struct gtm_conf *gtm;
	const struct target_set *targets;
	const struct view *view;
	struct probe_request *requests;
	size_t n;
	struct arena *arena; /* of their targets */
};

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

static int add_region_targets(const struct request_builder *builder,
			      const struct gtm_region_conf *region)
{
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
		const struct gtm_steer_conf *steer =
			find_service_name(builder->gtm, builder->requests[i].service, region->name);
		const struct endpoints *endpoints =
			steer ? gtm_steer_endpoints(steer, region->name) : NULL;

		for (size_t k = 0; k < region->n_static_addresses; k++)
			offer_address(&selections[i], EDGE_SERVING, &region->static_addresses[k],
				      0);
		if (endpoints)
			offer_endpoints(&selections[i], endpoints, builder->targets);
		if (steer && selections[i].fitness != EDGE_NONE)
			r = add_probe_target(&builder->requests[i], region->name, &selections[i],
					     builder->arena);
	}
	return err_pass(r);
}

static void add_probe_request(const char *service, const struct probe_conf *probe,
			      struct buf *requests)
{
	const struct probe_request request = {
		.service = service,
		.host = probe->host,
		.path = probe->path,
		.port = (uint16_t)probe->port,
		.tls = probe->scheme == PROBE_HTTPS,
		.verify = probe->verify,
		.ca_pem = probe->ca_pem,
		.statuses = probe->statuses,
		.n_statuses = probe->n_statuses,
		.interval_ms = (uint32_t)probe->interval_ms,
		.timeout_ms = (uint32_t)probe->timeout_ms,
		.n_vantage_points = probe->vantage_points,
	};

	buf_add(requests, span_of(&request, sizeof(request)));
}

int probe_requests_pack_regions(const struct gtm_conf *gtm, const struct target_set *targets,
				const struct view *view, struct buf *out, size_t *ret_n_left_out)
{
	CLEANUP(arena_fini) struct arena arena;
	CLEANUP(buf_fini) struct buf requests;

	arena_init(&arena, SCRATCH_BYTES);
	buf_init(&requests, SCRATCH_BYTES);
	for (size_t i = 0; i < gtm->dns.n_zones; i++) {
		for (size_t k = 0; k < gtm->dns.zones[i].n_steer; k++) {
			const struct gtm_steer_conf *steer = &gtm->dns.zones[i].steer[k];

			if (steer->probe.set && steer->probe.scheme != PROBE_TCP)
				add_probe_request(steer->service, &steer->probe, &requests);
		}
	}
	size_t n = requests.len / sizeof(struct probe_request);
	const struct request_builder builder = {
		gtm, targets, view, (void *)requests.at, n, &arena
	};
	int r = requests.failed ? err_new(-ENOMEM) : 0;
	for (size_t i = 0; r == 0 && n > 0 && i < gtm->n_regions; i++)
		r = add_region_targets(&builder, &gtm->regions[i]);
	if (r < 0)
		return err_pass(r);
	while ((r = probe_requests_pack(builder.requests, n, out)) == -EMSGSIZE)
		n -= 1 + n / 8;
	if (r == 0)
		*ret_n_left_out = builder.n - n;
	return err_pass(r);
}

_Static_assert((int)STEER_MAX_REGIONS <= (int)REACH_MAX_REGIONS, "a request has all regions");

static void add_address_check(const struct gtm_steer_conf *steer, struct reach_request *request)
{
	const struct probe_conf *probe = &steer->probe;

	if (probe->set && request->n_checks < REACH_MAX_CHECKS)
		request->checks[request->n_checks++] = (struct reach_check){
			.service = steer->service,
			.port = (uint16_t)probe->port,
			.is_http = probe->scheme != PROBE_TCP,
			.interval_ms = (uint32_t)probe->interval_ms,
			.timeout_ms = (uint32_t)probe->timeout_ms,
			.n_vantage_points = probe->vantage_points,
		};
}

static void add_default_port(struct reach_request *request, uint32_t port)
{
	for (size_t i = 0; i < request->n_default_ports; i++) {
		if (request->default_ports[i] == port)
			return;
	}
	if (request->n_default_ports < MAX_PUBLIC_PORTS)
		request->default_ports[request->n_default_ports++] = (uint16_t)port;
}

struct address_request {
	struct reach_request request;
	const struct target_set *targets;
	struct buf endpoints; /* of struct reach_endpoints */
	struct arena arena;   /* of their addresses */
};

static void add_endpoints_request(struct address_request *to, const struct endpoints *endpoints,
				  size_t region, const struct reach_check *check)
{
	size_t n = 0;

	while (endpoints_address(endpoints, to->targets, n))
		n++;
	struct addr *addresses = arena_take(&to->arena, (n + 1) * sizeof(*addresses));
	const struct reach_endpoints entry = { region, check ? check->service : NULL, addresses,
					       n };

	to->endpoints.failed |= !addresses;
	if (!addresses || n == 0)
		return;
	for (size_t i = 0; i < n; i++)
		addresses[i] = *endpoints_address(endpoints, to->targets, i);
	buf_add(&to->endpoints, span_of(&entry, sizeof(entry)));
}

/* A region in which nothing is probed keeps its place, without addresses. Returns true if the name
 * has something to probe. */
static bool add_name_regions(const struct gtm_conf *gtm, const struct gtm_steer_conf *steer,
			     struct address_request *to)
{
	struct reach_request *request = &to->request;
	struct reach_check *check = NULL;
	bool has_targets = false;

	for (size_t i = 0; !check && i < request->n_checks; i++) {
		if (strcmp(request->checks[i].service, steer->service) == 0)
			check = &request->checks[i];
	}
	if (gtm->steering.default_probe) {
		add_default_port(request, steer->https.port ?: 443);
		add_default_port(request, 80);
	} else if (!check) {
		return false;
	}
	for (size_t i = 0; i < request->n_regions; i++) {
		const struct gtm_region_conf *from = &gtm->regions[i];
		struct reach_region *region = &request->regions[i];
		const struct endpoints *endpoints = gtm_steer_endpoints(steer, from->name);

		if (endpoints && find_service_name(gtm, steer->service, from->name) == steer)
			add_endpoints_request(to, endpoints, i, check);
		if (endpoints || !gtm_steer_uses_region(steer, from->name))
			continue;
		region->prefixes = from->addresses;
		region->n_prefixes = from->n_addresses;
		region->static_addresses = from->static_addresses;
		region->n_static_addresses = from->n_static_addresses;
		region->has_default_static_probe |= !check;
		if (check)
			check->regions |= UINT64_C(1) << i;
		has_targets |= from->n_static_addresses || gtm->cluster.set;
	}
	return has_targets;
}

int probe_requests_pack_addresses(const struct gtm_conf *gtm, const struct target_set *targets,
				  struct buf *out)
{
	struct address_request to = { .targets = targets };
	struct reach_request *request = &to.request;
	bool has_targets = false;

	buf_init(&to.endpoints, SCRATCH_BYTES);
	arena_init(&to.arena, SCRATCH_BYTES);
	request->n_regions = MIN(gtm->n_regions, (size_t)REACH_MAX_REGIONS);
	for (size_t i = 0; i < request->n_regions; i++)
		request->regions[i].name = gtm->regions[i].name;
	for (size_t i = 0; i < gtm->dns.n_zones; i++) {
		for (size_t k = 0; k < gtm->dns.zones[i].n_steer; k++)
			add_address_check(&gtm->dns.zones[i].steer[k], request);
	}
	for (size_t i = 0; i < gtm->dns.n_zones; i++) {
		for (size_t k = 0; k < gtm->dns.zones[i].n_steer; k++)
			has_targets |= add_name_regions(gtm, &gtm->dns.zones[i].steer[k], &to);
	}
	request->endpoints = (void *)to.endpoints.at;
	request->n_endpoints = to.endpoints.len / sizeof(struct reach_endpoints);

	int r = to.endpoints.failed ? err_new(-ENOMEM) : 0;
	if (r == 0 && (has_targets || request->n_endpoints))
		r = reach_request_pack(request, out);
	buf_fini(&to.endpoints);
	arena_fini(&to.arena);
	return err_pass(r);
}
