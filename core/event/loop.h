/* SPDX-License-Identifier: Apache-2.0
 *
 * loop: the event loop of a thread, on libevent. Only this module and core/admin use libevent.
 *
 * One iteration, a turn, runs the callbacks of descriptors, then timers, then deferred tasks.
 * Output is flushed in those tasks, once per turn. loop_now() reads the clock once per turn. Timers
 * are lazy: postponing one costs a store, and the early wake-up re-arms it. Call everything from
 * the loop's thread, unless stated otherwise.
 */
#pragma once

#include <event2/event.h>
#include <event2/event_struct.h>

#include <bsd/sys/queue.h>
#include <bsd/sys/tree.h>

#include "core/base/clock.h"

struct loop;
typedef void (*loop_fn)(void *arg);

/* `name` is copied, for the thread name, log lines and metrics. Errors: -ENOMEM. */
int loop_new(const char *name, struct loop **ret_loop);
void loop_free(struct loop *loop); /* NULL is fine; its timers and ios must be closed */
/* Runs until loop_stop(). The calling thread becomes the loop's thread. */
int loop_run(struct loop *loop);
/* Makes loop_run() return after this turn. Other threads post a mail that calls it. */
void loop_stop(struct loop *loop);
/* Runs one turn, waiting at most max_wait_ms. For tests and process exit. */
int loop_turn(struct loop *loop, int64_t max_wait_ms);

mono_t loop_now(const struct loop *loop);     /* outside a turn it reads the clock each time */
int64_t loop_wall_s(const struct loop *loop); /* for dates and certificates; read once a turn */
/* The duration of the previous turn: the longest that an event had to wait for this one. */
int64_t loop_lag_us(const struct loop *loop);
bool loop_is_mine(const struct loop *loop); /* any thread; true before loop_run() */
const char *loop_name(const struct loop *loop);
/* Changes with each I/O event that the loop handles. Any thread. */
uint32_t loop_progress(const struct loop *loop);
struct event_base *loop_base(struct loop *loop); /* only for core/admin */

struct loop_timer {
	RB_ENTRY(loop_timer) link;
	struct loop *loop;
	loop_fn fn;
	void *arg;
	mono_t at;     /* when fn is due; MONO_NEVER: stopped */
	mono_t set_at; /* the tree key, at or before `at`; MONO_NEVER: not in the tree */
};
void loop_timer_init(struct loop_timer *timer, struct loop *loop, loop_fn fn, void *arg);
/* Runs fn once, at `at` or shortly after. Setting the timer again reschedules it. */
void loop_timer_set(struct loop_timer *timer, mono_t at);
void loop_timer_stop(struct loop_timer *timer); /* safe on a stopped or zeroed timer */

/* A watched file descriptor, level-triggered. The caller still owns the fd. */
struct loop_io {
	struct event ev;
	struct loop *loop;
	loop_fn on_readable, on_writable;
	void *arg;
	int fd;
	short wanted; /* EV_READ, EV_WRITE */
};
void loop_io_init(struct loop_io *io, struct loop *loop, int fd, loop_fn on_readable,
		  loop_fn on_writable, void *arg);
/* Sets the events of interest. Costs nothing if they are unchanged. */
int loop_io_want(struct loop_io *io, bool read, bool write);
/* No callback runs after this. Safe to call twice, and from the io's own callbacks. */
void loop_io_stop(struct loop_io *io);

/* Runs at the end of this turn, or of the next one if another task deferred it. */
struct loop_task {
	TAILQ_ENTRY(loop_task) link;
	loop_fn fn;
	void *arg;
	bool queued;
	uint8_t queue; /* which one, while queued */
};
void loop_defer(struct loop *loop, struct loop_task *task); /* a queued task is not queued twice */
/* Runs the task right after the current callback, for work that a peer waits for and that gains
 * nothing from batching. */
void loop_defer_soon(struct loop *loop, struct loop_task *task);
/* Runs the task after a few more callbacks, before this turn's timers and before the loop sleeps.
 * For socket writes: several in a row cost less, because their code stays in the CPU's caches. */
void loop_defer_batched(struct loop *loop, struct loop_task *task);
void loop_undefer(struct loop *loop, struct loop_task *task);
