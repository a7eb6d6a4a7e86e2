/* SPDX-License-Identifier: Apache-2.0
 *
 * reload: the GTM's configuration reload. The background thread compiles the configuration and
 * loads its zones, so that steering and the admin port do not wait.
 */
#include "gtm/control/control_priv.h"

#include "gtm/steer/warnings.h"

enum { MAX_ERRORS_BYTES = 64 * 1024 };

struct control_reload {
	struct errand errand;
	struct control *control; /* the job may read only `is_stopping` and the path */
	struct conf *conf;       /* owned until it is compiled */
	bool is_trial;
	/* References to what was in use when the reload began. */
	struct gtm_plan *before;
	struct zone_set *zones_before;
	struct view *view; /* NULL: none yet */
	/* Results. */
	int r;
	struct gtm_plan *plan; /* a reference, on success */
	struct buf errors;
	struct buf included; /* if the configuration is invalid */
};

/* ---- on the background thread ---- */

static void run_reload(struct errand *errand)
{
	struct control_reload *reload = CONTAINER_OF(errand, struct control_reload, errand);
	const struct gtm_plan *before = reload->before;
	const struct gtm_plan_served served = {
		.gtm = before->gtm,
		.zones = reload->zones_before,
		.ending = &reload->control->ending,
		.has_geography = before->steering.geo != NULL,
		.secondaries = &before->transfers.out,
		.ret_included = &reload->included,
	};

	reload->r = gtm_plan_make(TAKE(reload->conf), &served, &reload->errors, &reload->plan);
	if (reload->r != GTM_PLAN_MADE)
		return;
	if (reload->is_trial) {
		steer_warnings_print(&reload->plan->steering.conf, reload->view,
				     reload->control->daemon.start.path, &reload->errors);
		return;
	}
	const struct gtm_plan *plan = reload->plan;
	gtm_transfers_follow(
		&(struct transfers_of){ &plan->transfers.out, plan->zones },
		&(struct transfers_of){ &before->transfers.out, reload->zones_before });
	if (plan->book)
		reload->r = gtm_plan_rehearse(plan, plan->zones, reload->view, plan->book);
}

/* ---- on the control thread ---- */

/* The new configuration gets the newest view, so changes during the reload are not lost. */
static int take_plan(struct control *control, struct gtm_plan *plan)
{
	struct gtm_plan *old = control->plan;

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

static int take_with_sockets(struct control *control, struct gtm_plan *plan)
{
	CLEANUP(free_drop) struct port_socket *sockets = NULL;

	sock_review_begin(control->daemon.socks, "dns");
	int r = control_get_sockets(control, plan, &sockets);
	if (r == 0)
		r = take_plan(control, plan);
	sock_review_end(control->daemon.socks, r == 0);
	if (r < 0)
		return err_pass(r);
	r = control_deal_sockets(control, sockets);
	if (r < 0) /* the next reload tries again */
		LOG_ERROR("listener.open", kv_err(r));
	return 0;
}

static void finish(struct control *control, struct control_reload *reload)
{
	struct gtm_plan *plan = reload->plan;
	int r = reload->r;

	if (r == GTM_PLAN_MADE && !reload->is_trial)
		r = sock_offer_has_heir(control->daemon.offer) ? -EBUSY
							       : take_with_sockets(control, plan);
	if (plan && conf_n_errors(plan->conf))
		conf_print_errors(plan->conf, &reload->errors);
	if (!reload->is_trial) {
		buf_empty(&control->refused_included);
		buf_add(&control->refused_included, buf_span(&reload->included));
	}
	reload_end(control->daemon.reload, r, buf_span(&reload->errors));
}

static void free_reload(struct control_reload *reload)
{
	conf_free(reload->conf);
	gtm_plan_unref(reload->plan);
	gtm_plan_unref(reload->before);
	snapshot_unref(zone_set_snapshot(reload->zones_before));
	view_unref(reload->view);
	buf_fini(&reload->errors);
	buf_fini(&reload->included);
	free(reload);
}

static void on_read(struct mail *mail, bool dropped)
{
	struct control_reload *reload = CONTAINER_OF(mail, struct control_reload, errand.mail);
	struct control *control = reload->control;

	if (!dropped && control->daemon.phase == DAEMON_SERVING)
		finish(control, reload);
	free_reload(reload);
}

static void begin(struct conf *conf, bool is_trial, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	struct control_reload *reload = calloc(1, sizeof(*reload));

	if (!reload) {
		conf_free(conf);
		reload_end(control->daemon.reload, -ENOMEM, SPAN_NONE);
		return;
	}
	*reload = (struct control_reload){
		.errand = { .run = run_reload, .mail = { .fn = on_read } },
		.control = control,
		.conf = conf,
		.is_trial = is_trial,
		.before = gtm_plan_ref(control->plan),
		.zones_before = zone_set_of(snapshot_ref(zone_set_snapshot(control->plan->zones))),
		.view = control->daemon.view ? view_ref(control->daemon.view) : NULL,
	};
	buf_init(&reload->errors, MAX_ERRORS_BYTES);
	buf_init(&reload->included, SIZE_MAX);
	int r = errands_send(control->toil, &reload->errand);
	if (r < 0) {
		free_reload(reload);
		reload_end(control->daemon.reload, r, SPAN_NONE);
	}
}

static void see_paths(struct quiet *quiet, struct span paths)
{
	struct span path;

	while (span_cut(&paths, '\0', &path) && paths.at)
		quiet_see(quiet, (const char *)path.at);
}

/* A secondary zone's file is not watched, because this GTM writes it. The files that a refused zone
 * includes are watched, so that correcting or creating one of them triggers the next reload. */
static void see_zones(struct quiet *quiet, void *arg)
{
	const struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	const struct gtm_conf *gtm = control->plan->gtm;

	for (size_t i = 0; i < gtm->dns.n_zones; i++)
		if (gtm->dns.zones[i].n_primaries == 0)
			quiet_see(quiet, gtm->dns.zones[i].file);
	see_paths(quiet, buf_span(&control->plan->included));
	see_paths(quiet, buf_span(&control->refused_included));
}

static const char *const fixed_keys[] = { "dns.workers", "dns.pin_workers", NULL };

const struct reload_program gtm_reload_program = {
	.section = &gtm_section,
	.fixed_keys = fixed_keys,
	.see_files = see_zones,
	.begin = begin,
};
