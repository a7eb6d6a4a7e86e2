/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_retry: `pools[].queue`, `retry`, `hedge` and `breaker`: what becomes of a request that
 * finds no room, no answer, or none in time.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key queue_keys[] = {
	CONF_COUNT   (struct pool_queue_conf, max, 0, 1000000, "1024", "requests that may wait at a time, in all workers of this edge; one more gets 503 at once. 0: none waits"),
	CONF_DURATION(struct pool_queue_conf, "timeout", timeout_ms, 1, DAY_MS, "5s", "after that long in the queue the answer is 503"),
	CONF_END
};
const struct conf_section pool_queue_section = {
	.name = "pools[].queue", .struct_size = sizeof(struct pool_queue_conf), .keys = queue_keys,
	.help = "A request waits while every origin that it may go to has its `max_connections` in hand; the first that came is the first served, over all workers.",
};

static const struct conf_key retry_keys[] = {
	{ .name = "on", .type = CONF_TYPE_LIST, .offset = offsetof(struct pool_retry_conf, on), .n_offset = offsetof(struct pool_retry_conf, n_on),
	  .item = CONF_TYPE_STRING, .max_items = 64, .help = "`connect_failure`; `refused_stream`: refused or closed before the origin can have begun; `reset`: closed before an answer; `timeout`: no answer in time; statuses: `\"503\"`, `\"502-504\"`, `\"5xx\"`. None: `[connect_failure, refused_stream]`" },
	{ .name = "methods", .type = CONF_TYPE_LIST, .offset = offsetof(struct pool_retry_conf, methods), .n_offset = offsetof(struct pool_retry_conf, n_methods),
	  .item = CONF_TYPE_STRING, .max_items = 16, .help = "that may be repeated although an origin may have acted on them. None: the idempotent ones, `[GET, HEAD, OPTIONS, TRACE, PUT, DELETE]`" },
	CONF_DURATION(struct pool_retry_conf, "try_timeout", try_timeout_ms, 0, DAY_MS, "0s", "with `timeout`: without an answer by then another origin is asked instead; the last one that can be asked has `first_byte_timeout`. 0s: each has"),
	CONF_SIZE    (struct pool_retry_conf, "max_body", max_body_bytes, 0, 16.0 * 1024 * 1024, "64KiB", "a request body up to this size is held, so that it can be sent again if a keep-alive connection was closed, or for what `on` lists; a larger one is sent once. With `buffer_request` all of it is held, whatever this says"),
	CONF_COUNT   (struct pool_retry_conf, budget, 0, 100, "20", "percent of the pool's requests, in each worker and over some ten seconds: no more are sent again after an origin may have acted on them"),
	CONF_COUNT   (struct pool_retry_conf, budget_floor, 0, 100000, "10", "but so many always are, for a pool that has few requests"),
	CONF_END
};
const struct conf_section pool_retry_section = {
	.name = "pools[].retry", .struct_size = sizeof(struct pool_retry_conf), .keys = retry_keys,
	.help = "A request whose origin fails is sent to another that it was not sent to yet, up to `retries` times, as long as nothing of an answer has reached the client.",
};

static const struct conf_key hedge_keys[] = {
	CONF_COUNT   (struct pool_hedge_conf, percentile, 50, 99, "95", "a second origin is asked when an answer takes longer than this percentage of the pool's did"),
	CONF_DURATION(struct pool_hedge_conf, "min_delay", min_delay_ms, 0, DAY_MS, "10ms", "but not before"),
	CONF_END
};
const struct conf_section pool_hedge_section = {
	.name = "pools[].hedge", .struct_size = sizeof(struct pool_hedge_conf), .keys = hedge_keys,
	.help = "The first answer counts, and the other request is cancelled. For requests without a body whose method is among `retry.methods`, within `retry.budget`.",
};

static const struct conf_key breaker_keys[] = {
	CONF_COUNT(struct pool_breaker_conf, connections, 0, 1000000, "0", "open at a time, idle ones too; 0: any number"),
	CONF_COUNT(struct pool_breaker_conf, connecting,  0, 1000000, "0", "connections that do not stand yet; 0: any number"),
	CONF_COUNT(struct pool_breaker_conf, requests,    0, 1000000, "0", "in hand; 0: any number. Unlike `max_connections` it makes none wait"),
	CONF_COUNT(struct pool_breaker_conf, retries,     0, 1000000, "0", "of these, sent there after another origin had failed; 0: any number"),
	CONF_END
};
const struct conf_section pool_breaker_section = {
	.name = "pools[].breaker", .struct_size = sizeof(struct pool_breaker_conf), .keys = breaker_keys,
	.help = "Limits for each origin, over all workers. One that is at a limit is passed over; when no other is left the answer is 503 at once.",
};
