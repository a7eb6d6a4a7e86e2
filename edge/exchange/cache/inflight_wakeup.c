/* SPDX-License-Identifier: Apache-2.0
 *
 * inflight_wakeup: posts a mail to another thread, or defers a task on the same one.
 */
#include "edge/exchange/cache/inflight_wakeup.h"

#include "core/base/obj.h"

static void wakeup_deliver(struct wakeup *wakeup)
{
	wakeup->pending = false;
	if (wakeup->is_released)
		free(wakeup);
	else
		wakeup->fn(wakeup->arg);
}

static void on_wakeup_mail(struct mail *mail, bool dropped)
{
	struct wakeup *wakeup = CONTAINER_OF(mail, struct wakeup, mail);

	if (!dropped) {
		wakeup_deliver(wakeup);
		return;
	}
	wakeup->pending = false;
	if (wakeup->is_released)
		free(wakeup);
}

static void on_wakeup_task(void *arg)
{
	wakeup_deliver(arg);
}

/* Runs on the fill's thread, without a lock. */
static void on_inflight_change(struct cache_waiter *waiter)
{
	struct wakeup *wakeup = CONTAINER_OF(waiter, struct wakeup, waiter);

	if (pthread_equal(wakeup->thread, pthread_self()))
		loop_defer_soon(wakeup->mailbox->loop, &wakeup->task);
	else
		mailbox_post(wakeup->mailbox, &wakeup->mail);
}

struct wakeup *wakeup_new(struct mailbox *mailbox, void (*fn)(void *arg), void *arg)
{
	struct wakeup *wakeup = calloc(1, sizeof(*wakeup));

	if (!wakeup)
		return NULL;
	wakeup->waiter.wake = on_inflight_change;
	wakeup->mail.fn = on_wakeup_mail;
	wakeup->mailbox = mailbox;
	wakeup->thread = pthread_self();
	wakeup->task = (struct loop_task){ .fn = on_wakeup_task, .arg = wakeup };
	wakeup->fn = fn;
	wakeup->arg = arg;
	return wakeup;
}

void wakeup_release(struct wakeup *wakeup, bool was_removed)
{
	if (!wakeup)
		return;
	if (wakeup->pending && wakeup->task.queued) {
		loop_undefer(wakeup->mailbox->loop, &wakeup->task);
		was_removed = true;
	}
	wakeup->is_released = true;
	if (!wakeup->pending || was_removed)
		free(wakeup);
}
