/* SPDX-License-Identifier: Apache-2.0
 *
 * coordinates: points on the earth: countries, and the great circle between two points. Any thread.
 */
#pragma once

#include "core/base/span.h"

struct geo_place {
	double latitude, longitude; /* degrees */
	bool known;
};

/* Where the people of a country are, by its ISO 3166-1 code in capitals. */
struct geo_place place_of_country(struct span code);
/* The same for a continent, by its code in MMDBs. */
struct geo_place place_of_continent(const char code[3]);
/* Along the surface; both must be known. */
double place_distance_km(struct geo_place a, struct geo_place b);
/* To each of n places; < 0 where one of the two is not known. */
void place_distances_km(struct geo_place from, const struct geo_place *places, size_t n,
			double *ret_km);
/* Of two such distances; the unknown is the farther. */
bool place_is_nearer(double a_km, double b_km);
/* The indexes of such distances: the nearest first, the unknown last, else as they stand. */
void place_order(const double *km, size_t n, uint8_t *ret_order);
