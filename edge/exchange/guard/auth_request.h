/* SPDX-License-Identifier: Apache-2.0
 *
 * auth_request: the subrequest for forward authentication. It has the client's headers but no body,
 * and only the guard sees its response.
 */
#pragma once

#include "edge/exchange/machine/api.h"

struct inquiry;

/* Allocates it in the exchange's arena. Unless it is stopped, a later loop iteration calls the
 * guard's response callback and then guard_resume(). Errors: -ENOBUFS, -ENOMEM. */
int inquiry_begin(struct exchange *x, struct guard_visit *visit,
		  const struct guard_question *question, struct inquiry **ret_inquiry);
void inquiry_stop(struct inquiry *inquiry);
