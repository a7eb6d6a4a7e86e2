/* SPDX-License-Identifier: Apache-2.0
 *
 * worker: opens, updates and drains the worker's listeners as configurations arrive. A listener
 * that survives a reload keeps its connections; one that is removed is drained.
 */
#include "edge/worker/worker.h"

#include <sys/socket.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/exchange.h"
#include "edge/http/edge_metrics.h"
#include "edge/http1/h1_client.h"
#include "edge/listen/listener.h"
#include "edge/rescue/targets.h"
#include "edge/worker/worker_config.h"

#define WORKER_KIND OBJ_KIND('w', 'r', 'k', 'r')
#define PORT_KIND   OBJ_KIND('p', 'o', 'r', 't')

/* CLOSING_MS lets TCP handshakes in progress complete after a socket has stopped taking new ones.
 */
enum { CLOSING_MS = 300, LINGER_LOOK_MS = 20, LINGER_LOOKS = 50 };

/* One of the worker's listeners, with its socket. */
struct port {
	uint32_t kind;
	TAILQ_ENTRY(port) link;
	struct worker *worker;
	size_t index; /* in the configuration's listeners */
	struct addr address;
	char *name; /* owned: a listener outlives its configuration */
	int fd;     /* the registry's */
	bool is_lent;
	/* A reference, which keeps what the listener borrows alive after a reload. */
	struct exchange_world *world;
	struct listener *listener;
	bool leaving; /* removed by a reload */
	struct loop_timer closing;
};
TAILQ_HEAD(port_list, port);

struct worker {
	uint32_t kind;
	struct worker_setup setup;
	struct worker_thread base;
	struct slab *slab;
	struct splice_pool *pipes;
	struct coder_pool *coders;
	struct metric_block *metrics;
	struct exchange_env env;
	struct exchange_maker maker;
	struct chart *chart; /* a reference; NULL: none yet */
	struct crowd crowd;
	struct sampler *sampler; /* NULL: RTTs are not sampled */
	struct outcome_recorder outcomes;
	struct port_list ports;
	bool draining;
	unsigned n_lingered; /* polls for lingering connections at the end of a drain */
	struct loop_timer lingered;
};

/* ---- ports -------------------------------------------------------------------------------------
 */

static void port_free(struct port *port)
{
	TAILQ_REMOVE(&port->worker->ports, port, link);
	loop_timer_stop(&port->closing);
	listener_close(port->listener);
	exchange_world_unref(port->world);
	free(port->name);
	OBJ_FREE(port);
}

static void drained_check(struct worker *worker)
{
	if (!worker->draining || !TAILQ_EMPTY(&worker->ports))
		return;
	/* Wait for lingering closes: an exit would reset clients that are still sending, and they
	 * could lose their last response. */
	if (conn_any_lingers() && worker->n_lingered < LINGER_LOOKS) {
		worker->n_lingered++;
		loop_timer_set(&worker->lingered,
			       mono_add_ms(loop_now(worker->base.thread.loop), LINGER_LOOK_MS));
		return;
	}
	worker->draining = false; /* report it only once */
	mailbox_post(&worker->base.daemon->mailbox, &worker->base.drained);
}

static void on_lingered(void *arg)
{
	drained_check(OBJ_CAST(struct worker, arg, WORKER_KIND));
}

static void on_port_empty(void *arg)
{
	struct port *port = OBJ_CAST(struct port, arg, PORT_KIND);
	struct worker *worker = port->worker;
	struct daemon *daemon = worker->base.daemon;

	if (port->leaving)
		sock_give_back(daemon->socks, &daemon->mailbox, port->fd);
	port_free(port);
	drained_check(worker);
}

static struct progress_span span_make(const struct edge_conf *edge, int64_t timeout_ms)
{
	return (struct progress_span){ timeout_ms, edge->limits.client_rate_bytes *
							   (uint64_t)timeout_ms / MS_PER_S };
}

static struct h2_limits http2_limits(const struct edge_conf *edge)
{
	const struct timeouts_conf *timeouts = &edge->timeouts;
	const struct http2_section *http2 = &edge->http2;

