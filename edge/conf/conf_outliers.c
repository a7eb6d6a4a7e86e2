/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_outliers: `pools[].outliers`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_key rate_keys[] = {
	CONF_COUNT(struct outlier_rate_conf, factor, 1, 1000, "3", "so many times the median of the pool"),
	{ .name = "above", .type = CONF_TYPE_COUNT, .offset = offsetof(struct outlier_rate_conf, above_pct), .suffix = "%", .has_range = true, .min = 1, .max = 99, .initial = "20", .help = "percent of its requests: what fails no more often is never put out for it" },
	CONF_COUNT(struct outlier_rate_conf, min_requests, 1, 1000000, "100", "within a window: who had fewer is not compared"),
	CONF_END
};
static const struct conf_section rate_section = {
	.name = "pools[].outliers.failure_rate", .struct_size = sizeof(struct outlier_rate_conf), .keys = rate_keys,
	.help = "Out is whose requests fail, by a 5xx or without an answer, more often than both.",
};

static const struct conf_key latency_keys[] = {
	CONF_COUNT   (struct outlier_latency_conf, factor, 2, 1000, "3", "so many times the median of the pool"),
	CONF_DURATION(struct outlier_latency_conf, "above", above_ms, 0, 600 * S, "50ms", "what is no slower is never put out for it"),
	CONF_COUNT   (struct outlier_latency_conf, min_requests, 1, 1000000, "20", "within a window: who answered fewer is not compared"),
	CONF_END
};
static const struct conf_section latency_section = {
	.name = "pools[].outliers.latency", .struct_size = sizeof(struct outlier_latency_conf), .keys = latency_keys,
	.help = "Out is who takes longer than both, from the request to the answer's head, in the geometric mean of a window: a few slow answers do not speak for all.",
};

static const struct conf_key outliers_keys[] = {
	CONF_COUNT(struct outliers_conf, consecutive_5xx, 0, 100000, "0", "requests in a row that got a 5xx, or no answer; 0: any number"),
	CONF_COUNT(struct outliers_conf, consecutive_gateway_errors, 0, 100000, "0", "requests in a row that got 502, 503 or 504, or no answer; 0: any number"),
	CONF_COUNT(struct outliers_conf, consecutive_unanswered, 0, 100000, "0", "requests in a row without an answer: no connection, silence, a break; 0: any number"),
	CONF_SECTION_OPTIONAL(struct outliers_conf, failure_rate, &rate_section, "compare how often they fail"),
	CONF_SECTION_OPTIONAL(struct outliers_conf, latency, &latency_section, "compare how long they take"),
	CONF_DURATION(struct outliers_conf, "window", window_ms, 1 * S, 600 * S, "10s", "what is compared: the requests of so long. Less than three origins are not compared"),
	CONF_DURATION(struct outliers_conf, "ejection_time", ejection_time_ms, 100, DAY_MS, "30s", "how long an origin is out; the second time in a row twice as long, and so on. Then one request tries it"),
	CONF_DURATION(struct outliers_conf, "max_ejection_time", max_ejection_time_ms, 100, DAY_MS, "5m", "and never longer than this"),
	{ .name = "max_ejected", .type = CONF_TYPE_COUNT, .offset = offsetof(struct outliers_conf, max_ejected_pct), .suffix = "%", .has_range = true, .min = 1, .max = 100, .initial = "50",
	  .help = "percent of the pool's origins that may be out at a time; one may always be, and the last that is left never. `max_fails` goes beyond it" },
	CONF_BOOL(struct outliers_conf, return_on_check, "true", "who is out for want of answers comes back as soon as a health check passes"),
	CONF_END
};
const struct conf_section outliers_section = {
	.name = "pools[].outliers", .struct_size = sizeof(struct outliers_conf), .keys = outliers_keys,
	.help = "Origins are judged by how they treat requests, of all workers, and put out for a time. See docs/health.md.",
};
