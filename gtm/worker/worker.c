/* SPDX-License-Identifier: Apache-2.0
 *
 * worker: new zones and steering tables arrive by mail and are swapped in between two loop
 * iterations, so a query never sees a mixture.
 */
#include "gtm/worker/worker.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/net/conn.h"
#include "gtm/answer/gtm_metrics.h"
#include "gtm/answer/query_sample.h"
#include "gtm/transport/cpu_affinity.h"

struct gtm_worker {
	uint32_t kind;
	struct worker_thread base;
	int cpu;                        /* that the thread is pinned to, or PIN_NONE */
	struct gtm_worker_config *data; /* a reference */
	struct answer_context serving;
	struct dns_listeners ports;
	struct sampler sampler;
};

#define WORKER_KIND OBJ_KIND('g', 'w', 'r', 'k')

/* The query statistics have counters for each zone and region, by index. */
static bool has_same_counters(const struct gtm_config *a, const struct gtm_config *b)
{
	const struct gtm_dns_conf *a_dns = &a->gtm->dns, *b_dns = &b->gtm->dns;
	const struct steer_conf *a_steer = &a->steering.conf, *b_steer = &b->steering.conf;
	bool is_same = a_dns->n_zones == b_dns->n_zones && a_steer->n_regions == b_steer->n_regions;

	for (size_t i = 0; is_same && i < a_dns->n_zones; i++)
		is_same = strcmp(a_dns->zones[i].name, b_dns->zones[i].name) == 0;
	for (size_t i = 0; is_same && i < a_steer->n_regions; i++)
		is_same = strcmp(a_steer->regions[i].name, b_steer->regions[i].name) == 0;
	return is_same;
}

/* Rebuilds the online signer and the query statistics if the configuration has changed. */
static int rebuild_worker_state(struct gtm_worker *worker, const struct gtm_worker_config *data)
{
	const struct gtm_config *config = data->config;
	struct online_denial *online = NULL;
	struct query_stats *stats = NULL;

	if (worker->data && worker->data->config == config)
		return 0;
	const struct online_conf conf = { gtm_signer_of, config->gtm->dns.signed_denials_per_s };
	int r = gtm_signs_online(config->gtm) ? online_new(&conf, &online) : 0;
	if (r == 0 && worker->data && has_same_counters(worker->data->config, config))
		stats = TAKE(worker->serving.stats);
	else if (r == 0)
		r = query_stats_new(data->zones, &config->steering.conf, &stats);
	if (r < 0) {
		online_free(online);
		return err_pass(r);
	}
	query_stats_free(worker->serving.stats);
	online_free(worker->serving.online);
	worker->serving.stats = stats;
	worker->serving.online = online;
	return 0;
}

/* Takes over the reference. Errors: -ENOMEM; the previous data stays in use. */
static int gtm_worker_apply_data(struct gtm_worker *worker, struct gtm_worker_config *data)
{
	struct gtm_worker_config *old = worker->data;
	int r = rebuild_worker_state(worker, data);

	if (r < 0) {
		gtm_worker_config_unref(data);
		return err_pass(r);
	}
	worker->data = data;
	worker->serving.zones = data->zones;
	worker->serving.steer = data->steer;
	worker->serving.overlay = data->overlay;
	worker->serving.aliases = data->aliases;
	worker->serving.secrets = data->secrets;
	worker->serving.yields_until_ns = data->config->yields_until_ns;
	worker->serving.snapshot = &data->snapshot;
	worker->serving.keys = &data->config->transfers.keys;
	worker->serving.transfers = &data->config->transfers.out;
	worker->serving.primaries = &data->config->transfers.in;
	worker->serving.update_zones = &data->config->updates.zones;
	worker->serving.self = &data->config->self;
	worker->serving.sinks = gtm_config_sinks(data->config);
	if (old && worker->serving.truncates_clients != data->config->gtm->log.truncate_addresses)
		recorder_clear(worker->serving.recorder, loop_now(worker->serving.loop));
	worker->serving.truncates_clients = data->config->gtm->log.truncate_addresses;
	worker->serving.limit = data->config->limit;
	worker->serving.tcp = &data->config->gtm->dns.tcp;
	worker->serving.tls = data->config->tls;
	dns_listeners_hold(&worker->ports, data->holds_queries);
	gtm_worker_config_unref(old);
	return 0;
}

static void on_serving_data_mail(struct snapshot *snapshot, void *arg)
{
	struct gtm_worker *worker = OBJ_CAST(struct gtm_worker, arg, WORKER_KIND);

	int r = gtm_worker_apply_data(worker,
				      CONTAINER_OF(snapshot, struct gtm_worker_config, snapshot));

	if (r < 0)
		LOG_ERROR("worker.world", kv_err(r),
			  kv_str("then", "the worker keeps its previous data"));
}

int gtm_worker_set_data(struct worker_thread *base, struct gtm_worker_config *data)
{
	if (base->thread.started)
		return err_pass(worker_thread_send(base, &data->snapshot, on_serving_data_mail));
	snapshot_ref(&data->snapshot); /* no mail: a query could arrive before it */
	return err_pass(gtm_worker_apply_data(base->arg, data));
}

struct sockets_mail {
	struct mail mail;
	struct dns_listeners *ports;
	size_t n;
	struct dns_socket sockets[];
};

static void on_sockets_mail(struct mail *mail, bool dropped)
{
	struct sockets_mail *msg = CONTAINER_OF(mail, struct sockets_mail, mail);
	int r = dropped ? 0 : dns_listeners_set(msg->ports, msg->sockets, msg->n);

	if (r < 0)
		LOG_ERROR("listener.open", kv_err(r));
	free(msg);
}

