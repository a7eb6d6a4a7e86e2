/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/control/drill.h"

#include <inttypes.h>

#include "core/base/error.h"
#include "core/state/saved_state.h"
#include "gtm/control/xdp_lifecycle.h"
#include "gtm/forecast/plan_forecast.h"
#include "gtm/steer/steer_clock.h"

struct gtm_drill {
	struct gtm_drill_setup setup;
	struct loop *loop;
	struct drill_registry registry;
	uint32_t lost_pct; /* of queries over UDP */
};

/* ---- the registry ---- */

static bool encode_drill_registry(void *drill, struct buf *out)
{
	drills_pack(gtm_drills_registry(drill), out);
	return out->len > 0 && !out->failed;
}

static int decode_drill_registry(void *arg, struct span bytes)
{
	struct gtm_drill *drill = arg;

	drills_restore(&drill->registry, bytes, steer_clock_read(drill->loop));
	return 0;
}

static struct saved_state drills_file = {
	.name = "drills.json",
	.file = &state_json,
	.max_bytes = GOSSIP_RECORD_MAX_BYTES,
	.merges = true,
	.encode = encode_drill_registry,
	.decode = decode_drill_registry,
	.unread = { LOG_LEVEL_WARN, "drill.unread",
		    "cannot read the drill history; past drills and the incident flag are fetched "
		    "from other GTMs" },
	.unsaved = { LOG_LEVEL_WARN, "drill.unsaved",
		     "cannot save the drill history; after a restart, past drills and the incident "
		     "flag are fetched from other GTMs" },
};

static void merge_peer_drills(struct drill_registry *registry, const struct view *view, mono_t now)
{
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *peer = &view->members[i];

		if ((peer->roles & ROLE_GTM) && !member_id_equal(&peer->id, &view->self))
			drills_merge(registry, peer->records[RECORD_DRILLS],
				     member_is_known_live(peer) ? peer->name : NULL, now);
	}
}

/* This GTM's own fault ends with its drill, so that an abort works on a GTM that is playing dead. A
 * failed report is repeated a second later. */
void gtm_drills_update(struct gtm_drill *drill)
{
	struct drill_registry *registry = &drill->registry;
	CLEANUP(buf_fini) struct buf record;

	buf_init(&record, GOSSIP_RECORD_MAX_BYTES);
	merge_peer_drills(registry, drill->setup.daemon->view, loop_now(drill->loop));
	drills_abort_due(registry, steer_clock_read(drill->loop));
	for (size_t i = 0; i < registry->n_drills; i++) {
		if (registry->drills[i].ended_at_ms || registry->incident.is_open)
			fault_injector_end(drill->setup.daemon->faults,
					   registry->drills[i].texts[DRILL_ID],
					   "the drill has ended");
	}
	drills_pack(registry, &record);
	if (record.failed || record.len == 0)
		return;
	if (drill->setup.daemon->cluster)
		(void)cluster_report_record(drill->setup.daemon->cluster, RECORD_DRILLS,
					    buf_span(&record));
	saved_state_changed(&drills_file);
}

/* ---- admin routes ---- */

static void on_drill_route(struct admin_request *request, void *arg)
{
	struct gtm_drill *drill = arg;
	const struct drills_request req = { request, &drill->registry,
					    drill->setup.daemon->conf.node->name,
					    (*drill->setup.config)->gtm->drills.allow,
					    steer_clock_read(drill->loop) };

	drills_abort_due(req.registry, req.moment);
	if (request->method == ADMIN_POST) {
		drills_serve_post(&req);
		if (!saved_state_is_unsaved(&drills_file)) /* no renewal waits for a bad disk */
			(void)saved_state_commit(&drills_file);
		gtm_drills_update(drill);
	}
	if (request->status != 200)
		return;
	json_t *root = drills_to_json(req.registry, req.moment.now);
	json_object_set_new(root, "gtm", json_string(req.gtm));
	json_object_set_new(root, "allowed", json_boolean(req.allows_drills));
	admin_reply_json(request, root);
}

