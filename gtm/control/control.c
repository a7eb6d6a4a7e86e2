/* SPDX-License-Identifier: Apache-2.0
 *
 * control: how the process begins and ends. What it serves meanwhile: zones.c and
 * reload.c.
 */
#include "core/net/conn_limit.h"
#include "gtm/control/admin.h"
#include "gtm/control/control_priv.h"
#include "gtm/control/overview.h"
#include "gtm/transport/cpu_affinity.h"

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

/* ---- the end ------------------------------------------------------------------------------- */

static void end(struct control *control, enum process_exit status)
{
	control->exit = status;
	loop_stop(control->loop);
}

static void on_worker_drained(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	if (++control->n_drained == control->n_workers)
		end(control, PROCESS_EXIT_OK);
}

static void drain(struct control *control)
{
	if (control->draining)
		return;
	control->draining = true;
	control_close_drills(control);
	for (size_t i = 0; i < control->n_workers; i++)
		worker_drain(control->workers[i], control->has_successor);
}

static void on_stop(void *arg, bool at_once)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	reload_stop(control->reload);
	if (!control->has_successor) /* else the service goes on */
		process_notify("STOPPING=1");
	if (at_once)
		end(control, PROCESS_EXIT_OK);
	else
		drain(control);
}

/* A successor has our sockets and answers: it is the same member, so the cluster hears nothing.
 * The operator speaks to it alone. */
static void on_taken(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	if (control->cluster)
		cluster_hand_over(TAKE(control->cluster));
	reload_stop(control->reload);
	watchdog_stop(&control->watchdog);
	control->has_successor = true;
	LOG_INFO("gtm.succeeded");
	drain(control);
	dashboard_free(TAKE(control->dashboard));
	admin_close(TAKE(control->admin));
}

static void on_reload(void *arg)
{
	reload_ask(OBJ_CAST(struct control, arg, CONTROL_KIND)->reload);
}

static void on_reopen(void *arg)
{
	(void)arg;
	log_reopen();
}

/* ---- the beginning ------------------------------------------------------------------------- */

static int make_worker(struct control *control, unsigned slot, int handover_fd)
{
	const struct gtm_dns_conf *dns = &control->first->gtm->dns;
	const struct worker_setup setup = {
		.slot = slot,
		.cpu = dns->pin_workers ? pin_cpu_of(slot) : PIN_NONE,
		.socks = control->socks,
		.handover_fd = handover_fd,
		.counts = control->counts,
		.bell = follower_bell(control->follower),
		.world = control->world,
		.control = &control->mailbox,
		.on_drained = on_worker_drained,
		.arg = control,
	};

	return err_pass(worker_new(&setup, &control->workers[slot]));
}

static int make_workers(struct control *control)
{
	size_t n = process_n_workers(control->first->gtm->dns.workers,
				     sock_n_slots(control->socks, "dns"));
	CLEANUP(free_drop) struct port_socket *sockets = NULL;
	int handover_fd = HANDOVER_NONE;
	int r = control_get_handover(control, &handover_fd);

	control->workers = calloc(n, sizeof(struct worker *));
	if (!control->workers)
		return err_new(-ENOMEM);
	while (r == 0 && control->n_workers < n) {
		r = make_worker(control, (unsigned)control->n_workers, handover_fd);
		control->n_workers += r == 0;
	}
	if (r == 0)
		r = control_get_sockets(control, control->plan, &sockets);
	if (r == 0)
		r = control_deal_sockets(control, sockets);
	return err_pass(r);
}

static int open_dashboard(struct control *control)
{
	const struct dashboard_setup setup = {
		.loop = control->loop,
		.admin = control->admin,
		.calls = control->calls,
		.name = control->first->gtm->node.name,
		.cluster = &control->cluster,
		.view = &control->view,
		.decide = gtm_overview,
		.arg = control,
	};

	return err_pass(dashboard_new(&setup, &control->dashboard));
}

static int bind_all(struct control *control)
{
	const struct gtm_conf *gtm = control->first->gtm;
	int r = process_sockets(&gtm->process, &control->socks, &control->heir);

	if (r == 0)
		r = make_workers(control);
	if (r == 0)
		r = admin_open(control->loop, control->socks, &gtm->admin, &control->admin);
	if (r == 0)
		r = calls_new(&(struct calls_setup){ control->loop, control->admin, &gtm->node,
						     ROLE_GTM, &control->cluster, &control->view },
			      &control->calls);
	if (r == 0)
		r = open_dashboard(control);
	if (r == 0)
		r = gtm_admin_pages(control->admin, control);
	if (r == 0)
		r = control_open_drills(control);
	if (r == 0)
		r = reload_pages(control->reload, control->admin);
	control->keyring_pages =
		(struct keyring_pages){ .cluster = &control->cluster, .view = &control->view };
	if (r == 0)
		r = keyring_pages_open(control->admin, &control->keyring_pages);
	return err_pass(r);
}

/* Of DNS cookies: what one of us has given, the others know. */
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

static int join_cluster(struct control *control)
{
	const struct gtm_conf *gtm = control->first->gtm;
	const struct cluster_keeper keeper = { .mailbox = &control->mailbox,
					       .fn = on_secrets,
					       .rotation_ms = COOKIE_ROTATION_MS };
	const struct cluster_surveyor surveyor = { &control->mailbox, control_on_digest, control };
	const struct cluster_start start = {
		.node = &gtm->node,
		.cluster = &gtm->cluster.conf,
		.role = ROLE_GTM,
		.socks = control->socks,
		.keeper = &keeper,
		.reader = { &control->mailbox, calls_read, control->calls },
		.surveyor = &surveyor,
		.ret_view = &control->view,
	};

	if (!gtm->cluster.set)
		return 0;
	int r = cluster_start(&start, &control->cluster);
	if (r == 0) { /* before a worker takes a query, which a predecessor could have answered */
		control_review_probes_now(control);
		control_steer(control);
	}
	if (r == 0)
		r = cluster_subscribe(control->cluster, &control->mailbox, control_on_view,
				      control);
	return err_pass(r);
}

