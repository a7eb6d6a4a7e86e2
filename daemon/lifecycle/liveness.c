/* SPDX-License-Identifier: Apache-2.0
 *
 * liveness: heartbeats are counted, not timed, so a process that is paused as a whole misses none.
 * A busy worker may read its mail late, so any I/O event that it handles counts as an answer.
 */
#include "daemon/lifecycle/liveness.h"

#include <stdatomic.h>
#include <unistd.h>

#include "core/base/crash.h"
#include "core/base/error.h"
#include "core/base/whole_second.h"
#include "core/log/log.h"
#include "daemon/lifecycle/worker_thread.h"

enum { HEARTBEAT_MS = 1000, STUCK_AFTER_MISSED = 5 };

static const char stuck_text[] = "a worker thread is stuck";

/* On the worker's thread. */
static void on_worker_heartbeat(struct mail *mail, bool dropped)
{
	struct worker_thread *worker = CONTAINER_OF(mail, struct worker_thread, heartbeat.mail);

	if (!dropped && worker->ops->heartbeat)
		worker->ops->heartbeat(worker->arg);
	atomic_store(&worker->heartbeat.tid, dropped ? 0 : gettid());
	atomic_store(&worker->heartbeat.is_unread, dropped);
}

static void send_worker_heartbeat(struct worker_thread *worker)
{
	struct worker_heartbeat *heartbeat = &worker->heartbeat;
	uint32_t progress = loop_progress(worker->thread.loop);
	bool is_unread = atomic_exchange(&heartbeat->is_unread, true);

	heartbeat->n_missed =
		is_unread && progress == heartbeat->progress ? heartbeat->n_missed + 1 : 0;
	heartbeat->progress = progress;
	if (heartbeat->n_missed == STUCK_AFTER_MISSED)
		LOG_ERROR("process.stuck", kv_str("thread", loop_name(worker->thread.loop)),
			  kv_str("then", "the service manager's watchdog ends the process unless "
					 "the thread recovers"));
	if (is_unread)
		return;
	heartbeat->mail.fn = on_worker_heartbeat;
	mailbox_post(&worker->thread.mailbox, &heartbeat->mail);
}

void liveness_set_unready(struct daemon *daemon, const char *reason)
{
	daemon->liveness.unready = reason;
	if (daemon->admin)
		admin_set_unhealthy(daemon->admin,
				    daemon->liveness.has_stuck_worker ? stuck_text : reason);
}

static void on_liveness_timer(void *arg)
{
	struct daemon *daemon = arg;
	struct liveness *liveness = &daemon->liveness;
	const struct worker_heartbeat *worst = &daemon->workers[0]->heartbeat;

	for (size_t i = 0; i < daemon->n_workers; i++) {
		send_worker_heartbeat(daemon->workers[i]);
		if (daemon->workers[i]->heartbeat.n_missed > worst->n_missed)
			worst = &daemon->workers[i]->heartbeat;
	}
	/* The watchdog has its own timeout, which may be shorter. */
	daemon->watchdog.is_withheld = worst->n_missed > 0;
	crash_set_stuck_thread(worst->n_missed ? worst->tid : 0);
	liveness->has_stuck_worker = worst->n_missed >= STUCK_AFTER_MISSED;
	liveness_set_unready(daemon, liveness->unready);
	loop_timer_set(&liveness->timer, whole_second_near(mono_add_ms(mono_read(), HEARTBEAT_MS)));
}

static void on_livez_route(struct admin_request *request, void *arg)
{
	const struct liveness *liveness = arg;

	buf_printf(request->out, "%s\n", liveness->has_stuck_worker ? stuck_text : "ok");
	request->status = liveness->has_stuck_worker ? 503 : 200;
}

static void list_liveness_problems(struct problem_list *list, void *arg)
{
	const struct liveness *liveness = arg;

	if (liveness->has_stuck_worker)
		problem_add(
			list, liveness->has_no_clients ? PROBLEM_WARNING : PROBLEM_CRITICAL,
			"worker_stuck",
			"A worker thread is stuck, so its clients time out: check for a hung disk, "
			"or send SIGABRT to log a backtrace and then restart the process");
}

void liveness_start(struct daemon *daemon)
{
	struct liveness *liveness = &daemon->liveness;

	liveness->problems =
		(struct problem_source){ .fn = list_liveness_problems, .arg = liveness };
	problem_source_add(&liveness->problems);
	loop_timer_init(&liveness->timer, daemon->start.loop, on_liveness_timer, daemon);
	on_liveness_timer(daemon);
	admin_route_add(daemon->admin, "/livez", ADMIN_GET, on_livez_route, liveness,
			"liveness: 200, or 503 while a worker thread is stuck");
}

void liveness_stop(struct daemon *daemon)
{
	loop_timer_stop(&daemon->liveness.timer);
	problem_source_remove(&daemon->liveness.problems);
}
