/* SPDX-License-Identifier: Apache-2.0
 *
 * coordinates: locations of countries and continents, and great-circle distances. Any thread.
 */
#pragma once

#include "core/base/span.h"

struct geo_place {
	double latitude, longitude; /* degrees */
	bool known;
};

/* A country's centre of population, by its ISO 3166-1 code in capitals. */
struct geo_place place_of_country(struct span code);
/* The same for a continent, by its code in MMDBs. */
struct geo_place place_of_continent(const char code[3]);
/* Both locations must be known. */
double place_distance_km(struct geo_place a, struct geo_place b);
/* The distance to each of `n` locations; < 0 if either end is unknown. */
void place_distances_km(struct geo_place from, const struct geo_place *places, size_t n,
			double *ret_km);
/* Compares two such distances; an unknown one is the farther. */
bool place_is_nearer(double a_km, double b_km);
/* A stable sort of such distances' indexes: the nearest first, the unknown last. */
void place_order(const double *km, size_t n, uint8_t *ret_order);
