/* SPDX-License-Identifier: Apache-2.0
 *
 * acme_dns01: which dns-01 challenges (RFC 8555 8.4) we answer, and where in our zones.
 */
#pragma once

#include "cluster/records/acme_state.h"
#include "gtm/answer/overlay.h"
#include "gtm/conf/gtm_conf.h"

/* Can all that `acme` allows be answered in these zones, which are those of `dns`? Adds to conf's
 * errors. */
void gtm_acme_check(struct conf *conf, const struct gtm_dns_conf *dns,
		    const struct zone_set *zones);
/* Puts a challenge of a board into the overlay, if who asks is allowed to. An enum acme_word.
 * Errors: those of overlay_add_text(). */
int gtm_acme_answer(const struct gtm_dns_conf *dns, const struct acme_challenge *challenge,
		    struct overlay *overlay);
