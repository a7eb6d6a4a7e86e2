/* SPDX-License-Identifier: Apache-2.0
 *
 * control: the life of the process, from the first socket to the last exchange.
 *
 * Sockets come first (a busy port stops everything, and privileges are given up after it), then the
 * names of origins, so that the first request finds them; then the cluster, workers, and the word
 * that we serve, which also tells an old process that it may go.
 */
#include "edge/control/control.h"

#include "core/base/chain.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/state/state_writer.h"
#include "edge/control/admin.h"
#include "edge/control/control_priv.h"
#include "edge/trace/exporter.h"

enum { RESOLVE_WAIT_MS = 3000, HEIR_LOOK_MS = 100, OWN_FDS = 64 };

/* clang-format off */
static const struct metric_def metric_defs[CONTROL_METRIC_N] = {
	[CONTROL_METRIC_CERTS]          = { "meridian_certificate_reloads_total",   METRIC_COUNTER, "Counts successful reloads of changed TLS certificate files." },
	[CONTROL_METRIC_CERTS_FAILED]   = { "meridian_certificate_reloads_failed_total", METRIC_COUNTER, "Counts failed reloads of changed TLS certificate files. The previous certificates stay in use." },
	[CONTROL_METRIC_CERTS_PARSED]   = { "meridian_certificates_parsed_total",   METRIC_COUNTER, "Counts TLS certificates that were parsed and put into use. A reload does not parse unchanged certificates again." },
	[CONTROL_METRIC_ORIGINS]        = { "meridian_edge_origins",                METRIC_GAUGE,   "Reports the number of origins in all pools. An unresolved host name or an empty pool counts as one origin." },
	[CONTROL_METRIC_ORIGINS_UP]     = { "meridian_edge_origins_up",             METRIC_GAUGE,   "Reports the number of origins in all pools that are available for requests." },
	[CONTROL_METRIC_POOLS_OLD]      = { "meridian_edge_pools_old",              METRIC_GAUGE,   "Reports the number of pools whose server list may be stale (old), because service discovery fails or the edge rejected the list that it returned." },
	[CONTROL_METRIC_CACHE_OBJECTS]  = { "meridian_edge_cache_objects",          METRIC_GAUGE,   "Reports the number of responses held in memory by all cache stores." },
	[CONTROL_METRIC_CACHE_BYTES]    = { "meridian_edge_cache_bytes",            METRIC_GAUGE,   "Reports the size of the responses held in memory by all cache stores, in bytes." },
	[CONTROL_METRIC_CACHE_FLIGHTS]  = { "meridian_edge_cache_flights",          METRIC_GAUGE,   "Reports the number of in-flight origin fetches (flights) that are filling the cache." },
};
/* clang-format on */

/* ---- phases ------------------------------------------------------------------------------------
 */

#define TO(NAME) (1u << CONTROL_##NAME)
/* clang-format off */
const unsigned control_may_follow[CONTROL_N_PHASES] = {
	[CONTROL_STARTING] = TO(SERVING) | TO(ENDED),
	[CONTROL_SERVING]  = TO(NOTICE) | TO(DRAINING) | TO(ENDED),
	[CONTROL_NOTICE]   = TO(DRAINING) | TO(ENDED),
	[CONTROL_DRAINING] = TO(ENDED),
	[CONTROL_ENDED]    = 0,
};
/* clang-format on */
#undef TO

const char *control_phase_name(enum control_phase phase)
{
	static const char *const names[] = {
#define X(NAME) #NAME,
		CONTROL_PHASES(X)
#undef X
	};

	MUST((size_t)phase < ARRAY_LEN(names));
	return names[phase];
}

static void phase_goto(struct control *control, enum control_phase next)
{
	MUST(control_may_follow[control->phase] & (1u << next));
	LOG_INFO("edge.phase", kv_str("from", control_phase_name(control->phase)),
		 kv_str("to", control_phase_name(next)));
	control->phase = next;
	loop_timer_stop(&control->timer);
}