	return (struct h2_limits){
		.max_streams = http2->max_streams,
		.window_bytes = (uint32_t)http2->window_bytes,
		.max_line_bytes = edge->limits.request_line_bytes,
		.head = { .max_bytes = edge->limits.request_head_bytes,
			  .max_fields = (uint16_t)edge->limits.request_fields },
		.head_timeout_ms = timeouts->client_header_ms,
		.body = span_make(edge, timeouts->client_body_ms),
		.idle_timeout_ms = timeouts->keep_alive_ms,
		.write = span_make(edge, timeouts->client_write_ms),
		.pressure_ms = h2_limits_usual.pressure_ms,
		.linger_ms = timeouts->linger_ms,
		.drain_grace_ms = h2_limits_usual.drain_grace_ms,
		.resets = { http2->resets, http2->resets_per_s },
		.controls = { http2->control_frames, http2->control_frames_per_s },
	};
}

/* A rescue connection carries requests of many clients, which the sending edge has already limited.
 * No client may trip a limit that closes it for all. The sending edge closes it when idle. */
static void listener_conf_for_edges(struct tls_context *tls, struct listener_conf *conf)
{
	enum { MAX_STREAMS = 256, ANY = 1000 * 1000 };
	struct h2_limits *http2 = &conf->http2;

	MUST(tls);
	conf->edges = tls;
	conf->measured = NULL;
	conf->max_client_conns = 0;
	http2->max_streams = MAX_STREAMS;
	http2->window_bytes = h2_limits_usual.window_bytes;
	http2->head.max_bytes += HAVEN_MORE_HEAD_BYTES;
	http2->head.max_fields = HTTP_MAX_FIELDS;
	http2->body.min_bytes = http2->write.min_bytes = 0;
	http2->idle_timeout_ms = 2 * (int64_t)HAVEN_IDLE_MS;
	http2->resets = http2->controls = (struct h2_budget_conf){ ANY, ANY };
}

static void listener_conf_fill(const struct edge_plan *plan, size_t i, struct exchange_world *world,
			       struct listener_conf *ret_conf)
{
	const struct timeouts_conf *timeouts = &plan->edge->timeouts;
	const struct limits_conf *limits = &plan->edge->limits;

	*ret_conf = (struct listener_conf){
		.certs = plan->certs->sets[i],
		.http1 = { .max_line_bytes = limits->request_line_bytes,
			   .max_head_bytes = limits->request_head_bytes,
			   .max_fields = (uint16_t)limits->request_fields,
			   .head_timeout_ms = timeouts->client_header_ms,
			   .body = span_make(plan->edge, timeouts->client_body_ms),
			   .idle_timeout_ms = timeouts->keep_alive_ms,
			   .write = span_make(plan->edge, timeouts->client_write_ms),
			   .pressure_ms = h1_server_limits_usual.pressure_ms,
			   .linger_ms = timeouts->linger_ms,
			   .drain_grace_ms = h1_server_limits_usual.drain_grace_ms },
		.http = (enum listener_http)plan->edge->listeners[i].http,
		.http2 = http2_limits(plan->edge),
		.tcp = plan->tcp[i],
		.world = world,
		.guards = plan->doors[i],
		.proxies = plan->edge->listeners[i].proxy_protocol.trusted,
		.n_proxies = plan->edge->listeners[i].proxy_protocol.n_trusted,
		.measured = plan->edge->listeners[i].measure_latency ? &plan->edge->forwarded.client
								     : NULL,
		.handshake_timeout_ms = timeouts->tls_handshake_ms,
		.max_conns = limits->connections,
		.max_client_conns = limits->client_connections,
		.client_v4_bits = (uint8_t)limits->client_v4_bits,
		.client_v6_bits = (uint8_t)limits->client_v6_bits,
	};
	if (plan->edge->listeners[i].rescue)
		listener_conf_for_edges(plan->rescue.server, ret_conf);
}

/* Handshakes in progress have completed. The shutdown refuses new clients, who would otherwise wait
 * for an accept that never comes. */
static void on_port_closing(void *arg)
{
	struct port *port = OBJ_CAST(struct port, arg, PORT_KIND);

	listener_drain(port->listener);
	shutdown(port->fd, SHUT_RD);
}

static int port_open(struct worker *worker, const struct edge_plan *plan, size_t i,
		     struct worker_socket socket)
{
	const struct listener_section *section = &plan->edge->listeners[i];
	struct port *port = OBJ_NEW(struct port, PORT_KIND);
	struct listener_conf conf;

