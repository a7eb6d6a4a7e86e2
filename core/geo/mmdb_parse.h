/* SPDX-License-Identifier: Apache-2.0
 *
 * mmdb_parse: reads a MaxMind (MMDB) country, city or ASN database. It looks up one address, or
 * converts all networks into a prefix tree. Only this module uses libmaxminddb. Control thread or
 * thread pool.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/prefix_tree.h"
#include "core/conf/common_conf.h"

struct geo_db;

/* The texts of `country_path` are borrowed while the database is open. Errors: -ENOENT, -EINVAL,
 * -ENOMEM; *ret_why is then a static message. */
int geo_db_open(const struct geography_conf *conf, struct geo_db **ret_db, const char **ret_why);
void geo_db_close(struct geo_db *db); /* NULL is fine */
/* The build time from the metadata, in Unix seconds. */
int64_t geo_db_build_time_s(const struct geo_db *db);

/* Parses "64500" or "AS64500", in either case. Returns 0 for other text. */
uint32_t geo_asn_parse(struct span text);
/* Packs an ISO 3166-2 code such as "US-CA", in either case. Returns 0 for other text. */
uint32_t geo_subdivision_parse(struct span text);
/* The country of a packed code, as in country_code_of(). */
static inline uint16_t geo_subdivision_country(uint32_t subdivision)
{
	return (uint16_t)(subdivision >> 16);
}

enum { GEO_SUBDIVISION_LEVELS = 2 }; /* such as a region and a province inside it */

struct geo_record {
	char country[3];                               /* ISO 3166-1, in capitals; "": none */
	char continent[3];                             /* "EU"; "": none */
	bool located;                                  /* the coordinates are valid */
	double latitude, longitude;                    /* degrees */
	uint32_t asn;                                  /* 0: none */
	uint32_t subdivisions[GEO_SUBDIVISION_LEVELS]; /* packed; 0: none */
};

/* Maps a record to the value that the tree stores for it. It runs once per distinct record. */
typedef int (*geo_value_fn)(const struct geo_record *record, void *arg, uint32_t *ret_value);

/* Converts the IPv4 or IPv6 networks into a new, finished tree. Errors: those of value(), -EINVAL
 * (the database is damaged), -ENOMEM. */
int geo_db_to_tree(const struct geo_db *db, bool v4, geo_value_fn value, void *arg,
		   struct prefix_tree **ret_tree);
/* Returns false if the address has no record. */
bool geo_db_find(const struct geo_db *db, const struct addr *addr, struct geo_record *ret_record);
