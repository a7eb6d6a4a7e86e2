/* SPDX-License-Identifier: Apache-2.0
 *
 * nested_health: a parent follows the findings of a nested name, and not its delayed state, so the
 * failback delays of all levels run at the same time.
 */
#include "gtm/health/nested_health.h"

#include "core/base/hash.h"
#include "gtm/policy/planner_priv.h"
#include "gtm/resolve/target_local_zones.h"

/* ---- snapshots ---- */

static void free_nested_health(struct snapshot *snapshot)
{
	free(snapshot);
}

static struct nested_health *nested_health_new(size_t n_names)
{
	struct nested_health *health =
		calloc(1, sizeof(*health) + n_names * sizeof(struct nested_name));

	if (health)
		snapshot_init(&health->snapshot, free_nested_health);
	return health;
}

struct nested_health *nested_health_ref(struct nested_health *health)
{
	if (health)
		snapshot_ref(&health->snapshot);
	return health;
}

void nested_health_unref(struct nested_health *health)
{
	if (health)
		snapshot_unref(&health->snapshot);
}

void nested_health_fini(struct nested_trees *trees)
{
	free(trees->order);
	nested_health_unref(trees->draft);
	nested_health_unref(trees->published);
	*trees = (struct nested_trees){ 0 };
}

int nested_health_publish(struct planner *planner)
{
	struct nested_trees *trees = &planner->trees;
	size_t len = planner->conf->n_names * sizeof(struct nested_name);

	if (!trees->n ||
	    (trees->published && memcmp(trees->published->names, trees->draft->names, len) == 0))
		return 0;
	nested_health_unref(trees->published);
	trees->published = nested_health_new(planner->conf->n_names);
	if (!trees->published)
		return err_new(-ENOMEM);
	memcpy(trees->published->names, trees->draft->names, len);
	return 0;
}

/* ---- one endpoint ---- */

int32_t nested_health_target(const struct target_set *targets, struct span host)
{
	const struct target *target = target_set_find(targets, host);

	return target && target->families[TARGET_IPV4].state == TARGET_STEERED ? target->steer : -1;
}

bool nested_health_applies(const struct endpoints *endpoints, const struct target_set *targets)
{
	for (size_t i = 0; endpoints && i < endpoints->n_hosts; i++) {
		if (nested_health_target(targets, endpoints->hosts[i].name) >= 0)
			return true;
	}
	return false;
}

static bool nested_name_is_drained(const struct nested_name *name)
{
	return name->has_drain && !name->is_enabled && !name->up;
}

/* Like any other host name, a dual-stack name is judged by IPv4. */
static enum endpoint_state nested_name_state(const struct nested_name *name)
{
	if (name->has & NESTED_IPV4 ? name->up & NESTED_IPV4 : name->up)
		return ENDPOINT_UP;
	if (name->is_pending)
		return ENDPOINT_PENDING;
	return name->has ? ENDPOINT_FAILING : ENDPOINT_UNRESOLVED;
}

enum endpoint_state nested_health_of_host(const struct nested_health *health, size_t parent,
					  const struct endpoint_host *host,
					  const struct endpoint_signals *signals,
					  struct nested_name *ret_part)
{
	const struct target *target = target_set_find(signals->targets, host->name);
	int32_t child = health ? nested_health_target(signals->targets, host->name) : -1;
	enum endpoint_state state = endpoint_host_state(host, signals);
	uint8_t families = nested_health_families(host);
	struct nested_name part = { .is_pending = state == ENDPOINT_PENDING };

	if (child >= 0 && health->names[child].level >= health->names[parent].level)
		state = ENDPOINT_UNRESOLVED;
	else if (child >= 0)
		part = health->names[child];
	for (size_t f = 0; target && f < TARGET_N_FAMILIES; f++)
		part.has |= (uint8_t)(target->families[f].n_addrs ? 1 << f : 0);
	if (child < 0 && !part.has && (state >= ENDPOINT_FAILING || state == ENDPOINT_DRAINED))
		part.has = NESTED_CNAME;
	part.has &= families | NESTED_CNAME;
	part.up &= families;
	part.has_low_share &= state == ENDPOINT_UP && (part.has & (families | NESTED_CNAME));
	if (child < 0 || host->options.ignores_target_health || host->options.is_unprobed) {
		part.up = (part.has & families) ?: families;
		part.is_enabled = true;
		part.share_pct = 100;
	} else if (state == ENDPOINT_UP) {
		state = signals->drains && nested_name_is_drained(&part) ? ENDPOINT_DRAINED
									 : nested_name_state(&part);
	}
	part.up = state == ENDPOINT_UP ? part.up : 0;
	part.is_enabled &= state != ENDPOINT_DRAINED;
	part.has_drain = state == ENDPOINT_DRAINED;
	*ret_part = part;
	return state;
}

/* ---- finding the trees ---- */

