/* SPDX-License-Identifier: Apache-2.0
 *
 * acme_dns01: checks and answers ACME dns-01 challenges (RFC 8555 8.4) in the GTM's zones.
 */
#pragma once

#include "cluster/records/acme_record.h"
#include "gtm/answer/acme_txt_overlay.h"
#include "gtm/conf/gtm_conf.h"

/* Adds an error to `conf` for each `acme` host that the zones of `dns` cannot answer for. */
void gtm_acme_check(struct conf *conf, const struct gtm_dns_conf *dns,
		    const struct zone_set *zones);
/* Adds a gossiped challenge to the overlay, if its edge is allowed to publish it. Returns an ACME_*
 * verdict. Errors: those of overlay_add_text(). */
int gtm_acme_answer(const struct gtm_dns_conf *dns, const struct acme_challenge *challenge,
		    struct overlay *overlay);
