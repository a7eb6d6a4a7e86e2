/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_requests: what this GTM wants looked at: each service that has a `probe`, in each region
 * that it may send clients of that service to, at a few of the addresses that it would give them.
 * Never at an address that `regions` does not allow. Pure; any thread.
 */
#pragma once

#include "gtm/conf/gtm_conf.h"

/* Our NOTE_ASKS, behind what `out` holds. `view` may be NULL. Services for which the note has no
 * room are left out, the last first. Errors: -ENOMEM. */
int probe_asks_pack(const struct gtm_conf *gtm, const struct view *view, struct buf *out,
		    size_t *ret_n_left_out);

/* The request for per-address probes (cluster/records/address_probe_result.h), appended to `out`;
 * nothing if no address is to be probed. Errors: -ENOMEM, -EMSGSIZE. */
int probe_request_pack(const struct gtm_conf *gtm, struct buf *out);
