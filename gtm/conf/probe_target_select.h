/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_target_select: builds the GTM's gossiped requests for probes. Each service with a `probe`
 * is probed in each region that it may be steered to, at a few of the addresses that clients would
 * get. An edge's address that `regions` does not allow is never probed. `targets` has the addresses
 * of host-name endpoints, and may be NULL. Pure; any thread.
 */
#pragma once

#include "gtm/conf/gtm_conf.h"

/* Appends the record with the per-region probe requests to `out`. `view` may be NULL. Services that
 * do not fit are left out, the last first. Errors: -ENOMEM. */
int probe_requests_pack_regions(const struct gtm_conf *gtm, const struct target_set *targets,
				const struct view *view, struct buf *out, size_t *ret_n_left_out);

/* The request for per-address probes (cluster/records/address_probe_record.h), appended to `out`;
 * nothing if no address is to be probed. Errors: -ENOMEM, -EMSGSIZE. */
int probe_requests_pack_addresses(const struct gtm_conf *gtm, const struct target_set *targets,
				  struct buf *out);
