/* SPDX-License-Identifier: Apache-2.0
 *
 * auth_request: a request of our own on behalf of a guard: what it is to judge, without the body.
 * Its answer is the guard's alone.
 */
#pragma once

#include "edge/exchange/machine/api.h"

struct inquiry;

/* In the exchange's arena. The question's judge() and guard_resume() follow, in a later turn of the
 * loop, but for inquiry_stop(). Errors: -ENOBUFS, -ENOMEM. */
int inquiry_begin(struct exchange *x, struct guard_visit *visit,
		  const struct guard_question *question, struct inquiry **ret_inquiry);
void inquiry_stop(struct inquiry *inquiry);
