/* SPDX-License-Identifier: Apache-2.0
 *
 * address_probe_targets: expands a request into targets. Vantage points and GTMs both run this, so
 * they agree on the keys without exchanging a list.
 */
#include "cluster/records/address_probe_result.h"
#include "core/base/hash.h"

struct walk {
	const struct reach_request *request;
	reach_target_fn fn;
	void *arg;
	size_t n_check_targets;
};

uint64_t reach_key(const struct addr *addr, const char *service)
{
	uint64_t hash = hash_fixed(addr_ip(addr), addr_port(addr));

	return (service ? hash_fixed(span_str(service), hash) : hash) >> 24;
}

static void visit(const struct walk *walk, struct reach_target *target, uint16_t port)
{
	addr_set_port(&target->addr, port);
	target->key = reach_key(&target->addr, target->check ? target->check->service : NULL);
	walk->fn(target, walk->arg);
	target->is_first_port = false;
}

/* `nth` is the address's index at its edge. */
static void visit_default(const struct walk *walk, struct reach_target target, size_t nth)
{
	const struct reach_request *request = walk->request;
	const struct public_ports *ports = target.edge ? &target.edge->ports : NULL;

	target.is_first_port = true;
	if (!ports || !ports->is_published) {
		for (size_t i = 0; i < request->n_default_ports; i++)
			visit(walk, &target, request->default_ports[i]);
		return;
	}
	for (size_t i = 0; request->n_default_ports && i < ports->n; i++) {
		if (ports->at[i].port && (ports->at[i].addresses >> nth & 1))
			visit(walk, &target, ports->at[i].port);
	}
}

static bool is_published(const struct public_ports *ports, uint16_t port, size_t nth)
{
	for (size_t i = 0; i < ports->n; i++) {
		if (ports->at[i].port == port)
			return ports->at[i].addresses >> nth & 1;
	}
	return false;
}

static void visit_checks(struct walk *walk, struct reach_target target, size_t nth)
{
	bool is_probed = target.is_probed;

	for (size_t i = 0; i < walk->request->n_checks; i++) {
		target.check = &walk->request->checks[i];
		if (!(target.check->regions >> target.region & 1))
			continue;
		if (target.edge) {
			const struct view_service *service =
				view_service_by_name(target.edge, target.check->service);

			if (!service)
				continue;
			target.is_probed = is_probed && (service->health == HEALTH_UP ||
							 service->health == HEALTH_DEGRADED);
			target.has_default_probe =
				walk->request->n_default_ports &&
				is_published(&target.edge->ports, target.check->port, nth);
		}
		if (walk->n_check_targets++ >= REACH_MAX_CHECK_TARGETS)
			return;
		visit(walk, &target, target.check->port);
	}
}

static void visit_edge(struct walk *walk, const struct view_member *edge)
{
	const struct reach_request *request = walk->request;
	struct reach_target target = { .edge = edge,
				       .is_probed = member_is_known_live(edge) && !edge->draining };

	while (target.region < request->n_regions &&
	       strcmp(request->regions[target.region].name, edge->region) != 0)
		target.region++;
	for (size_t i = 0; target.region < request->n_regions && i < edge->n_addresses; i++) {
		const struct reach_region *region = &request->regions[target.region];

		target.addr = edge->addresses[i];
		if (!prefixes_have(region->prefixes, region->n_prefixes, &target.addr))
			continue;
		visit_default(walk, target, i);
		visit_checks(walk, target, i);
	}
}

bool reach_targets_each(const struct reach_request *request, const struct view *view, size_t first,
			reach_target_fn fn, void *arg)
{
	struct walk walk = { request, fn, arg, 0 };

	for (size_t i = 0; i < request->n_regions; i++) {
		for (size_t k = 0; k < request->regions[i].n_static_addresses; k++) {
			const struct reach_target target = {
				.addr = request->regions[i].static_addresses[k],
				.region = i,
				.is_probed = true,
			};

			if (request->regions[i].has_default_static_probe)
				visit_default(&walk, target, 0);
			visit_checks(&walk, target, 0);
		}
	}
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[(first + i) % view->n_members];

		if ((member->roles & ROLE_EDGE) && member->state != MEMBER_LEFT)
			visit_edge(&walk, member);
	}
	return walk.n_check_targets <= REACH_MAX_CHECK_TARGETS;
}