static void phase_wait(struct control *control, int64_t wait_ms)
{
	loop_timer_set(&control->timer, mono_add_ms(loop_now(control->loop), wait_ms));
}

static void end(struct control *control, enum process_exit status)
{
	if (control->phase == CONTROL_ENDED)
		return;
	control->exit = status;
	phase_goto(control, CONTROL_ENDED);
	loop_stop(control->loop);
}

/* ---- the end -----------------------------------------------------------------------------------
 */

static void on_worker_drained(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	control->n_drained++;
	if (control->phase == CONTROL_DRAINING && control->n_drained == control->n_workers)
		end(control, PROCESS_EXIT_OK);
}

static void drain(struct control *control, bool close_sockets)
{
	phase_goto(control, CONTROL_DRAINING);
	for (size_t i = 0; i < control->n_workers; i++) {
		if (worker_drain(control->workers[i], close_sockets) < 0) {
			end(control, PROCESS_EXIT_FAILED);
			return;
		}
	}
	phase_wait(control, control->plan->edge->timeouts.drain_ms);
}

static void on_stop(void *arg, bool at_once)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	if (at_once || control->phase == CONTROL_STARTING) {
		end(control, PROCESS_EXIT_OK);
		return;
	}
	if (control->phase != CONTROL_SERVING)
		return;
	reload_stop(control->reload);
	process_notify("STOPPING=1");
	phase_goto(control, CONTROL_NOTICE);
	control_set_drain(control, DRAIN_TO_STOP, true);
	control_drill_close(control);
	phase_wait(control, control->plan->edge->timeouts.drain_notice_ms);
}

static void on_heir(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	state_writer_flush(control->state_writer); /* the new process reads these files next */
	control_origins_bequeath(control);
}

/* A successor has our sockets and serves. It is the same member of the cluster, so we say nothing
 * there; nor do we close what it listens on. The operator speaks to it alone: what he would have us
 * purge, it would go on serving. */
static void on_taken(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	if (control->phase == CONTROL_ENDED) /* in this very turn */
		return;
	control_drill_close(control);
	if (control->cluster)
		cluster_hand_over(TAKE(control->cluster));
	reload_stop(control->reload);
	watchdog_stop(&control->watchdog);
	prober_free(TAKE(control->prober));
	control_acme_stop(control);
	control_purge_forget(control);
	control_cache_hand_over(control);
	dashboard_free(TAKE(control->dashboard));
	admin_close(TAKE(control->admin));
	drain(control, false);
}

/* The sockets that we shut are a successor's, too. So one who is beginning is waited for, and none
 * comes after. */
static void notice_end(struct control *control)
{
	if (sock_offer_has_heir(control->offer)) {
		phase_wait(control, HEIR_LOOK_MS);
		return;
	}
	sock_offer_close(TAKE(control->offer));
	drain(control, true);
}

static void on_timer(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	switch (control->phase) {
	case CONTROL_STARTING:
		LOG_WARN("origins.slow", kv_uint("waited_ms", RESOLVE_WAIT_MS));
		control_origins_known(control);
		return;
	case CONTROL_NOTICE:
		notice_end(control);
		return;
	case CONTROL_DRAINING:
		LOG_WARN("edge.drain-timeout",
			 kv_uint("workers_left", control->n_workers - control->n_drained));
		end(control, PROCESS_EXIT_OK);
		return;
	case CONTROL_SERVING:
	case CONTROL_ENDED:
		return;
	}
	UNREACHABLE();
}

/* ---- the beginning -----------------------------------------------------------------------------
 */

static int workers_start(struct control *control)
{
	CLEANUP(free_drop) struct worker_socket *sockets = NULL;
	size_t n_listeners = control->plan->edge->n_listeners;
	int r = control_sockets(control, control->plan, &sockets);

	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; i < control->n_workers; i++) {
		const struct worker_orders orders = {
			.plan = control->plan,
			.origins = control->origins,
			.sockets = &sockets[i * n_listeners],
		};
		r = worker_set_plan(control->workers[i], &orders);
		if (r == 0)
			r = worker_start(control->workers[i], &control->watchdog);
		if (r < 0)
			return err_pass(r);
	}
	return 0;
}

