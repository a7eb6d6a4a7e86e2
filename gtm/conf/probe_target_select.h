/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_target_select: builds the GTM's request for region probes. Each service with a gossiped
 * HTTP `probe` is probed in each region that it may be steered to, at a few of the addresses that
 * clients would get. An edge's address that `regions` does not allow is never probed. Pure; any
 * thread.
 */
#pragma once

#include "gtm/conf/probe_plan.h"

/* Appends the record to `out`. `view` and `drains` may be NULL. If it is too large, the last
 * services get no regions. Their HTTP requests stay, for the address probes. Errors: -ENOMEM,
 * -EMSGSIZE. */
int probe_requests_pack_regions(const struct probe_plan *plan, const struct view *view,
				const struct endpoint_drains *drains, struct buf *out,
				size_t *ret_n_left_out);
