/* SPDX-License-Identifier: Apache-2.0
 *
 * loop: libevent waits for descriptors. Timers are nodes of a red-black tree, embedded in their
 * owners, so that setting one cannot fail. One libevent timer wakes the loop for the earliest.
 * libevent's clock is up to 4 ms late, so the loop's clock decides which timers are due.
 *
 * EVENT_BASE_FLAG_EPOLL_USE_CHANGELIST is not set on purpose. It delays EPOLL_CTL_DEL past
 * close(2), so a listener that another process has inherited would keep waking this loop.
 */
#include "core/event/loop.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/eventfd.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"

enum {
	NAME_BYTES = 32,
	/* A batch runs after the callback during which it reaches this age. */
	MAX_BATCH_US = 200,
};

enum task_queue { QUEUE_SOON, QUEUE_BATCH, QUEUE_TURN_END, N_QUEUES };

#define LOOP_KIND OBJ_KIND('l', 'o', 'o', 'p')

/* The times of this turn, read on first use. */
struct turn_clock {
	mono_t now;
	int64_t wall_s;
	bool in_turn, has_now, has_wall;
};

RB_HEAD(timer_tree, loop_timer);
TAILQ_HEAD(task_list, loop_task);

struct loop {
	uint32_t kind;
	char name[NAME_BYTES];
	struct event_base *base;  /* owned */
	struct event wake;        /* the only libevent timer */
	mono_t wake_at;           /* MONO_NEVER: not set */
	struct turn_clock *clock; /* &turn, so that a const loop can cache the time */
	struct turn_clock turn;
	struct timer_tree timers;
	struct task_list queues[N_QUEUES];
	mono_t batch_since;        /* MONO_NEVER: no callback has left a batch waiting */
	struct loop_task turn_end; /* later tasks wait for the next turn */
	struct loop_io *current;   /* the io whose callbacks are running */
	size_t n_ios;              /* being watched */
	int64_t lag_us;            /* of the previous turn */
	bool timers_run;
	bool stopping;
	_Atomic pthread_t owner; /* 0: not running */
	_Atomic uint32_t n_io_events;
};

/* ---- timers ---- */

static int timer_compare(const struct loop_timer *a, const struct loop_timer *b)
{
	if (a->set_at.ns != b->set_at.ns)
		return a->set_at.ns < b->set_at.ns ? -1 : 1;
	return a == b ? 0 : (uintptr_t)a < (uintptr_t)b ? -1 : 1;
}

RB_GENERATE_INTERNAL(timer_tree, loop_timer, link, timer_compare, __attribute__((unused)) static)

void loop_timer_init(struct loop_timer *timer, struct loop *loop, loop_fn fn, void *arg)
{
	*timer = (struct loop_timer){
		.loop = loop, .fn = fn, .arg = arg, .at = MONO_NEVER, .set_at = MONO_NEVER
	};
}

static void timer_remove(struct loop_timer *timer)
{
	if (timer->set_at.ns != MONO_NEVER.ns)
		RB_REMOVE(timer_tree, &timer->loop->timers, timer);
	timer->set_at = MONO_NEVER;
}

static void timer_insert(struct loop_timer *timer, mono_t set_at)
{
	struct loop *loop = timer->loop;

	timer_remove(timer);
	/* A timer that sets itself to now must not keep this turn from ending. */
	if (loop->timers_run)
		set_at = mono_max(set_at, (mono_t){ loop_now(loop).ns + 1 });
	timer->set_at = set_at;
	RB_INSERT(timer_tree, &loop->timers, timer);
}

void loop_timer_set(struct loop_timer *timer, mono_t at)
{
	MUST(timer->loop);
	timer->at = at;
	if (at.ns == MONO_NEVER.ns)
		timer_remove(timer);
	else if (mono_before(at, timer->set_at))
		timer_insert(timer, at);
}

void loop_timer_stop(struct loop_timer *timer)
{
	if (!timer->loop)
		return;
	timer->at = MONO_NEVER;
	timer_remove(timer);
}

