/* SPDX-License-Identifier: Apache-2.0
 *
 * control_reload: another configuration in the place of the one that is served from. It is read,
 * with all its zones, on another thread: steering and the operator's pages do not wait for it.
 */
#include "gtm/control_priv.h"

enum { MAX_ERRORS_BYTES = 64 * 1024 };

struct control_reload {
	struct errand errand;
	struct control *control; /* its path and `ending` are there for all threads */
	/* What was served from when it began; references. */
	struct gtm_plan *before;
	struct zone_set *zones_before;
	struct view *view; /* NULL: none yet */
	/* What has come of it: */
	int r;
	struct gtm_plan *plan; /* a reference, with GTM_PLAN_MADE */
	struct buf errors;
};

/* ---- on the other thread -------------------------------------------------------------------- */

static void run_reload(struct errand *errand)
{
	struct control_reload *reload = CONTAINER_OF(errand, struct control_reload, errand);
	const struct gtm_plan *before = reload->before;
	const struct gtm_plan_served served = { reload->zones_before, &reload->control->ending,
						before->steering.geo != NULL };

	reload->r = gtm_plan_read(reload->control->path, &served, &reload->errors, &reload->plan);
	if (reload->r != GTM_PLAN_MADE)
		return;
	const struct gtm_plan *plan = reload->plan;
	gtm_transfers_follow(
		&(struct transfers_of){ &plan->transfers.out, plan->zones },
		&(struct transfers_of){ &before->transfers.out, reload->zones_before });
	if (plan->book)
		reload->r = gtm_plan_rehearse(plan, plan->zones, reload->view, plan->book);
}

/* ---- on the control's ----------------------------------------------------------------------- */

/* A reload must leave alone what only a restart can change. */
static bool same_addresses(const struct addr *a, size_t n_a, const struct addr *b, size_t n_b)
{
	if (n_a != n_b)
		return false;
	for (size_t i = 0; i < n_a; i++) {
		if (!addr_eq(&a[i], &b[i]))
			return false;
	}
	return true;
}

static void warn_of_sockets(const struct gtm_dns_conf *first, const struct gtm_dns_conf *now)
{
	if (!same_addresses(first->listen, first->n_listen, now->listen, now->n_listen))
		LOG_WARN("config.restart-needed", kv_str("key", "dns.listen"));
	if (!same_addresses(first->tls.listen, first->tls.n_listen, now->tls.listen,
			    now->tls.n_listen))
		LOG_WARN("config.restart-needed", kv_str("key", "dns.tls.listen"));
	if (first->pin_workers != now->pin_workers)
		LOG_WARN("config.restart-needed", kv_str("key", "dns.pin_workers"));
}

static void say(struct span errors, bool wrong)
{
	struct span line;

	while (span_cut(&errors, '\n', &line)) {
		if (line.len && wrong)
			LOG_ERROR("config.wrong", kv_span("at", line));
		else if (line.len)
			LOG_WARN("config.odd", kv_span("at", line));
	}
}

/* `r`: 0 when it is the configuration that is wrong. */
static void fail(struct control *control, int r)
{
	metric_add(control->metrics, METRIC_RELOADS_FAILED, 1);
	LOG_ERROR("config.reload", kv_str("file", control->path),
		  kv_str("reason", r < 0 ? err_text(r) : "something in it is wrong"),
		  kv_str("then", "the old configuration stays in use"));
}

/* All that has happened meanwhile holds for the new plan as well: it gets the newest view. */
static int take_plan(struct control *control, struct gtm_plan *plan)
{
	struct gtm_plan *old = control->plan;

	warn_of_sockets(&control->first->gtm->dns, &plan->gtm->dns);
	int r = gtm_plan_begin(plan);
	if (r < 0)
		return err_pass(r);
	control->plan = gtm_plan_ref(plan);
	r = control_renew_pilot(control);
	if (r < 0) {
		control->plan = old;
		gtm_plan_unref(plan);
		return err_pass(r);
	}
	notifier_tell(control->notifier, plan, old);
	control_watch_zones(control);
	gtm_plan_retire(old);
	gtm_plan_unref(old);
	return 0;
}

static void finish(struct control *control, const struct control_reload *reload)
{
	int r = reload->r;

	say(buf_span(&reload->errors), r == GTM_PLAN_WRONG);
	if (r == GTM_PLAN_MADE)
		r = take_plan(control, reload->plan);
	if (r != 0) {
		fail(control, MIN(r, 0));
		return;
	}
	metric_add(control->metrics, METRIC_RELOADS, 1);
	LOG_INFO("config.reloaded", kv_str("file", control->path));
}

static void free_reload(struct control_reload *reload)
{
	gtm_plan_unref(reload->plan);
	gtm_plan_unref(reload->before);
	snapshot_unref(zone_set_snapshot(reload->zones_before));
	view_unref(reload->view);
	buf_fini(&reload->errors);
	free(reload);
}

static void on_read(struct mail *mail, bool dropped)
{
	struct control_reload *reload = CONTAINER_OF(mail, struct control_reload, errand.mail);
	struct control *control = reload->control;

	control->reload = NULL;
	if (!dropped && !control->draining) {
		finish(control, reload);
		if (control->reload_again)
			control_on_reload(control);
	}
	free_reload(reload);
}

static int begin(struct control *control)
{
	struct control_reload *reload = calloc(1, sizeof(*reload));

	if (!reload)
		return err_new(-ENOMEM);
	*reload = (struct control_reload){
		.errand = { .run = run_reload, .mail = { .fn = on_read } },
		.control = control,
		.before = gtm_plan_ref(control->plan),
		.zones_before = zone_set_of(snapshot_ref(zone_set_snapshot(control->plan->zones))),
		.view = control->view ? view_ref(control->view) : NULL,
	};
	buf_init(&reload->errors, MAX_ERRORS_BYTES);
	int r = errands_send(control->toil, &reload->errand);
	if (r < 0)
		free_reload(reload);
	else
		control->reload = reload;
	return err_pass(r);
}

void control_on_reload(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	control->reload_again = control->reload != NULL;
	if (control->reload || control->draining)
		return;
	int r = begin(control);
	if (r < 0)
		fail(control, r);
}
