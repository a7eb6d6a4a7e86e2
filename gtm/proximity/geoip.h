/* SPDX-License-Identifier: Apache-2.0
 *
 * geoip: from a client's prefix to regions ranked by great-circle distance.
 *
 * The MMDB (country or city; where its records keep their facts is configuration) is walked once
 * when it is loaded, and folded, with the regions' locations, into one prefix tree whose leaves are
 * small shared rankings: a query costs one match and never opens the database.
 */
#pragma once

#include "core/base/prefix_tree.h"
#include "gtm/proximity/client_subnet.h"
#include "gtm/proximity/coordinates.h"

enum { GEO_MAX_PATH = 8, GEO_MAX_REGIONS = 64 };

struct geo_conf {
	const char *database;
	/* Where a record keeps its country's code: NULL-terminated, as libmaxminddb takes it. NULL:
	 * the common layouts. A record's coordinates take precedence. */
	const char *const *country_path;
};

struct geo_ranking; /* immutable; any thread */

/* `places[i]` is where region i is; regions without a place are ranked last, in their order. Blocks
 * for about a tenth of a second: control thread or pool. Errors are logged here, once, with the
 * file: -ENOENT, -EINVAL (no MMDB), -ENOMEM. */
int geo_ranking_new(const struct geo_conf *conf, const struct geo_place *places, size_t n_places,
		    struct geo_ranking **ret_ranking);
void geo_ranking_free(struct geo_ranking *ranking); /* NULL is fine */

/* Borrowed from the ranking. */
struct geo_folded {
	const struct prefix_tree *v4, *v6; /* a leaf's value is the number of an order */
	const uint8_t *orders;             /* of all regions' indexes each, the nearest first */
	size_t n_orders;
	uint64_t stamp; /* of the file, and how it was read */
};
struct geo_folded geo_folded(const struct geo_ranking *ranking);

/* What the database says of this client, and how far each region is. Opens the
 * database. */
struct geo_origin {
	char country[3], continent[3]; /* "" when the record has none */
	struct geo_place place;
	double km[GEO_MAX_REGIONS]; /* < 0: unknown */
};
void geo_locate(const struct geo_ranking *ranking, const struct client_net *client,
		struct geo_origin *ret_origin);