static void timers_run(struct loop *loop)
{
	struct loop_timer *timer;

	loop->timers_run = true;
	while ((timer = RB_MIN(timer_tree, &loop->timers)) &&
	       !mono_before(loop_now(loop), timer->set_at)) {
		timer_remove(timer);
		if (mono_before(loop_now(loop), timer->at)) {
			timer_insert(timer, timer->at);
			continue;
		}
		timer->at = MONO_NEVER;
		timer->fn(timer->arg); /* may free the timer */
	}
	loop->timers_run = false;
}

static void on_loop_wake(evutil_socket_t fd, short what, void *arg)
{
	struct loop *loop = OBJ_CAST(struct loop, arg, LOOP_KIND);

	(void)fd;
	(void)what;
	loop->wake_at = MONO_NEVER; /* timers_run() fires the timers */
}

/* Arms the wake-up for the first deadline. False if the loop must not sleep. */
static bool wake_set(struct loop *loop, mono_t limit)
{
	struct loop_timer *first = RB_MIN(timer_tree, &loop->timers);
	mono_t at = first ? mono_min(first->set_at, limit) : limit;

	if (!mono_before(at, loop->wake_at))
		return true; /* an early wake-up is harmless */
	int64_t delay_us = (at.ns - mono_read().ns + NS_PER_US - 1) / NS_PER_US;
	if (delay_us <= 0)
		return false;
	struct timeval delay = { delay_us / 1000000, delay_us % 1000000 };
	if (event_add(&loop->wake, &delay) < 0)
		return false; /* out of memory: busy-polling still serves */
	loop->wake_at = at;
	return true;
}

/* ---- tasks ---- */

static void loop_task_enqueue(struct loop *loop, struct loop_task *task, enum task_queue queue)
{
	if (task->queued)
		return;
	task->queued = true;
	task->queue = (uint8_t)queue;
	TAILQ_INSERT_TAIL(&loop->queues[queue], task, link);
}

void loop_defer(struct loop *loop, struct loop_task *task)
{
	loop_task_enqueue(loop, task, QUEUE_TURN_END);
}

void loop_defer_soon(struct loop *loop, struct loop_task *task)
{
	loop_task_enqueue(loop, task, QUEUE_SOON);
}

void loop_defer_batched(struct loop *loop, struct loop_task *task)
{
	loop_task_enqueue(loop, task, QUEUE_BATCH);
}

void loop_undefer(struct loop *loop, struct loop_task *task)
{
	if (!task->queued)
		return;
	task->queued = false;
	TAILQ_REMOVE(&loop->queues[task->queue], task, link);
}

/* The most urgent task in the queues up to `last`, or NULL. */
static struct loop_task *loop_next_task(const struct loop *loop, enum task_queue last)
{
	for (unsigned queue = 0; queue <= last; queue++) {
		if (!TAILQ_EMPTY(&loop->queues[queue]))
			return TAILQ_FIRST(&loop->queues[queue]);
	}
	return NULL;
}

static void tasks_run(struct loop *loop, enum task_queue last)
{
	struct loop_task *task;

	while ((task = loop_next_task(loop, last)) && task != &loop->turn_end) {
		loop_undefer(loop, task);
		task->fn(task->arg); /* may free the task */
	}
	if (last >= QUEUE_BATCH)
		loop->batch_since = MONO_NEVER;
}

static void tasks_run_after_callback(struct loop *loop)
{
	tasks_run(loop, QUEUE_SOON);
	if (TAILQ_EMPTY(&loop->queues[QUEUE_BATCH]))
		return;
	mono_t now = mono_read();
	loop->batch_since = mono_min(loop->batch_since, now);
	if (mono_diff_us(now, loop->batch_since) >= MAX_BATCH_US)
		tasks_run(loop, QUEUE_BATCH);
}

static void tasks_run_at_turn_end(struct loop *loop)
{
	tasks_run(loop, QUEUE_BATCH);
	loop_defer(loop, &loop->turn_end);
	tasks_run(loop, QUEUE_TURN_END);
	loop_undefer(loop, &loop->turn_end);
}

