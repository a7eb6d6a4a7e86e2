/* SPDX-License-Identifier: Apache-2.0
 *
 * liveness: sends each worker a heartbeat every second, and reports a stuck worker to /livez,
 * /healthz, the systemd watchdog and the list of problems. Control thread only.
 */
#pragma once

#include "core/event/mailbox.h"
#include "daemon/problems/problem.h"

struct daemon;

/* Embedded in a worker. */
struct worker_heartbeat {
	struct mail mail;
	_Atomic bool is_unread;
	_Atomic pid_t tid; /* 0 until the worker has read a heartbeat */
	uint32_t progress; /* of its loop, at the previous heartbeat */
	unsigned n_missed; /* in a row */
};

/* Embedded in the daemon. */
struct liveness {
	struct loop_timer timer;
	struct problem_source problems;
	bool has_stuck_worker;
	bool has_no_clients; /* set by an edge that has left DNS */
	const char *unready;
};

/* Call when the workers run. */
void liveness_start(struct daemon *daemon);
void liveness_stop(struct daemon *daemon); /* also if it never started */
/* Sets the program's own reason for /healthz to fail: a literal, or NULL. */
void liveness_set_unready(struct daemon *daemon, const char *reason);
