/* SPDX-License-Identifier: Apache-2.0
 *
 * notify_wakeup: wakes the control thread when a worker receives a NOTIFY (RFC 1996). Further
 * messages are coalesced until the control thread has handled the wake-up.
 */
#pragma once

#include <stdatomic.h>

#include "core/event/mailbox.h"

struct notify_wakeup {
	struct mailbox *mailbox; /* the control thread's; mail.fn first clears `is_pending` */
	struct mail mail;
	_Atomic bool is_pending;
};

/* Any thread. */
static inline void notify_wakeup_post(struct notify_wakeup *wakeup)
{
	if (!atomic_exchange(&wakeup->is_pending, true))
		mailbox_post(wakeup->mailbox, &wakeup->mail);
}
