/* SPDX-License-Identifier: Apache-2.0
 *
 * zones: publishes the zones and the steering table to the workers, after a zone transfer, a
 * re-signing or a new steering decision.
 */
#include "gtm/control/control_priv.h"

#include "gtm/conf/unsign_check.h"

int control_renew_world(struct control *control)
{
	struct gtm_world *world;
	int r = gtm_world_new(control->plan, pilot_course(control->pilot), control->world, &world);

	if (r < 0)
		return err_pass(r);
	world->overlay = control_overlay(control);
	steer_table_log_changes(control->world ? control->world->steer : NULL, world->steer);
	gtm_world_unref(control->world);
	control->world = world;
	metric_add(control->daemon.metrics, METRIC_TABLES, 1);
	for (size_t i = 0; r == 0 && i < control->daemon.n_workers; i++)
		r = worker_set_world(control->daemon.workers[i], world);
	return err_pass(r);
}

/* ---- zone changes ---- */

static void tell_secondaries(struct control *control, const struct zone_set *old)
{
	const struct zone_set *now = control->plan->zones;

	for (size_t i = 0; i < zone_set_n_zones(now); i++) {
		const struct zone *zone = zone_set_at(now, i);
		if (!zone_is_absent(zone) && zone_serial(zone) != zone_serial(zone_set_at(old, i)))
			notifier_tell_of(control->notifier, zone_name(zone));
	}
}

static void on_zones(struct zone_set *zones, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	struct snapshot *old = snapshot_ref(zone_set_snapshot(control->plan->zones));

	gtm_plan_set_zones(control->plan, zones);
	int r = control_renew_world(control);
	if (r < 0)
		LOG_ERROR("zone.change", kv_err(r),
			  kv_str("then", "the previous zone versions stay in use"));
	else
		tell_secondaries(control, zone_set_of(old));
	signed_zones_save(control->first->gtm, control->plan); /* a KSK may have rolled over */
	snapshot_unref(old);
}

static void on_followed_zone(const struct gtm_plan *plan, size_t i, struct zone *zone, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	zone_changes_add(control->changes, plan, i, zone);
}

static void on_look(const struct gtm_plan *plan, struct zone **fresh, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	for (size_t i = 0; i < plan->gtm->dns.n_zones; i++) {
		if (fresh[i])
			zone_changes_add(control->changes, plan, i, fresh[i]);
	}
	control_look_at_book(control);
}

/* ---- set-up ---- */

int control_open_zones(struct control *control)
{
	const struct refresher_setup refreshing = {
		.loop = control->loop,
		.toil = control->toil,
		.ending = &control->ending,
		.on_look = on_look,
		.arg = control,
	};
	const struct follower_setup following = {
		.loop = control->loop,
		.mailbox = &control->daemon.mailbox,
		.toil = control->toil,
		.ending = &control->ending,
		.on_zone = on_followed_zone,
		.arg = control,
	};
	int r = zone_changes_new(control->loop, on_zones, control, &control->changes);

	if (r == 0)
		r = refresher_new(&refreshing, &control->refresher);
	if (r == 0)
		r = follower_new(&following, &control->follower);
	if (r == 0)
		r = parents_new(control->loop, &control->parents);
	return err_pass(r);
}

void control_watch_zones(struct control *control)
{
	/* All three run even if one fails, because the previous configuration has no zones left. */
	const int results[] = {
		zone_changes_watch(control->changes, control->plan),
		follower_watch(control->follower, control->plan),
		parents_watch(control->parents, control->plan),
	};

	signed_zones_save(control->first->gtm, control->plan);
	control_review_probes(control);
	refresher_watch(control->refresher, control->plan);
	for (size_t i = 0; i < ARRAY_LEN(results); i++) {
		if (results[i] < 0)
			LOG_ERROR("zone.watch", kv_err(results[i]),
				  kv_str("then", "zones stay as they are until the next reload"));
	}
}