/* ---- descriptors ---- */

void loop_io_init(struct loop_io *io, struct loop *loop, int fd, loop_fn on_readable,
		  loop_fn on_writable, void *arg)
{
	MUST(fd >= 0);
	*io = (struct loop_io){ .loop = loop,
				.on_readable = on_readable,
				.on_writable = on_writable,
				.arg = arg,
				.fd = fd };
}

uint32_t loop_progress(const struct loop *loop)
{
	return atomic_load_explicit(&loop->n_io_events, memory_order_relaxed);
}

static void on_io_event(evutil_socket_t fd, short what, void *arg)
{
	struct loop_io *io = arg;
	struct loop *loop = io->loop;

	MUST(io->fd == fd);
	atomic_store_explicit(&loop->n_io_events, loop_progress(loop) + 1, memory_order_relaxed);
	loop->current = io;
	if (what & io->wanted & EV_READ)
		io->on_readable(io->arg);
	/* If that callback stopped or freed the io, it is no longer current. */
	if (loop->current == io && (what & io->wanted & EV_WRITE))
		io->on_writable(io->arg);
	loop->current = NULL;
	tasks_run_after_callback(loop);
}

static void loop_io_unregister(struct loop_io *io)
{
	if (!io->wanted)
		return;
	event_del(&io->ev);
	io->wanted = 0;
	io->loop->n_ios--;
}

/* Not inlined, so that the callers of loop_io_want() can inline its comparison. */
__attribute__((noinline)) static int loop_io_register(struct loop_io *io, short wanted)
{
	MUST(io->loop && (!(wanted & EV_READ) || io->on_readable) &&
	     (!(wanted & EV_WRITE) || io->on_writable));
	loop_io_unregister(io);
	if (!wanted)
		return 0;
	errno = 0;
	if (event_assign(&io->ev, io->loop->base, io->fd, (short)(wanted | EV_PERSIST), on_io_event,
			 io) < 0 ||
	    event_add(&io->ev, NULL) < 0)
		return err_new(errno ? -errno : -ENOMEM);
	io->wanted = wanted;
	io->loop->n_ios++;
	return 0;
}

int loop_io_want(struct loop_io *io, bool read, bool write)
{
	short wanted = (short)((read ? EV_READ : 0) | (write ? EV_WRITE : 0));

	return wanted == io->wanted ? 0 : err_pass(loop_io_register(io, wanted));
}

void loop_io_stop(struct loop_io *io)
{
	if (!io->loop)
		return;
	loop_io_unregister(io);
	if (io->loop->current == io)
		io->loop->current = NULL;
}

/* ---- the loop ---- */

static void on_libevent_log(int severity, const char *text)
{
	if (severity >= EVENT_LOG_WARN)
		LOG_WARN("loop.libevent", kv_str("text", text));
}

static void on_libevent_fatal(int code)
{
	(void)code;
	UNREACHABLE();
}

static void libevent_prepare(void)
{
	event_set_log_callback(on_libevent_log);
	event_set_fatal_callback(on_libevent_fatal);
}

static struct event_base *base_new(void)
{
	struct event_config *config = event_config_new();

	if (!config)
		return NULL;
	/* One thread uses the base, and delays count from a fresh clock reading. */
	event_config_set_flag(config, EVENT_BASE_FLAG_NOLOCK);
	event_config_set_flag(config, EVENT_BASE_FLAG_IGNORE_ENV);
	event_config_set_flag(config, EVENT_BASE_FLAG_NO_CACHE_TIME);
	struct event_base *base = event_base_new_with_config(config);
	event_config_free(config);
	return base;
}

/* libevent aborts if it cannot get its descriptors: one for epoll and two for a pipe. */
static int descriptors_check(void)
{
	CLEANUP(fd_drop) int first = eventfd(0, EFD_CLOEXEC);
	CLEANUP(fd_drop) int second = eventfd(0, EFD_CLOEXEC);
	CLEANUP(fd_drop) int third = eventfd(0, EFD_CLOEXEC);

	return first < 0 || second < 0 || third < 0 ? err_new(-errno) : 0;
}

