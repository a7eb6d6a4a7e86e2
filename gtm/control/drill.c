/* SPDX-License-Identifier: Apache-2.0
 *
 * drill: a GTM's part in drills. It merges, gossips and saves the drill registry, serves the /drill
 * routes, and applies a fault to itself.
 */
#include <inttypes.h>

#include "core/base/hash.h"
#include "core/base/small_file.h"
#include "core/state/state_file.h"
#include "gtm/control/control_priv.h"
#include "gtm/drill/admin_plan.h"
#include "gtm/drill/admin_registry.h"

struct control_drill {
	struct board board;
	uint64_t saved_hash; /* of the packed registry */
	uint32_t lost_pct;   /* of queries over UDP */
};

/* ---- the registry ---- */

static const char file_name[] = "drills.json";

static void recall(struct control *control)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf file;

	buf_init(&file, NOTE_MAX_BYTES);
	int r = control_state_path(control, file_name, path)
			? state_file_load(&state_json, path, &file)
			: -ENOENT;
	if (r == 0)
		board_recall(&control->drill->board, buf_span(&file), control_moment(control));
	else if (r != -ENOENT)
		LOG_WARN("drill.unread", kv_str("file", path), kv_err(r),
			 kv_str("then",
				"past drills and the incident flag are learned from other GTMs"));
}

static void save(struct control *control, struct span note)
{
	char path[SMALL_FILE_PATH_MAX];
	uint64_t hash = hash_fixed(note, 0);

	if (hash == control->drill->saved_hash || !control_state_path(control, file_name, path))
		return;
	control->drill->saved_hash = hash;
	int r = state_file_save(&state_json, path, note);
	if (r < 0)
		LOG_WARN("drill.unsaved", kv_str("file", path), kv_err(r),
			 kv_str("then", "after a restart, past drills and the incident flag are "
					"fetched from other GTMs"));
}

static void listen_to_peers(struct board *board, const struct view *view, mono_t now)
{
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *peer = &view->members[i];

		if ((peer->roles & ROLE_GTM) && !member_id_equal(&peer->id, &view->self))
			board_merge(board, peer->notes[NOTE_DRILLS],
				    member_is_known_live(peer) ? peer->name : NULL, now);
	}
}

/* This GTM's own fault ends with its drill, so that an abort works on a GTM that is playing dead. A
 * failed report is repeated a second later. */
void control_review_drills(struct control *control)
{
	struct board *board = &control->drill->board;
	CLEANUP(buf_fini) struct buf note;

	buf_init(&note, NOTE_MAX_BYTES);
	listen_to_peers(board, control->daemon.view, loop_now(control->loop));
	board_review(board, control_moment(control));
	for (size_t i = 0; i < board->n_drills; i++) {
		if (board->drills[i].ended_at_ms || board->incident.is_open)
			fault_point_end(control->daemon.faults, board->drills[i].texts[DRILL_ID],
					"the drill has ended");
	}
	board_pack(board, &note);
	if (note.failed || note.len == 0)
		return;
	if (control->daemon.cluster)
		(void)cluster_report_note(control->daemon.cluster, NOTE_DRILLS, buf_span(&note));
	save(control, buf_span(&note));
}

/* ---- admin routes ---- */

static void on_drill(struct admin_request *request, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	const struct board_visit visit = { request, &control->drill->board,
					   control->first->gtm->node.name,
					   control->plan->gtm->drills.allow,
					   control_moment(control) };

	board_review(visit.board, visit.moment);
	if (request->method == ADMIN_POST) {
		board_page_change(&visit);
		control_review_drills(control);
	}
	if (request->status != 200)
		return;
	json_t *root = board_to_json(visit.board, visit.moment.now);
	json_object_set_new(root, "gtm", json_string(visit.gtm));
	json_object_set_new(root, "allowed", json_boolean(visit.allows_drills));
	admin_say(request, root);
}

json_t *control_drills_json(const struct control *control)
{
	return board_to_json(&control->drill->board, control_moment(control).now);
}

static void on_lease(struct admin_request *request, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	const struct drill *drill = board_find(&control->drill->board, admin_query(request, "id"));

	buf_printf(request->out, "%" PRId64, drill_fault_lease_ms(drill, loop_now(control->loop)));
}

static void on_plan(struct admin_request *request, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	plan_page_answer(request, control->pilot, control->daemon.view, control_moment(control));
}

static const struct {
	const char *path;
	unsigned methods;
	admin_fn fn;
	const char *help;
} pages[] = {
	{ "/drill", ADMIN_GET | ADMIN_POST, on_drill,
	  "running and recent drills, and any open incident; POST "
	  "?do=abort|open-incident|close-incident[&reason=]" },
	{ "/drill/lease", ADMIN_GET, on_lease,
	  "?id=: the remaining lease of that drill's faults, in milliseconds" },
	{ "/drill/plan", ADMIN_GET, on_plan,
	  "?fault=&region=: dry run: the traffic that a fault would move" },
	{ "/drill/settings", ADMIN_GET, drill_settings_answer,
	  "[?name=]: the settings from which a drill derives its clients and objectives" },
};

/* ---- fault injection hooks ---- */

static int suffer(const struct fault_effect *effect, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	uint32_t pct = effect->dose.error_pct;
	int r = pct == control->drill->lost_pct ? 0 : sock_lose(control->daemon.socks, "dns", pct);

	control->drill->lost_pct = r == 0 ? pct : UINT32_MAX;
	return err_pass(r);
}

static const char *judge(struct fault_order *order, void *arg)
{
	(void)arg;
	if (order->kind == FAULT_DRAIN || order->kind == FAULT_PORT_BLACKHOLE ||
	    fault_kind_hits_origins(order->kind))
		return "this fault applies only to edges, and this member is a GTM";
	if (order->dose.latency_ms || order->dose.capacity_cut_pct || order->dose.service[0])
		return "a brownout of a GTM supports only error_pct (fault.errors in a drill file)";
	return NULL;
}

static const struct drills_conf *conf_of(void *arg)
{
	return &OBJ_CAST(struct control, arg, CONTROL_KIND)->plan->gtm->drills;
}

int control_open_drills(struct control *control)
{
	const struct fault_host host = {
		control->daemon.rpc, control->daemon.socks, conf_of, judge, suffer, control
	};

	control->drill = calloc(1, sizeof(*control->drill));
	if (!control->drill)
		return err_new(-ENOMEM);
	recall(control);
	int r = fault_point_new(&host, &control->daemon.faults);
	for (size_t i = 0; r == 0 && i < ARRAY_LEN(pages); i++) {
		r = admin_page(control->daemon.admin, pages[i].path, pages[i].methods, pages[i].fn,
			       control, pages[i].help);
		if (r == 0)
			admin_share(control->daemon.admin, pages[i].path, ROLE_GTM);
	}
	return err_pass(r);
}