int32_t nested_health_next(const struct planner *planner, struct nested_cursor *at)
{
	const struct steer_name_conf *name = &planner->conf->names[at->name];

	for (; name->endpoints && at->place < name->n_regions; at->place++, at->host = 0) {
		const struct endpoints *endpoints =
			steer_name_endpoints(name, name->regions[at->place]);

		while (endpoints && at->host < endpoints->n_hosts) {
			int32_t child = nested_health_target(planner->targets,
							     endpoints->hosts[at->host++].name);
			if (child >= 0)
				return child;
		}
	}
	return -1;
}

region_set nested_health_fenced(const struct planner *planner, size_t name)
{
	const struct nested_health *health = planner->trees.draft;
	struct nested_cursor at = { .name = name };
	region_set regions = 0;

	if (!health || !health->names[name].level)
		return 0;
	for (int32_t child; (child = nested_health_next(planner, &at)) >= 0;) {
		if (health->names[child].is_fenced)
			regions |= region_bit(planner->conf->names[name].regions[at.place]);
	}
	return regions;
}

enum nested_visit { NESTED_UNSEEN, NESTED_ON_PATH, NESTED_DONE };

/* A link that closes a loop, or is one too many, raises no level, which makes it unusable. */
static void assign_nested_levels(struct planner *planner, size_t name, uint8_t *visits)
{
	struct nested_name *names = planner->trees.draft->names;
	struct nested_cursor at = { .name = name };

	visits[name] = NESTED_ON_PATH;
	for (int32_t child; (child = nested_health_next(planner, &at)) >= 0;) {
		if (visits[child] == NESTED_UNSEEN)
			assign_nested_levels(planner, (size_t)child, visits);
		if (visits[child] == NESTED_DONE && names[child].level < TARGET_MAX_CHAIN)
			names[name].level = (uint8_t)MAX(names[name].level, names[child].level + 1);
		planner->dependencies[planner->n_dependencies++] =
			(struct service_dependency){ planner->service_of_name[name],
						     planner->service_of_name[child] };
		planner->trees.n_links++;
	}
	names[name].is_fenced =
		planner->conf->names[name].n_fences || nested_health_fenced(planner, name);
	visits[name] = NESTED_DONE;
}

static int build_nested_trees(struct planner *planner, size_t n_links)
{
	struct nested_trees *trees = &planner->trees;
	size_t n_names = planner->conf->n_names;
	CLEANUP(free_drop) uint8_t *visits = calloc(n_names + 1, 1);
	struct service_dependency *grown = reallocarray(
		planner->dependencies, planner->n_dependencies + n_links + 1, sizeof(*grown));

	if (!grown)
		return err_new(-ENOMEM);
	planner->dependencies = grown;
	planner->n_dependencies -= trees->n_links;
	planner->activates_all = true;
	nested_health_fini(trees);
	trees->order = calloc(n_names + 1, sizeof(*trees->order));
	trees->draft = nested_health_new(n_names);
	if (!visits || !trees->order || !trees->draft)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n_names; i++) {
		if (visits[i] == NESTED_UNSEEN &&
		    nested_health_next(planner, &(struct nested_cursor){ .name = i }) >= 0)
			assign_nested_levels(planner, i, visits);
	}
	for (unsigned level = 0; level <= TARGET_MAX_CHAIN; level++) {
		for (uint32_t i = 0; i < n_names; i++) {
			if (visits[i] == NESTED_DONE && trees->draft->names[i].level == level)
				trees->order[trees->n++] = i;
		}
	}
	return 0;
}

int nested_health_link(struct planner *planner)
{
	uint64_t hash = 0;
	size_t n_links = 0;

	if (planner->decision && planner->decision->targets == planner->targets)
		return 0;
	for (size_t i = 0; i < planner->conf->n_names; i++) {
		struct nested_cursor at = { .name = i };

		for (int32_t child; (child = nested_health_next(planner, &at)) >= 0; n_links++) {
			/* A reload could not renew the targets. */
			if ((size_t)child >= planner->conf->n_names)
				return err_new(-ENOMEM);
			hash = hash_fixed(span_of(&at, sizeof(at)), hash + (uint64_t)child);
		}
	}
	int r = hash == planner->trees.links_hash ? 0 : build_nested_trees(planner, n_links);
	if (r == 0)
		planner->trees.links_hash = hash;
	return err_pass(r);
}

/* ---- evaluating them ---- */

static uint8_t nested_family_of(size_t ip_len)
{
	return ip_len == 4 ? NESTED_IPV4 : NESTED_IPV6;
}

static void add_nested_part(struct nested_name *sum, const struct nested_name *part)
{
	sum->has |= part->has;
	sum->up |= part->up;
	sum->is_enabled |= part->is_enabled;
	sum->has_drain |= part->has_drain;
	sum->is_pending |= part->is_pending;
	sum->has_low_share |= part->has_low_share;
}

static struct nested_name sum_region_edges(const struct steer_region_conf *region)
{
	uint8_t has = 0;

	for (size_t i = 0; i < region->n_addresses; i++)
		has |= nested_family_of(region->addresses[i].len);
	for (size_t i = 0; i < region->n_static_addresses; i++)
		has |= nested_family_of(addr_ip(&region->static_addresses[i]).len);
	return (struct nested_name){ .has = has, .up = has, .is_enabled = true };
}

