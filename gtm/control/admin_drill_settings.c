/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_drill_settings: the GTM's admin route /drill/settings (docs/internals/drills.md). It
 * supplies the names, addresses and time limits that a drill file omits. Times are upper bounds
 * without packet loss.
 */
#include "gtm/control/drill.h"

#include <math.h>

#include "cluster/conf/gossip_timing_conf.h"
#include "cluster/model/thresholds.h"
#include "cluster/records/address_probe_record.h"
#include "gtm/forecast/recovery_forecast.h"
#include "gtm/health/error_limit.h"
#include "gtm/steer/drill_subnets.h"

enum { STEER_STEP_MS = 1000 }; /* steering runs once a second */

/* The first name, unless one with `failback: manual` is wanted and exists. */
static size_t default_drill_name(const struct steer_conf *steer, bool wants_manual)
{
	for (size_t i = 0; wants_manual && i < steer->n_names; i++) {
		if (steer->names[i].failback == FAILBACK_MANUAL)
			return i;
	}
	return 0;
}

/* The address on which this GTM answers DNS. A wildcard is replaced by the gossip address. */
static json_t *dns_address_json(const struct gtm_dns_conf *dns, const struct view *view)
{
	const struct view_member *self = view_member_by_id(view, &view->self);
	const struct addr *listen = &dns->listen[0];
	char text[ADDR_TEXT_MAX];

	if (!self || !dns->n_listen)
		return json_null();
	for (size_t i = 0; i < dns->n_listen; i++) {
		if (addr_is_any(&dns->listen[i]) &&
		    dns->listen[i].any.sa_family == self->gossip_addr.any.sa_family) {
			struct addr addr = self->gossip_addr;

			addr_set_port(&addr, addr_port(&dns->listen[i]));
			return json_string(addr_text(&addr, text));
		}
		if (addr_is_loopback(listen) || addr_is_any(listen))
			listen = &dns->listen[i];
	}
	return json_string(addr_text(listen, text));
}

/* The time that probes need to detect an address that drops all packets. */
static int64_t probe_detection_ms(const struct gtm_conf *gtm, const char *service)
{
	for (size_t i = 0; i < gtm->dns.n_zones; i++) {
		for (size_t k = 0; k < gtm->dns.zones[i].n_steer; k++) {
			const struct gtm_steer_conf *name = &gtm->dns.zones[i].steer[k];

			if (name->probe.set && strcmp(name->service, service) == 0)
				return name->probe.fall *
				       (name->probe.interval_ms + name->probe.timeout_ms);
		}
	}
	return (int64_t)REACH_FALL * (REACH_INTERVAL_MS + REACH_TIMEOUT_MS);
}

static json_t *drill_timings_json(const struct gtm_conf *gtm, const char *service)
{
	const struct gossip_times gossip = gossip_times_of(&gtm->cluster.conf.timing);

	return json_pack("{s:I, s:I, s:I, s:I, s:I}", "gossip_ms",
			 (json_int_t)gossip.spread_ms + STEER_STEP_MS, "failure_detection_ms",
			 (json_int_t)gossip.failure_detection_ms, "rejoin_ms",
			 (json_int_t)gossip.rejoin_ms, "probe_ms",
			 (json_int_t)probe_detection_ms(gtm, service) + CONFIRM_MS,
			 "error_detection_ms",
			 (json_int_t)error_limit_timing(&gtm->steering.errors).detection_ms);
}

/* The timing of a region's return after error steering has moved all of its clients. */
static json_t *error_return_json(const struct errors_conf *conf)
{
	const struct error_timing timing = error_limit_timing(conf);

	return json_pack("{s:I, s:I, s:I}", "hold_ms", (json_int_t)conf->hold_ms, "longest_hold_ms",
			 (json_int_t)timing.longest_wait_ms, "steps_ms",
			 (json_int_t)timing.steps_ms);
}

/* A live edge of that region that has the service, or NULL. */
static const char *find_service_edge(const struct view *view, const char *region,
				     const char *service)
{
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (member_is_known_live(member) && strcmp(member->region, region) == 0 &&
		    view_service_by_name(member, service))
			return member->name;
	}
	return NULL;
}

