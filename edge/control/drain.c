/* SPDX-License-Identifier: Apache-2.0
 *
 * drain: the admin route /drain, and the edge's drain state. An operator's drains of the edge or of
 * origins are saved in drains.json, because a machine is often drained in order to be restarted.
 */
#include "core/base/error.h"
#include "core/base/small_file.h"
#include "core/state/state_file.h"
#include "edge/control/control_priv.h"

enum { MAX_FILE_BYTES = 8 << 20, MAX_REASON_BYTES = 200, LOOK_MS = 1000 };

void control_set_drain(struct control *control, enum drain_cause cause, bool holds)
{
	if (holds == ((control->drain_causes & cause) != 0))
		return;
	control->drain_causes ^= cause;
	bool draining = control_is_draining(control);
	LOG_INFO("edge.drain", kv_bool("draining", draining));
	if (control->daemon.admin)
		admin_set_unhealthy(control->daemon.admin, draining ? "draining" : NULL);
	control_rescue_renew(control);
	int r = control->daemon.cluster ? cluster_report_drain(control->daemon.cluster, draining)
					: 0;
	if (r < 0)
		LOG_WARN("cluster.report", kv_err(r));
}

/* A drain is {"pool", "server", "who", "reason", "until_s"}. A drain of the edge has no pool. */
static const char *text_of(const json_t *drain, const char *key)
{
	return json_string_value(json_object_get(drain, key));
}

static bool agree(const json_t *a, const json_t *b, const char *key)
{
	return span_eq(span_str(text_of(a, key)), span_str(text_of(b, key)));
}

/* INT64_MAX: no expiry. */
static int64_t left_s(const struct control *control, const json_t *drain)
{
	int64_t until_s = json_integer_value(json_object_get(drain, "until_s"));

	return until_s > 0 ? until_s - loop_wall_s(control->loop) : INT64_MAX;
}

static int enforce(struct control *control, const json_t *drain, bool on)
{
	struct origin_edit edit = { .pool = text_of(drain, "pool"),
				    .address = text_of(drain, "server") };

	if (!edit.pool || !edit.address) {
		control_set_drain(control, DRAIN_BY_OPERATOR, on);
		return 0;
	}
	const struct origin_edit *before =
		origin_edits_find(control->edits, edit.pool, edit.address);
	if (before)
		edit = *before;
	edit.draining = edit.says[ORIGIN_DRAINING] = on;
	int r = origin_edits_put(control->edits, &edit);
	if (r == 0 && control->watch && control_has_pool(control, text_of(drain, "pool")))
		origin_watch_edited(control->watch, text_of(drain, "pool"));
	return err_pass(r);
}

/* ---- saving and expiry ---- */

static bool path_of(const struct control *control, char *ret_path)
{
	const struct edge_conf *edge = control->first->edge;
	const char *folder = edge->state_folder ? edge->state_folder : edge->cluster.conf.identity;

	return folder && small_file_path(folder, "drains.json", ret_path) == 0;
}

/* False: the file could not be written. */
static bool save(const struct control *control)
{
	char path[SMALL_FILE_PATH_MAX];
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MAX_FILE_BYTES);
	if (!path_of(control, path) || !control->daemon.admin) /* a successor owns it */
		return true;
	json_into(&text, control->drains);
	int r = text.failed ? err_new(-ENOMEM)
			    : state_file_save(&state_json, path, buf_span(&text));
	if (r < 0)
		LOG_ERROR("edge.drains", kv_str("file", path), kv_err(r),
			  kv_str("do", "the drains apply, but a restart loses them"));
	return r >= 0;
}

static void on_look(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	size_t n = json_array_size(control->drains);

	for (size_t i = n; i-- > 0;) {
		const json_t *drain = json_array_get(control->drains, i);

		if (left_s(control, drain) < 0 && enforce(control, drain, false) == 0)
			json_array_remove(control->drains, i);
	}
	if (json_array_size(control->drains) != n)
		(void)save(control);
	loop_timer_set(&control->drains_timer, mono_add_ms(loop_now(control->loop), LOOK_MS));
}

