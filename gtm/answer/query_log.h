/* SPDX-License-Identifier: Apache-2.0
 *
 * query_log: logs queries and their rcodes (`dns.query`), sampled and rate-limited. Any thread.
 */
#pragma once

#include "gtm/answer/query_parse.h"

struct query_log_conf {
	bool set;
	uint32_t one_in;
	uint32_t max_per_s;
};

struct query_log;

/* Errors: -ENOMEM. */
int query_log_new(const struct query_log_conf *conf, struct query_log **ret_log);
void query_log_free(struct query_log *log); /* NULL is fine */