static json_t *drill_regions_json(const struct gtm_drill_setup *setup, size_t index)
{
	const struct steer_conf *steer = &(*setup->config)->steering.conf;
	const struct steer_name_conf *name = &steer->names[index];
	struct prefix subnets[STEER_MAX_REGIONS];
	char text[PREFIX_TEXT_MAX];
	json_t *regions = json_array();

	drill_subnets_find((*setup->data)->steer, index, subnets);
	for (size_t i = 0; i < name->n_regions; i++) {
		const uint8_t at = name->regions[i];
		const char *region = steer->regions[at].name;
		const struct recovery recovery = recovery_after_failure(
			*setup->planner, steer_conf_service(steer, name->service), at,
			loop_now(setup->daemon->start.loop));
		const json_int_t return_after_ms =
			MIN(steer->rules->health.return_after_ms, recovery.wait_ms);

		json_array_append_new(
			regions,
			json_pack("{s:s, s:s*, s:s*, s:I, s:I, s:I}", "region", region, "subnet",
				  subnets[at].len ? prefix_text(&subnets[at], text) : NULL, "edge",
				  find_service_edge(setup->daemon->view, region, name->service),
				  "return_after_ms", return_after_ms, "slow_start_ms",
				  (json_int_t)recovery.slow_start_ms, "flap_penalty_ms",
				  recovery.wait_ms - return_after_ms));
	}
	return regions;
}

/* The live GTMs, and the regions of all live members, each as a set. */
static void add_drill_members(json_t *root, const struct view *view)
{
	json_t *gtms = json_object();
	json_t *regions = json_object();

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (!member_is_known_live(member))
			continue;
		json_object_set_new(regions, member->region, json_true());
		if ((member->roles & ROLE_GTM) && !member->n_services)
			json_object_set_new(gtms, member->name, json_true());
	}
	json_object_set_new(root, "gtms", gtms);
	json_object_set_new(root, "member_regions", regions);
}

void gtm_drills_serve_settings(struct admin_request *request, const struct gtm_drill_setup *setup)
{
	const struct gtm_config *config = *setup->config;
	const struct steer_conf *steer = &config->steering.conf;
	const struct view *view = setup->daemon->view;
	const char *wanted = admin_query(request, "name");
	const size_t index = wanted ? steer_conf_name(steer, wanted)
				    : default_drill_name(steer, admin_query(request, "failback"));

	if (!view) {
		admin_fail(request, 400, "this GTM is not in a cluster, so it cannot run drills");
		return;
	}
	if (index == steer->n_names) {
		if (wanted)
			admin_failf(request, 400,
				    "\"%.128s\" is not a steered name; see dns.zones[].steer",
				    wanted);
		else
			admin_fail(request, 400,
				   "this GTM has no steered name; see dns.zones[].steer");
		return;
	}
	const struct steer_name_conf *name = &steer->names[index];
	json_t *root =
		json_pack("{s:s, s:s, s:I, s:b, s:o, s:o, s:o}", "name", name->name, "service",
			  name->service, "ttl_ms", (json_int_t)name->ttl_s * MS_PER_S, "ipv6",
			  drill_subnets_is_ipv6_only((*setup->data)->steer, index), "dns",
			  dns_address_json(&config->gtm->dns, view), "timings",
			  drill_timings_json(config->gtm, name->service), "regions",
			  drill_regions_json(setup, index));

	json_object_set_new(root, "error_return", error_return_json(&steer->rules->errors));
	if (name->failback == FAILBACK_MANUAL) {
		json_object_set_new(root, "switch_ms",
				    json_integer(ACTIVE_PASSIVE_SWITCH_MS + STEER_STEP_MS));
		json_object_set_new(root, "drain_switch_ms",
				    json_integer(ACTIVE_PASSIVE_RESTART_MS + STEER_STEP_MS));
	}
	add_drill_members(root, view);
	admin_reply_json(request, root);
}
