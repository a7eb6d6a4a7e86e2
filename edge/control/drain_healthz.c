/* SPDX-License-Identifier: Apache-2.0
 *
 * drain_healthz: the admin route /drain, and the edge's drain state. An operator's drains of the
 * edge or of origins are saved in drains.json, because a machine is often drained in order to be
 * restarted.
 */
#include "core/admin/route_scopes.h"
#include "core/base/error.h"
#include "core/base/small_file.h"
#include "core/state/state_file.h"
#include "edge/control/bad_content.h"
#include "edge/control/control_priv.h"
#include "edge/control/drain_traffic.h"

enum { MAX_FILE_BYTES = 8 << 20, MAX_REASON_BYTES = 200, EXPIRY_CHECK_MS = 1000 };

void edge_update_healthz(struct edge_control *control)
{
	const char *problem = self_check_unready(control->self_check);

	if (control->drain_causes & ~(unsigned)DRAIN_TO_CATCH_UP)
		problem = "draining";
	else if (control->config->edge->n_listeners == 0)
		problem = "no listeners: waiting for the cluster's configuration";
	else if (edge_certs_lack_listener(control->config->edge, control->loader.served))
		problem = "a TLS listener has no valid certificate";
	liveness_set_unready(&control->daemon, problem);
}

void edge_set_drain(struct edge_control *control, enum drain_cause cause, bool is_set)
{
	if (is_set == ((control->drain_causes & cause) != 0))
		return;
	control->drain_causes ^= cause;
	bool draining = edge_is_draining(control);
	LOG_INFO("edge.drain", kv_bool("draining", draining),
		 kv_bool("catching_up", (control->drain_causes & DRAIN_TO_CATCH_UP) != 0));
	edge_update_healthz(control);
	edge_rescue_update(control);
	int r = control->daemon.cluster ? cluster_report_drain(control->daemon.cluster, draining)
					: 0;
	if (r < 0)
		LOG_WARN("cluster.report", kv_err(r));
}

/* A drain is {"pool", "server", "who", "reason", "until_s", "bad_content", "deadline_at_s"}. A
 * drain of the edge has no pool. */
static const char *drain_text(const json_t *drain, const char *key)
{
	return json_string_value(json_object_get(drain, key));
}

static bool drains_match(const json_t *a, const json_t *b, const char *key)
{
	return span_eq(span_str(drain_text(a, key)), span_str(drain_text(b, key)));
}

/* The time until the Unix time under `key`. INT64_MAX: there is none. */
static int64_t drain_left_s(const struct edge_control *control, const json_t *drain,
			    const char *key)
{
	int64_t until_s = json_integer_value(json_object_get(drain, key));

	return until_s > 0 ? until_s - loop_wall_s(control->loop) : INT64_MAX;
}

static int apply_drain(struct edge_control *control, const json_t *drain, bool on)
{
	struct origin_edit edit = { .pool = drain_text(drain, "pool"),
				    .address = drain_text(drain, "server") };

	if (!edit.pool || !edit.address) {
		edge_set_drain(control, DRAIN_BY_OPERATOR, on);
		edge_set_drain(control, DRAIN_BAD_CONTENT,
			       on && json_is_true(json_object_get(drain, "bad_content")));
		bad_content_update(control);
		return 0;
	}
	const struct origin_edit *before =
		origin_edits_find(control->edits, edit.pool, edit.address);
	if (before)
		edit = *before;
	edit.draining = edit.has[ORIGIN_DRAINING] = on;
	int r = origin_edits_put(control->edits, &edit);
	if (r == 0 && control->watch && edge_has_pool(control, drain_text(drain, "pool")))
		origin_watch_edited(control->watch, drain_text(drain, "pool"));
	return err_pass(r);
}

/* ---- saving and expiry ---- */

static bool drains_path(const struct edge_control *control, char *ret_path)
{
	const struct edge_conf *edge = control->initial->edge;
	const char *dir = edge->state_folder ? edge->state_folder : edge->cluster.conf.identity;

	return dir && small_file_path(dir, "drains.json", ret_path) == 0;
}

