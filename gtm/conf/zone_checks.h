/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_checks: compares loaded zones with their configuration, and with the zones they replace.
 */
#pragma once

#include "gtm/conf/compiled.h"

/* Adds errors and warnings to config->conf. All its zones must be loaded. */
void zone_checks_run(const struct gtm_config *config, const struct gtm_config_served *served);
