/* SPDX-License-Identifier: Apache-2.0
 *
 * notify_in: wakes the control thread when a worker receives a NOTIFY (RFC 1996). Further messages
 * are coalesced until the control thread has handled the wake-up.
 */
#pragma once

#include <stdatomic.h>

#include "core/event/mailbox.h"

struct notify_bell {
	struct mailbox *mailbox; /* the control thread's; mail.fn first clears `is_pending` */
	struct mail mail;
	_Atomic bool rung;
};

/* Any thread. */
static inline void notify_bell_ring(struct notify_bell *bell)
{
	if (!atomic_exchange(&bell->rung, true))
		mailbox_post(bell->mailbox, &bell->mail);
}
