/* SPDX-License-Identifier: Apache-2.0
 *
 * retry: bit sets of causes and methods, and two counters that are halved after each
 * window.
 */
#include "edge/fetch/retry.h"

#include "core/base/must.h"
#include "core/base/obj.h"

#define CAUSE(ID) (1u << RETRY_##ID)

enum { COUNT_BITS = 32 };

/* ---- causes ---- */

bool retry_cause_parse(struct span name, enum retry_cause *ret_cause)
{
	static const char *const names[] = {
#define X(ID, word) word,
		RETRY_CAUSES(X)
#undef X
	};

	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		if (!span_eq(name, span_str(names[i])))
			continue;
		*ret_cause = (enum retry_cause)i;
		return true;
	}
	return false;
}

enum retry_cause retry_cause_of(enum close_reason reason, bool untouched)
{
	switch ((int)reason) {
	case REASON_ORIGIN_CONNECT:
	case REASON_ORIGIN_CONNECT_TIMEOUT:
	case REASON_ORIGIN_TLS:
		return RETRY_CONNECT_FAILURE;
	case REASON_ORIGIN_FIRST_BYTE:
	case REASON_ORIGIN_SEND_TIMEOUT:
		return untouched ? RETRY_REFUSED_STREAM : RETRY_TIMEOUT;
	case REASON_ORIGIN_CLOSED:
		return untouched ? RETRY_REFUSED_STREAM : RETRY_RESET;
	case REASON_MEMORY:
	case REASON_UPGRADE_REFUSED:
	case REASON_BREAKER_OPEN:
		return RETRY_NEVER;
	default:
		return untouched ? RETRY_REFUSED_STREAM : RETRY_NEVER;
	}
}

bool retry_was_unsent(enum close_reason reason)
{
	return reason == REASON_NO_ORIGIN || reason == REASON_ORIGINS_BUSY ||
	       reason == REASON_QUEUE_TIMEOUT || reason == REASON_BREAKER_OPEN ||
	       retry_cause_of(reason, false) == RETRY_CONNECT_FAILURE;
}

/* ---- rules ---- */

enum http_method retry_method_parse(struct span name)
{
	for (unsigned i = HTTP_METHOD_GET; i <= HTTP_METHOD_CONNECT; i++) {
		if (span_ieq(name, http_method_text((enum http_method)i)))
			return (enum http_method)i;
	}
	return HTTP_METHOD_OTHER;
}

static unsigned retryable_methods(const struct pool_retry_conf *conf)
{
	unsigned methods = 0;

	for (size_t i = 0; i < conf->n_methods; i++)
		methods |= 1u << retry_method_parse(span_str(conf->methods[i]));
	for (unsigned i = HTTP_METHOD_GET; conf->n_methods == 0 && i <= HTTP_METHOD_CONNECT; i++)
		methods |= http_method_is_idempotent((enum http_method)i) ? 1u << i : 0;
	return methods & ~(1u << HTTP_METHOD_OTHER);
}

struct retry_rules retry_rules_of(const struct pool_conf *conf)
{
	const struct pool_retry_conf *retry = &conf->retry;
	struct retry_rules rules = { .max_tries = conf->retries + 1,
				     .methods = retryable_methods(retry),
				     .max_body_bytes = retry->max_body_bytes,
				     .try_timeout_ms = retry->try_timeout_ms,
				     .budget_pct = retry->budget,
				     .budget_floor = retry->budget_floor };
	struct status_range range;
	enum retry_cause cause;

	if (retry->n_on == 0)
		rules.causes = CAUSE(CONNECT_FAILURE) | CAUSE(REFUSED_STREAM);
	for (size_t i = 0; i < retry->n_on; i++) {
		struct span name = span_str(retry->on[i]);
		if (retry_cause_parse(name, &cause)) {
			rules.causes |= 1u << cause;
		} else {
			MUST(status_range_parse(name, &range));
			status_set_add(&rules.statuses, range);
			rules.causes |= CAUSE(STATUS);
		}
	}
	rules.may_duplicate = rules.max_tries > 1 &&
			      (rules.causes & (CAUSE(RESET) | CAUSE(TIMEOUT) | CAUSE(STATUS)));
	return rules;
}

int retry_decide(const struct retry_rules *rules, const struct retry_attempt *attempt)
{
	if (!(rules->causes & 1u << attempt->cause) || attempt->n_tries >= rules->max_tries ||
	    attempt->body_lost)
		return RETRY_DENIED;
	switch (attempt->cause) {
	case RETRY_CONNECT_FAILURE:
	case RETRY_REFUSED_STREAM:
		return RETRY_FREE;
	case RETRY_STATUS:
		if (!status_set_has(&rules->statuses, attempt->status))
			return RETRY_DENIED;
		break;
	case RETRY_RESET:
	case RETRY_TIMEOUT:
		break;
	case RETRY_NEVER:
		return RETRY_DENIED;
	}
	return rules->methods & 1u << attempt->method ? RETRY_BUDGETED : RETRY_DENIED;
}

/* ---- the budget ---- */

static void retry_budget_decay(struct retry_budget *budget, mono_t now)
{
	int64_t window = now.ns / (RETRY_WINDOW_MS * NS_PER_MS);
	int64_t n_ended = window - budget->window;

	if (n_ended == 0)
		return;
	budget->n_requests = n_ended >= COUNT_BITS ? 0 : budget->n_requests >> n_ended;
	budget->n_retries = n_ended >= COUNT_BITS ? 0 : budget->n_retries >> n_ended;
	budget->window = window;
}

void retry_budget_count(struct retry_budget *budget, mono_t now)
{
	retry_budget_decay(budget, now);
	budget->n_requests += budget->n_requests < UINT32_MAX;
}

bool retry_budget_charge(struct retry_budget *budget, const struct retry_rules *rules, mono_t now)
{
	retry_budget_decay(budget, now);
	uint64_t max = MAX((uint64_t)budget->n_requests * rules->budget_pct / 100,
			   (uint64_t)rules->budget_floor);
	if (budget->n_retries >= max)
		return false;
	budget->n_retries++;
	return true;
}
