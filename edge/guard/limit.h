/* SPDX-License-Identifier: Apache-2.0
 *
 * limit: what the three kinds of limits share: limit_requests.c (so many in a time),
 * limit_concurrent.c (so many at a time), limit_bandwidth.c (so many bytes in a time).
 */
#pragma once

#include "core/base/gcra.h"
#include "core/base/rate_table.h"
#include "edge/guard/rule.h"

struct limit {
	struct guard_rule rule;
	const struct limit_conf *conf; /* borrowed */
	const struct guard_mark *mark;
	struct metric_block *metrics;
	struct var_template *key;  /* NULL: each response by itself */
	struct limit_table *table; /* a reference; NULL: likewise */
	struct limit_rate rate;
	char *policy; /* what RateLimit-Policy says of it */
};

extern const struct guard_kind limit_requests_kind, limit_concurrent_kind, limit_bandwidth_kind;

/* clang-format off */
enum limit_metric {
#define X(ID, kind, name, help) LIMIT_METRIC_##ID,
#include "edge/guard/limit_metrics.def"
#undef X
	LIMIT_METRIC_N
};
/* clang-format on */

void limit_free(struct guard_rule *rule); /* of all three, as this: */
void limit_share(struct guard_rule *rule, uint32_t share);
/* For whom it counts; empty: for nobody. False: no memory. */
bool limit_key(const struct limit *limit, const struct guard_visit *visit, struct span *ret_key);
/* limit_table_enter(), with what it says counted and logged. */
enum limit_find limit_enter(const struct limit *limit, struct span key, int64_t idle, bool forgets,
			    struct limit_place *ret_place);
/* In whole seconds, upwards, and one at least: who asks again should find it so. */
int64_t limit_seconds(int64_t ns);
/* `left`: what RateLimit says behind the name: "r=0;t=3". NULL: no memory, nothing is said. */
void limit_announce(const struct limit *limit, struct guard_visit *visit, const char *left);
enum guard_outcome limit_refuse(const struct limit *limit, struct guard_visit *visit,
				enum close_reason reason, int64_t retry_after_s);
/* There is no memory to find out: refused. */
enum guard_outcome limit_give_up(const struct limit *limit, struct guard_visit *visit);