static int offer_open(struct control *control)
{
	const char *path = control->first->edge->process.takeover;

	if (!path)
		return 0;
	int r = sock_offer_open(control->socks, control->loop, path, on_taken, control,
				&control->offer);
	if (r == 0)
		sock_offer_on_heir(control->offer, on_heir);
	return err_pass(r);
}

static int serve(struct control *control, enum process_exit *ret_exit)
{
	control_cache_start(control);
	int r = control_cluster_start(control, ret_exit);
	if (r == 0)
		r = control_acme_start(control);
	if (r == 0)
		r = control_rescue_equip(control, control->plan);
	if (r == 0) {
		control_rescue_renew(control); /* by what is remembered, for the first request */
		r = workers_start(control);
	}
	if (r == 0)
		r = offer_open(control);
	if (r < 0)
		return err_pass(r);
	sock_drop_unclaimed(control->socks);
	process_succeed(TAKE(control->heir));
	control_report_services(control);
	control_report_start(control);
	process_ready(control->ready_fd);
	reload_start(control->reload);
	return 0;
}

void control_origins_known(struct control *control)
{
	enum process_exit status = PROCESS_EXIT_FAILED;
	int r = serve(control, &status);

	if (r < 0) {
		LOG_ERROR("edge.start", kv_err(r));
		end(control, status);
		return;
	}
	phase_goto(control, CONTROL_SERVING);
}

static void on_reload(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	reload_ask(control->reload);
}

static void on_reopen(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);

	log_reopen();
	control_logs_reopen(control);
}

/* Of the process's descriptors some are for this thread alone, so that health checks and the admin
 * port go on when clients have taken all others; an eighth besides is for origins and files, so
 * that who was let in can be served. */
static void fds_share(int *ret_client_max, int *ret_origin_max)
{
	int limit = (int)MIN(process_raise_fd_limit(), (uint64_t)INT_MAX);

	*ret_origin_max = limit - MIN(limit / 8, OWN_FDS);
	*ret_client_max = *ret_origin_max - limit / 8;
}

static int workers_make(struct control *control)
{
	const struct edge_conf *edge = control->first->edge;
	size_t n = process_n_workers(edge->workers, sock_n_slots(control->socks, "http"));
	int client_max_fd, origin_max_fd;

	fds_share(&client_max_fd, &origin_max_fd);
	int r = crowd_counts_new(&control->counts);
	if (r < 0)
		return err_pass(r);
	control->workers = calloc(n, sizeof(struct worker *));
	if (!control->workers)
		return err_new(-ENOMEM);
	control->outcomes.n_workers = n;
	while (control->n_workers < n) {
		const struct worker_setup setup = {
			.slot = (unsigned)control->n_workers,
			.node = edge->node.name,
			.region = edge->node.region,
			.max_blocks = (size_t)(edge->limits.buffers_bytes / BLOCK_BYTES),
			.n_open = &control->n_open,
			.counts = control->counts,
			.client_max_fd = client_max_fd,
			.origin_max_fd = origin_max_fd,
			.control = &control->mailbox,
			.on_drained = on_worker_drained,
			.socks = control->socks,
			.outcomes = edge->cluster.set ? &control->outcomes : NULL,
			.on_samples = edge->cluster.set ? control_report_rtts : NULL,
			.arg = control,
		};
		r = worker_new(&setup, &control->workers[control->n_workers]);
		if (r < 0)
			return err_pass(r);
		control->n_workers++;
	}
	return 0;
}

