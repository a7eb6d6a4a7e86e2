/* SPDX-License-Identifier: Apache-2.0
 *
 * ip_country_map: builds the IPv4 and IPv6 prefix trees, whose leaves are the country codes.
 */
#include "core/geo/ip_country_map.h"

#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/event/snapshot.h"
#include "core/geo/mmdb_parse.h"

struct country_map {
	struct snapshot snapshot;
	uint64_t stamp;              /* identifies the source file and country path */
	struct prefix_tree *v4, *v6; /* owned */
	bool has_countries;
	uint8_t seen[(UINT16_MAX + 1) / 8]; /* a bit for each country_code that a record has */
};

static void country_map_destroy(struct snapshot *snapshot)
{
	struct country_map *map = CONTAINER_OF(snapshot, struct country_map, snapshot);

	prefix_tree_free(map->v4);
	prefix_tree_free(map->v6);
	free(map);
}

static uint64_t source_stamp(const struct geography_conf *conf)
{
	uint64_t stamp = hash_fixed(span_str(conf->database), 0);

	for (size_t i = 0; i < conf->n_country_path; i++)
		stamp = hash_fixed(span_str(conf->country_path[i]), stamp);
	return hash_file_stamp(conf->database, stamp);
}

static int country_code_of_record(const struct geo_record *record, void *arg, uint32_t *ret_value)
{
	struct country_map *map = arg;

	map->has_countries |= record->country[0] != 0;
	if (record->country[0])
		*ret_value = country_code_of(record->country);
	else if (record->continent[0])
		*ret_value = country_code_of_continent(record->continent);
	else
		*ret_value = PREFIX_TREE_NONE;
	if (*ret_value != PREFIX_TREE_NONE)
		map->seen[*ret_value / 8] |= (uint8_t)(1 << *ret_value % 8);
	return 0;
}

static int country_trees_build(const struct geography_conf *conf, struct country_map *map,
			       const char **ret_why)
{
	struct geo_db *db;
	int r = geo_db_open(conf, &db, ret_why);

	if (r < 0)
		return err_pass(r);
	*ret_why = "it is damaged";
	r = geo_db_to_tree(db, true, country_code_of_record, map, &map->v4);
	if (r == 0)
		r = geo_db_to_tree(db, false, country_code_of_record, map, &map->v6);
	geo_db_close(db);
	return err_pass(r);
}

int country_map_new(const struct geography_conf *conf, struct country_map *previous,
		    struct country_map **ret_map, const char **ret_why)
{
	uint64_t stamp = source_stamp(conf);

	if (previous && previous->stamp == stamp) {
		snapshot_ref(&previous->snapshot);
		*ret_map = previous;
		return 0;
	}
	struct country_map *map = calloc(1, sizeof(*map));
	if (!map)
		return err_new(-ENOMEM);
	snapshot_init(&map->snapshot, country_map_destroy);
	map->stamp = stamp;
	int r = country_trees_build(conf, map, ret_why);
	if (r < 0) {
		country_map_unref(map);
		return err_pass(r);
	}
	*ret_map = map;
	return 0;
}

void country_map_unref(struct country_map *map)
{
	if (map)
		snapshot_unref(&map->snapshot);
}

country_code country_map_match(const struct country_map *map, struct span ip, uint8_t *ret_depth)
{
	const struct prefix_tree *tree = ip.len == 4 ? map->v4 : map->v6;
	struct prefix_match match = prefix_tree_match(tree, ip.at, (unsigned)ip.len * 8);

	*ret_depth = match.depth;
	return match.value == PREFIX_TREE_NONE ? COUNTRY_UNKNOWN : (country_code)match.value;
}

country_code country_map_find(const struct country_map *map, const struct addr *addr)
{
	struct span ip = addr_ip(addr);
	uint8_t depth;

	country_code code = ip.len ? country_map_match(map, ip, &depth) : COUNTRY_UNKNOWN;
	return code & COUNTRY_CONTINENT_BIT ? COUNTRY_UNKNOWN : code;
}

bool country_map_has_countries(const struct country_map *map)
{
	return map->has_countries;
}

bool country_map_has(const struct country_map *map, country_code code)
{
	return map->seen[code / 8] >> code % 8 & 1;
}

/* ISO 3166-1 alpha-2, and XK, which databases use for Kosovo. */
static const char countries[] =
	"AD AE AF AG AI AL AM AO AQ AR AS AT AU AW AX AZ BA BB BD BE BF BG BH BI BJ BL BM BN BO "
	"BQ BR BS BT BV BW BY BZ CA CC CD CF CG CH CI CK CL CM CN CO CR CU CV CW CX CY CZ DE DJ "
	"DK DM DO DZ EC EE EG EH ER ES ET FI FJ FK FM FO FR GA GB GD GE GF GG GH GI GL GM GN GP "
	"GQ GR GS GT GU GW GY HK HM HN HR HT HU ID IE IL IM IN IO IQ IR IS IT JE JM JO JP KE KG "
	"KH KI KM KN KP KR KW KY KZ LA LB LC LI LK LR LS LT LU LV LY MA MC MD ME MF MG MH MK ML "
	"MM MN MO MP MQ MR MS MT MU MV MW MX MY MZ NA NC NE NF NG NI NL NO NP NR NU NZ OM PA PE "
	"PF PG PH PK PL PM PN PR PS PT PW PY QA RE RO RS RU RW SA SB SC SD SE SG SH SI SJ SK SL "
	"SM SN SO SR SS ST SV SX SY SZ TC TD TF TG TH TJ TK TL TM TN TO TR TT TV TW TZ UA UG UM "
	"US UY UZ VA VC VE VG VI VN VU WF WS XK YE YT ZA ZM ZW ";

const char *country_code_problem(const char *code)
{
	if (strlen(code) == 2 && !strchr(code, ' ') && strstr(countries, code))
		return NULL;
	if (strcasecmp(code, "UK") == 0)
		return "is not an ISO 3166 country code: the United Kingdom is GB";
	if (strcasecmp(code, "EL") == 0)
		return "is not an ISO 3166 country code: Greece is GR";
	if (strcasecmp(code, "EU") == 0)
		return "is not an ISO 3166 country code and does not match the countries of Europe";
	return "is not a country code: expected two capitals of ISO 3166, such as DE";
}
