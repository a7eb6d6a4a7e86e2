/* SPDX-License-Identifier: Apache-2.0
 *
 * active_passive: a failover raises the shared number by the places that it moves down the list, so
 * GTMs that fail over independently agree. An operator's command raises it to the wall clock, and
 * so outranks the failovers of a GTM that has missed the command.
 */
#include "gtm/policy/active_passive.h"

#include "cluster/model/thresholds.h"
#include "core/base/hash.h"
#include "core/log/log.h"
#include "gtm/policy/planner_priv.h"

/* All names of the service have the same regions. Returns n_regions if none is active. */
static size_t active_place(const struct planner_service *service)
{
	const struct steer_name_conf *name = service->conf->lead;
	size_t at = 0;

	while (at < name->n_regions &&
	       service->sites[name->regions[at]]->health.standby.role != SITE_ACTIVE)
		at++;
	return at;
}

uint8_t active_passive_region(const struct planner *planner, size_t service)
{
	const struct planner_service *its = &planner->services[service];

	return its->conf->is_active_passive ? its->conf->lead->regions[active_place(its)]
					    : NO_REGION;
}

/* Clients cannot be split, so error steering's share is rounded to all or none. */
static bool fails_by_errors(const struct planner_site *site)
{
	return site->error_status.shed_permille >= ACTIVE_PASSIVE_ERRORS_PERMILLE;
}

/* ---- the shared state ---- */

static uint64_t shared_service_key(const struct planner_service *service)
{
	return hash_fixed(span_str(service->conf->name), 0);
}

static uint32_t shared_region_key(const struct planner *planner,
				  const struct planner_service *service, size_t place)
{
	return (uint32_t)planner->conf->regions[service->conf->lead->regions[place]].name_hash;
}

static struct active_region *shared_entry(struct planner *planner,
					  const struct planner_service *service)
{
	return active_regions_find(&planner->overrides.active, shared_service_key(service));
}

/* `left` is NULL if no configured region was active. */
static const char *switch_reason(const struct planner_site *left)
{
	if (!left)
		return "no region was active";
	if (!left->override.permille)
		return "taken out by an operator override or drain";
	if (!finding_works(left->finding))
		return finding_text(left->finding);
	return left->errors.failback.shed_permille
		       ? "requests failed or were slow"
		       : "`meridianctl failback`, or another GTM's decision";
}

static void assign_roles(struct planner *planner, struct planner_service *service, size_t place,
			 mono_t now)
{
	const struct steer_name_conf *name = service->conf->lead;
	size_t before = active_place(service);
	const struct planner_site *left =
		before < name->n_regions ? service->sites[name->regions[before]] : NULL;
	bool is_new = before != place;

	for (size_t i = 0; i < name->n_regions; i++) {
		struct standby_state *state = &service->sites[name->regions[i]]->health.standby;

		state->role = i == place ? SITE_ACTIVE : i < place ? SITE_HELD : SITE_STANDBY;
		if (!is_new)
			continue;
		state->since = now;
		state->is_unproven = i == place && left && left->errors.failback.shed_permille;
	}
	planner->overrides.revision += is_new;
	if (is_new && planner->decision) /* not at a start or reload, nor in a forecast */
		LOG_WARN("steer.region_active", kv_str("name", name->name),
			 kv_str("region", planner->conf->regions[name->regions[place]].name),
			 kv_str("reason", switch_reason(left)),
			 kv_str("msg", "this region now gets all clients of the name; only "
				       "`meridianctl failback` returns them to an earlier region"));
}

/* Raises the number by `n_steps`, and to at least `least`. */
static void make_active(struct planner *planner, struct planner_service *service, size_t place,
			size_t n_steps, uint64_t least)
{
	struct active_region *entry = shared_entry(planner, service);

	if (!entry)
		entry = active_regions_add(&planner->overrides.active, shared_service_key(service));
	entry->region = shared_region_key(planner, service, place);
	entry->number = MAX(entry->number + n_steps, least);
	entry->is_configured = entry->was_followed = true;
	planner->overrides.revision++;
}

/* Where the clients were before a reload set `failback: manual`, or removed the active region. */
static size_t place_of_clients(const struct planner_service *service)
{
	const struct steer_name_conf *name = service->conf->lead;

	if (active_place(service) < name->n_regions)
		return active_place(service);
	for (size_t i = 0; i < name->n_regions; i++) {
		const struct planner_site *site = service->sites[name->regions[i]];

		if (site->health.is_up && site->override.permille && !fails_by_errors(site))
			return i;
	}
	return 0;
}

/* An entry for a region that this GTM has never had is left alone, because other GTMs may have it.
 * If a reload has removed the region, a standby that takes over is saved and shared like any
 * switch. The primary needs no entry, so an undo then finds the old one. */