	if (!port)
		return err_new(-ENOMEM);
	*port = (struct port){ .kind = PORT_KIND,
			       .worker = worker,
			       .index = i,
			       .address = section->address,
			       .name = strdup(section->name),
			       .fd = socket.fd,
			       .is_lent = socket.is_lent,
			       .world = exchange_world_ref(worker->env.world) };
	TAILQ_INSERT_TAIL(&worker->ports, port, link);
	loop_timer_init(&port->closing, worker->base.thread.loop, on_port_closing, port);
	const struct listener_setup setup = {
		.name = port->name,
		.fds = &port->fd,
		.n_fds = 1,
		.maker = &worker->maker,
		.env = &worker->env,
		.n_open = worker->setup.n_open,
		.crowd = &worker->crowd,
		.sampler = worker->sampler,
		.counts = worker->base.daemon->conn_counts,
		.max_fd = worker->setup.client_max_fd,
		.on_empty = on_port_empty,
		.on_empty_arg = port,
	};
	listener_conf_fill(plan, i, port->world, &conf);
	int r = port->name ? listener_open(&setup, &conf, &port->listener) : err_new(-ENOMEM);
	if (r < 0)
		port_free(port);
	return err_pass(r);
}

/* An address has at most one port that is not leaving. */
static struct port *port_find(struct worker *worker, const struct addr *address)
{
	struct port *port;

	TAILQ_FOREACH (port, &worker->ports, link) {
		if (!port->leaving && addr_eq(&port->address, address))
			return port;
	}
	return NULL;
}

static bool plan_has(const struct edge_plan *plan, const struct addr *address)
{
	for (size_t i = 0; i < plan->edge->n_listeners; i++) {
		if (addr_eq(&plan->edge->listeners[i].address, address))
			return true;
	}
	return false;
}

static void port_drain(struct port *port, bool close_socket)
{
	struct loop *loop = port->worker->base.thread.loop;

	if (!close_socket || port->is_lent) {
		listener_drain(port->listener);
		return;
	}
	sock_take_no_more(port->fd);
	loop_timer_set(&port->closing, mono_add_ms(loop_now(loop), CLOSING_MS));
}

static void port_renew(struct port *port, const struct edge_plan *plan, size_t i)
{
	struct exchange_world *before = port->world;
	struct listener_conf conf;

	port->index = i;
	port->world = exchange_world_ref(port->worker->env.world);
	listener_conf_fill(plan, i, port->world, &conf);
	listener_update(port->listener, &conf);
	exchange_world_unref(before);
}

static void ports_renew(struct worker *worker, const struct edge_plan *plan,
			const struct worker_socket *sockets)
{
	struct port *port, *next;

	for (size_t i = 0; i < plan->edge->n_listeners; i++) {
		port = port_find(worker, &plan->edge->listeners[i].address);
		if (port) {
			port_renew(port, plan, i);
			continue;
		}
		int r = port_open(worker, plan, i, sockets[i]);
		if (r < 0)
			LOG_ERROR("listener.open",
				  kv_str("listener", plan->edge->listeners[i].name), kv_err(r));
	}
	TAILQ_FOREACH_SAFE (port, &worker->ports, link, next) {
		if (port->leaving || plan_has(plan, &port->address))
			continue;
		port->leaving = true;
		port_drain(port, true);
	}
}

/* ---- mail --------------------------------------------------------------------------------------
 */

struct plan_mail {
	struct mail mail;
	struct worker *worker;
	struct edge_plan *plan;
	struct origin_view *origins;
	struct worker_socket sockets[];
};

static void chart_apply(struct worker *worker)
{
	struct havens *havens = worker->env.world ? worker->env.world->havens : NULL;
	int r = havens && worker->chart ? havens_set_chart(havens, worker->chart) : 0;

	if (r < 0)
		LOG_ERROR("worker.rescue", kv_uint("worker", worker->base.slot), kv_err(r));
}

static void on_chart(struct snapshot *snapshot, void *arg)
{
	struct worker *worker = OBJ_CAST(struct worker, arg, WORKER_KIND);

	chart_unref(worker->chart);
	worker->chart = CONTAINER_OF(snapshot, struct chart, snapshot);
	chart_apply(worker);
}

int worker_set_chart(struct worker_thread *worker, struct chart *chart)
{
	return err_pass(worker_thread_send(worker, &chart->snapshot, on_chart));
}

