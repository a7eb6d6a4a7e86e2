/* SPDX-License-Identifier: Apache-2.0
 *
 * worker: one thread that serves: a loop, listening sockets, buffers, pools, counters, all its own.
 * The control thread speaks to it by mail alone; all functions here are the control thread's.
 */
#pragma once

#include "daemon/lifecycle/worker_thread.h"
#include "edge/conf/compiled.h"
#include "edge/listen/rtt_sampler.h"
#include "edge/origin/origin_view.h"
#include "edge/outcome/recorder.h"
#include "edge/rescue/target_snapshot.h"

struct worker_setup {
	size_t max_blocks;                /* of its slab */
	_Atomic int64_t *n_open;          /* borrowed: clients' connections, of all workers */
	int client_max_fd, origin_max_fd; /* no higher descriptor is for these */
	sampler_fn on_samples;            /* gets the daemon's `arg`; NULL: no sampling */
	struct outcomes *outcomes;        /* borrowed; NULL: requests are not sampled */
};

/* Adds a worker to the daemon, without starting it. Errors: -ENOMEM, those of the kernel. */
int worker_new(struct daemon *daemon, const struct worker_setup *setup);

struct worker_socket {
	int fd;
	bool is_lent; /* sock_is_lent() */
};

/* From now on it serves as the plan says, with these origins. `sockets` has those of all workers.
 * All is copied or referenced. Errors: -ENOMEM (nothing changed). */
int worker_set_plan(struct worker_thread *worker, struct edge_plan *plan,
		    struct origin_view *origins, const struct worker_socket *sockets);
/* The same plan, its origins have changed. Errors: -ENOMEM. */
int worker_set_origins(struct worker_thread *worker, struct origin_view *origins);
/* The same plan, its certificates have changed. Errors: -ENOMEM. */
int worker_set_certs(struct worker_thread *worker, struct edge_certs *certs);
/* edge/acme/http01_tokens.h. Errors: -ENOMEM. */
int worker_set_tokens(struct worker_thread *worker, struct snapshot *tokens);
/* For this plan and those to come. Errors: -ENOMEM. */
int worker_set_chart(struct worker_thread *worker, struct chart *chart);
/* Keeps the snapshot until the worker is in another turn than now: what it may be looking at. */
void worker_outlast(struct worker_thread *worker, struct snapshot *snapshot);
