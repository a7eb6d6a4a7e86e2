/* SPDX-License-Identifier: Apache-2.0
 *
 * worker: see the header. A new world comes by mail and is swapped between two turns: a query never
 * sees half of one.
 */
#include "gtm/worker/worker.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/event/loop_thread.h"
#include "core/log/log.h"
#include "core/net/conn.h"
#include "gtm/answer/gtm_metrics.h"
#include "gtm/transport/cpu_affinity.h"

struct worker {
	uint32_t kind;
	struct worker_setup setup;
	struct loop_thread thread;
	struct gtm_world *world; /* a reference */
	struct serving serving;
	struct ports ports;
	struct mail drain_mail, drained_mail;
	bool has_successor; /* travels with drain_mail */
};

#define WORKER_KIND OBJ_KIND('g', 'w', 'r', 'k')

/* What is of one configuration: that of the last would not fit. */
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

/* Moved. Errors: -ENOMEM, and the last one stays. */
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

int worker_set_world(struct worker *worker, struct gtm_world *world)
{
	snapshot_ref(&world->snapshot);
	if (!worker->thread.started) /* a query might come before the mail */
		return err_pass(take_world(worker, world));
	return err_pass(snapshot_post(&worker->thread.mailbox, &world->snapshot, on_world, worker));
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

int worker_set_sockets(struct worker *worker, const struct port_socket *sockets, size_t n)
{
	for (size_t i = 0; i < n; i++)
		pin_socket(sockets[i].fd, worker->setup.cpu);
	if (!worker->thread.started)
		return err_pass(ports_set(&worker->ports, sockets, n));
	struct sockets_mail *order = malloc(sizeof(*order) + n * sizeof(*sockets));
	if (!order)
		return err_new(-ENOMEM);
	*order = (struct sockets_mail){ { .fn = on_sockets_mail }, &worker->ports, n };
	memcpy(order->sockets, sockets, n * sizeof(*sockets));
	mailbox_post(&worker->thread.mailbox, &order->mail);
	return 0;
}

/* ---- the end ------------------------------------------------------------------------------- */

static void on_drained_mail(struct mail *mail, bool dropped)
{
	struct worker *worker = CONTAINER_OF(mail, struct worker, drained_mail);

	if (!dropped)
		worker->setup.on_drained(worker->setup.arg);
}

static void on_drain_mail(struct mail *mail, bool dropped)
{
	struct worker *worker = CONTAINER_OF(mail, struct worker, drain_mail);

	if (!dropped)
		ports_drain(&worker->ports, worker->has_successor, &worker->drained_mail);
}

void worker_drain(struct worker *worker, bool has_successor)
{
	worker->has_successor = has_successor;
	mailbox_post(&worker->thread.mailbox, &worker->drain_mail);
}

/* On the worker's own thread, if it ever had one. */
static void on_end(void *arg)
{
	struct worker *worker = OBJ_CAST(struct worker, arg, WORKER_KIND);

	ports_fini(&worker->ports);
	conn_end_lingering(worker->thread.loop);
	gtm_world_unref(worker->world);
	worker->world = NULL;
}

/* ---- the beginning ------------------------------------------------------------------------- */

static int make(struct worker *worker)
{
	char name[32];

	snprintf(name, sizeof(name), "worker-%u", worker->setup.slot);
	int r = loop_thread_init(&worker->thread, name, on_end, worker);
	if (r < 0)
		return err_pass(r);
	worker->serving.bell = worker->setup.bell;
	worker->serving.loop = worker->thread.loop;
	worker->ports = (struct ports){
		.site = { worker->thread.loop, &worker->serving, worker->setup.counts },
		.socks = worker->setup.socks,
		.control = worker->setup.control,
		.handover_fd = worker->setup.handover_fd,
	};
	r = metric_block_new(gtm_metric_defs, GTM_METRIC_N, NULL, &worker->serving.metrics);
	if (r < 0)
		return err_pass(r);
	snapshot_ref(&worker->setup.world->snapshot);
	return err_pass(take_world(worker, worker->setup.world));
}

static void drop(struct worker *worker)
{
	loop_thread_stop(&worker->thread);
	metric_block_free(worker->serving.metrics);
	tally_free(worker->serving.tally);
	online_free(worker->serving.online);
	loop_thread_fini(&worker->thread);
	OBJ_FREE(worker);
}

int worker_new(const struct worker_setup *setup, struct worker **ret_worker)
{
	struct worker *worker = OBJ_NEW(struct worker, WORKER_KIND);

	if (!worker)
		return err_new(-ENOMEM);
	worker->setup = *setup;
	worker->drain_mail.fn = on_drain_mail;
	worker->drained_mail.fn = on_drained_mail;
	int r = make(worker);
	if (r < 0) {
		drop(worker);
		return err_pass(r);
	}
	*ret_worker = worker;
	return 0;
}

int worker_start(struct worker *worker, struct watchdog *watchdog)
{
	int r = watchdog_watch(watchdog, &worker->thread.mailbox);

	if (r == 0)
		r = ports_inherit(&worker->ports);
	if (r == 0)
		r = loop_thread_start(&worker->thread);
	if (r == 0)
		pin_thread(worker->thread.thread, worker->setup.cpu);
	return err_pass(r);
}

void worker_stop(struct worker *worker)
{
	if (worker)
		loop_thread_stop(&worker->thread);
}

void worker_free(struct worker *worker)
{
	if (worker)
		drop(worker);
}
