/* SPDX-License-Identifier: Apache-2.0
 *
 * loop_thread: a mail stops the loop, so that loop_stop() runs on the loop's thread.
 */
#include "core/event/loop_thread.h"

#include "core/base/block_cache.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/thread.h"
#include "core/log/log.h"

static void on_loop_stop_mail(struct mail *mail, bool dropped)
{
	(void)dropped;
	loop_stop(CONTAINER_OF(mail, struct loop_thread, stop_mail)->loop);
}

int loop_thread_init(struct loop_thread *thread, const char *name, void (*on_end)(void *arg),
		     void *arg)
{
	*thread = (struct loop_thread){ .on_end = on_end,
					.arg = arg,
					.stop_mail = { .fn = on_loop_stop_mail } };
	int r = loop_new(name, &thread->loop);
	if (r == 0)
		r = mailbox_open(&thread->mailbox, thread->loop);
	if (r < 0)
		loop_free(TAKE(thread->loop));
	return err_pass(r);
}

static void loop_thread_cleanup(struct loop_thread *thread)
{
	if (thread->on_end)
		thread->on_end(thread->arg);
	mailbox_close(&thread->mailbox);
}

static void *loop_thread_main(void *arg)
{
	struct loop_thread *thread = arg;

	block_cache_enable();
	int r = loop_run(thread->loop);
	if (r < 0)
		LOG_ERROR("thread.loop", kv_str("thread", loop_name(thread->loop)), kv_err(r));
	loop_thread_cleanup(thread);
	return NULL;
}

int loop_thread_start(struct loop_thread *thread)
{
	MUST(thread->loop && !thread->started && !thread->ended);
	int r = thread_create(loop_name(thread->loop), loop_thread_main, thread, &thread->thread);
	thread->started = r == 0;
	return err_pass(r);
}

int64_t loop_thread_cpu_ns(const struct loop_thread *thread)
{
	struct timespec used;
	clockid_t clock;

	if (!thread->started || thread->ended ||
	    pthread_getcpuclockid(thread->thread, &clock) != 0 || clock_gettime(clock, &used) < 0)
		return 0;
	return used.tv_sec * MS_PER_S * NS_PER_MS + used.tv_nsec;
}

void loop_thread_stop(struct loop_thread *thread)
{
	if (!thread->loop || thread->ended)
		return;
	if (thread->started) {
		mailbox_post(&thread->mailbox, &thread->stop_mail);
		loop_thread_join(thread);
	} else {
		thread->ended = true;
		loop_thread_cleanup(thread);
	}
}

void loop_thread_join(struct loop_thread *thread)
{
	MUST(thread->started && !thread->ended);
	pthread_join(thread->thread, NULL);
	thread->ended = true;
}

void loop_thread_fini(struct loop_thread *thread)
{
	MUST(!thread->loop || thread->ended);
	loop_free(TAKE(thread->loop));
}
