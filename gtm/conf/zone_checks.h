/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_checks: checks each zone's settings. After loading, compares the zones with their
 * configuration, and with the zones they replace. Also declares the signature checks of
 * presigned_check.c.
 */
#pragma once

#include "gtm/conf/compiled.h"

/* Checks the settings of the i-th zone. False: one of its steered names is invalid. */
bool check_zone(struct conf *conf, const struct gtm_conf *gtm, size_t i);
/* Adds errors and warnings to config->conf. All its zones must be loaded. */
void zone_checks_run(const struct gtm_config *config, const struct gtm_config_served *served);

/* Also true for a zone whose SOA has lost its signature. */
bool is_presigned(const struct gtm_zone_conf *conf, const struct zone *zone);
void check_signatures(struct conf *conf, const struct gtm_zone_conf *zone_conf,
		      const struct zone *zone);

/* secondary_fence_check.c. Call it once the steering has compiled. Errors: -ENOMEM. */
int secondary_fences_check(const struct gtm_config *config);
