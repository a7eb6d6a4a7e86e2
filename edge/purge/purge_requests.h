/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_requests: applies the PURGE requests that workers have accepted, like the admin API's
 * purges. Control thread only.
 */
#pragma once

#include "edge/exchange/route/purge_stage.h"
#include "edge/purge/purge_queue.h"

void purge_requests_open(struct purge_inbox *inbox, struct mailbox *mailbox,
			 struct purge_queue *queue);
void purge_requests_close(struct purge_inbox *inbox); /* after the mailbox has closed */
