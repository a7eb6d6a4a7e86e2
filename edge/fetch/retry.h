/* SPDX-License-Identifier: Apache-2.0
 *
 * retry: may a request be sent to another origin, after one has failed? Pure: what has happened and
 * what time it is are given.
 *
 * There are two kinds of failures. After one that no origin can have acted on, any request may be
 * repeated, and it costs nobody anything: the pool still does each request once. After the others
 * an origin may have done what was asked; so only methods that may be repeated are, and a budget
 * sees to it that a pool that is sick is not given its work several times over.
 */
#pragma once

#include "core/base/clock.h"
#include "core/conf/status_set.h"
#include "edge/http/message.h"
#include "edge/http/reasons.h"
#include "edge/origin/pool_conf.h"

/* clang-format off */
/* X(ID, word in the configuration) */
#define RETRY_CAUSES(X) \
	X(CONNECT_FAILURE, "connect_failure") /* no connection, or no TLS on it                           */ \
	X(REFUSED_STREAM,  "refused_stream")  /* closed, or refused, before the origin can have acted     */ \
	X(RESET,           "reset")           /* closed before the head of a response                     */ \
	X(TIMEOUT,         "timeout")         /* no head in time                                          */
/* clang-format on */

enum retry_cause {
#define X(ID, word) RETRY_##ID,
	RETRY_CAUSES(X)
#undef X
		RETRY_STATUS, /* an answer, with a status that is listed */
	RETRY_NEVER,          /* what another origin would not do better */
};
bool retry_cause_parse(struct span word, enum retry_cause *ret_cause);
/* In any letter case. HTTP_METHOD_OTHER: it is not known. */
enum http_method retry_method_parse(struct span word);
/* Why a try failed. `untouched`: as response_events.on_failed. */
enum retry_cause retry_cause_of(enum close_reason reason, bool untouched);
/* Does a fetch end so only when it has found nobody to send the request to? */
bool retry_was_unsent(enum close_reason reason);

/* Of a pool. */
struct retry_rules {
	uint32_t max_tries; /* the first included */
	unsigned causes;    /* bits: 1 << enum retry_cause */
	unsigned
		methods; /* bits: 1 << enum http_method: may be repeated although an origin acted */
	struct status_set statuses;
	bool repeats; /* also what an origin may have acted on: bodies are held, requests counted */
	uint64_t max_body_bytes; /* so much of a request's body is held to be sent again */
	int64_t try_timeout_ms;  /* without a head by then another origin is asked; 0: never */
	uint32_t budget_pct, budget_floor;
};
/* Of a configuration that was checked. */
struct retry_rules retry_rules_of(const struct pool_conf *conf);

struct retry_case {
	enum retry_cause cause;
	unsigned status; /* RETRY_STATUS */
	enum http_method method;
	uint32_t n_tries; /* made by now */
	bool body_lost;   /* some of the request's body was sent, and is not held */
};
enum retry_verdict {
	RETRY_NOT = 0,
	RETRY_FREE = 1,  /* no origin can have acted */
	RETRY_COSTS = 2, /* if the budget has room */
};
int retry_judge(const struct retry_rules *rules, const struct retry_case *what);

/* Requests and retries of one pool in one worker, of about the last RETRY_WINDOW_MS. Zeroed: none.
 */
enum { RETRY_WINDOW_MS = 10000 };
struct retry_budget {
	uint32_t n_requests, n_retries;
	int64_t window; /* that they were last counted in */
};
void retry_budget_count(struct retry_budget *budget, mono_t now); /* a request has come */
/* Takes one retry out of it. False: there is none left. */
bool retry_budget_take(struct retry_budget *budget, const struct retry_rules *rules, mono_t now);
