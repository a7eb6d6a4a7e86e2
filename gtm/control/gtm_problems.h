/* SPDX-License-Identifier: Apache-2.0
 *
 * gtm_problems: the problems of this GTM's zones, signatures and certificate. Control thread only.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "daemon/problems/problem.h"

#define GTM_CUT_OFF_TEXT                                                                           \
	"The GTM has lost contact with most regions, and answers from their last known state "     \
	"(fail static)."

struct gtm_control;

void gtm_problems_report(struct problem_list *list, void *arg);
/* When the first signature that this GTM made for the i-th zone expires. INT64_MAX: it made none.
 */
int64_t gtm_problems_signed_until(const struct gtm_control *control, size_t i);
