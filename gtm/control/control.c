/* SPDX-License-Identifier: Apache-2.0
 *
 * control: the GTM's hooks for daemon/lifecycle: what it adds to start-up, binary upgrade and
 * shutdown.
 */
#include "gtm/control/control_priv.h"

enum { COOKIE_ROTATION_MS = 24 * 3600 * 1000 };

/* clang-format off */
static const struct metric_def metric_defs[CONTROL_METRIC_N] = {
	[METRIC_TABLES]         = { "meridian_gtm_steer_tables_total",      METRIC_COUNTER, "Counts rebuilds of the steering table, which follow changes of the cluster state and reloads." },
	[METRIC_CUT_OFF]        = { "meridian_gtm_fail_static",             METRIC_GAUGE,   "Is 1 while this GTM has lost contact with most regions and answers from their last known state, otherwise 0." },
	[METRIC_SITES_DOWN]     = { "meridian_gtm_sites_down",              METRIC_GAUGE,   "Reports the number of service and region pairs (sites) that are down or drained." },
	[METRIC_SITES_SPILLED]  = { "meridian_gtm_sites_spilled",           METRIC_GAUGE,   "Reports the number of service and region pairs (sites) whose traffic is limited by spillover, error steering, a partial drain or slow start." },
	[METRIC_NETWORKS]       = { "meridian_gtm_measured_networks",       METRIC_GAUGE,   "Reports the number of client networks for which edges have reported a round-trip time." },
	[METRIC_TRIALS]         = { "meridian_gtm_trial_networks",          METRIC_GAUGE,   "Reports the number of client networks in latency exploration (trial). They are sent to another region temporarily, to measure it." },
	[METRIC_ROWS_DROPPED]   = { "meridian_gtm_latency_dropped_total",   METRIC_COUNTER, "Counts latency measurements dropped because steering.latency.max_networks was reached." },
};
/* clang-format on */

/* ---- start-up -------------------------------------------------------------------------------- */

static struct daemon *gtm_create(const struct program_start *start)
{
	struct control *control = OBJ_NEW(struct control, CONTROL_KIND);

	if (!control)
		return NULL;
	control->loop = start->loop;
	control->first = gtm_plan_ref(start->plan);
	control->plan = gtm_plan_ref(start->plan);
	buf_init(&control->refused_included, SIZE_MAX);
	const struct gtm_conf *gtm = control->first->gtm;
	control->daemon.arg = control;
	control->daemon.conf = (struct daemon_conf){
		.file = control->first->conf,
		.node = &gtm->node,
		.admin = &gtm->admin,
		.process = &gtm->process,
		.cluster = gtm->cluster.set ? &gtm->cluster.conf : NULL,
		.n_workers = gtm->dns.workers,
	};
	return &control->daemon;
}

static int gtm_init(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	int r = gtm_plan_begin(control->plan);

	if (r == 0)
		r = control_renew_pilot(control);
	if (r == 0)
		r = notifier_new(control->loop, &control->notifier);
	if (r == 0)
		r = errands_new_toil(&control->daemon.mailbox, &control->toil);
	if (r == 0)
		r = control_open_zones(control);
	return err_pass(r < 0 ? r : control_open_probes(control));
}

static int gtm_listen(void *arg, size_t n_workers)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	CLEANUP(free_drop) struct port_socket *sockets = NULL;
	struct worker_setup setup = {
		.is_pinned = control->first->gtm->dns.pin_workers,
		.bell = follower_bell(control->follower),
		.world = control->world,
	};
	int r = control_get_handover(control, &setup.handover_fd);

	for (size_t i = 0; r == 0 && i < n_workers; i++)
		r = worker_new(&control->daemon, &setup);
	if (r == 0)
		r = control_get_sockets(control, control->plan, &sockets);
	return err_pass(r < 0 ? r : control_deal_sockets(control, sockets));
}

static int gtm_add_routes(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	int r = gtm_admin_pages(control->daemon.admin, control);

	return err_pass(r < 0 ? r : control_open_drills(control));
}

