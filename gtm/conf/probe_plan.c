/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_plan: gossip gives a probe more vantage points, but carries only a service's probe, only
 * the settings that every release knows, and only a few hundred. Services with edges or static
 * addresses get that space first.
 */
#include "gtm/conf/probe_plan.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "daemon/probe/vantage_points.h"
#include "gtm/health/nested_health.h"

enum {
	PLAN_BYTES = 1024 * 1024 * 1024,
	MAX_GOSSIPED_TARGETS = REACH_MAX_RESULTS / 2, /* the rest is for edges */
	MAX_GOSSIPED_PER_S = 25, /* what a vantage point sustains while HTTP probes time out */
};

/* Zeroed. A failure is noted in `entries`. */
static void *probe_plan_alloc(struct probe_plan *plan, size_t n, size_t size)
{
	void *at = arena_take(&plan->arena, MAX(n, (size_t)1) * size);

	plan->entries.failed |= !at;
	return at ? memset(at, 0, n * size) : NULL;
}

/* ---- services ---- */

static struct planned_service *planned_service_new(struct probe_plan *plan,
						   const struct gtm_steer_conf *steer)
{
	struct planned_service *service = probe_plan_alloc(plan, 1, sizeof(*service));

	if (!service)
		return NULL;
	service->lead = steer;
	service->endpoints = probe_plan_alloc(plan, plan->request.n_regions, sizeof(void *));
	return service->endpoints && TABLE_ADD(plan->services, span_str(steer->service), service)
		       ? service
		       : NULL;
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

static struct planned_service *plan_steered_name(struct probe_plan *plan,
						 const struct gtm_steer_conf *steer)
{
	struct planned_service *service;

	TABLE_FIND(plan->services, span_str(steer->service), service);
	service = service ?: planned_service_new(plan, steer);
	if (!service)
		return NULL;
	if (steer->probe.set && !service->lead->probe.set)
		service->lead = steer;
	for (size_t i = 0; i < plan->request.n_regions; i++) {
		const char *region = plan->gtm->regions[i].name;

		if (service->endpoints[i] || !gtm_steer_uses_region(steer, region))
			continue;
		service->endpoints[i] = gtm_steer_endpoints(steer, region);
		service->edge_regions |= service->endpoints[i] ? 0 : region_bit(i);
	}
	if (plan->gtm->steering.default_probe) {
		add_default_port(&plan->request, steer->https.port ?: 443);
		add_default_port(&plan->request, 80);
	}
	return service;
}

/* The clients of a nested name can move to its parent's other endpoints, and the reverse. */
static void find_standbys(struct probe_plan *plan, struct planned_service *service, size_t region,
			  size_t n_names)
{
	const struct endpoints *endpoints = service->endpoints[region];

	for (size_t i = 0; endpoints && i < endpoints->n_addresses + endpoints->n_hosts; i++) {
		const struct endpoint_options *options = endpoints_options(endpoints, i);
		int32_t child =
			i < endpoints->n_addresses
				? -1
				: nested_health_target(
					  plan->targets,
					  endpoints->hosts[i - endpoints->n_addresses].name);
		bool is_nested = child >= 0 && (size_t)child < n_names;

		service->is_mixed |= is_nested || options->is_unprobed || options->probe;
		service->has_plain_endpoint |= !options->is_unprobed && !options->probe;
		service->has_standby |= is_nested || options->is_unprobed;
		if (is_nested && !options->ignores_target_health && !options->is_unprobed)
			plan->of_name[child]->has_standby = true;
	}
}

static void hold_back_new_https_probe(struct probe_plan *plan, struct planned_service *service)
{
	const struct planned_service *old;

	if (!plan->running || !service->edge_regions || !service->lead->probe.set ||
	    service->lead->probe.scheme != PROBE_HTTPS)
		return;
	TABLE_FIND(plan->running->services, span_str(service->lead->service), old);
	if (old && old->check.http && old->check.http->tls)
		return;
	struct gtm_steer_conf *unprobed = probe_plan_alloc(plan, 1, sizeof(*unprobed));
	if (!unprobed)
		return;
	*unprobed = *service->lead;
	unprobed->probe.set = false;
	service->lead = unprobed;
	plan->holds_back = true;
}

static bool plan_services(struct probe_plan *plan)
{
	struct planned_service *service, *next;
	size_t n = 0;

	for (size_t i = 0; i < plan->gtm->dns.n_zones; i++)
		n += plan->gtm->dns.zones[i].n_steer;
	plan->of_name = probe_plan_alloc(plan, n, sizeof(void *));
	plan->gossiped = probe_plan_alloc(plan, n, sizeof(void *));
	if (!plan->of_name || !plan->gossiped)
		return false;
	n = 0;
	EACH_STEER (plan->gtm, steer) {
		plan->of_name[n] = plan_steered_name(plan, steer);
		if (!plan->of_name[n++])
			return false;
	}
	TABLE_FOREACH (plan->services, service, next) {
		hold_back_new_https_probe(plan, service);
		for (size_t i = 0; i < plan->request.n_regions; i++)
			find_standbys(plan, service, i, n);
	}
	return true;
}

/* ---- their probes, at first all local ---- */

static struct reach_check plan_check(struct probe_plan *plan, const char *service,
				     const struct probe_conf *probe)
{
	/* It is sent, so that a probe does not depend on the release of its vantage points. */
	static const char *const default_statuses[] = { "200-399" };
	struct probe_request *http =
		probe->scheme == PROBE_TCP ? NULL : probe_plan_alloc(plan, 1, sizeof(*http));

	if (http)
		*http = (struct probe_request){
			.service = service,
			.host = probe->host,
			.path = probe->path,
			.body = probe->body,
			.headers = probe->header_lines,
			.n_headers = probe->n_headers,
			.port = (uint16_t)probe->port,
			.tls = probe->scheme == PROBE_HTTPS,
			.verify = probe->verify,
			.ca_pem = probe->ca_pem,
			.statuses = probe->n_statuses ? probe->statuses : default_statuses,
			.n_statuses = probe->n_statuses ?: ARRAY_LEN(default_statuses),
			.interval_ms = (uint32_t)probe->interval_ms,
			.timeout_ms = (uint32_t)probe->timeout_ms,
			.n_vantage_points = probe->vantage_points,
		};
	return (struct reach_check){
		.service = service,
		.port = (uint16_t)probe->port,
		.is_http = http,
		.interval_ms = (uint32_t)probe->interval_ms,
		.timeout_ms = (uint32_t)probe->timeout_ms,
		.n_vantage_points = probe->vantage_points,
		.local_id = probe_conf_hash(probe),
		.http = http,
		.fall = probe->fall,
		.rise = probe->rise,
		.is_inverted = probe->invert,
	};
}

/* 0: the i-th endpoint is probed at a fixed address. */
static uint64_t hash_probed_host(const struct endpoints *endpoints, size_t i)
{
	const struct endpoint_options *options = endpoints_options(endpoints, i);

	if (options->target_name.len)
		return hash_fixed(options->target_name, 0);
	if (options->target_ip || i < endpoints->n_addresses)
		return 0;
	return hash_fixed(endpoints->hosts[i - endpoints->n_addresses].name, 0);
}

/* Returns the number of probed addresses of the endpoints with that id. The lists may be NULL. */
static size_t list_probed_addresses(const struct probe_plan *plan,
				    const struct endpoints *endpoints, uint64_t id,
				    struct addr *out, uint64_t *hosts)
{
	const struct addr *addr;
	size_t n = 0;

	for (size_t i = 0; i < endpoints->n_addresses + endpoints->n_hosts; i++) {
		if (endpoints_options(endpoints, i)->id != id)
			continue;
		for (size_t k = 0;
		     (addr = endpoints_probed_address(endpoints, plan->targets, i, k)); k++, n++) {
			if (out)
				out[n] = *addr;
			if (hosts)
				hosts[n] = hash_probed_host(endpoints, i);
		}
	}
	return n;
}

static void plan_entry(struct probe_plan *plan, struct planned_service *service,
		       struct reach_endpoints entry)
{
	const struct endpoints *endpoints = service->endpoints[entry.region];
	size_t n = list_probed_addresses(plan, endpoints, entry.id, NULL, NULL);
	struct addr *addresses = n ? probe_plan_alloc(plan, n, sizeof(*addresses)) : NULL;

	if (!addresses)
		return;
	uint64_t *hosts = probe_plan_alloc(plan, n, sizeof(*hosts));
	entry.n_addresses = list_probed_addresses(plan, endpoints, entry.id, addresses, hosts);
	entry.hosts = hosts;
	entry.addresses = addresses;
	entry.is_local = true;
	if (!service->edge_regions)
		entry.name_id = hash_fixed(span_str(service->lead->service), 0);
	buf_add(&plan->entries, span_of(&entry, sizeof(entry)));
	service->n_entries++;
}

static void plan_own_probes(struct probe_plan *plan, struct planned_service *service, size_t region,
			    bool has_standby)
{
	const struct endpoints *endpoints = service->endpoints[region];
	char ip[IP_TEXT_MAX];

	for (size_t i = 0; i < endpoints->n_addresses + endpoints->n_hosts; i++) {
		const struct endpoint_options *options = endpoints_options(endpoints, i);
		struct reach_check *check =
			options->probe ? probe_plan_alloc(plan, 1, sizeof(*check)) : NULL;
		struct reach_endpoints entry = { region, .local_check = check, .id = options->id };

		if (!check)
			continue;
		*check = plan_check(plan, service->lead->service, options->probe);
		check->has_standby = has_standby;
		entry.is_pending = endpoint_target_is_pending(options, plan->targets);
		if (options->probe->target && i < endpoints->n_addresses)
			entry.owner = arena_copy_str(
				&plan->arena, span_str(addr_ip_text(&endpoints->addresses[i], ip)));
		else if (options->probe->target)
			entry.owner = endpoints->hosts[i - endpoints->n_addresses].text;
		plan_entry(plan, service, entry);
	}
}

static void plan_service_probes(struct probe_plan *plan, struct planned_service *service)
{
	const struct probe_conf *probe = &service->lead->probe;
	bool is_probed = probe->set || plan->gtm->steering.default_probe;
	/* The default probe and the endpoints' own probes are not compared with each other. */
	bool has_standby = service->has_standby || (service->is_mixed && !probe->set);
	bool own_has_standby =
		service->has_standby ||
		(!probe->set && (service->edge_regions || service->has_plain_endpoint));

	if (probe->set)
		service->check = plan_check(plan, service->lead->service, probe);
	service->check.regions = service->edge_regions;
	service->check.has_standby = has_standby;
	service->first_entry = plan->entries.len / sizeof(struct reach_endpoints);
	for (size_t i = 0; i < plan->request.n_regions; i++) {
		const struct gtm_region_conf *from = &plan->gtm->regions[i];
		struct reach_region *region = &plan->request.regions[i];

		if (service->endpoints[i])
			plan_own_probes(plan, service, i, own_has_standby);
		if (service->endpoints[i] && is_probed)
			plan_entry(plan, service,
				   (struct reach_endpoints){ i, .has_standby = has_standby });
		if (!is_probed || !(service->edge_regions & region_bit(i)))
			continue;
		region->prefixes = from->addresses;
		region->n_prefixes = from->n_addresses;
		region->static_addresses = from->static_addresses;
		region->n_static_addresses = from->n_static_addresses;
		region->has_default_static_probe |= !probe->set;
		region->has_standby |= has_standby && !probe->set;
	}
}

/* ---- what is gossiped ---- */

static struct reach_endpoints *planned_entry(const struct probe_plan *plan,
					     const struct planned_service *service, size_t i)
{
	return (struct reach_endpoints *)(void *)plan->entries.at + service->first_entry + i;
}

/* Without those at edges. */
static size_t count_service_targets(const struct probe_plan *plan,
				    const struct planned_service *service)
{
	size_t n = 0;

	for (size_t i = 0; i < service->n_entries; i++)
		n += planned_entry(plan, service, i)->id
			     ? 0
			     : planned_entry(plan, service, i)->n_addresses;
	if (!service->lead->probe.set)
		return n * plan->request.n_default_ports;
	for (size_t i = 0; i < plan->request.n_regions; i++)
		n += service->edge_regions & region_bit(i)
			     ? plan->gtm->regions[i].n_static_addresses
			     : 0;
	return n;
}

struct gossip_use {
	size_t n_checks, n_targets, n_http;
	double http_per_s;
};

/* With `keeps_pace`, vantage points get no more HTTP probes than they can send on time. */
static void offer_to_gossip(struct probe_plan *plan, struct planned_service *service,
			    bool keeps_pace, struct gossip_use *use)
{
	const struct probe_conf *probe = &service->lead->probe;
	size_t n = count_service_targets(plan, service), n_http = service->check.is_http ? n : 0;
	const struct gossip_use sum = {
		use->n_checks + probe->set,
		use->n_targets + n,
		use->n_http + n_http,
		use->http_per_s +
			(n_http ? (double)n_http * MS_PER_S / (double)probe->interval_ms : 0),
	};

	if ((probe->set ? probe_conf_is_local(probe) : n == 0) || sum.n_checks > REACH_MAX_CHECKS ||
	    sum.n_targets > MAX_GOSSIPED_TARGETS || sum.n_http > ASSIGNMENT_MAX_HTTP ||
	    (keeps_pace && sum.http_per_s > MAX_GOSSIPED_PER_S))
		return;
	*use = sum;
	plan->gossiped_per_s = sum.http_per_s;
	service->is_gossiped = true;
	plan->gossiped[plan->n_gossiped++] = service;
}

static void choose_gossiped(struct probe_plan *plan)
{
	struct planned_service *service, *next;
	struct gossip_use use = { 0 };
	size_t n_checks = 0;

	TABLE_FOREACH (plan->services, service, next)
		n_checks += service->lead->probe.set;
	TABLE_FOREACH (plan->services, service, next) {
		if (service->edge_regions)
			offer_to_gossip(plan, service, n_checks > REACH_MAX_CHECKS, &use);
	}
	TABLE_FOREACH (plan->services, service, next) {
		if (!service->edge_regions && plan->gtm->cluster.set)
			offer_to_gossip(plan, service, n_checks > REACH_MAX_CHECKS, &use);
	}
}

/* Returns true if the gossiped part has something to probe. */
static bool divide_probes(struct probe_plan *plan, struct reach_check *local_checks)
{
	struct reach_request *request = &plan->request;
	struct planned_service *service, *next;
	bool has_targets = false;

	request->n_checks = request->n_local_checks = 0;
	TABLE_FOREACH (plan->services, service, next) {
		const struct reach_check *local = NULL;

		if (service->lead->probe.set && service->is_gossiped) {
			request->checks[request->n_checks] = service->check;
			request->checks[request->n_checks++].local_id = 0;
		} else if (service->lead->probe.set) {
			local = &service->check;
			local_checks[request->n_local_checks++] = *local;
		}
		for (size_t i = 0; i < service->n_entries; i++) {
			struct reach_endpoints *entry = planned_entry(plan, service, i);

			if (entry->id)
				continue;
			entry->is_local = !service->is_gossiped;
			entry->local_check = local;
			entry->service = local ? NULL : service->check.service;
			has_targets |= service->is_gossiped;
		}
	}
	for (size_t i = 0; i < request->n_regions; i++)
		has_targets |= request->regions[i].n_static_addresses ||
			       (request->regions[i].n_prefixes && plan->gtm->cluster.set);
	return has_targets;
}

/* Errors: -ENOMEM, -EMSGSIZE. */
static int pack_gossiped(struct probe_plan *plan, struct reach_check *local_checks)
{
	struct probe_request http[REACH_MAX_CHECKS];
	size_t n_http = 0, n_results = 0;

	for (size_t i = 0; i < plan->n_gossiped; i++) {
		n_results += count_service_targets(plan, plan->gossiped[i]);
		if (plan->gossiped[i]->check.http)
			http[n_http++] = *plan->gossiped[i]->check.http;
	}
	buf_reset(&plan->packed);
	buf_reset(&plan->packed_http);
	int r = divide_probes(plan, local_checks)
			? reach_request_pack(&plan->request, &plan->packed)
			: 0;
	if (r == 0 && n_http)
		r = probe_requests_pack(http, n_http, &plan->packed_http);
	if (r == 0 && n_results > reach_record_capacity(plan->packed.len))
		return err_new(-EMSGSIZE);
	return err_pass(r);
}

static int probe_plan_fill(struct probe_plan *plan)
{
	struct planned_service *service, *next;
	int r;

	if (!plan_services(plan))
		return err_new(-ENOMEM);
	TABLE_FOREACH (plan->services, service, next)
		plan_service_probes(plan, service);
	struct reach_check *local_checks =
		probe_plan_alloc(plan, TABLE_COUNT(plan->services), sizeof(*local_checks));
	if (!local_checks || plan->entries.failed)
		return err_new(-ENOMEM);
	plan->request.local_checks = local_checks;
	plan->request.endpoints = (void *)plan->entries.at;
	plan->request.n_endpoints = plan->entries.len / sizeof(struct reach_endpoints);
	choose_gossiped(plan);
	while ((r = pack_gossiped(plan, local_checks)) == -EMSGSIZE && plan->n_gossiped > 0) {
		for (size_t n = 1 + plan->n_gossiped / 8; n > 0; n--)
			plan->gossiped[--plan->n_gossiped]->is_gossiped = false;
	}
	plan->is_too_large = r == -EMSGSIZE;
	return plan->is_too_large ? 0 : err_pass(r);
}

int probe_plan_new(const struct gtm_conf *gtm, const struct target_set *targets,
		   struct probe_plan **ret_plan)
{
	return err_pass(probe_plan_new_held(gtm, targets, NULL, ret_plan));
}

int probe_plan_new_held(const struct gtm_conf *gtm, const struct target_set *targets,
			const struct probe_plan *running, struct probe_plan **ret_plan)
{
	struct probe_plan *plan = calloc(1, sizeof(*plan));

	_Static_assert((int)STEER_MAX_REGIONS <= (int)REACH_MAX_REGIONS,
		       "a request has all regions");
	if (!plan)
		return err_new(-ENOMEM);
	plan->gtm = gtm;
	plan->targets = targets;
	plan->running = running;
	arena_init(&plan->arena, PLAN_BYTES);
	buf_init(&plan->entries, PLAN_BYTES);
	buf_init(&plan->packed, REACH_MAX_REQUEST_BYTES);
	buf_init(&plan->packed_http, GOSSIP_RECORD_MAX_BYTES);
	plan->request.n_regions = MIN(gtm->n_regions, (size_t)REACH_MAX_REGIONS);
	for (size_t i = 0; i < plan->request.n_regions; i++)
		plan->request.regions[i].name = gtm->regions[i].name;
	int r = probe_plan_fill(plan);
	if (r < 0) {
		probe_plan_free(plan);
		return err_pass(r);
	}
	*ret_plan = plan;
	return 0;
}

void probe_plan_free(struct probe_plan *plan)
{
	if (!plan)
		return;
	TABLE_CLEAR(plan->services);
	buf_fini(&plan->packed);
	buf_fini(&plan->packed_http);
	buf_fini(&plan->entries);
	arena_fini(&plan->arena);
	free(plan);
}
