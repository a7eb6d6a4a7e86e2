/* SPDX-License-Identifier: Apache-2.0
 *
 * control_plan: from a configuration to sockets, watched origins and orders to the workers; and
 * from one configuration to the next. A reload makes everything new beside the old, and swaps only
 * when nothing is missing.
 */
#include "core/error.h"
#include "core/obj.h"
#include "edge/control_priv.h"

enum { MAX_ERRORS_BYTES = 64 * 1024, SERVERS_BYTES = 4096 };

enum { UNSENT_BYTES = 64 * 1024 }; /* tests/bench/results.md: under attack */

/* ---- sockets -----------------------------------------------------------------------------------
 */

int control_sockets(struct control *control, const struct edge_plan *plan, int **ret_fds)
{
	size_t n_listeners = plan->edge->n_listeners;
	CLEANUP(free_drop) int *fds = calloc(control->n_workers * n_listeners + 1, sizeof(*fds));

	if (!fds)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < control->n_workers * n_listeners; i++) {
		const struct sock_wish wish = {
			.purpose = "http",
			.type = SOCK_TYPE_STREAM,
			.addr = plan->edge->listeners[i % n_listeners].address,
			.slot = (unsigned)(i / n_listeners),
			.unsent_bytes = UNSENT_BYTES,
		};
		struct addr got;
		int r = sock_get(control->socks, &wish, &fds[i], &got);
		if (r < 0) {
			sock_error_log(&wish, r);
			return err_pass(r);
		}
	}
	*ret_fds = TAKE(fds);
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
	if (control->phase == CONTROL_STARTING) {
		if (origin_watch_answered(control->watch))
			control_origins_known(control);
		return;
	}
	for (size_t i = 0; i < control->n_workers; i++) {
		r = worker_set_origins(control->workers[i], view);
		if (r < 0)
			LOG_ERROR("origins.send", kv_err(r));
	}
}

static mono_t passed_at(uint64_t id, void *arg)
{
	const struct control *control = OBJ_CAST(struct control, arg, CONTROL_KIND);
	struct origin_probe_report report;

	return control_origin_report(control, id, &report) ? report.passed_at : MONO_ZERO;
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

/* "127.0.0.1:53,[::1]:53", or NULL: the system's. */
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
		.secret = span_of(control->secret, sizeof(control->secret)),
		.before = control->origins,
		.elder = control->watch,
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

static void errors_log(struct buf *errors, bool wrong)
{
	struct span rest = buf_span(errors), line;

	while (span_cut(&rest, '\n', &line)) {
		if (line.len && wrong)
			LOG_ERROR("config.wrong", kv_span("at", line));
		else if (line.len)
			LOG_WARN("config.odd", kv_span("at", line));
	}
}

static bool same_text(const char *a, const char *b)
{
	return a == b || (a && b && strcmp(a, b) == 0);
}

/* What was fixed when the process began. */
static void restart_check(const struct edge_conf *first, const struct edge_conf *now)
{
	const struct addr told = edge_conf_rescue_addr(first), to_tell = edge_conf_rescue_addr(now);
	const char *key = NULL;

	if (first->workers != now->workers)
		key = "workers";
	else if (!same_text(first->node.name, now->node.name) ||
		 !same_text(first->node.region, now->node.region))
		key = "node";
	else if (first->cluster.set != now->cluster.set ||
		 !addr_eq(&first->cluster.conf.listen, &now->cluster.conf.listen))
		key = "cluster";
	else if (first->admin.set != now->admin.set ||
		 !addr_eq(&first->admin.listen, &now->admin.listen) ||
		 !same_text(first->admin.socket, now->admin.socket))
		key = "admin";
	else if (!addr_eq(&told, &to_tell))
		key = "listeners[].rescue";
	if (key)
		LOG_WARN("config.restart-needed", kv_str("key", key));
}

static int plan_swap(struct control *control, struct edge_plan *plan)
{
	CLEANUP(free_drop) int *fds = NULL;
	int r = control_rescue_equip(control, plan);

	if (r == 0)
		r = control_sockets(control, plan, &fds);
	if (r == 0)
		r = control_logs_open(control, plan);
	if (r == 0)
		r = control_traces_equip(control, plan);
	if (r == 0)
		r = control_watch(control, plan);
	if (r < 0)
		return err_pass(r);
	edge_plan_unref(control->plan);
	control->plan = edge_plan_ref(plan);
	control_certs_taken(control);
	control_cache_taken(control);
	control_traces_taken(control);
	control_guards_share(control);
	for (size_t i = 0; i < control->n_workers; i++) {
		const struct worker_orders orders = {
			.plan = plan,
			.origins = control->origins,
			.fds = &fds[i * plan->edge->n_listeners],
		};
		r = worker_set_plan(control->workers[i], &orders);
		if (r < 0) /* this one goes on with the old; the next reload mends it */
			LOG_ERROR("worker.plan", kv_uint("worker", i), kv_err(r));
	}
	control_origins_taken(control);
	return 0;
}

static int reload(struct control *control)
{
	struct edge_plan *plan;
	struct buf errors;

	buf_init(&errors, MAX_ERRORS_BYTES);
	int r = edge_plan_read(control->path, control->plan, &errors, &plan);
	if (r >= 0)
		errors_log(&errors, r == EDGE_PLAN_WRONG);
	buf_fini(&errors);
	if (r != EDGE_PLAN_MADE)
		return r < 0 ? err_pass(r) : err_new(-EINVAL);
	restart_check(control->first->edge, plan->edge);
	r = plan_swap(control, plan);
	edge_plan_unref(plan);
	return err_pass(r);
}

void control_reload(struct control *control)
{
	int r = reload(control);

	metric_add(control->metrics, r < 0 ? CONTROL_METRIC_RELOADS_FAILED : CONTROL_METRIC_RELOADS,
		   1);
	if (r < 0)
		LOG_ERROR("config.kept", kv_str("file", control->path), kv_err(r));
	else
		LOG_INFO("config.loaded", kv_str("file", control->path));
}
