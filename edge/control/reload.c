/* SPDX-License-Identifier: Apache-2.0
 *
 * reload: the edge's configuration reload, and the binding of listeners and watching of origins
 * that it shares with the start. The loader thread compiles the new configuration, which replaces
 * the old one only if every step succeeds.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/control/control_priv.h"

enum { MAX_ERRORS_BYTES = 64 * 1024, SERVERS_BYTES = 4096 };

/* Without this limit, each slow reader queues megabytes in the kernel and delays other clients. */
enum { UNSENT_BYTES = 64 * 1024 };

/* ---- sockets -----------------------------------------------------------------------------------
 */

int control_sockets(struct control *control, const struct edge_plan *plan,
		    struct worker_socket **ret_sockets)
{
	size_t n_listeners = plan->edge->n_listeners;
	CLEANUP(free_drop)
	struct worker_socket *sockets =
		calloc(control->daemon.n_workers * n_listeners + 1, sizeof(*sockets));

	if (!sockets)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < control->daemon.n_workers * n_listeners; i++) {
		const struct sock_wish wish = {
			.purpose = "http",
			.type = SOCK_TYPE_STREAM,
			.addr = plan->edge->listeners[i % n_listeners].address,
			.slot = (unsigned)(i / n_listeners),
			.unsent_bytes = UNSENT_BYTES,
		};
		struct addr got;
		int r = sock_get(control->daemon.socks, &wish, &sockets[i].fd, &got);
		if (r < 0) {
			sock_error_log(&wish, r);
			conf_fault(plan->conf, &plan->edge->listeners[i % n_listeners].address,
				   "cannot listen on this address: %s", err_text(r));
			return err_pass(r);
		}
		sockets[i].is_lent = sock_is_lent(control->daemon.socks, sockets[i].fd);
	}
	*ret_sockets = TAKE(sockets);
	return 0;
}

/* ---- origins -----------------------------------------------------------------------------------
 */

static void on_origins_change(void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	struct origin_view *view;
	int r = origin_watch_view(control->watch, &view);

	if (r < 0) {
		LOG_ERROR("origins.view", kv_err(r));
		return;
	}
	origin_view_unref(control->origins);
	control->origins = view;
	control_origins_taken(control);
	if (control->daemon.phase == DAEMON_STARTING) {
		if (origin_watch_answered(control->watch))
			daemon_serve(&control->daemon);
		return;
	}
	for (size_t i = 0; i < control->daemon.n_workers; i++) {
		r = worker_set_origins(control->daemon.workers[i], view);
		if (r < 0)
			LOG_ERROR("origins.send", kv_err(r));
	}
}

static mono_t passed_at(uint64_t id, void *arg)
{
	const struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	struct origin_probe_report report;

	return origin_watch_report(control->watch, id, &report) ? report.passed_at : MONO_ZERO;
}

int control_ejector_new(struct control *control)
{
	const struct ejector_setup setup = {
		.loop = control->loop,
		.on_change = on_origins_change,
		.passed_at = passed_at,
		.arg = control,
	};

	return err_pass(ejector_new(&setup, &control->ejector));
}

void control_origins_taken(struct control *control)
{
	int r = ejector_set(control->ejector, control->plan->edge->pools, control->origins);

	if (r < 0)
		LOG_ERROR("origins.judge", kv_err(r));
	control_origins_remember(control);
	control_report_services(control);
}

/* Returns "127.0.0.1:53,[::1]:53", or NULL for the system's resolvers. */
static const char *servers_text(const struct resolver_section *resolver, struct buf *text)
{
	char addr[ADDR_TEXT_MAX];

	if (resolver->n_servers == 0)
		return NULL;
	for (size_t i = 0; i < resolver->n_servers; i++)
		buf_printf(text, "%s%s", i ? "," : "", addr_text(&resolver->servers[i], addr));
	return buf_text(text);
}

int control_watch(struct control *control, const struct edge_plan *plan)
{
	const struct resolver_section *resolver = &plan->edge->resolver;
	struct origin_watch *watch;
	struct origin_view *view = NULL;
	struct buf text;

	buf_init(&text, SERVERS_BYTES);
	const struct origin_watch_setup setup = {
		.loop = control->loop,
		.pools = plan->edge->pools,
		.n_pools = plan->edge->n_pools,
		.pool_tls = plan->pool_tls,
		.resolver = { .servers = servers_text(resolver, &text),
			      .timeout_ms = resolver->timeout_ms,
			      .tries = (int)resolver->tries },
		.max_ttl_ms = resolver->max_ttl_ms,
		.stats = control->stats,
		.edits = control->edits,
		.zone = plan->edge->node.zone,
		.state_folder = plan->edge->state_folder,
		.readers = control->readers,
		.secret = span_of(control->secret, sizeof(control->secret)),
		.before = control->origins,
		.elder = control->watch,
		.is_upgrade = control->daemon.predecessor && !control->watch,
		.on_change = on_origins_change,
		.arg = control,
	};
	int r = origin_watch_new(&setup, &watch);
	buf_fini(&text);
	if (r < 0)
		return err_pass(r);
	r = origin_watch_view(watch, &view);
	if (r < 0) {
		origin_watch_free(watch);
		return err_pass(r);
	}
	origin_watch_free(control->watch);
	origin_view_unref(control->watched_before);
	control->watch = watch;
	control->watched_before = control->origins; /* the reference moves */
	control->origins = view;
	return 0;
}

