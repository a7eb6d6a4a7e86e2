/* SPDX-License-Identifier: Apache-2.0
 *
 * geo_db: a MaxMind database, by country or by city: every network once, folded into a prefix tree,
 * and the record of one address. The only file that knows libmaxminddb. Control thread or pool.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/prefix_tree.h"

struct geo_db;

/* `country_path`: where a record keeps its country's code: NULL-terminated, as libmaxminddb takes
 * it, borrowed for the database's life. NULL: the common layouts. Errors: -ENOENT,
 * -EINVAL, -ENOMEM; *ret_why then says it for people (static). */
int geo_db_open(const char *path, const char *const *country_path, struct geo_db **ret_db,
		const char **ret_why);
void geo_db_close(struct geo_db *db); /* NULL is fine */
/* When it was made, as it says: seconds since 1970. */
int64_t geo_db_made_s(const struct geo_db *db);

struct geo_record {
	char country[3];            /* ISO 3166-1, in capitals; "": none */
	char continent[3];          /* "EU"; "": none */
	bool located;               /* these two are known: */
	double latitude, longitude; /* degrees */
};

/* Gives each distinct record its value, once; then the tree has that value wherever the record
 * stands. */
typedef int (*geo_value_fn)(const struct geo_record *record, void *arg, uint32_t *ret_value);

/* Folds the IPv4 (or IPv6) networks into a new, finished tree. Errors: those of value(), -EINVAL
 * (the database is damaged), -ENOMEM. */
int geo_db_fold(const struct geo_db *db, bool v4, geo_value_fn value, void *arg,
		struct prefix_tree **ret_tree);
/* The record of one address. False: none. */
bool geo_db_find(const struct geo_db *db, const struct addr *addr, struct geo_record *ret_record);
