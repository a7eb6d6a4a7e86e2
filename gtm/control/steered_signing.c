/* SPDX-License-Identifier: Apache-2.0
 *
 * steered_signing: renews the DNSSEC signatures of steered names before they expire. There may be
 * many, so the background thread fills a new signature cache before any answer uses it.
 */
#include "gtm/control/control_priv.h"

struct renewal {
	struct errand errand;
	struct control *control;
	/* References to what was in use when the job began. */
	struct gtm_plan *plan;
	struct zone_set *zones;
	struct view *view; /* NULL: none yet */
	struct sign_book *book;
	int r;
};

static void run_renewal(struct errand *errand)
{
	struct renewal *renewal = CONTAINER_OF(errand, struct renewal, errand);

	renewal->r = gtm_plan_rehearse(renewal->plan, renewal->zones, renewal->view, renewal->book);
}

static void free_renewal(struct renewal *renewal)
{
	if (renewal->book)
		snapshot_unref(sign_book_snapshot(renewal->book));
	snapshot_unref(zone_set_snapshot(renewal->zones));
	view_unref(renewal->view);
	gtm_plan_unref(renewal->plan);
	free(renewal);
}

static void say_failed(int r)
{
	LOG_ERROR("dnssec.refresh", kv_err(r),
		  kv_str("then", "steered names keep their signatures; signing is retried"));
}

static void on_renewed(struct mail *mail, bool dropped)
{
	struct renewal *renewal = CONTAINER_OF(mail, struct renewal, errand.mail);
	struct control *control = renewal->control;

	if (!dropped && renewal->plan == control->plan) { /* no reload since */
		int r = renewal->r;
		if (r == 0) {
			gtm_plan_set_book(control->plan, TAKE(renewal->book));
			r = control_renew_world(control);
		}
		if (r < 0)
			say_failed(r);
	}
	free_renewal(renewal);
}

static int begin(struct control *control, int64_t now_s)
{
	struct renewal *renewal = calloc(1, sizeof(*renewal));

	if (!renewal)
		return err_new(-ENOMEM);
	*renewal = (struct renewal){
		.errand = { .run = run_renewal, .mail = { .fn = on_renewed } },
		.control = control,
		.plan = gtm_plan_ref(control->plan),
		.zones = zone_set_of(snapshot_ref(zone_set_snapshot(control->plan->zones))),
		.view = control->daemon.view ? view_ref(control->daemon.view) : NULL,
	};
	int r = sign_book_new(now_s, &renewal->book);
	if (r == 0)
		r = errands_send(control->toil, &renewal->errand);
	if (r < 0)
		free_renewal(renewal);
	return err_pass(r);
}

void control_look_at_book(struct control *control)
{
	int64_t now_s = loop_wall_s(control->loop);
	int r = gtm_plan_book_is_old(control->plan, now_s) ? begin(control, now_s) : 0;

	if (r < 0)
		say_failed(r);
}
