/* SPDX-License-Identifier: Apache-2.0
 *
 * worker: one thread that serves: a loop, listening sockets, buffers, pools, counters, all its own.
 * The control thread speaks to it by mail alone; all functions here are the control thread's.
 */
#pragma once

#include "core/listen/sock.h"
#include "core/process/watchdog.h"
#include "edge/conf/compiled.h"
#include "edge/listen/rtt_sampler.h"
#include "edge/origin/origin_view.h"
#include "edge/outcome/recorder.h"
#include "edge/rescue/target_snapshot.h"

struct worker;

struct worker_setup {
	unsigned slot;
	const char *node, *region;        /* borrowed for the worker's life */
	size_t max_blocks;                /* of its slab */
	_Atomic int64_t *n_open;          /* borrowed: clients' connections, of all workers */
	struct crowd_counts *counts;      /* borrowed: the same by client */
	int client_max_fd, origin_max_fd; /* no higher descriptor is for these */
	struct mailbox *control;          /* borrowed: where the worker answers */
	void (*on_drained)(void *arg);    /* in the control's thread, after worker_drain() */
	struct sock_registry *socks;      /* gets back the sockets of listeners that are gone */
	sampler_fn on_samples;            /* NULL: none are taken */
	void *arg;
	struct outcomes *outcomes; /* borrowed; NULL: requests are not sampled */
};

/* Nothing runs yet. Errors: -ENOMEM, those of the kernel. */
int worker_new(const struct worker_setup *setup, struct worker **ret_worker);
/* Starts the thread. */
int worker_start(struct worker *worker, struct watchdog *watchdog);
/* Stops the thread and ends what is open. What it has posted is still under way. NULL is fine. */
void worker_stop(struct worker *worker);
/* Stops it, if it has not been, and frees: no mail of it may be under way. NULL is fine. */
void worker_free(struct worker *worker);

struct worker_socket {
	int fd;
	bool is_lent; /* sock_is_lent() */
};

struct worker_orders {
	struct edge_plan *plan;
	struct origin_view *origins;
	const struct worker_socket *sockets; /* one for each of the plan's listeners */
};
/* From now on it serves as the plan says, with these origins. All is copied or referenced. Errors:
 * -ENOMEM (nothing changed). */
int worker_set_plan(struct worker *worker, const struct worker_orders *orders);
/* The same plan, its origins have changed. Errors: -ENOMEM. */
int worker_set_origins(struct worker *worker, struct origin_view *origins);
/* The same plan, its certificates have changed. Errors: -ENOMEM. */
int worker_set_certs(struct worker *worker, struct edge_certs *certs);
/* edge/acme/http01_tokens.h. Errors: -ENOMEM. */
int worker_set_tokens(struct worker *worker, struct snapshot *tokens);
/* For this plan and those to come. Errors: -ENOMEM. */
int worker_set_chart(struct worker *worker, struct chart *chart);
/* Keeps the snapshot until the worker is in another turn than now: what it may be looking at. */
void worker_outlast(struct worker *worker, struct snapshot *snapshot);
/* How long its thread has computed. */
int64_t worker_cpu_ns(const struct worker *worker);
/* Accepts what waits and nothing more; on_drained follows when all exchanges have ended.
 * `close_sockets`: nobody else listens on them, so who comes now is refused at once. */
int worker_drain(struct worker *worker, bool close_sockets);