static int dashboard_open(struct control *control)
{
	const struct dashboard_setup setup = {
		.loop = control->loop,
		.admin = control->admin,
		.calls = control->calls,
		.name = control->first->edge->node.name,
		.cluster = &control->cluster,
		.view = &control->view,
	};

	return err_pass(dashboard_new(&setup, &control->dashboard));
}

/* All that can be busy, and all that root is needed for. */
static int sockets_bind(struct control *control)
{
	CLEANUP(free_drop) struct worker_socket *sockets = NULL;
	int r = control_sockets(control, control->first, &sockets);

	if (r == 0)
		r = admin_open(control->loop, control->socks, &control->first->edge->admin,
			       &control->admin);
	if (r == 0)
		r = calls_new(&(struct calls_setup){ control->loop, control->admin,
						     &control->first->edge->node, ROLE_EDGE,
						     &control->cluster, &control->view },
			      &control->calls);
	if (r == 0)
		r = dashboard_open(control);
	if (r == 0)
		r = edge_admin_pages(control->admin, control);
	if (r == 0)
		r = control_drill_open(control);
	if (r == 0)
		r = control_acme_pages(control);
	if (r == 0)
		r = reload_pages(control->reload, control->admin);
	control->keyring_pages =
		(struct keyring_pages){ .cluster = &control->cluster, .view = &control->view };
	if (r == 0)
		r = keyring_pages_open(control->admin, &control->keyring_pages);
	return err_pass(r);
}

static int process_make(struct control *control)
{
	const struct process_handlers handlers = {
		.on_stop = on_stop,
		.on_reload = on_reload,
		.on_reopen = on_reopen,
		.arg = control,
	};
	int r = mailbox_open(&control->mailbox, control->loop);

	if (r == 0)
		r = metric_block_new(metric_defs, CONTROL_METRIC_N, NULL, &control->metrics);
	if (r == 0)
		r = process_new(control->loop, &handlers, &control->process);
	if (r == 0)
		r = errands_new(&control->mailbox, &control->readers);
	if (r == 0)
		r = state_writer_new(&control->state_writer);
	if (r == 0)
		r = control_reload_new(control);
	process_raise_fd_limit();
	control_gauges_start(control);
	return err_pass(r);
}

static int control_make(struct control *control, enum process_exit *ret_exit)
{
	int r = process_make(control);

	*ret_exit = PROCESS_EXIT_FAILED;
	if (r == 0)
		r = process_sockets(&control->first->edge->process, &control->socks,
				    &control->heir);
	if (r == 0)
		r = workers_make(control);
	if (r < 0)
		return err_pass(r);
	r = sockets_bind(control);
	if (r < 0) {
		if (r == -EADDRINUSE)
			*ret_exit = PROCESS_EXIT_BUSY;
		return err_pass(r);
	}
	r = process_settle(control->process, &control->first->edge->process, control->first->conf);
	if (r == 0)
		r = control_logs_open(control, control->plan);
	if (r == 0)
		r = control_traces_equip(control, control->plan);
	if (r == 0)
		r = crypto_random(control->secret, sizeof(control->secret));
	if (r == 0)
		r = origin_stats_table_new(&control->stats);
	if (r == 0)
		r = control_ejector_new(control);
	if (r == 0)
		r = control_origins_recall(control);
	if (r == 0)
		r = control_drains_start(control);
	if (r == 0)
		r = control_watch(control, control->plan);
	if (r == 0)
		r = control_guards_start(control);
	return err_pass(r);
}

int control_new(const struct control_setup *setup, struct control **ret_control,
		enum process_exit *ret_exit)
{
	struct control *control = OBJ_NEW(struct control, CONTROL_KIND);

