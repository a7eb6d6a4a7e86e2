/* SPDX-License-Identifier: Apache-2.0
 *
 * worker_thread: the two drain mails are embedded in the worker, so a drain cannot fail.
 */
#include "daemon/lifecycle/worker_thread.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/obj.h"

int worker_thread_init(struct worker_thread *worker, struct daemon *daemon,
		       const struct worker_ops *ops, void *arg)
{
	char name[32];

	MUST(daemon->phase == DAEMON_STARTING && ops->drain && ops->destroy);
	*worker = (struct worker_thread){
		.daemon = daemon, .slot = (unsigned)daemon->n_workers, .ops = ops, .arg = arg
	};
	daemon->workers[daemon->n_workers++] = worker;
	snprintf(name, sizeof(name), "worker-%u", worker->slot);
	return err_pass(loop_thread_init(&worker->thread, name, ops->end, arg));
}

int worker_thread_start(struct worker_thread *worker)
{
	return err_pass(loop_thread_start(&worker->thread));
}

int worker_thread_send(struct worker_thread *worker, struct snapshot *snapshot,
		       void (*fn)(struct snapshot *snapshot, void *arg))
{
	return err_pass(
		snapshot_post(&worker->thread.mailbox, snapshot_ref(snapshot), fn, worker->arg));
}

static void on_drained_mail(struct mail *mail, bool dropped)
{
	struct worker_thread *worker = CONTAINER_OF(mail, struct worker_thread, drained);

	if (!dropped)
		worker->on_drained(worker->daemon);
}

static void on_drain_mail(struct mail *mail, bool dropped)
{
	struct worker_thread *worker = CONTAINER_OF(mail, struct worker_thread, drain);

	if (!dropped)
		worker->ops->drain(worker->arg, worker->has_successor);
}

void worker_thread_drain(struct worker_thread *worker, void (*on_drained)(struct daemon *daemon))
{
	MUST(worker->thread.started && !worker->on_drained);
	worker->on_drained = on_drained;
	worker->has_successor = worker->daemon->has_successor;
	worker->drain.fn = on_drain_mail;
	worker->drained.fn = on_drained_mail;
	mailbox_post(&worker->thread.mailbox, &worker->drain);
}

void worker_thread_free(struct worker_thread *worker)
{
	MUST(worker->daemon->mailbox.closed); /* so `drained` is in no queue */
	loop_thread_fini(&worker->thread);
	worker->ops->destroy(worker->arg);
}