/* Returns an empty array if nothing can be read, and NULL without memory. */
static json_t *recall(const struct control *control)
{
	char path[SMALL_FILE_PATH_MAX], why[160] = "the file is not a JSON array";
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, MAX_FILE_BYTES);
	int r = path_of(control, path) ? state_file_load(&state_json, path, &text) : -ENOENT;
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
static const char *read_drain(const struct admin_request *request, int64_t now_s, json_t *drain)
{
	static const char *const keys[] = { "pool", "server", "reason" };
	const char *lasts = admin_query(request, "for");
	int64_t ms = 0;

	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		const char *value = admin_query(request, keys[i]);

		if (value && json_set_span(drain, keys[i], span_str(value)) < 0)
			return "out of memory";
	}
	json_object_set_new(drain, "who", json_string(request->caller.who));
	if ((text_of(drain, "pool") || text_of(drain, "server")) &&
	    !(span_str(text_of(drain, "pool")).len && text_of(drain, "server")))
		return "expected a pool and a server, or neither";
	if (span_str(text_of(drain, "reason")).len > MAX_REASON_BYTES)
		return "reason: expected at most 200 bytes";
	if (lasts && (!conf_parse_duration_ms(span_str(lasts), &ms) || ms < MS_PER_S))
		return "for: expected a duration with a unit, such as 30m, of at least 1s";
	if (lasts)
		json_object_set_new(drain, "until_s", json_integer(now_s + ms / MS_PER_S));
	return NULL;
}

static const char *change(struct control *control, json_t *drain, bool on)
{
	const char *pool = text_of(drain, "pool");
	const json_t *old;
	size_t i = 0;

	while ((old = json_array_get(control->drains, i)) &&
	       !(agree(old, drain, "pool") && agree(old, drain, "server")))
		i++;
	if (pool && !old &&
	    !(control_has_pool(control, pool) &&
	      origin_watch_lister(control->watch, pool, text_of(drain, "server"))))
		return "no such pool, or no such server in it; see meridianctl pool list";
	if (enforce(control, drain, on) < 0)
		return "out of memory";
	json_array_remove(control->drains, i);
	if (on)
		json_array_append(control->drains, drain);
	return NULL;
}

static const char *take(const struct admin_request *request, struct control *control)
{
	const char *on = admin_query(request, "on");
	CLEANUP(json_drop) json_t *drain = json_object();

	if (!on || (strcmp(on, "0") != 0 && strcmp(on, "1") != 0))
		return "expected ?on=1 or ?on=0";
	const char *wrong =
		drain ? read_drain(request, loop_wall_s(control->loop), drain) : "out of memory";
	return wrong ? wrong : change(control, drain, on[0] == '1');
}

static void on_page(struct admin_request *request, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	if (request->method == ADMIN_POST && !daemon_is_settled(&control->daemon)) {
		admin_fail(request, 503, CONTROL_UNSETTLED);
		return;
	}
	const char *wrong = request->method == ADMIN_POST ? take(request, control) : NULL;
	if (wrong) {
		admin_fail(request, 400, wrong);
		return;
	}
	bool is_unsaved = request->method == ADMIN_POST && !save(control);
	json_t *drains = json_deep_copy(control->drains);
	for (size_t i = 0; i < json_array_size(drains); i++) {
		json_t *drain = json_array_get(drains, i);

		if (!request->caller.may_change) /* as in the audit log */
			json_object_del(drain, "who");
		if (left_s(control, drain) != INT64_MAX)
			json_object_set_new(drain, "left_s",
					    json_integer(MAX(left_s(control, drain), INT64_C(0))));
	}
	admin_say(request,
		  json_pack("{s:s, s:b, s:o, s:o*}", "node", control->first->edge->node.name,
			    "draining", control_is_draining(control), "drains", drains, "unsaved",
			    is_unsaved ? json_true() : NULL));
}

int control_drains_start(struct control *control)
{
	int r = admin_page(control->daemon.admin, "/drain", ADMIN_GET | ADMIN_POST, on_page,
			   control,
			   "the drains of this edge and its origins; POST "
			   "?on=1|0[&pool=&server=][&for=&reason=]");

	if (r < 0)
		return err_pass(r);
	admin_share(control->daemon.admin, "/drain", ROLE_GTM);
	control->drains = recall(control);
	if (!control->drains)
		return err_new(-ENOMEM);
	loop_timer_init(&control->drains_timer, control->loop, on_look, control);
	on_look(control);
	for (size_t i = 0; r == 0 && i < json_array_size(control->drains); i++)
		r = enforce(control, json_array_get(control->drains, i), true);
	return err_pass(r);
}

void control_drains_stop(struct control *control)
{
	loop_timer_stop(&control->drains_timer);
	json_decref(control->drains);
}
