/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_flood_limit: a per-connection token bucket for frames that are cheap to send and costly to
 * handle, such as a rapid reset flood. It refills with time, and with useful work.
 */
#pragma once

#include "core/base/clock.h"

struct h2_budget_conf {
	uint32_t burst;
	uint32_t per_s; /* sustained rate */
};

struct h2_budget {
	int64_t full_at_ns; /* when the bucket will be full again */
};

/* Returns false if the bucket is empty; the connection must then be closed. */
bool h2_budget_spend(struct h2_budget *budget, const struct h2_budget_conf *conf, mono_t now);
/* Returns n tokens to the bucket. */
void h2_budget_earn(struct h2_budget *budget, const struct h2_budget_conf *conf, unsigned n);
