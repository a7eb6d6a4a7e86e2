/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/conf/geoip_load.h"

#include "core/base/error.h"
#include "core/log/log.h"

int geoip_load_ranking(const struct geography_conf *geography, struct gtm_steering *steering)
{
	struct geo_baseline *baseline = &steering->baseline;

	if (!geography->database || baseline->n_regions == 0)
		return 0;
	int r = geo_ranking_new(geography, baseline->places, baseline->n_regions, &steering->geo);
	baseline->geo = steering->geo;
	if (r != -ENOMEM && geography->n_country_path && !steering->countries) {
		const char *why; /* the map shows whether `country_path` finds any country */

		r = country_map_new(geography, NULL, &steering->countries, &why);
	}
	return r == -ENOMEM ? err_pass(r) : 0;
}

int geoip_load_countries(const struct geography_conf *geography, struct gtm_steering *steering)
{
	const char *why = "there is no `geography.database`";
	int r = geography->database ? country_map_new(geography, NULL, &steering->countries, &why)
				    : -ENOENT;

	if (r < 0 && r != -ENOMEM)
		LOG_WARN("steer.no_countries", kv_str("reason", why),
			 kv_str("then", "overrides by country match no client"));
	return r == -ENOMEM ? err_pass(r) : 0;
}

int geoip_load_keys(struct conf *conf, const struct gtm_conf *gtm, enum geo_key_kind kind,
		    struct geo_keys wanted, struct geo_key_map **ret_map)
{
	bool is_separate = kind == GEO_KEY_ASN && gtm->asn_database;
	const struct geography_conf separate = { .database = gtm->asn_database };
	const struct geography_conf *source = is_separate ? &separate : &gtm->geography;
	const char *why;

	if (is_separate && !wanted.n)
		conf_warn(conf, &gtm->asn_database,
			  "`asn_database` has no effect, because no override has `asns`");
	if (!wanted.n || !source->database)
		return 0;
	int r = geo_key_map_new(source, kind, wanted, ret_map, &why);
	if (r < 0 && is_separate)
		conf_error(conf, &gtm->asn_database,
			   "%s cannot be used (%s): replace it with a readable, uncompressed .mmdb "
			   "file",
			   gtm->asn_database, why);
	return r == -ENOMEM ? err_pass(r) : 0;
}