static int plan_take(struct worker *worker, const struct plan_mail *order)
{
	struct exchange_world *world;
	int r = worker_world_new(&worker->env, order->plan, &world);
	if (r < 0)
		return err_pass(r);
	r = worker_world_set_origins(world, order->origins);
	if (r < 0) {
		exchange_world_unref(world);
		return err_pass(r);
	}
	exchange_world_unref(worker->env.world);
	worker->env.world = world;
	chart_apply(worker);
	splice_pool_set_max(worker->pipes, order->plan->edge->limits.splice_pipes);
	coder_pool_set_max(worker->coders, order->plan->edge->limits.compression_bytes);
	if (!worker->draining)
		ports_renew(worker, order->plan, order->sockets);
	return 0;
}

static void on_plan_mail(struct mail *mail, bool dropped)
{
	struct plan_mail *order = CONTAINER_OF(mail, struct plan_mail, mail);
	int r = dropped ? 0 : plan_take(order->worker, order);

	if (r < 0)
		LOG_ERROR("worker.plan", kv_uint("worker", order->worker->base.slot), kv_err(r));
	edge_plan_unref(order->plan);
	origin_view_unref(order->origins);
	free(order);
}

int worker_set_plan(struct worker_thread *worker, struct edge_plan *plan,
		    struct origin_view *origins, const struct worker_socket *sockets)
{
	size_t n = plan->edge->n_listeners;
	struct plan_mail *order = calloc(1, sizeof(*order) + n * sizeof(struct worker_socket));

	if (!order)
		return err_new(-ENOMEM);
	order->mail.fn = on_plan_mail;
	order->worker = worker->arg;
	order->plan = edge_plan_ref(plan);
	snapshot_ref(&origins->snapshot);
	order->origins = origins;
	memcpy(order->sockets, &sockets[worker->slot * n], n * sizeof(struct worker_socket));
	mailbox_post(&worker->thread.mailbox, &order->mail);
	return 0;
}

static void on_origins(struct snapshot *snapshot, void *arg)
{
	struct worker *worker = OBJ_CAST(struct worker, arg, WORKER_KIND);
	struct origin_view *origins = CONTAINER_OF(snapshot, struct origin_view, snapshot);
	int r = worker->env.world ? worker_world_set_origins(worker->env.world, origins) : 0;

	if (r < 0)
		LOG_ERROR("worker.origins", kv_uint("worker", worker->base.slot), kv_err(r));
	origin_view_unref(origins);
}

static void on_certs(struct snapshot *snapshot, void *arg)
{
	struct worker *worker = OBJ_CAST(struct worker, arg, WORKER_KIND);
	struct edge_certs *certs = CONTAINER_OF(snapshot, struct edge_certs, snapshot);
	struct port *port;

	TAILQ_FOREACH (port, &worker->ports, link) {
		if (!port->leaving && port->index < certs->n_sets && certs->sets[port->index])
			listener_set_certs(port->listener, certs->sets[port->index]);
	}
	edge_certs_unref(certs);
}

int worker_set_certs(struct worker_thread *worker, struct edge_certs *certs)
{
	return err_pass(worker_thread_send(worker, &certs->snapshot, on_certs));
}

static void on_tokens(struct snapshot *tokens, void *arg)
{
	struct worker *worker = OBJ_CAST(struct worker, arg, WORKER_KIND);

	snapshot_unref(worker->env.acme_tokens);
	worker->env.acme_tokens = tokens;
}

int worker_set_tokens(struct worker_thread *worker, struct snapshot *tokens)
{
	return err_pass(worker_thread_send(worker, tokens, on_tokens));
}

int worker_set_origins(struct worker_thread *worker, struct origin_view *origins)
{
	return err_pass(worker_thread_send(worker, &origins->snapshot, on_origins));
}

static void on_outlasted(struct snapshot *snapshot, void *arg)
{
	(void)arg;
	snapshot_unref(snapshot);
}

void worker_outlast(struct worker_thread *worker, struct snapshot *snapshot)
{
	snapshot_ref(snapshot); /* leaked if there is no memory for the mail */
	if (worker_thread_send(worker, snapshot, on_outlasted) == 0)
		snapshot_unref(snapshot);
}

/* ---- life cycle ------------------------------------------------------------------------------ */

static void edge_worker_drain(void *arg, bool has_successor)
{
	struct worker *worker = OBJ_CAST(struct worker, arg, WORKER_KIND);
	struct port *port, *next;

	worker->draining = true;
	TAILQ_FOREACH_SAFE (port, &worker->ports, link, next)
		port_drain(port, !has_successor);
	drained_check(worker);
}

