/* SPDX-License-Identifier: Apache-2.0
 *
 * coordinates: the locations of the countries are in country_coordinates.def.
 */
#include "gtm/proximity/coordinates.h"

#include <math.h>
#include <stdlib.h>

#include "core/base/obj.h"

static const double earth_radius_km = 6371.0088; /* mean, IUGG */

struct country {
	char code[3];
	struct geo_place place;
};

static const struct country countries[] = {
#define COUNTRY(code, latitude, longitude) { code, { latitude, longitude, true } },
#include "gtm/proximity/country_coordinates.def"
#undef COUNTRY
};

static int compare_country_code(const void *key, const void *item)
{
	return memcmp(key, ((const struct country *)item)->code, 2);
}

struct geo_place place_of_country(struct span code)
{
	const struct country *found = NULL;

	if (code.len == 2)
		found = bsearch(code.at, countries, ARRAY_LEN(countries), sizeof(*countries),
				compare_country_code);
	return found ? found->place : (struct geo_place){ 0 };
}

struct geo_place place_of_continent(const char code[3])
{
	static const struct country continents[] = {
		{ "AF", { 5, 18, true } },    { "AN", { -78, 167, true } },
		{ "AS", { 25, 98, true } },   { "EU", { 50, 10, true } },
		{ "NA", { 35, -93, true } },  { "OC", { -32, 150, true } },
		{ "SA", { -15, -58, true } },
	};
	const struct country *found = bsearch(code, continents, ARRAY_LEN(continents),
					      sizeof(*continents), compare_country_code);

	return found ? found->place : (struct geo_place){ 0 };
}

static double to_radians(double degrees)
{
	return degrees * M_PI / 180.0;
}

/* The haversine formula, which is also accurate for short distances. */
double place_distance_km(struct geo_place a, struct geo_place b)
{
	MUST(a.known && b.known);
	double dlat = sin(to_radians(b.latitude - a.latitude) / 2);
	double dlon = sin(to_radians(b.longitude - a.longitude) / 2);
	double h = dlat * dlat +
		   cos(to_radians(a.latitude)) * cos(to_radians(b.latitude)) * dlon * dlon;

	return 2 * earth_radius_km * asin(fmin(1.0, sqrt(h)));
}

void place_distances_km(struct geo_place from, const struct geo_place *places, size_t n,
			double *ret_km)
{
	for (size_t i = 0; i < n; i++)
		ret_km[i] = from.known && places[i].known ? place_distance_km(places[i], from) : -1;
}

bool place_is_nearer(double a_km, double b_km)
{
	return a_km >= 0 && (b_km < 0 || a_km < b_km);
}

void place_order(const double *km, size_t n, uint8_t *ret_order)
{
	for (size_t i = 0; i < n; i++) {
		size_t at = i;

		for (; at > 0 && place_is_nearer(km[i], km[ret_order[at - 1]]); at--)
			ret_order[at] = ret_order[at - 1];
		ret_order[at] = (uint8_t)i;
	}
}
