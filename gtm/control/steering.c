/* SPDX-License-Identifier: Apache-2.0
 *
 * steering: runs the steering planner. Its inputs are views, RTT digests and the time; its outputs
 * are tables for the workers and records for the cluster.
 */
#include "gtm/control/control_priv.h"

#include "gtm/steer/warnings.h"

enum { WARNINGS_MS = 2000 };

struct moment control_moment(const struct control *control)
{
	return (struct moment){ loop_now(control->loop), wall_read_us() / 1000 };
}

static void count(struct control *control)
{
	const struct course *course = pilot_course(control->pilot);
	const struct survey_counts survey = survey_counts(pilot_survey(control->pilot));
	int64_t n_down = 0, n_spilled = 0;

	for (size_t i = 0; i < course->conf->n_services * course->conf->n_regions; i++) {
		const struct standing *standing = &course->standings[i];
		region_set steered = course->conf->services[i / course->conf->n_regions].regions;

		n_down += (steered & region_bit(i % course->conf->n_regions)) &&
			  standing->finding != FINDING_UNKNOWN && !standing->is_up;
		n_spilled += standing->why_fewer != NULL;
	}
	metric_set(control->daemon.metrics, METRIC_CUT_OFF, course->is_cut_off);
	metric_set(control->daemon.metrics, METRIC_SITES_DOWN, n_down);
	metric_set(control->daemon.metrics, METRIC_SITES_SPILLED, n_spilled);
	metric_set(control->daemon.metrics, METRIC_NETWORKS, (int64_t)survey.n_networks);
	metric_set(control->daemon.metrics, METRIC_TRIALS, (int64_t)survey.n_trials);
}

static void say_notes(struct control *control)
{
	for (size_t i = 0; control->daemon.cluster && i < ARRAY_LEN(pilot_notes); i++) {
		int r = cluster_report_note(control->daemon.cluster, pilot_notes[i],
					    pilot_note(control->pilot, pilot_notes[i]));

		if (r < 0)
			LOG_WARN("cluster.report", kv_err(r));
	}
}

void control_steer(struct control *control)
{
	int r = pilot_step(control->pilot, control->daemon.view, control_moment(control));

	if (r == PILOT_NEW_COURSE || control->lacks_table) {
		r = control_renew_world(control);
		control->lacks_table = r < 0;
	}
	if (r < 0)
		LOG_ERROR("steer.table", kv_err(r),
			  kv_str("then", "the previous table stays in use"));
	say_notes(control);
	count(control);
	control_keep_logbook(control);
}

/* Logs each steering warning once, when two checks in a row have found it. A mismatch that lasts
 * only while members join is not logged. */
static void log_steering_warnings(struct control *control)
{
	mono_t now = loop_now(control->loop);
	const json_t *item;
	size_t i;

	if (mono_before(now, control->warnings_at))
		return;
	control->warnings_at = mono_add_ms(now, WARNINGS_MS);
	CLEANUP(json_drop)
	json_t *messages = steer_warnings(&control->plan->steering.conf, control->daemon.view);
	json_t *found = json_object();

	json_array_foreach(messages, i, item)
	{
		const char *message = json_string_value(item);
		const json_t *is_logged = json_object_get(control->warnings, message);

		if (json_is_false(is_logged))
			LOG_WARN("steer.misconfigured", kv_str("msg", message));
		json_object_set_new(found, message, json_boolean(is_logged != NULL));
	}
	json_decref(control->warnings);
	control->warnings = found;
}

static void on_steer(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	loop_timer_set(&control->steer_timer, mono_add_ms(loop_now(control->loop), MS_PER_S));
	control_steer(control);
	control_review_drills(control);
	log_steering_warnings(control);
}

/* Steering is deferred, so that views that arrive while a large table is built are coalesced. */
void gtm_view_changed(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	control_review_probes(control);
	control_review_challenges(control);
	loop_defer_soon(control->loop, &control->steer_task);
}

void control_on_digest(const char *region, const struct member_id *from,
		       const struct digest_row *rows, size_t n, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	metric_add(control->daemon.metrics, METRIC_ROWS_DROPPED,
		   pilot_hear(control->pilot, region, from, rows, n, loop_now(control->loop)));
}

static void begin(struct control *control)
{
	control->steer_task = (struct loop_task){ .fn = on_steer, .arg = control };
	loop_timer_init(&control->steer_timer, control->loop, on_steer, control);
	loop_timer_set(&control->steer_timer, mono_add_ms(loop_now(control->loop), MS_PER_S));
	control_read_logbook(control);
}

int control_renew_pilot(struct control *control)
{
	struct pilot *before = control->pilot;
	int r = pilot_new(&control->plan->steering.conf, before, control_moment(control),
			  &control->pilot);

	if (r < 0)
		return err_pass(r);
	if (!before)
		begin(control);
	r = pilot_step(control->pilot, control->daemon.view, control_moment(control));
	if (r >= 0)
		r = control_renew_world(control);
	pilot_free(r < 0 ? control->pilot : before);
	if (r < 0)
		control->pilot = before;
	return err_pass(r);
}
