/* SPDX-License-Identifier: Apache-2.0
 *
 * secondary_addresses: keeps the addresses of steered names and ALIAS records current in the zone
 * versions for secondaries, and raises the serial with each change. Control thread.
 */
#pragma once

#include "gtm/control/alias_endpoint_targets.h"
#include "gtm/control/serial_sync.h"
#include "gtm/keys/resign_timer.h"
#include "gtm/replica/replica.h"

struct secondary_addresses;

struct secondary_addresses_setup {
	const struct serial_sync *serials; /* with the daemon, the configuration and its changes */
	struct gtm_targets *targets;
	struct replica_set *replicas;
	const struct resigner *resigner;
	/* These point to the program's variables. */
	struct gtm_worker_config *const *data;
	const bool *is_reloading;
	const mono_t *knows_edges_at;
};

/* Errors: -ENOMEM. */
int secondary_addresses_new(const struct secondary_addresses_setup *setup,
			    struct secondary_addresses **ret_addresses);
void secondary_addresses_free(struct secondary_addresses *addresses); /* accepts NULL */
/* While serving, call it with each new table or zone version. The update follows within a second.
 */
void secondary_addresses_wake(struct secondary_addresses *addresses);
/* Updates them now, unless another thread is making a zone version. */
void secondary_addresses_update(struct secondary_addresses *addresses);