int loop_new(const char *name, struct loop **ret_loop)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	int r = descriptors_check();

	if (r < 0)
		return err_pass(r);
	pthread_once(&once, libevent_prepare);
	struct loop *loop = OBJ_NEW(struct loop, LOOP_KIND);
	if (!loop)
		return err_new(-ENOMEM);
	loop->base = base_new();
	if (!loop->base) {
		OBJ_FREE(loop);
		return err_new(-ENOMEM);
	}
	snprintf(loop->name, sizeof(loop->name), "%s", name);
	MUST(evtimer_assign(&loop->wake, loop->base, on_loop_wake, loop) == 0);
	loop->wake_at = MONO_NEVER;
	loop->clock = &loop->turn;
	RB_INIT(&loop->timers);
	for (size_t i = 0; i < N_QUEUES; i++)
		TAILQ_INIT(&loop->queues[i]);
	loop->batch_since = MONO_NEVER;
	*ret_loop = loop;
	return 0;
}

void loop_free(struct loop *loop)
{
	if (!loop)
		return;
	MUST(RB_EMPTY(&loop->timers));
	MUST(loop->n_ios == 0);
	event_del(&loop->wake);
	event_base_free(loop->base);
	OBJ_FREE(loop);
}

static int loop_run_once(struct loop *loop, mono_t limit)
{
	int flags = EVLOOP_ONCE | EVLOOP_NO_EXIT_ON_EMPTY;

	MUST(!loop->turn.in_turn);
	loop->turn = (struct turn_clock){ .in_turn = true };
	if (loop_next_task(loop, QUEUE_TURN_END) || !wake_set(loop, limit))
		flags |= EVLOOP_NONBLOCK;
	int r = event_base_loop(loop->base, flags);
	tasks_run(loop, QUEUE_BATCH);
	timers_run(loop);
	tasks_run_at_turn_end(loop);
	/* A turn that never read the time has done almost no work. */
	loop->lag_us = loop->turn.has_now ? mono_diff_us(mono_read(), loop->turn.now) : 0;
	loop->turn.in_turn = false;
	return r < 0 ? err_new(-EIO) : 0;
}

int loop_run(struct loop *loop)
{
	int r = 0;

	atomic_store(&loop->owner, pthread_self());
	while (r == 0 && !loop->stopping)
		r = loop_run_once(loop, MONO_NEVER);
	loop->stopping = false;
	atomic_store(&loop->owner, 0);
	return r < 0 ? err_pass(r) : 0;
}

void loop_stop(struct loop *loop)
{
	loop->stopping = true;
}

int loop_turn(struct loop *loop, int64_t max_wait_ms)
{
	int r = loop_run_once(loop, mono_add_ms(mono_read(), max_wait_ms));

	return r < 0 ? err_pass(r) : 0;
}

/* Out of line, so that loop_now() needs no stack frame. */
__attribute__((noinline)) static mono_t read_turn_clock(struct turn_clock *clock)
{
	if (!clock->in_turn)
		return mono_read();
	clock->now = mono_read();
	clock->has_now = true;
	return clock->now;
}

mono_t loop_now(const struct loop *loop)
{
	struct turn_clock *clock = loop->clock;

	return clock->in_turn && clock->has_now ? clock->now : read_turn_clock(clock);
}

int64_t loop_wall_s(const struct loop *loop)
{
	struct turn_clock *clock = loop->clock;

	if (!clock->in_turn)
		return time(NULL);
	if (!clock->has_wall) {
		clock->wall_s = time(NULL);
		clock->has_wall = true;
	}
	return clock->wall_s;
}

int64_t loop_lag_us(const struct loop *loop)
{
	return loop->lag_us;
}

bool loop_is_mine(const struct loop *loop)
{
	pthread_t owner = atomic_load(&loop->owner);

	return !owner || pthread_equal(owner, pthread_self());
}

const char *loop_name(const struct loop *loop)
{
	return loop->name;
}

struct event_base *loop_base(struct loop *loop)
{
	return loop->base;
}