/* False: the file could not be written. */
static bool save_drains(const struct edge_control *control)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MAX_FILE_BYTES);
	if (!drains_path(control, path) || !control->daemon.admin) /* a successor owns it */
		return true;
	json_into(&text, control->drains);
	int r = text.failed ? err_new(-ENOMEM)
			    : state_file_save(&state_json, path, buf_span(&text));
	if (r < 0)
		LOG_ERROR("edge.drains", kv_str("file", path), kv_err(r),
			  kv_str("do", "the drains apply, but a restart loses them"));
	return r >= 0;
}

static void on_drains_timer(void *arg)
{
	struct edge_control *control = OBJ_CAST(struct edge_control, arg, CONTROL_KIND);
	size_t n = json_array_size(control->drains);

	for (size_t i = n; i-- > 0;) {
		const json_t *drain = json_array_get(control->drains, i);

		if (drain_left_s(control, drain, "until_s") < 0 &&
		    apply_drain(control, drain, false) == 0)
			json_array_remove(control->drains, i);
		else if (drain_left_s(control, drain, "deadline_at_s") < 0)
			drain_traffic_end(control, "");
	}
	if (json_array_size(control->drains) != n)
		(void)save_drains(control);
	bad_content_update(control);
	drain_traffic_follow_region(control);
	loop_timer_set(&control->drains_timer,
		       mono_add_ms(loop_now(control->loop), EXPIRY_CHECK_MS));
}

/* Returns an empty array if nothing can be read, and NULL without memory. */
static json_t *load_drains(const struct edge_control *control)
{
	char path[SMALL_FILE_PATH_MAX], why[160] = "the file is not a JSON array";
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MAX_FILE_BYTES);
	int r = drains_path(control, path) ? state_file_load(&state_json, path, &text) : -ENOENT;
	CLEANUP(json_drop)
	json_t *drains =
		r < 0 ? NULL : json_from(buf_span(&text), MAX_FILE_BYTES, why, sizeof(why));
	if (json_is_array(drains))
		return TAKE(drains);
	if (r != -ENOENT)
		LOG_ERROR("edge.drains", kv_str("file", path),
			  kv_str("error", r < 0 ? err_text(r) : why),
			  kv_str("do", "nothing is drained; repeat the drain commands"));
	return json_array();
}

/* ---- the admin route ---- */

/* Returns an error message, or NULL. */
static const char *parse_drain_query(const struct admin_request *request, int64_t now_s,
				     json_t *drain)
{
	static const char *const keys[] = { "pool", "server", "reason" };
	const char *duration = admin_query(request, "for");
	const char *deadline = admin_query(request, "deadline");
	int64_t ms = 0;

	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		const char *value = admin_query(request, keys[i]);

		if (value && json_set_span(drain, keys[i], span_str(value)) < 0)
			return "out of memory";
	}
	json_object_set_new(drain, "who", json_string(request->caller.actor));
	if ((drain_text(drain, "pool") || drain_text(drain, "server")) &&
	    !(span_str(drain_text(drain, "pool")).len && drain_text(drain, "server")))
		return "expected a pool and a server, or neither";
	if (span_str(drain_text(drain, "reason")).len > MAX_REASON_BYTES)
		return "reason: expected at most 200 bytes";
	if (duration && (!conf_parse_duration_ms(span_str(duration), &ms) || ms < MS_PER_S))
		return "for: expected a duration with a unit, such as 30m, of at least 1s";
	if (duration)
		json_object_set_new(drain, "until_s", json_integer(now_s + ms / MS_PER_S));
	if (deadline &&
	    (drain_text(drain, "pool") || !conf_parse_duration_ms(span_str(deadline), &ms)))
		return "deadline: expected a duration with a unit, such as 5m, and no origin";
	if (deadline)
		json_object_set_new(drain, "deadline_at_s", json_integer(now_s + ms / MS_PER_S));
	return NULL;
}

static const char *update_drain_list(struct edge_control *control, json_t *drain, bool on)
{
	const char *pool = drain_text(drain, "pool");
	const json_t *old;
	size_t i = 0;

	while ((old = json_array_get(control->drains, i)) &&
	       !(drains_match(old, drain, "pool") && drains_match(old, drain, "server")))
		i++;
	if (pool && !old &&
	    !(edge_has_pool(control, pool) &&
	      origin_watch_listed_by(control->watch, pool, drain_text(drain, "server"))))
		return "no such pool, or no such server in it; see meridianctl pool list";
	if (apply_drain(control, drain, on) < 0)
		return "out of memory";
	json_array_remove(control->drains, i);
	if (on)
		json_array_append(control->drains, drain);
	return NULL;
}

