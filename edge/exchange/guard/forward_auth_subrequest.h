/* SPDX-License-Identifier: Apache-2.0
 *
 * forward_auth_subrequest: the subrequest for forward authentication. It has the client's headers
 * but no body, and only the guard sees its response.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

struct auth_request;

/* Allocates it in the exchange's arena. Unless it is stopped, a later loop iteration calls the
 * guard's response callback and then guard_resume(). Errors: -ENOBUFS, -ENOMEM. */
int auth_request_begin(struct exchange *x, struct guard_request *req,
		       const struct guard_subrequest *subrequest, struct auth_request **ret_auth);
void auth_request_stop(struct auth_request *auth);
