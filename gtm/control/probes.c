/* SPDX-License-Identifier: Apache-2.0
 *
 * probes: publishes this GTM's probe requests, and runs probes like any other member. Its own
 * records return to it in views. Without a cluster it builds one-member views itself, so that
 * static addresses are probed and evaluated by the same code.
 */
#include "core/base/small_file.h"
#include "daemon/probe/region_prober.h"
#include "gtm/conf/probe_requests.h"
#include "gtm/control/address_health.h"
#include "gtm/control/control_priv.h"

enum { REVIEW_MS = 250, SAVE_MS = 1000 };

struct control_probes {
	struct prober *prober;
	struct address_health *addresses;
	struct gtm_plan *plan; /* a reference; `addresses` is configured for it */
	struct loop_timer review, save;
	size_t n_left_out;
};

static int say_to_ourselves(struct control *control, enum note note, struct span bytes)
{
	const struct node_conf *node = &control->first->gtm->node;
	struct span notes[N_NOTES] = { 0 };

	if (control->daemon.view)
		memcpy(notes, control->daemon.view->members[0].notes, sizeof(notes));
	notes[note] = bytes;
	struct view *view = view_new(1);
	if (!view)
		return err_new(-ENOMEM);
	struct view_member *self = &view->members[0];
	*self = (struct view_member){ .name = view_str(view, node->name),
				      .region = view_str(view, node->region),
				      .roles = ROLE_GTM,
				      .version = MERIDIAN_VERSION };
	bool whole = self->name && self->region;
	for (size_t i = 0; whole && i < N_NOTES; i++) {
		self->notes[i] = view_bytes(view, notes[i]);
		whole = self->notes[i].len == notes[i].len;
	}
	if (!whole) {
		view_unref(view);
		return err_new(-ENOMEM);
	}
	view->number = control->daemon.view ? control->daemon.view->number + 1 : 1;
	daemon_set_view(view, &control->daemon);
	return 0;
}

static int say(struct control *control, enum note note, struct span bytes)
{
	if (!control->first->gtm->cluster.set)
		return err_pass(say_to_ourselves(control, note, bytes));
	return control->daemon.cluster
		       ? err_pass(cluster_report_note(control->daemon.cluster, note, bytes))
		       : 0;
}

static int on_note(enum note note, struct span bytes, void *arg)
{
	return err_pass(say(OBJ_CAST(struct control, arg, CONTROL_KIND), note, bytes));
}

/* `path` has SMALL_FILE_PATH_MAX bytes. NULL: this process keeps no state on disk. */
static const char *state_path(const struct control *control, char *path)
{
	return control_state_path(control, "steering.reachable", path) ? path : NULL;
}

static void on_save(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	char path[SMALL_FILE_PATH_MAX];

	if (state_path(control, path))
		address_health_save(control->probes->addresses, path);
}

static int request_addresses(struct control *control)
{
	struct control_probes *probes = control->probes;

	if (probes->plan != control->plan) {
		int r = address_health_configure(probes->addresses, control->plan->gtm);

		if (r < 0)
			return err_pass(r);
		gtm_plan_unref(probes->plan);
		probes->plan = gtm_plan_ref(control->plan);
	}
	if (control->first->gtm->cluster.set && !control->daemon.cluster)
		return 0; /* the first view triggers another review */
	return err_pass(
		prober_set_request(probes->prober, address_health_request(probes->addresses)));
}

static int judge_addresses(struct control *control)
{
	struct control_probes *probes = control->probes;
	const struct reachability_summary *summary = address_health_summary(probes->addresses);
	uint64_t revision = summary->memory_revision;
	mono_t now = loop_now(control->loop);
	int r = address_health_update(probes->addresses, control->daemon.view, now);

	if (r < 0)
		return err_pass(r);
	loop_timer_set(&probes->review, mono_min(probes->review.at, summary->update_at));
	if (revision != summary->memory_revision)
		loop_timer_set(&probes->save, mono_min(probes->save.at, mono_add_ms(now, SAVE_MS)));
	if (summary->unreachable != pilot_course(control->pilot)->unreachable) {
		pilot_set_unreachable(control->pilot, summary->unreachable);
		loop_defer_soon(control->loop, &control->steer_task);
	}
	return 0;
}

static void on_review(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	const struct view *view = control->daemon.view;
	const struct view_member *self = view ? view_member_by_id(view, &view->self) : NULL;
	CLEANUP(buf_fini) struct buf asks;
	size_t n_left_out = 0;

	buf_init(&asks, NOTE_MAX_BYTES);
	if (view)
		prober_take_view(control->probes->prober, view);
	int r = probe_asks_pack(control->plan->gtm, view, &asks, &n_left_out);
	if (r == 0 && !span_eq(buf_span(&asks), self ? self->notes[NOTE_ASKS] : SPAN_NONE))
		r = say(control, NOTE_ASKS, buf_span(&asks));
	if (r == 0)
		r = request_addresses(control);
	if (r == 0 && control->daemon.view)
		r = judge_addresses(control);
	if (r < 0) {
		LOG_WARN("probe.report", kv_err(r));
		control_review_probes(control);
	}
	if (n_left_out > control->probes->n_left_out)
		LOG_ERROR("probe.too_many", kv_uint("left_out", n_left_out),
			  kv_str("then", "the last services of the configuration are not probed"));
	control->probes->n_left_out = n_left_out;
}

void control_review_probes_now(struct control *control)
{
	on_review(control);
}

void control_review_probes(struct control *control)
{
	struct loop_timer *review = &control->probes->review;

	loop_timer_set(review,
		       mono_min(review->at, mono_add_ms(loop_now(control->loop), REVIEW_MS)));
}

int control_open_probes(struct control *control)
{
	char path[SMALL_FILE_PATH_MAX];

	control->probes = calloc(1, sizeof(*control->probes));
	if (!control->probes)
		return err_new(-ENOMEM);
	loop_timer_init(&control->probes->review, control->loop, on_review, control);
	loop_timer_init(&control->probes->save, control->loop, on_save, control);
	int r = address_health_new(state_path(control, path), loop_now(control->loop),
				   &control->probes->addresses);
	if (r == 0)
		r = prober_new(control->loop, on_note, control, &control->probes->prober);
	return err_pass(r);
}

void control_close_probes(struct control *control)
{
	if (!control->probes)
		return;
	loop_timer_stop(&control->probes->review);
	loop_timer_stop(&control->probes->save);
	if (control->probes->addresses)
		on_save(control);
	prober_free(control->probes->prober);
	address_health_free(control->probes->addresses);
	gtm_plan_unref(control->probes->plan);
	free(TAKE(control->probes));
}

json_t *control_probes_json(const struct control *control)
{
	return prober_to_json(control->probes->prober);
}

json_t *control_addresses_json(const struct control *control)
{
	return address_health_to_json(control->probes->addresses);
}