static void follow_entry(struct planner *planner, struct planner_service *service, mono_t now)
{
	struct active_region *entry = shared_entry(planner, service);
	size_t place = place_of_clients(service);

	for (size_t i = 0; entry && i < service->conf->lead->n_regions; i++) {
		if (shared_region_key(planner, service, i) != entry->region)
			continue;
		place = i;
		entry->is_configured = entry->was_followed = true;
		entry->number = MAX(entry->number, (uint64_t)i); /* `regions` may be reordered */
	}
	if (entry && !entry->is_configured && entry->was_followed && place > 0)
		make_active(planner, service, place, place, 0);
	assign_roles(planner, service, place, now);
}

/* The only GTM that saw a switch may have stopped since. Other members still have its record. */
static void merge_stopped_gtms(struct planner *planner, const struct view *view, mono_t now)
{
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *gtm = &view->members[i];

		if ((gtm->roles & ROLE_GTM) && !member_is_live(gtm->state) &&
		    !member_ids_contain(view->evicted, &gtm->id))
			overrides_merge_active(&planner->overrides, gtm->records[RECORD_OVERRIDES],
					       now);
	}
}

void active_passive_sync(struct planner *planner, const struct view *view, mono_t now)
{
	struct active_regions *set = &planner->overrides.active;

	if (!set->n && planner->decision) /* no service has `failback: manual` */
		return;
	merge_stopped_gtms(planner, view, now);
	for (size_t i = 0; i < set->n; i++)
		set->all[i].is_configured = false;
	EACH_SERVICE (planner, service) {
		if (service->conf->is_active_passive)
			follow_entry(planner, service, now);
	}
	active_regions_expire(set, now);
	EACH_SERVICE (planner, service) {
		if (service->conf->is_active_passive && !shared_entry(planner, service))
			make_active(planner, service, active_place(service), active_place(service),
				    0);
	}
}

void active_passive_move(struct planner *planner, size_t service, uint8_t region,
			 struct steer_time moment)
{
	struct planner_service *its = &planner->services[service];

	for (size_t i = 0; i < its->conf->lead->n_regions; i++) {
		if (its->conf->lead->regions[i] == region)
			make_active(planner, its, i, STEER_MAX_REGIONS,
				    (uint64_t)MAX(moment.wall_ms, 0));
	}
}

/* ---- failover ---- */

static const char *site_obstacle(const struct planner *planner, const struct planner_site *site)
{
	if (!site->override.permille)
		return "taken out by an operator override or drain";
	if (site->override.is_forced_up && site->finding != FINDING_UNKNOWN)
		return NULL;
	if (!finding_works(site->finding) || site->finding == FINDING_LAST_KNOWN)
		return finding_text(site->finding);
	return planner->partition.is_cut_off ? "this GTM is cut off from the cluster" : NULL;
}

const char *active_passive_obstacle(const struct planner *planner, size_t service, uint8_t region)
{
	return site_obstacle(planner, planner->services[service].sites[region]);
}

/* Edges drain before they stop and while they catch up. */
static bool site_is_restarting(const struct planner_site *site)
{
	return !site->health.is_up && !site->signals.edges.any_fails &&
	       (site->health.cause == FINDING_DRAINING || site->finding == FINDING_DRAINING ||
		site->signals.edges.any_starts);
}

static int64_t switch_delay_ms(const struct planner *planner, const struct planner_site *active,
			       const struct planner_site *standby)
{
	if (!active->override.permille || active->finding == FINDING_DRAINED ||
	    planner->overrides.active.is_forecast)
		return 0;
	if (!active->health.standby.has_worked)
		return COLD_START_MS;
	if (!standby->health.standby.is_warm)
		return STANDBY_PROOF_MS;
	return site_is_restarting(active) ? ACTIVE_PASSIVE_RESTART_MS : ACTIVE_PASSIVE_SWITCH_MS;
}

/* Runs the standbys' timers. Returns the place of the region that should be active. */
static size_t watch_standbys(const struct planner *planner, struct planner_service *service,
			     size_t place, mono_t now)
{
	const struct steer_name_conf *name = service->conf->lead;
	const struct planner_site *active = service->sites[name->regions[place]];
	/* Errors that have followed the clients would use up every standby. */
	bool has_failed = active->health.standby.is_unproven
				  ? !site_is_healthy(active)
				  : !service->spill.sites[name->regions[place]]->ceiling_permille ||
					    fails_by_errors(active);
	size_t next = place;

	for (size_t i = 0; i < name->n_regions; i++) {
		struct planner_site *site = service->sites[name->regions[i]];
		struct standby_state *state = &site->health.standby;
		bool works = !site_obstacle(planner, site), was_waiting = state->is_waiting;
		/* Too few working addresses are better than none. */
		bool is_low = site_has_low_share(site) && !planner->partition.is_cut_off;
		bool is_better = is_low && !site_is_healthy(active) && !site_has_low_share(active);

		state->has_worked |= works;
		state->is_warm =
			(works || is_low) && (state->is_warm || !site_obstacle(planner, active));
		state->is_waiting = (works || is_better) && has_failed && i > place;
		if (state->is_waiting && !was_waiting)
			state->since = now;
		if (state->is_waiting && next == place &&
		    mono_diff_ms(now, state->since) >= switch_delay_ms(planner, active, site))
			next = i;
	}
	return next;
}

