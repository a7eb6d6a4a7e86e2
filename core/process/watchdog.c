/* SPDX-License-Identifier: Apache-2.0
 *
 * watchdog: each round pings every thread; the next sends WATCHDOG=1 if all pings were read.
 */
#include "core/process/watchdog.h"

#include <stdatomic.h>

#include "core/base/env.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/process/process.h"

enum { ROUNDS_A_TIMEOUT = 4, USEC_PER_MS = 1000, STUCK_ROUNDS = 2 };

struct watched {
	SLIST_ENTRY(watched) link;
	struct mailbox *mailbox;
	struct mail mail;
	_Atomic bool is_unread;
	unsigned n_missed; /* consecutive rounds */
};

static void on_mail(struct mail *mail, bool dropped)
{
	atomic_store(&CONTAINER_OF(mail, struct watched, mail)->is_unread, dropped);
}

/* Returns false if the previous ping is still unread. */
static bool mail_again(struct watched *watched)
{
	if (!atomic_exchange(&watched->is_unread, true)) {
		watched->n_missed = 0;
		mailbox_post(watched->mailbox, &watched->mail);
		return true;
	}
	if (++watched->n_missed == STUCK_ROUNDS)
		LOG_ERROR("process.stuck", kv_str("thread", loop_name(watched->mailbox->loop)),
			  kv_str("then", "the service manager's watchdog ends the process unless "
					 "the thread recovers"));
	return false;
}

static void on_round(void *arg)
{
	struct watchdog *dog = arg;
	struct watched *watched;
	bool all_live = true;

	SLIST_FOREACH(watched, &dog->watched, link)
	all_live &= mail_again(watched);
	if (all_live)
		process_notify("WATCHDOG=1");
	loop_timer_set(&dog->timer, mono_add_ms(loop_now(dog->loop), dog->period_ms));
}

void watchdog_start(struct watchdog *dog, struct loop *loop)
{
	uint64_t timeout_ms = env_number("WATCHDOG_USEC") / USEC_PER_MS;
	uint64_t pid = env_number("WATCHDOG_PID");

	if (!timeout_ms || (pid && pid != (uint64_t)getpid()))
		return;
	dog->loop = loop;
	dog->period_ms = (int64_t)MIN(timeout_ms, (uint64_t)INT32_MAX) / ROUNDS_A_TIMEOUT + 1;
	loop_timer_init(&dog->timer, loop, on_round, dog);
	on_round(dog);
}

int watchdog_watch(struct watchdog *dog, struct mailbox *mailbox)
{
	struct watched *watched = calloc(1, sizeof(*watched));

	if (!watched)
		return err_new(-ENOMEM);
	watched->mailbox = mailbox;
	watched->mail.fn = on_mail;
	SLIST_INSERT_HEAD(&dog->watched, watched, link);
	return 0;
}

void watchdog_stop(struct watchdog *dog)
{
	loop_timer_stop(&dog->timer);
}

void watchdog_fini(struct watchdog *dog)
{
	struct watched *watched, *next;

	watchdog_stop(dog);
	SLIST_FOREACH_SAFE(watched, &dog->watched, link, next)
	free(watched);
}

/* If there is no thread, the watchdog is first fed when the loop runs. */
void watchdog_startup_begin(struct watchdog_startup *startup)
{
	if (!env_number("WATCHDOG_USEC") ||
	    loop_thread_init(&startup->thread, "startup", NULL, NULL) < 0)
		return;
	watchdog_start(&startup->dog, startup->thread.loop);
	(void)loop_thread_start(&startup->thread);
}

void watchdog_startup_end(struct watchdog_startup *startup)
{
	loop_thread_stop(&startup->thread);
	watchdog_stop(&startup->dog);
	loop_thread_fini(&startup->thread);
}
