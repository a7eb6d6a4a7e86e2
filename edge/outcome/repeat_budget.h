/* SPDX-License-Identifier: Apache-2.0
 *
 * repeat_budget: limits the repeats of one service that fail in another region too. An edge's
 * workers share it, so that their number does not multiply it. Any thread.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct repeat_budget {             /* starts zeroed */
	_Atomic uint32_t second;   /* of the last repayment */
	_Atomic uint32_t n_repaid; /* the requests that it has used */
	_Atomic uint32_t n_unused; /* those that have been reported since */
	/* Failed repeats that later requests have not made up for, in hundredths. Kinds that have
	 * never worked, like a scanner's, cannot use up the budget of the others. */
	_Atomic int64_t debts[2];
};

/* Release them with free(). Errors: -ENOMEM. */
int repeat_budgets_new(size_t n_services, struct repeat_budget **ret_budgets);
/* Each worker reports the requests of its last second, at most once a second. */
void repeat_budget_earn(struct repeat_budget *budget, uint32_t n_requests, uint32_t second);
/* `n_requests` are the worker's in this second. */
bool repeat_budget_allows(const struct repeat_budget *budget, uint32_t n_requests, bool has_worked);
void repeat_budget_add_failure(struct repeat_budget *budget, bool has_worked);
