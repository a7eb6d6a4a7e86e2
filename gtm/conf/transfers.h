/* SPDX-License-Identifier: Apache-2.0
 *
 * transfers: the secrets that a configuration shares with other name servers, and which of them
 * may have which zone.
 */
#pragma once

#include "gtm/answer/xfr_out.h"
#include "gtm/conf/gtm_conf.h"

struct gtm_transfers {
	struct tsig_keys keys;
	struct transfer_rules out; /* zones that have secondaries */
	struct transfer_rules in;  /* zones that we have from primaries */
};

/* All in conf's memory, but for the histories: gtm_transfers_fini(). What is wrong is added to
 * conf's errors. Errors: -ENOMEM. */
int gtm_transfers_read(struct conf *conf, const struct gtm_dns_conf *dns,
		       struct gtm_transfers *ret_transfers);
void gtm_transfers_fini(struct gtm_transfers *transfers);

struct transfers_of {
	const struct transfer_rules *rules;
	const struct zone_set *zones;
};
/* Remembers what has changed from the zones before, for secondaries that have those. Without
 * memory, or when it is too much, they get whole zones. */
void gtm_transfers_follow(const struct transfers_of *now, const struct transfers_of *before);
