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
#include "gtm/transport/cpu_affinity.h"

struct worker {
	uint32_t kind;
	struct worker_thread base;
	int cpu;                 /* that the thread is pinned to, or PIN_NONE */
	struct gtm_world *world; /* a reference */
	struct serving serving;
	struct ports ports;
};

#define WORKER_KIND OBJ_KIND('g', 'w', 'r', 'k')

/* Rebuilds the online signer and the query statistics if the configuration has changed. */
static int renew_own(struct worker *worker, const struct gtm_world *world)
{
	const struct gtm_plan *plan = world->plan;
	struct online *online = NULL;
	struct tally *tally = NULL;

	if (worker->world && worker->world->plan == plan)
		return 0;
	const struct online_conf conf = { gtm_signer_of, plan->gtm->dns.signed_denials_per_s };
	int r = gtm_signs_online(plan->gtm) ? online_new(&conf, &online) : 0;
	if (r == 0)
		r = tally_new(world->zones, &plan->steering.conf, &tally);
	if (r < 0) {
		online_free(online);
		return err_pass(r);
	}
	tally_free(worker->serving.tally);
	online_free(worker->serving.online);
	worker->serving.tally = tally;
	worker->serving.online = online;
	return 0;
}

/* Takes over the reference. Errors: -ENOMEM; the previous data stays in use. */
static int take_world(struct worker *worker, struct gtm_world *world)
{
	struct gtm_world *old = worker->world;
	int r = renew_own(worker, world);

	if (r < 0) {
		gtm_world_unref(world);
		return err_pass(r);
	}
	worker->world = world;
	worker->serving.zones = world->zones;
	worker->serving.steer = world->steer;
	worker->serving.overlay = world->overlay;
	worker->serving.snapshot = &world->snapshot;
	worker->serving.keys = &world->plan->transfers.keys;
	worker->serving.transfers = &world->plan->transfers.out;
	worker->serving.primaries = &world->plan->transfers.in;
	worker->serving.self = &world->plan->self;
	worker->serving.audience = gtm_plan_audience(world->plan);
	worker->serving.limit = world->plan->limit;
	worker->serving.tcp = &world->plan->gtm->dns.tcp;
	worker->serving.tls = world->plan->tls;
	gtm_world_unref(old);
	return 0;
}

static void on_world(struct snapshot *snapshot, void *arg)
{
	struct worker *worker = OBJ_CAST(struct worker, arg, WORKER_KIND);

	int r = take_world(worker, CONTAINER_OF(snapshot, struct gtm_world, snapshot));

	if (r < 0)
		LOG_ERROR("worker.world", kv_err(r),
			  kv_str("then", "the worker keeps its previous data"));
}

int worker_set_world(struct worker_thread *base, struct gtm_world *world)
{
	if (base->thread.started)
		return err_pass(worker_thread_send(base, &world->snapshot, on_world));
	snapshot_ref(&world->snapshot); /* no mail: a query could arrive before it */
	return err_pass(take_world(base->arg, world));
}

struct sockets_mail {
	struct mail mail;
	struct ports *ports;
	size_t n;
	struct port_socket sockets[];
};

static void on_sockets_mail(struct mail *mail, bool dropped)
{
	struct sockets_mail *order = CONTAINER_OF(mail, struct sockets_mail, mail);
	int r = dropped ? 0 : ports_set(order->ports, order->sockets, order->n);

	if (r < 0)
		LOG_ERROR("listener.open", kv_err(r));
	free(order);
}

int worker_set_sockets(struct worker_thread *base, const struct port_socket *sockets, size_t n)
{
	struct worker *worker = OBJ_CAST(struct worker, base->arg, WORKER_KIND);

	for (size_t i = 0; i < n; i++)
		pin_socket(sockets[i].fd, worker->cpu);
	if (!base->thread.started)
		return err_pass(ports_set(&worker->ports, sockets, n));
	struct sockets_mail *order = malloc(sizeof(*order) + n * sizeof(*sockets));
	if (!order)
		return err_new(-ENOMEM);
	*order = (struct sockets_mail){ { .fn = on_sockets_mail }, &worker->ports, n };
	memcpy(order->sockets, sockets, n * sizeof(*sockets));
	mailbox_post(&base->thread.mailbox, &order->mail);
	return 0;
}

/* ---- life cycle ------------------------------------------------------------------------------ */

/* Queries that the kernel has queued are still answered. A TCP connection is closed after its last
 * answer, or passed to the successor. */
static void gtm_worker_drain(void *arg, bool has_successor)
{
	struct worker *worker = OBJ_CAST(struct worker, arg, WORKER_KIND);

	ports_drain(&worker->ports, has_successor, &worker->base.drained);
}

static void gtm_worker_end(void *arg)
{
	struct worker *worker = OBJ_CAST(struct worker, arg, WORKER_KIND);

	ports_fini(&worker->ports);
	conn_end_lingering(worker->base.thread.loop);
	gtm_world_unref(TAKE(worker->world));
}

static void gtm_worker_destroy(void *arg)
{
	struct worker *worker = OBJ_CAST(struct worker, arg, WORKER_KIND);

	metric_block_free(worker->serving.metrics);
	tally_free(worker->serving.tally);
	online_free(worker->serving.online);
	OBJ_FREE(worker);
}

int worker_new(struct daemon *daemon, const struct worker_setup *setup)
{
	static const struct worker_ops ops = { gtm_worker_drain, gtm_worker_end,
					       gtm_worker_destroy };
	struct worker *worker = OBJ_NEW(struct worker, WORKER_KIND);

	if (!worker)
		return err_new(-ENOMEM);
	int r = worker_thread_init(&worker->base, daemon, &ops, worker);
	if (r < 0)
		return err_pass(r);
	worker->cpu = setup->is_pinned ? pin_cpu_of(worker->base.slot) : PIN_NONE;
	worker->serving.bell = setup->bell;
	worker->serving.loop = worker->base.thread.loop;
	worker->ports = (struct ports){
		.site = { worker->base.thread.loop, &worker->serving, daemon->conn_counts },
		.socks = daemon->socks,
		.control = &daemon->mailbox,
		.handover_fd = setup->handover_fd,
	};
	r = metric_block_new(gtm_metric_defs, GTM_METRIC_N, NULL, &worker->serving.metrics);
	return err_pass(r < 0 ? r : worker_set_world(&worker->base, setup->world));
}

int worker_start(struct worker_thread *base)
{
	struct worker *worker = OBJ_CAST(struct worker, base->arg, WORKER_KIND);
	int r = ports_inherit(&worker->ports);

	if (r == 0)
		r = worker_thread_start(base);
	if (r == 0)
		pin_thread(base->thread.thread, worker->cpu);
	return err_pass(r);
}