/* Runs on the worker's thread if that was started, because lingering connections are per thread. */
static void edge_worker_end(void *arg)
{
	struct worker *worker = OBJ_CAST(struct worker, arg, WORKER_KIND);
	struct port *port;

	while ((port = TAILQ_FIRST(&worker->ports)))
		port_free(port);
	exchange_world_unref(worker->env.world);
	worker->env.world = NULL;
	chart_unref(TAKE(worker->chart));
	snapshot_unref(TAKE(worker->env.acme_tokens));
	loop_timer_stop(&worker->lingered);
	sampler_free(TAKE(worker->sampler));
	conn_end_lingering(worker->base.thread.loop);
	exchange_env_fini(&worker->env);
	outcome_recorder_fini(&worker->outcomes);
}

static int sampler_make(struct worker *worker)
{
	const struct sampler_setup setup = {
		.loop = worker->base.thread.loop,
		.crowd = &worker->crowd,
		.metrics = worker->metrics,
		.mailbox = &worker->base.daemon->mailbox,
		.fn = worker->setup.on_samples,
		.arg = worker->base.daemon->arg,
	};

	return setup.fn ? err_pass(sampler_new(&setup, &worker->sampler)) : 0;
}

static int worker_make(struct worker *worker, struct daemon *daemon)
{
	int r = slab_new(worker->setup.max_blocks, &worker->slab);

	loop_timer_init(&worker->lingered, worker->base.thread.loop, on_lingered, worker);
	if (r == 0)
		r = splice_pool_new(0, &worker->pipes);
	if (r == 0)
		r = coder_pool_new(0, &worker->coders);
	if (r == 0)
		r = edge_metrics_new(&worker->metrics);
	if (r < 0)
		return err_pass(r);
	worker->env = (struct exchange_env){
		.loop = worker->base.thread.loop,
		.slab = worker->slab,
		.pipes = worker->pipes,
		.coders = worker->coders,
		.metrics = worker->metrics,
		.mailbox = &worker->base.thread.mailbox,
		.begin_requester = h1_client_begin,
		.node = daemon->conf.node->name,
		.region = daemon->conf.node->region,
		.origin_max_fd = worker->setup.origin_max_fd,
	};
	outcome_recorder_init(&worker->outcomes, worker->setup.outcomes, worker->base.thread.loop,
			      &daemon->mailbox);
	worker->env.outcomes = worker->setup.outcomes ? &worker->outcomes : NULL;
	rng_seed_os(&worker->env.rng);
	overload_init(&worker->env.overload);
	r = errands_new(worker->env.mailbox, &worker->env.errands);
	if (r == 0)
		r = errands_new_toil(worker->env.mailbox, &worker->env.toil);
	if (r == 0)
		r = errands_new_toil(worker->env.mailbox, &worker->env.inspect);
	if (r == 0)
		r = file_shelf_new(worker->base.thread.loop, &worker->env.shelf);
	if (r == 0)
		r = sampler_make(worker);
	if (r < 0)
		return err_pass(r);
	worker->env.guard_site = (struct guard_site){
		.loop = worker->env.loop,
		.mailbox = worker->env.mailbox,
		.errands = worker->env.errands,
		.toil = worker->env.toil,
		.inspect = worker->env.inspect,
		.metrics = worker->env.metrics,
		.rng = &worker->env.rng,
	};
	worker->maker = (struct exchange_maker){
		.begin = exchange_begin,
		.arg = &worker->env,
		.slab = worker->slab,
		.loop = worker->base.thread.loop,
		.metrics = worker->metrics,
	};
	return 0;
}

static void edge_worker_destroy(void *arg)
{
	struct worker *worker = OBJ_CAST(struct worker, arg, WORKER_KIND);

	metric_block_free(worker->metrics);
	slab_free(worker->slab);
	splice_pool_free(worker->pipes);
	coder_pool_free(worker->coders);
	crowd_fini(&worker->crowd);
	OBJ_FREE(worker);
}

int worker_new(struct daemon *daemon, const struct worker_setup *setup)
{
	static const struct worker_ops ops = { edge_worker_drain, edge_worker_end,
					       edge_worker_destroy };
	struct worker *worker = OBJ_NEW(struct worker, WORKER_KIND);

	if (!worker)
		return err_new(-ENOMEM);
	worker->setup = *setup;
	TAILQ_INIT(&worker->ports);
	crowd_init(&worker->crowd);
	int r = worker_thread_init(&worker->base, daemon, &ops, worker);
	return err_pass(r < 0 ? r : worker_make(worker, daemon));
}
