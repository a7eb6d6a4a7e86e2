/* SPDX-License-Identifier: Apache-2.0
 *
 * worker: one thread that answers: a loop, a UDP and a TCP server for each address, counters of its
 * own. The control thread speaks to it by mail; all functions here are the control thread's.
 */
#pragma once

#include "core/listen/sock.h"
#include "core/process/watchdog.h"
#include "gtm/conf/compiled.h"
#include "gtm/transport/listeners.h"

struct worker;

struct worker_setup {
	unsigned slot;
	int cpu;                     /* that it stays on, or PIN_NONE */
	struct sock_registry *socks; /* gets back the sockets that are done with */
	int handover_fd;             /* the registry's, or HANDOVER_NONE */
	struct notify_bell *bell;    /* rung when a primary says that a zone is another; borrowed */
	struct crowd_counts *counts; /* of connections, for all workers; borrowed */
	struct gtm_world *world;     /* a reference is taken */
	struct mailbox *control;     /* where on_drained is posted */
	void (*on_drained)(void *arg); /* in the control's thread */
	void *arg;
};

/* Nothing runs yet. Errors: -ENOMEM, those of the kernel. */
int worker_new(const struct worker_setup *setup, struct worker **ret_worker);
int worker_start(struct worker *worker, struct watchdog *watchdog);
/* From its next turn on it serves from this world. Errors: -ENOMEM. */
int worker_set_world(struct worker *worker, struct gtm_world *world);
/* Likewise on these sockets, which are copied. Errors: -ENOMEM, those of the kernel. */
int worker_set_sockets(struct worker *worker, const struct port_socket *sockets, size_t n);
/* Answers what the kernel has queued, reads no more, ends TCP connections when they have their
 * answers, or hands them to the successor; on_drained follows. */
void worker_drain(struct worker *worker, bool has_successor);
/* Stops the thread and ends what is open. What it has posted is still under way. NULL is fine. */
void worker_stop(struct worker *worker);
/* Stops it, if it has not been, and frees: no mail of it may be under way. NULL is fine. */
void worker_free(struct worker *worker);