static const char *handle_drain_post(const struct admin_request *request,
				     struct edge_control *control)
{
	const char *on = admin_query(request, "on");
	CLEANUP(json_drop) json_t *drain = json_object();

	/* Not a parameter of its own, which older releases would ignore. */
	if (on && strcmp(on, "bad-content") == 0) {
		if (admin_query(request, "pool"))
			return "bad-content does not apply to an origin; drain it, and then purge";
		if (json_object_set_new(drain, "bad_content", json_true()) < 0)
			return "out of memory";
	} else if (!on || (strcmp(on, "0") != 0 && strcmp(on, "1") != 0)) {
		return "expected ?on=1 or ?on=0, or ?on=bad-content";
	}
	const char *error = drain ? parse_drain_query(request, loop_wall_s(control->loop), drain)
				  : "out of memory";
	return error ? error : update_drain_list(control, drain, on[0] != '0');
}

static void drain_add_left_s(const struct edge_control *control, json_t *drain, const char *from,
			     const char *to)
{
	int64_t left_s = drain_left_s(control, drain, from);

	if (left_s != INT64_MAX)
		json_object_set_new(drain, to, json_integer(MAX(left_s, INT64_C(0))));
}

static void on_edge_drain_route(struct admin_request *request, void *arg)
{
	struct edge_control *control = OBJ_CAST(struct edge_control, arg, CONTROL_KIND);

	if (request->method == ADMIN_GET && admin_query(request, "traffic")) {
		drain_traffic_serve(request, control);
		return;
	}
	if (request->method == ADMIN_POST && !daemon_is_settled(&control->daemon)) {
		admin_fail(request, 503, DAEMON_UNSETTLED);
		return;
	}
	if (span_eq(span_str(admin_query(request, "on")), SPAN_LIT("bad-content")) &&
	    !route_scopes_require(request, SCOPE_PURGE, NULL))
		return;
	const char *error =
		request->method == ADMIN_POST ? handle_drain_post(request, control) : NULL;
	if (error) {
		admin_fail(request, 400, error);
		return;
	}
	bool is_unsaved = request->method == ADMIN_POST && !save_drains(control);
	json_t *drains = json_deep_copy(control->drains);
	for (size_t i = 0; i < json_array_size(drains); i++) {
		json_t *drain = json_array_get(drains, i);

		if (!request->caller.may_change) /* as in the audit log */
			json_object_del(drain, "who");
		drain_add_left_s(control, drain, "until_s", "left_s");
		drain_add_left_s(control, drain, "deadline_at_s", "deadline_s");
	}
	if (control->drain_causes & DRAIN_TO_CATCH_UP)
		json_array_append_new(drains, json_pack("{s:s}", "reason",
							"it is catching up with the cluster's "
							"configuration; this ends automatically"));
	admin_reply_json(request, json_pack("{s:s, s:b, s:o, s:o*}", "node",
					    control->initial->edge->node.name, "draining",
					    edge_is_draining(control), "drains", drains, "unsaved",
					    is_unsaved ? json_true() : NULL));
}

int edge_drains_start(struct edge_control *control)
{
	int r = admin_route_add(control->daemon.admin, "/drain", ADMIN_GET | ADMIN_POST,
				on_edge_drain_route, control,
				"the drains of this edge and its origins; POST "
				"?on=1|0|bad-content[&pool=&server=][&for=&deadline=&reason=]; GET "
				"?traffic=count|clients[&service=]");

	if (r < 0)
		return err_pass(r);
	admin_route_share(control->daemon.admin, "/drain", ROLE_GTM);
	edge_update_healthz(control);
	control->drains = load_drains(control);
	if (!control->drains)
		return err_new(-ENOMEM);
	loop_timer_init(&control->drains_timer, control->loop, on_drains_timer, control);
	on_drains_timer(control);
	for (size_t i = 0; r == 0 && i < json_array_size(control->drains); i++)
		r = apply_drain(control, json_array_get(control->drains, i), true);
	return err_pass(r);
}

void edge_drains_stop(struct edge_control *control)
{
	loop_timer_stop(&control->drains_timer);
	json_decref(control->drains);
	json_decref(TAKE(control->bad_content_stamps));
}