	*ret_exit = PROCESS_EXIT_FAILED;
	if (!control)
		return err_new(-ENOMEM);
	control->phase = CONTROL_STARTING;
	control->loop = setup->loop;
	control->path = setup->path;
	control->ready_fd = setup->ready_fd;
	control->first = edge_plan_ref(setup->plan);
	control->plan = edge_plan_ref(setup->plan);
	control->mailbox.fd = -1;
	TAILQ_INIT(&control->purge_waits);
	control_rescue_init(control);
	loop_timer_init(&control->timer, setup->loop, on_timer, control);
	int r = control_make(control, ret_exit);
	if (r < 0) {
		LOG_ERROR("edge.start", kv_err(r));
		control_free(control);
		return err_pass(r);
	}
	watchdog_start(&control->watchdog, control->loop);
	control_certs_start(control);
	control_traces_taken(control);
	phase_wait(control, RESOLVE_WAIT_MS);
	*ret_control = control;
	return 0;
}

enum process_exit control_run(struct control *control)
{
	int r = loop_run(control->loop);

	if (r < 0)
		LOG_ERROR("control.loop", kv_err(r));
	return r < 0 ? PROCESS_EXIT_FAILED : control->exit;
}

void control_free(struct control *control)
{
	if (!control)
		return;
	control->loader.is_stopping = true;
	loop_timer_stop(&control->timer);
	control_drill_close(control);
	loop_timer_stop(&control->report);
	loop_timer_stop(&control->sweep);
	prober_free(TAKE(control->prober));
	control_drains_stop(control);
	control_acme_stop(control);
	control_certs_stop(control);
	control_guards_stop(control);
	cluster_stop(TAKE(control->cluster));
	for (size_t i = 0; i < control->n_workers; i++)
		worker_stop(control->workers[i]);
	errands_free(control->loader.thread);
	errands_free(control->readers);
	edge_certs_unref(control->loader.certs);
	edge_certs_unref(control->loader.retired);
	if (control->mailbox.fd >= 0)
		mailbox_close(&control->mailbox); /* with what the workers said last */
	control_events_stop(control);
	for (size_t i = 0; i < control->n_workers; i++)
		worker_free(control->workers[i]);
	free(control->workers);
	reload_free(control->reload);
	watchdog_fini(&control->watchdog);
	crowd_counts_free(control->counts);
	control_logs_end(control);
	trace_exporter_free(control->exporter);
	ejector_free(control->ejector);
	origin_watch_free(control->watch);
	state_writer_free(control->state_writer);
	origin_view_unref(control->watched_before);
	origin_view_unref(control->origins);
	origin_stats_table_free(control->stats);
	origin_edits_free(control->edits);
	view_unref(control->view);
	control_rescue_fini(control);
	outcome_windows_fini(&control->outcomes.windows);
	sock_offer_close(control->offer);
	sock_heir_give_up(control->heir, control->socks);
	dashboard_free(control->dashboard);
	admin_close(control->admin);
	calls_free(control->calls);
	control_drill_free(control);
	sock_registry_free(control->socks);
	process_free(control->process);
	metric_source_remove(&control->gauges);
	metric_block_free(control->metrics);
	edge_plan_unref(control->plan);
	edge_plan_unref(control->first);
	OBJ_FREE(control);
}

/* ---- for the operator's pages ------------------------------------------------------------------
 */

const struct edge_plan *control_plan(const struct control *control)
{
	return control->plan;
}

const struct origin_view *control_origins(const struct control *control)
{
	return control->origins;
}

bool control_has_cluster(const struct control *control)
{
	return control->cluster != NULL;
}

const struct view *control_view(const struct control *control)
{
	return control->view;
}

bool control_origin_report(const struct control *control, uint64_t id,
			   struct origin_probe_report *ret_report)
{
	return origin_watch_report(control->watch, id, ret_report);
}

const struct discover *control_discover(const struct control *control, size_t i)
{
	return origin_watch_discover(control->watch, i);
}

const struct outlier *control_outlier(const struct control *control, uint64_t id)
{
	return ejector_find(control->ejector, id);
}

bool control_is_settled(const struct control *control)
{
	return control->phase != CONTROL_STARTING && !sock_offer_has_heir(control->offer);
}

bool control_is_draining(const struct control *control)
{
	return control->drain_causes != 0;
}