int gtm_worker_set_sockets(struct worker_thread *base, const struct dns_socket *sockets, size_t n)
{
	struct gtm_worker *worker = OBJ_CAST(struct gtm_worker, base->arg, WORKER_KIND);

	for (size_t i = 0; i < n; i++)
		affinity_pin_socket(sockets[i].fd, worker->cpu);
	if (!base->thread.started)
		return err_pass(dns_listeners_set(&worker->ports, sockets, n));
	struct sockets_mail *msg = malloc(sizeof(*msg) + n * sizeof(*sockets));
	if (!msg)
		return err_new(-ENOMEM);
	*msg = (struct sockets_mail){ { .fn = on_sockets_mail }, &worker->ports, n };
	memcpy(msg->sockets, sockets, n * sizeof(*sockets));
	mailbox_post(&base->thread.mailbox, &msg->mail);
	return 0;
}

struct xdp_mail {
	struct mail mail;
	struct dns_listeners *ports;
	struct xdp_socket *socket;
};

static void on_xdp_mail(struct mail *mail, bool dropped)
{
	struct xdp_mail *msg = CONTAINER_OF(mail, struct xdp_mail, mail);
	int r = dropped ? 0 : dns_listeners_add_xdp(msg->ports, msg->socket);

	if (r < 0)
		LOG_ERROR("xdp.queue", kv_err(r));
	free(msg);
}

void gtm_worker_add_xdp(struct worker_thread *base, struct xdp_socket *socket)
{
	struct gtm_worker *worker = OBJ_CAST(struct gtm_worker, base->arg, WORKER_KIND);
	struct xdp_mail *msg = malloc(sizeof(*msg));

	if (!msg) {
		LOG_ERROR("xdp.queue", kv_err(-ENOMEM));
		return;
	}
	*msg = (struct xdp_mail){ { .fn = on_xdp_mail }, &worker->ports, socket };
	mailbox_post(&base->thread.mailbox, &msg->mail);
}

const struct sampler *gtm_worker_sampler(const struct worker_thread *base)
{
	return &OBJ_CAST(struct gtm_worker, base->arg, WORKER_KIND)->sampler;
}

/* ---- life cycle ---- */

/* Queries that the kernel has queued are still answered. A TCP connection is closed after its last
 * answer, or passed to the successor. */
static void gtm_worker_drain(void *arg, bool has_successor)
{
	struct gtm_worker *worker = OBJ_CAST(struct gtm_worker, arg, WORKER_KIND);

	dns_listeners_drain(&worker->ports, has_successor, &worker->base.drained);
}

static void gtm_worker_end(void *arg)
{
	struct gtm_worker *worker = OBJ_CAST(struct gtm_worker, arg, WORKER_KIND);

	dns_listeners_fini(&worker->ports);
	sampler_fini(&worker->sampler);
	deferred_queue_close(TAKE(worker->serving.deferred));
	conn_end_lingering(worker->base.thread.loop);
	gtm_worker_config_unref(TAKE(worker->data));
}

static void gtm_worker_destroy(void *arg)
{
	struct gtm_worker *worker = OBJ_CAST(struct gtm_worker, arg, WORKER_KIND);

	metric_block_free(worker->serving.metrics);
	recorder_free(worker->serving.recorder);
	query_stats_free(worker->serving.stats);
	online_free(worker->serving.online);
	OBJ_FREE(worker);
}

int gtm_worker_new(struct daemon *daemon, const struct gtm_worker_setup *setup)
{
	static const struct worker_ops ops = { .drain = gtm_worker_drain,
					       .end = gtm_worker_end,
					       .destroy = gtm_worker_destroy };
	struct gtm_worker *worker = OBJ_NEW(struct gtm_worker, WORKER_KIND);

	if (!worker)
		return err_new(-ENOMEM);
	int r = worker_thread_init(&worker->base, daemon, &ops, worker);
	if (r < 0)
		return err_pass(r);
	worker->cpu = setup->is_pinned ? affinity_cpu_of(worker->base.slot) : PIN_NONE;
	worker->serving.sampler = &worker->sampler;
	worker->serving.askers = setup->askers;
	worker->serving.stale = setup->stale;
	worker->serving.wakeup = setup->notify_wakeup;
	worker->serving.loop = worker->base.thread.loop;
	worker->ports = (struct dns_listeners){
		.site = { worker->base.thread.loop, &worker->serving, daemon->conn_counts },
		.socks = daemon->socks,
		.control = &daemon->mailbox,
		.handover_fd = setup->handover_fd,
	};
	r = metric_block_new(gtm_metric_defs, GTM_METRIC_N, NULL, &worker->serving.metrics);
	if (r == 0)
		r = recorder_new(setup->n_workers, &worker->serving.recorder);
	if (r == 0 && conf_is_managed(setup->data->config->conf))
		r = sampler_init(&worker->sampler, worker->base.thread.loop,
				 sizeof(struct query_sample), worker->base.slot);
	if (r == 0)
		r = deferred_queue_new(&setup->deferred, &worker->base.thread.mailbox,
				       &worker->serving, &worker->serving.deferred);
	return err_pass(r < 0 ? r : gtm_worker_set_data(&worker->base, setup->data));
}

int gtm_worker_start(struct worker_thread *base)
{
	struct gtm_worker *worker = OBJ_CAST(struct gtm_worker, base->arg, WORKER_KIND);
	int r = dns_listeners_inherit(&worker->ports);

	if (r == 0)
		r = worker_thread_start(base);
	if (r == 0)
		affinity_pin_thread(base->thread.thread, worker->cpu);
	return err_pass(r);
}