/* ---- reload ------------------------------------------------------------------------------------
 */

/* The rescue address is published only when the edge joins, so a change needs a restart. */
static const char *rescue_key(const void *first, const void *next)
{
	const struct addr told = edge_conf_rescue_addr(first),
			  to_tell = edge_conf_rescue_addr(next);

	return addr_eq(&told, &to_tell) ? NULL : "listeners[].rescue";
}

static int plan_swap(struct control *control, struct edge_plan *plan)
{
	CLEANUP(free_drop) struct worker_socket *sockets = NULL;
	int r = control_rescue_equip(control, plan);

	sock_review_begin(control->daemon.socks, "http");
	if (r == 0)
		r = control_sockets(control, plan, &sockets);
	if (r == 0)
		r = control_logs_open(control, plan);
	if (r == 0)
		r = control_traces_equip(control, plan);
	if (r == 0)
		r = control_watch(control, plan);
	sock_review_end(control->daemon.socks, r == 0);
	if (r < 0)
		return err_pass(r);
	edge_plan_unref(control->plan);
	control->plan = edge_plan_ref(plan);
	control_certs_taken(control);
	control_cache_taken(control);
	control_traces_taken(control);
	control_guards_share(control);
	for (size_t i = 0; i < control->daemon.n_workers; i++) {
		r = worker_set_plan(control->daemon.workers[i], plan, control->origins, sockets);
		if (r < 0) /* this worker keeps its configuration until the next reload */
			LOG_ERROR("worker.plan", kv_uint("worker", i), kv_err(r));
	}
	control_origins_taken(control);
	return 0;
}

struct plan_job {
	struct errand errand;
	struct control *control;
	struct conf *conf;        /* owned until it is compiled */
	struct edge_plan *before; /* a reference */
	bool is_trial;
	int r;
	struct edge_plan *plan; /* a reference; NULL after a dry run or a failure */
	struct buf errors;
};

/* On the loader's thread, which also frees the result of a dry run. */
static void plan_job_run(struct errand *errand)
{
	struct plan_job *job = CONTAINER_OF(errand, struct plan_job, errand);
	struct control_loader *loader = &job->control->loader;
	const struct edge_certs_reload certs = { loader->certs, &loader->is_stopping };

	job->r = edge_plan_make(TAKE(job->conf), job->before, certs, &job->errors, &job->plan);
	if (job->is_trial)
		edge_plan_unref(TAKE(job->plan));
	if (job->plan)
		control_loader_keep(loader, job->plan->certs);
}

static void plan_job_finish(struct control *control, struct plan_job *job)
{
	struct edge_plan *plan = job->plan;
	int r = job->r;

	if (plan)
		r = sock_offer_has_heir(control->daemon.offer) ? -EBUSY : plan_swap(control, plan);
	if (plan && conf_n_errors(plan->conf))
		conf_print_errors(plan->conf, &job->errors);
	reload_end(control->daemon.reload, r, buf_span(&job->errors));
}

static void on_plan_job_done(struct mail *mail, bool dropped)
{
	struct plan_job *job = CONTAINER_OF(mail, struct plan_job, errand.mail);

	job->control->loader.n_jobs--;
	if (!dropped && job->control->daemon.phase == DAEMON_SERVING)
		plan_job_finish(job->control, job);
	conf_free(job->conf);
	edge_plan_unref(job->plan);
	edge_plan_unref(job->before);
	buf_fini(&job->errors);
	free(job);
}

static void begin(struct conf *conf, bool is_trial, void *arg)
{
	struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	struct plan_job *job = malloc(sizeof(*job));

	if (!job) {
		conf_free(conf);
		reload_end(control->daemon.reload, -ENOMEM, SPAN_NONE);
		return;
	}
	*job = (struct plan_job){
		.errand = { .run = plan_job_run, .mail = { .fn = on_plan_job_done } },
		.control = control,
		.conf = conf,
		.before = edge_plan_ref(control->plan),
		.is_trial = is_trial,
	};
	buf_init(&job->errors, MAX_ERRORS_BYTES);
	control->loader.n_jobs++;
	int r = errands_send(control->loader.thread, &job->errand);
	if (r < 0) {
		job->r = r;
		on_plan_job_done(&job->errand.mail, false);
	}
}

static const char *const fixed_keys[] = {
	"workers",       "purge", "limits.buffers", "tls.key_log", "tls.ticket_rotation",
	"stores[].disk", NULL
};

const struct reload_program edge_reload_program = {
	.section = &edge_section,
	.fixed_keys = fixed_keys,
	.fixed_key = rescue_key,
	.begin = begin,
};
