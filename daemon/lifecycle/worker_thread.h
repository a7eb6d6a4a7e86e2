/* SPDX-License-Identifier: Apache-2.0
 *
 * worker_thread: starts, drains and frees the thread of an edge's or a GTM's worker. The worker
 * embeds this struct. Functions are for the control thread unless noted otherwise.
 */
#pragma once

#include "core/event/snapshot.h"
#include "daemon/lifecycle/startup_shutdown.h"

struct worker_ops {
	/* On the worker's thread: accept nothing new, and post `drained` to the daemon's mailbox
	 * when the last connection has ended. A successor shares the sockets, so they stay open. */
	void (*drain)(void *arg, bool has_successor);
	void (*end)(void *arg);       /* as on_end of loop_thread_init() */
	void (*destroy)(void *arg);   /* after the thread has ended and its loop is freed */
	void (*heartbeat)(void *arg); /* optional; on the worker's thread, once a second */
};

struct worker_thread {
	struct loop_thread thread;
	struct daemon *daemon; /* the worker may use `mailbox`, `socks` and `conn_counts` */
	unsigned slot;         /* the index in daemon->workers */
	const struct worker_ops *ops;
	void *arg; /* the worker */
	struct mail drain, drained;
	struct worker_heartbeat heartbeat;
	bool has_successor; /* travels with `drain` */
	void (*on_drained)(struct daemon *daemon);
};

/* Creates the event loop, in the listen() hook. The daemon owns the worker from now on, even if
 * this fails. Errors: those of loop_thread_init(). */
int worker_thread_init(struct worker_thread *worker, struct daemon *daemon,
		       const struct worker_ops *ops, void *arg);
/* Errors: -EAGAIN. */
int worker_thread_start(struct worker_thread *worker);
/* Sends the worker a new reference to the snapshot; fn gets worker->arg. Errors: -ENOMEM. */
int worker_thread_send(struct worker_thread *worker, struct snapshot *snapshot,
		       void (*fn)(struct snapshot *snapshot, void *arg));
/* At most once. on_drained runs on the control thread. */
void worker_thread_drain(struct worker_thread *worker, void (*on_drained)(struct daemon *daemon));
/* The thread must have stopped, and the daemon's mailbox must be closed. */
void worker_thread_free(struct worker_thread *worker);