/* The GTMs share their DNS cookie secrets, so each accepts the cookies of the others. */
static void on_secrets(const struct cluster_secrets *secrets, void *arg)
{
	struct cookie_secrets cookies = { .n = CLUSTER_SECRETS };

	(void)arg;
	for (size_t i = 0; i < cookies.n; i++)
		memcpy(cookies.keys[i], secrets->keys[i], SIPHASH_KEY_BYTES);
	int r = cookie_secrets_share(&cookies);
	if (r < 0)
		LOG_WARN("gtm.cookies", kv_err(r));
	crypto_wipe(&cookies, sizeof(cookies));
}

static int gtm_start(void *arg)
{
	struct daemon *daemon = &OBJ_CAST(struct control, arg, CONTROL_KIND)->daemon;
	const struct cluster_keeper keeper = { .mailbox = &daemon->mailbox,
					       .fn = on_secrets,
					       .rotation_ms = COOKIE_ROTATION_MS };
	const struct cluster_surveyor surveyor = { &daemon->mailbox, control_on_digest, arg };
	const struct cluster_start start = { .keeper = &keeper, .surveyor = &surveyor };
	int r = daemon_join_cluster(daemon, start);

	for (size_t i = 0; r == 0 && i < daemon->n_workers; i++)
		r = worker_start(daemon->workers[i]);
	return err_pass(r);
}

/* Steers from the member cache before a worker takes a query that the old process could have
 * answered correctly. */
static int gtm_joined(void *arg)
{
	control_review_probes_now(arg);
	control_steer(arg);
	return 0;
}

static void gtm_start_failed(void *arg, int r)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	LOG_ERROR("gtm.start", kv_err(r));
	view_unref(TAKE(control->daemon.view)); /* so that no steering state is saved */
}

/* ---- events ---------------------------------------------------------------------------------- */

static void gtm_phase_changed(void *arg, enum daemon_phase from)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	(void)from;
	if (control->daemon.phase != DAEMON_SERVING)
		return;
	notifier_tell(control->notifier, control->plan, NULL);
	control_watch_zones(control);
	LOG_INFO("gtm.serving", kv_uint("zones", zone_set_n_zones(control->plan->zones)),
		 kv_uint("workers", control->daemon.n_workers));
}

static void gtm_upgrade_complete(void *arg)
{
	(void)arg;
	LOG_INFO("gtm.succeeded");
}

/* ---- shutdown -------------------------------------------------------------------------------- */

static void gtm_stop(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	control->ending = true;
	errands_free(control->toil);
	control_close_logbook(control);
	notifier_free(control->notifier);
}

static void gtm_fini(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	buf_fini(&control->refused_included);
	control_close_probes(control);
	control_close_challenges(control);
	follower_free(control->follower);
	parents_free(control->parents);
	refresher_free(control->refresher);
	zone_changes_free(control->changes);
}

static void gtm_destroy(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	free(control->drill);
	loop_undefer(control->loop, &control->steer_task);
	loop_timer_stop(&control->steer_timer);
	pilot_free(control->pilot);
	json_decref(control->warnings);
	gtm_world_unref(control->world);
	gtm_plan_unref(control->plan);
	gtm_plan_unref(control->first);
	OBJ_FREE(control);
}

const struct daemon_ops gtm_daemon_ops = {
	.role = ROLE_GTM,
	.socket_purpose = "dns",
	.reload = &gtm_reload_program,
	.metric_defs = metric_defs,
	.n_metrics = CONTROL_METRIC_N,
	.gauges = gtm_write_gauges,
	.overview = gtm_overview,
	.create = gtm_create,
	.init = gtm_init,
	.listen = gtm_listen,
	.add_routes = gtm_add_routes,
	.start = gtm_start,
	.joined = gtm_joined,
	.start_failed = gtm_start_failed,
	.phase_changed = gtm_phase_changed,
	.view_changed = gtm_view_changed,
	.upgrade_complete = gtm_upgrade_complete,
	.stop = gtm_stop,
	.fini = gtm_fini,
	.destroy = gtm_destroy,
};
