/* SPDX-License-Identifier: Apache-2.0
 *
 * output_filters: everything that changes or observes a response, in one ordered table. Each
 * function runs one column of the table.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

/* Runs the head hooks for `points`, a set of enum filter_point. Errors: -ENOBUFS. */
int output_filters_head(struct exchange *x, struct http_head *head, unsigned points);
/* Runs once for every exchange, before the access log, even if no response was sent. */
void output_filters_finish(struct exchange *x);
/* Adds each feature's values for variables and logs. */
void output_filters_describe(const struct exchange *x, struct request_info *info);
