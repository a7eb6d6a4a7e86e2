/* SPDX-License-Identifier: Apache-2.0
 *
 * repeat_budget: the first worker to report in a second repays the debts for all.
 */
#include "edge/outcome/repeat_budget.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "cluster/model/rules.h"
#include "cluster/model/thresholds.h"
#include "core/base/error.h"
#include "core/base/obj.h"

enum { FAILURE_DEBT = 100, FREE_DEBT = FREE_FAILED_REPEATS * FAILURE_DEBT };

int repeat_budgets_new(size_t n_services, struct repeat_budget **ret_budgets)
{
	*ret_budgets = calloc(n_services + 1, sizeof(**ret_budgets));
	return *ret_budgets ? 0 : err_new(-ENOMEM);
}

/* Slow repeats all start before the first has failed, and traffic may fall. Neither may end
 * repeats for long. */
static void repay_debt(_Atomic int64_t *debt, int64_t earned)
{
	int64_t before = *debt;
	int64_t left = MAX(before - earned, (int64_t)0);
	int64_t most = FREE_DEBT + MAX_REPEAT_DEBT_S * earned;

	*debt -= before - MIN(left, most); /* keeps what another worker has added meanwhile */
}

void repeat_budget_earn(struct repeat_budget *budget, uint32_t n_requests, uint32_t second)
{
	uint32_t repaid_at = budget->second;

	budget->n_unused += n_requests;
	if (second <= repaid_at)
		return;
	if (!atomic_compare_exchange_strong(&budget->second, &repaid_at, second))
		return;
	uint32_t n = atomic_exchange(&budget->n_unused, 0);

	budget->n_repaid = n;
	for (size_t i = 0; i < ARRAY_LEN(budget->debts); i++)
		repay_debt(&budget->debts[i], (int64_t)n * REPEAT_BUDGET_PCT);
}

bool repeat_budget_allows(const struct repeat_budget *budget, uint32_t n_requests, bool has_worked)
{
	uint32_t n_repaid = budget->n_repaid;
	int64_t per_second = (int64_t)MAX(n_requests, n_repaid) * REPEAT_BUDGET_PCT;

	return !RULE(repeat_budget) || budget->debts[has_worked] < FREE_DEBT + per_second;
}

void repeat_budget_add_failure(struct repeat_budget *budget, bool has_worked)
{
	budget->debts[has_worked] += FAILURE_DEBT;
}
