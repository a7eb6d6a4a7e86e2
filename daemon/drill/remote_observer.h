/* SPDX-License-Identifier: Apache-2.0
 *
 * remote_observer: /drill/clients, which runs a drill's synthetic clients on a member for as long
 * as their results are polled (docs/internals/drills.md). Control thread only.
 */
#pragma once

#include "daemon/drill/fault_injection.h"

struct remote_observer_api {
	uint32_t kind;
	const struct fault_hooks *hooks;
	LIST_HEAD(, observer) observers;
};

/* `hooks` is borrowed. */
void remote_observer_api_init(struct remote_observer_api *handler, const struct fault_hooks *hooks);
void remote_observer_api_fini(struct remote_observer_api *handler); /* after admin stops */
