/* SPDX-License-Identifier: Apache-2.0
 *
 * geoip_load: loads the GTM's GeoIP databases, at the start and at each reload. Calls block on the
 * disk. An unusable database leaves the result unset. Errors: -ENOMEM.
 */
#pragma once

#include "gtm/conf/steering_compile.h"

/* Sets steering->geo, for the regions of steering->baseline. */
int geoip_load_ranking(const struct geography_conf *geography, struct gtm_steering *steering);
/* Sets steering->countries. */
int geoip_load_countries(const struct geography_conf *geography, struct gtm_steering *steering);
/* Maps networks to the wanted ASNs or subdivisions. Problems with `asn_database` go to `conf`. */
int geoip_load_keys(struct conf *conf, const struct gtm_conf *gtm, enum geo_key_kind kind,
		    struct geo_keys wanted, struct geo_key_map **ret_map);
