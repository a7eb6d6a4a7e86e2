/* SPDX-License-Identifier: Apache-2.0
 *
 * notify_in: a primary has said that a zone is another (RFC 1996), which a worker hears and the
 * control thread has to know. However many say so, it is rung once until somebody has looked.
 */
#pragma once

#include <stdatomic.h>

#include "core/event/mailbox.h"

struct notify_bell {
	struct mailbox *mailbox; /* of who looks; its mail.fn sets `rung` to false first */
	struct mail mail;
	_Atomic bool rung;
};

/* Any thread. */
static inline void notify_bell_ring(struct notify_bell *bell)
{
	if (!atomic_exchange(&bell->rung, true))
		mailbox_post(bell->mailbox, &bell->mail);
}