/* The errors of a passive region are those of forwarding, and are reported a while longer. */
static void limit_to_role(struct planner_site *site, struct spill_site *spill, mono_t now)
{
	struct standby_state *state = &site->health.standby;
	bool is_active = state->role == SITE_ACTIVE;

	if (!is_active || mono_diff_ms(now, state->since) < ACTIVE_PASSIVE_SWITCH_MS) {
		site->errors = (struct error_limit){ 0 };
		site->evidence = (struct evidence){ 0 };
		site->error_status =
			(struct error_status){ .ejections_hash =
						       site->error_status.ejections_hash };
	}
	if (mono_diff_ms(now, state->since) >= STANDBY_PROOF_MS &&
	    site->evidence.window.load_rps > 0 && site->evidence.score <= 0 &&
	    !site->errors.failback.shed_permille)
		state->is_unproven = false;
	site->error_status.shed_permille = 0;
	site->error_status.is_on_trial &= site->error_status.ejections_hash != 0; /* an edge's */
	site->error_status.is_capped = false;
	spill->ceiling_permille = is_active && site_is_healthy(site) ? ALL_PERMILLE : 0;
}

/* A cut outlasts the errors, which normally end because clients have left. Here none has left. */
static void drop_outdated_cut(struct planner_site *site, const struct errors_conf *conf)
{
	if (site->errors.failback.shed_permille && site->evidence.score <= 0 &&
	    !evidence_still_fails(&site->evidence, conf))
		site->errors = (struct error_limit){ 0 };
}

static void steer_active_passive(struct planner *planner, struct planner_service *service,
				 mono_t now)
{
	const struct steer_name_conf *name = service->conf->lead;
	size_t place = active_place(service), next = watch_standbys(planner, service, place, now);

	if (next != place) {
		make_active(planner, service, next, next - place, 0);
		assign_roles(planner, service, next, now);
	}
	drop_outdated_cut(service->sites[name->regions[next]], &planner->conf->rules->errors);
	for (size_t i = 0; i < name->n_regions; i++)
		limit_to_role(service->sites[name->regions[i]],
			      service->spill.sites[name->regions[i]], now);
}

void active_passive_apply(struct planner *planner, mono_t now)
{
	EACH_ACTIVE_SERVICE (planner, service) {
		region_set with_role =
			service->conf->is_active_passive ? service->conf->regions : 0;

		for (size_t i = 0; !planner->decision && i < planner->conf->n_regions; i++) {
			if (!(with_role & region_bit(i))) /* after a reload */
				service->sites[i]->health.standby = (struct standby_state){ 0 };
		}
		if (with_role)
			steer_active_passive(planner, service, now);
	}
}

/* ---- for the operator ---- */

json_t *active_passive_describe(const struct decision *decision, const struct steer_name_conf *name)
{
	const struct steer_conf *conf = decision->conf;
	const struct site_status *sites =
		decision_sites(decision, steer_conf_service(conf, name->service));
	uint8_t primary = name->regions[0], active = primary;
	const char *quote = name->name[0] == '*' ? "'" : "";

	for (size_t i = 0; i < name->n_regions; i++)
		active = sites[name->regions[i]].role == SITE_ACTIVE ? name->regions[i] : active;
	if (active == primary)
		return json_sprintf("%s is on its primary %s (failback: manual)%s", name->name,
				    conf->regions[active].name,
				    sites[active].is_up
					    ? ""
					    : ", which is down; no standby has taken over yet");
	return json_sprintf(
		"%s is held on the standby %s%s (failback: manual). The primary %s "
		"is %s its data is current, run `meridianctl failback %s%s%s`",
		name->name, conf->regions[active].name,
		sites[active].is_up ? "" : ", which is down", conf->regions[primary].name,
		sites[primary].is_healthy
			? "healthy by its checks, but has no requests to show errors: once"
			: "down: once it has recovered and",
		quote, name->name, quote);
}

void active_passive_warn(const struct decision *decision, json_t *warnings)
{
	for (size_t i = 0; i < decision->conf->n_services; i++) {
		const struct steer_service_conf *service = &decision->conf->services[i];

		if (service->is_active_passive &&
		    !decision_sites(decision, i)[service->lead->regions[0]].is_up)
			json_array_append_new(warnings,
					      active_passive_describe(decision, service->lead));
	}
}