static struct nested_name sum_region_endpoints(const struct planner *planner, size_t name,
					       const struct endpoints *endpoints,
					       const struct endpoint_signals *signals)
{
	struct nested_name sum = { 0 }, part;

	for (size_t i = 0; i < endpoints->n_addresses; i++) {
		uint8_t family = nested_family_of(addr_ip(&endpoints->addresses[i]).len);
		enum endpoint_state state = endpoint_state_at(
			&endpoints->addresses[i], &endpoints->address_options[i], signals);

		sum.has |= family;
		sum.up |= state == ENDPOINT_UP ? family : 0;
		sum.is_enabled |= state != ENDPOINT_DRAINED;
	}
	for (size_t i = 0; i < endpoints->n_hosts; i++) {
		(void)nested_health_of_host(planner->trees.draft, name, &endpoints->hosts[i],
					    signals, &part);
		add_nested_part(&sum, &part);
	}
	return sum;
}

/* The site's `share_pct` for its parent, given that it is up. */
static int working_share_pct(const struct planner_site *site)
{
	if (site->finding == FINDING_UP)
		return site->signals.edges.share_pct;
	return site->finding == FINDING_ENDPOINTS || site->finding == FINDING_STATIC
		       ? site->signals.share_pct
		       : 100;
}

/* A healthy standby counts, because it is about to take over. A held primary does not. */
static struct nested_name evaluate_nested_site(struct planner *planner, size_t name, uint8_t region)
{
	const struct steer_name_conf *conf = &planner->conf->names[name];
	const struct endpoints *endpoints = steer_name_endpoints(conf, region);
	const struct endpoint_signals signals = {
		planner->targets, planner->unreachable, conf->service,
		conf->allows_cname && endpoints && !endpoints->n_addresses, &planner->drains
	};
	struct planner_site *site = planner->services[planner->service_of_name[name]].sites[region];

	if (site->finding == FINDING_UNKNOWN)
		return (struct nested_name){ .share_pct = NO_SHARE };
	struct nested_name part = endpoints
					  ? sum_region_endpoints(planner, name, endpoints, &signals)
					  : sum_region_edges(&planner->conf->regions[region]);

	if (endpoints && finding_has_endpoints(site->finding)) {
		if (nested_name_is_drained(&part))
			site->finding = FINDING_DRAINED;
		else if (!part.up && !part.has_low_share &&
			 !(part.is_pending && site->health.is_up))
			site->finding = FINDING_NESTED_DOWN;
		site_apply_min_share(planner, site, endpoints, &signals, &name);
	}
	part.has_low_share = site_has_low_share(site) && site->health.standby.role != SITE_HELD;
	if (!site_is_healthy(site) || site->health.standby.role == SITE_HELD ||
	    site->error_status.shed_permille == ALL_PERMILLE)
		part.up = 0;
	else if (site->override.is_forced_up)
		part.up |= part.has & NESTED_CNAME ? NESTED_IPV4 | NESTED_IPV6 : part.has;
	part.has_drain = site->finding == FINDING_DRAINED;
	part.is_enabled &= site->override.permille && !part.has_drain;
	if (!part.is_enabled || site->finding == FINDING_DRAINING)
		part.share_pct = NO_SHARE;
	else if (part.up)
		part.share_pct = (int8_t)working_share_pct(site);
	return part;
}

/* A name's regions share its clients by their weights, or else alike. If only one at a time gets
 * clients, that one decides. `shares` has the `share_pct` of each of the name's regions. */
static int nested_share_pct(const struct steer_name_conf *name, const int8_t *shares)
{
	int64_t sum = 0, total = 0;
	int first = NO_SHARE;

	for (size_t i = 0; i < name->n_regions; i++) {
		int64_t weight = name->policy == STEER_WEIGHTED ? name->weights[i]
								: name->policy != STEER_FAILOVER;

		if (shares[i] == NO_SHARE)
			continue;
		sum += weight * shares[i];
		total += weight;
		first = first > 0 ? first : shares[i];
	}
	return sum ? (int)MAX(sum / total, 1) : first;
}

void nested_health_apply(struct planner *planner)
{
	for (size_t k = 0; k < planner->trees.n; k++) {
		size_t index = planner->trees.order[k];

		if (planner->is_settled[planner->service_of_name[index]])
			continue;
		const struct steer_name_conf *name = &planner->conf->names[index];
		struct nested_name *sum = &planner->trees.draft->names[index];
		int8_t shares[STEER_MAX_REGIONS];

		*sum = (struct nested_name){ .level = sum->level, .is_fenced = sum->is_fenced };
		for (size_t i = 0; i < name->n_regions; i++) {
			const struct nested_name part =
				evaluate_nested_site(planner, index, name->regions[i]);

			add_nested_part(sum, &part);
			shares[i] = part.share_pct;
		}
		sum->share_pct = (int8_t)nested_share_pct(name, shares);
		for (size_t i = 0, n = sum->has ? 0 : name->n_fallback; i < n; i++)
			sum->has |= nested_family_of(addr_ip(&name->fallback[i]).len);
	}
}
