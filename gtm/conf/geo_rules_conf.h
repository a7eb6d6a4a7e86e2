/* SPDX-License-Identifier: Apache-2.0
 *
 * geo_rules_conf: compiles the steered names' `overrides`, and checks each rule against the GeoIP
 * databases and the earlier rules. Problems go to conf's errors and warnings.
 */
#pragma once

#include "gtm/conf/steering_compile.h"

/* Builds steering->key_maps for the rules of all names. Call it first. Errors: -ENOMEM. */
int geo_rules_load(struct conf *conf, const struct gtm_conf *gtm, struct gtm_steering *steering);
/* Sets the name's overrides and geofences. `n_errors`: before the name was read. After an error,
 * region indexes may be placeholders. Errors: -ENOMEM. */
int geo_rules_compile(struct conf *conf, const struct gtm_conf *gtm,
		      const struct gtm_steer_conf *steer, struct gtm_steering *steering,
		      size_t n_errors, struct steer_name_conf *name);

/* These warn of rules that have no effect, in a valid configuration. Errors: -ENOMEM. */
int geo_rules_warn_overrides(struct conf *conf, const struct gtm_steer_conf *steer,
			     const struct steer_name_conf *name,
			     const struct country_map *countries);
int geo_rules_warn_pins(struct conf *conf, const struct gtm_conf *gtm,
			const struct steer_conf *steer);