struct drill_registry *gtm_drills_registry(struct gtm_drill *drill)
{
	return &drill->registry;
}

static void on_drill_lease_route(struct admin_request *request, void *arg)
{
	struct gtm_drill *drill = arg;
	const struct drill_lease *lease = drills_find(&drill->registry, admin_query(request, "id"));

	buf_printf(request->out, "%" PRId64, drill_fault_lease_ms(lease, loop_now(drill->loop)));
}

static void on_drill_plan_route(struct admin_request *request, void *arg)
{
	struct gtm_drill *drill = arg;

	drill_plan_serve(request, *drill->setup.planner, drill->setup.daemon->view,
			 steer_clock_read(drill->loop));
}

static void on_drill_settings_route(struct admin_request *request, void *arg)
{
	gtm_drills_serve_settings(request, &((const struct gtm_drill *)arg)->setup);
}

static const struct {
	const char *path;
	unsigned methods;
	admin_fn fn;
	const char *help;
} routes[] = {
	{ "/drill", ADMIN_GET | ADMIN_POST, on_drill_route,
	  "running and recent drills, and any open incident; POST "
	  "?do=abort|open-incident|close-incident[&reason=]" },
	{ "/drill/lease", ADMIN_GET, on_drill_lease_route,
	  "?id=: the remaining lease of that drill's faults, in milliseconds" },
	{ "/drill/plan", ADMIN_GET, on_drill_plan_route,
	  "?fault=&region=: dry run: the traffic that a fault would move" },
	{ "/drill/settings", ADMIN_GET, on_drill_settings_route,
	  "[?name=]: the settings from which a drill derives its clients and objectives" },
};

/* ---- fault injection hooks ---- */

static int apply_gtm_fault(const struct fault_effect *effect, void *arg)
{
	struct gtm_drill *drill = arg;
	uint32_t pct = effect->level.error_pct;
	int r = pct == drill->lost_pct
			? 0
			: sock_fault_set_loss(drill->setup.daemon->socks, "dns", pct);

	gtm_xdp_suspend(drill->setup.xdp, pct || effect->sock_fault != SOCK_FAULT_NONE);
	drill->lost_pct = r == 0 ? pct : UINT32_MAX;
	return err_pass(r);
}

static const char *check_gtm_fault(struct fault_spec *fault, void *arg)
{
	(void)arg;
	if (fault->kind == FAULT_DRAIN || fault->kind == FAULT_PORT_BLACKHOLE ||
	    fault_kind_hits_origins(fault->kind))
		return "this fault applies only to edges, and this member is a GTM";
	if (fault->level.latency_ms || fault->level.capacity_cut_pct || fault->level.service[0])
		return "a brownout of a GTM supports only error_pct (fault.errors in a drill file)";
	return NULL;
}

static const struct drills_conf *gtm_drills_conf(void *arg)
{
	return &(*((const struct gtm_drill *)arg)->setup.config)->gtm->drills;
}

int gtm_drills_open(const struct gtm_drill_setup *setup, struct gtm_drill **ret_drill)
{
	struct gtm_drill *drill = *ret_drill = calloc(1, sizeof(*drill));
	struct daemon *daemon = setup->daemon;
	const struct fault_hooks host = { daemon->rpc,     daemon->socks,   gtm_drills_conf,
					  check_gtm_fault, apply_gtm_fault, drill };

	MUST(!daemon->faults);
	if (!drill)
		return err_new(-ENOMEM);
	drill->setup = *setup;
	drill->loop = daemon->start.loop;
	(void)saved_state_open(&drills_file, drill);
	int r = fault_injector_new(&host, &daemon->faults);
	for (size_t i = 0; r == 0 && i < ARRAY_LEN(routes); i++) {
		admin_route_add(daemon->admin, routes[i].path, routes[i].methods, routes[i].fn,
				drill, routes[i].help);
		admin_route_share(daemon->admin, routes[i].path, ROLE_GTM);
	}
	return err_pass(r);
}

void gtm_drills_close(struct gtm_drill *drill)
{
	saved_state_close(&drills_file);
	free(drill);
}
