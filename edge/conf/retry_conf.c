/* SPDX-License-Identifier: Apache-2.0
 *
 * retry_conf: keys and validation of a pool's `retry`, `hedge`, `queue` and `circuit_breaker`.
 */
#include "edge/conf/conf_priv.h"
#include "edge/fetch/retry.h"

/* clang-format off */
static const struct conf_key queue_keys[] = {
	CONF_COUNT   (struct pool_queue_conf, max, 0, 1000000, "1024", "The maximum number of queued requests, across all workers. Further requests get 503 at once. 0 disables queueing."),
	CONF_DURATION(struct pool_queue_conf, "timeout", timeout_ms, 1, DAY_MS, "5s", "How long a queued request waits for an origin with spare capacity before it gets 503."),
	CONF_END
};
const struct conf_section pool_queue_section = {
	.name = "pools[].queue", .struct_size = sizeof(struct pool_queue_conf), .keys = queue_keys,
	.help = "Requests wait in this first-in, first-out queue while every eligible origin is at its `max_connections`.",
};

static const struct conf_key retry_keys[] = {
	{ .name = "on", .type = CONF_TYPE_LIST, .offset = offsetof(struct pool_retry_conf, on), .n_offset = offsetof(struct pool_retry_conf, n_on),
	  .item = CONF_TYPE_STRING, .max_items = 64, .help = "The failures to retry: `connect_failure`, `refused_stream` (the origin cannot have processed the request), `reset` (closed before a response), `timeout`, or statuses such as `\"503\"`, `\"502-504\"` and `\"5xx\"`. The default is `[connect_failure, refused_stream, reset]`." },
	{ .name = "methods", .type = CONF_TYPE_LIST, .offset = offsetof(struct pool_retry_conf, methods), .n_offset = offsetof(struct pool_retry_conf, n_methods),
	  .item = CONF_TYPE_STRING, .max_items = 16, .help = "The methods that may be retried or hedged although an origin may have processed the request. The default is the idempotent methods, `[GET, HEAD, OPTIONS, TRACE, PUT, DELETE]`." },
	CONF_DURATION(struct pool_retry_conf, "try_timeout", try_timeout_ms, 0, DAY_MS, "0s", "How long to wait for response headers before trying another origin (per-try timeout). Requires `timeout` in `on`. The last possible try uses `first_byte_timeout` instead. 0s uses `first_byte_timeout` for every try."),
	CONF_SIZE    (struct pool_retry_conf, "max_body", max_body_bytes, 0, 16.0 * 1024 * 1024, "64KiB", "The largest request body that is kept so that it can be sent again, for a retry or after a keep-alive connection closed. A route's `buffer_request` keeps the whole body regardless."),
	CONF_COUNT   (struct pool_retry_conf, budget, 0, 100, "20", "The retry budget: the maximum percentage of a pool's requests that are retried or hedged, per worker over about 10 s. Retries after `connect_failure` or `refused_stream` are not counted."),
	CONF_COUNT   (struct pool_retry_conf, budget_floor, 0, 100000, "10", "The number of retries that the budget always allows, per worker in about 10 s, for pools with little traffic."),
	CONF_END
};
const struct conf_section pool_retry_section = {
	.name = "pools[].retry", .struct_size = sizeof(struct pool_retry_conf), .keys = retry_keys,
	.help = "A failed request is retried at a different origin, up to `retries` times, unless part of a response has reached the client. See docs/guides/proxy/retries.md.",
};

static const struct conf_key hedge_keys[] = {
	CONF_COUNT   (struct pool_hedge_conf, percentile, 50, 99, "95", "A hedged request is sent when the wait for a response exceeds this percentile of the pool's response times."),
	CONF_DURATION(struct pool_hedge_conf, "min_delay", min_delay_ms, 0, DAY_MS, "10ms", "The minimum time to wait for the first origin's response before sending a hedged request."),
	CONF_END
};
const struct conf_section pool_hedge_section = {
	.name = "pools[].hedge", .struct_size = sizeof(struct pool_hedge_conf), .keys = hedge_keys,
	.help = "Hedged requests: a slow request is also sent to a second origin, and the first response wins. A request is hedged only if it has no body and its method is in `retry.methods`. Hedged requests count against `retry.budget`.",
};

static const struct conf_key breaker_keys[] = {
	CONF_COUNT(struct pool_breaker_conf, connections, 0, 1000000, "0", "The maximum number of open connections to one origin, including idle ones. 0 means no limit."),
	CONF_COUNT(struct pool_breaker_conf, connecting,  0, 1000000, "0", "The maximum number of pending connection attempts to one origin. 0 means no limit."),
	CONF_COUNT(struct pool_breaker_conf, requests,    0, 1000000, "0", "The maximum number of requests in flight to one origin. Unlike with `max_connections`, further requests are not queued. 0 means no limit."),
	CONF_COUNT(struct pool_breaker_conf, retries,     0, 1000000, "0", "The maximum number of retries and hedged requests in flight to one origin. 0 means no limit."),
	CONF_END
};
const struct conf_section pool_breaker_section = {
	.name = "pools[].circuit_breaker", .struct_size = sizeof(struct pool_breaker_conf), .keys = breaker_keys,
	.help = "Circuit breaker limits for each origin, across all workers. An origin at a limit is skipped. If no origin is left, the request gets 503 at once.",
};
/* clang-format on */

static void retry_cause_check(struct conf *conf, const char *const *word, bool *ret_timeout)
{
	static const char *const words[] = {
#define X(ID, word) word,
		RETRY_CAUSES(X)
#undef X
	};
	struct status_range range;
	enum retry_cause cause;

	if (retry_cause_parse(span_str(*word), &cause)) {
		*ret_timeout |= cause == RETRY_TIMEOUT;
		return;
	}
	if (status_range_parse(span_str(*word), &range)) {
		if (range.first < 400)
			conf_error(conf, word,
				   "\"%s\" is not an error status: expected 400 or above", *word);
		return;
	}
	const char *nearest = conf_nearest(*word, words, ARRAY_LEN(words));
	conf_error(conf, word,
		   "expected connect_failure, refused_stream, reset, timeout or statuses, found "
		   "\"%s\"%s%s%s",
		   *word, nearest ? ": did you mean \"" : "", nearest ? nearest : "",
		   nearest ? "\"?" : "");
}

void retry_check(struct conf *conf, const struct pool_retry_conf *retry)
{
	bool timeout = false;

	for (size_t i = 0; i < retry->n_on; i++)
		retry_cause_check(conf, &retry->on[i], &timeout);
	for (size_t i = 0; i < retry->n_methods; i++) {
		if (retry_method_parse(span_str(retry->methods[i])) == HTTP_METHOD_OTHER)
			conf_error(conf, &retry->methods[i],
				   "\"%s\" is not a known method: expected one such as GET or PUT",
				   retry->methods[i]);
	}
	if (retry->try_timeout_ms && !timeout)
		conf_error(conf, &retry->try_timeout_ms,
			   "\"try_timeout\" needs \"timeout\" in the \"on\" list");
}
