/* SPDX-License-Identifier: Apache-2.0
 *
 * steering: what a configuration says of steered names, made ready for tables.
 */
#pragma once

#include "gtm/conf/gtm_conf.h"

struct gtm_steering {
	struct steer_conf conf;       /* in conf's memory */
	const uint32_t *zone_of_name; /* likewise: of each name */
	struct ground ground;
	struct geo_ranking *geo;       /* a reference; NULL: none */
	struct country_map *countries; /* a reference; NULL: no override asks for one */
};

/* What is wrong is added to conf's errors; a database that cannot be read is not: then nobody is in
 * any country. *ret_steering stays where it is for as long as it is used. Errors: -ENOMEM. */
int gtm_steering_read(struct conf *conf, const struct gtm_conf *gtm,
		      struct gtm_steering *ret_steering);
void gtm_steering_fini(struct gtm_steering *steering);