static int go(struct control *control)
{
	const char *takeover = control->first->gtm->process.takeover;
	int r = join_cluster(control);

	for (size_t i = 0; r == 0 && i < control->n_workers; i++)
		r = worker_start(control->workers[i], &control->watchdog);
	if (r == 0 && takeover)
		r = sock_offer_open(control->socks, control->loop, takeover, on_taken, control,
				    &control->offer);
	if (r < 0)
		return err_pass(r);
	sock_drop_unclaimed(control->socks);
	process_succeed(TAKE(control->heir));
	watchdog_start(&control->watchdog, control->loop);
	process_ready(control->ready_fd);
	reload_start(control->reload);
	notifier_tell(control->notifier, control->plan, NULL);
	control_watch_zones(control);
	LOG_INFO("gtm.serving", kv_uint("zones", zone_set_n_zones(control->plan->zones)),
		 kv_uint("workers", control->n_workers));
	return 0;
}

static int make(struct control *control)
{
	const struct process_handlers handlers = { on_stop, on_reload, on_reopen, control };
	int r = mailbox_open(&control->mailbox, control->loop);

	if (r == 0)
		r = metric_block_new(metric_defs, CONTROL_METRIC_N, NULL, &control->metrics);
	if (r == 0)
		r = process_new(control->loop, &handlers, &control->process);
	if (r == 0)
		r = control_reload_new(control);
	process_raise_fd_limit();
	control_gauges_start(control);
	if (r == 0)
		r = gtm_plan_begin(control->plan);
	if (r == 0)
		r = control_renew_pilot(control);
	if (r == 0)
		r = crowd_counts_new(&control->counts);
	if (r == 0)
		r = notifier_new(control->loop, &control->notifier);
	if (r == 0)
		r = errands_new_toil(&control->mailbox, &control->toil);
	if (r == 0)
		r = control_open_zones(control);
	if (r == 0)
		r = control_open_probes(control);
	if (r == 0)
		r = bind_all(control);
	if (r == 0)
		r = process_settle(control->process, &control->first->gtm->process,
				   control->first->conf);
	if (r == 0)
		r = go(control);
	return err_pass(r);
}

int control_new(const struct control_setup *setup, struct control **ret_control,
		enum process_exit *ret_exit)
{
	struct control *control = OBJ_NEW(struct control, CONTROL_KIND);

	*ret_exit = PROCESS_EXIT_FAILED;
	if (!control)
		return err_new(-ENOMEM);
	control->loop = setup->loop;
	control->path = setup->path;
	control->ready_fd = setup->ready_fd;
	control->first = gtm_plan_ref(setup->plan);
	control->plan = gtm_plan_ref(setup->plan);
	control->mailbox.fd = -1;
	buf_init(&control->refused_included, SIZE_MAX);
	int r = make(control);
	if (r < 0) {
		if (r == -EADDRINUSE)
			*ret_exit = PROCESS_EXIT_BUSY;
		LOG_ERROR("gtm.start", kv_err(r));
		view_unref(TAKE(control->view)); /* so no logbook is written */
		control_free(control);
		return err_pass(r);
	}
	*ret_control = control;
	return 0;
}

enum process_exit control_run(struct control *control)
{
	int r = loop_run(control->loop);

	return r < 0 ? PROCESS_EXIT_FAILED : control->exit;
}

void control_free(struct control *control)
{
	if (!control)
		return;
	control->ending = true;
	control_close_drills(control);
	errands_free(control->toil);
	control_close_logbook(control);
	cluster_stop(TAKE(control->cluster));
	sock_offer_close(control->offer);
	notifier_free(control->notifier);
	for (size_t i = 0; i < control->n_workers; i++)
		worker_stop(control->workers[i]);
	if (control->mailbox.fd >= 0)
		mailbox_close(&control->mailbox); /* with what the workers said last */
	for (size_t i = 0; i < control->n_workers; i++)
		worker_free(control->workers[i]);
	free(control->workers);
	reload_free(control->reload);
	buf_fini(&control->refused_included);
	watchdog_fini(&control->watchdog);
	control_close_probes(control);
	control_close_challenges(control);
	follower_free(control->follower);
	parents_free(control->parents);
	refresher_free(control->refresher);
	zone_changes_free(control->changes);
	crowd_counts_free(control->counts);
	dashboard_free(control->dashboard);
	admin_close(control->admin);
	calls_free(control->calls);
	if (control->heir)
		sock_heir_give_up(control->heir, control->socks);
	control_free_drills(control);
	sock_registry_free(control->socks);
	process_free(control->process);
	metric_source_remove(&control->gauges);
	metric_block_free(control->metrics);
	loop_undefer(control->loop, &control->steer_task);
	loop_timer_stop(&control->steer_timer);
	pilot_free(control->pilot);
	json_decref(control->warnings);
	view_unref(control->view);
	gtm_world_unref(control->world);
	gtm_plan_unref(control->plan);
	gtm_plan_unref(control->first);
	OBJ_FREE(control);
}

/* ---- for the operator's pages -------------------------------------------------------------- */

const struct gtm_plan *control_plan(const struct control *control)
{
	return control->plan;
}

const struct gtm_world *control_world(const struct control *control)
{
	return control->world;
}

const struct view *control_view(const struct control *control)
{
	return control->view;
}
