/* SPDX-License-Identifier: Apache-2.0
 *
 * control_probes: a GTM says what is to be looked at from outside, and looks like any other member.
 * Both its notes come back to it in views. Without a cluster it makes such views itself, with
 * nobody else in them: so static addresses are probed and judged in the one way.
 */
#include "cluster/outside/prober.h"
#include "gtm/control_priv.h"
#include "gtm/probe_asks.h"

enum { REVIEW_MS = 250 };

struct control_probes {
	struct prober *prober;
	struct loop_timer review;
	size_t n_left_out;
};

static int say_to_ourselves(struct control *control, enum note note, struct span bytes)
{
	const struct node_conf *node = &control->first->gtm->node;
	struct span notes[N_NOTES] = { 0 };

	if (control->view)
		memcpy(notes, control->view->members[0].notes, sizeof(notes));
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
	view->number = control->view ? control->view->number + 1 : 1;
	control_on_view(view, control);
	return 0;
}

static int say(struct control *control, enum note note, struct span bytes)
{
	if (!control->first->gtm->cluster.set)
		return err_pass(say_to_ourselves(control, note, bytes));
	return control->cluster ? err_pass(cluster_report_note(control->cluster, note, bytes)) : 0;
}

static int on_sights(struct span note, void *arg)
{
	return err_pass(say(OBJ_CAST(struct control, arg, CONTROL_KIND), NOTE_SIGHTS, note));
}

static void on_review(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	const struct view *view = control->view;
	const struct view_member *self = view ? view_member_by_id(view, &view->self) : NULL;
	CLEANUP(buf_fini) struct buf asks;
	size_t n_left_out = 0;

	buf_init(&asks, NOTE_MAX_BYTES);
	if (view)
		prober_take_view(control->probes->prober, view);
	int r = probe_asks_pack(control->plan->gtm, view, &asks, &n_left_out);
	if (r == 0 && !span_eq(buf_span(&asks), self ? self->notes[NOTE_ASKS] : SPAN_NONE))
		r = say(control, NOTE_ASKS, buf_span(&asks));
	if (r < 0) {
		LOG_WARN("probe.report", kv_err(r));
		control_review_probes(control);
	}
	if (n_left_out > control->probes->n_left_out)
		LOG_ERROR("probe.too_many", kv_uint("left_out", n_left_out),
			  kv_str("then", "the last services of the configuration are not probed"));
	control->probes->n_left_out = n_left_out;
}

void control_review_probes(struct control *control)
{
	struct loop_timer *review = &control->probes->review;

	loop_timer_set(review,
		       mono_min(review->at, mono_add_ms(loop_now(control->loop), REVIEW_MS)));
}

int control_open_probes(struct control *control)
{
	control->probes = calloc(1, sizeof(*control->probes));
	if (!control->probes)
		return err_new(-ENOMEM);
	loop_timer_init(&control->probes->review, control->loop, on_review, control);
	return err_pass(prober_new(control->loop, on_sights, control, &control->probes->prober));
}

void control_close_probes(struct control *control)
{
	if (!control->probes)
		return;
	loop_timer_stop(&control->probes->review);
	prober_free(control->probes->prober);
	free(TAKE(control->probes));
}

json_t *control_probes_json(const struct control *control)
{
	return prober_to_json(control->probes->prober);
}
