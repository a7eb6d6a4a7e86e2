/* SPDX-License-Identifier: Apache-2.0
 *
 * geo_baseline: computes the distances between regions, and the initial proximity map.
 */
#include "gtm/proximity/geo_baseline.h"

#include "core/base/error.h"
#include "core/base/hash.h"

static void look_around(struct ground *ground, size_t from)
{
	double km[NEAR_MAX_REGIONS];
	uint8_t order[NEAR_MAX_REGIONS], *next = ground->around[from];

	place_distances_km(ground->places[from], ground->places, ground->n_regions, km);
	place_order(km, ground->n_regions, order);
	*next++ = (uint8_t)from;
	for (size_t i = 0; i < ground->n_regions; i++) {
		ground->km[from][i] = (float)km[i];
		if (order[i] != from)
			*next++ = order[i];
	}
}

static uint64_t stamp_of(const struct ground *ground)
{
	uint64_t stamp =
		(ground->geo ? geo_folded(ground->geo).stamp : 0) + ground->ranks_by_latency;

	stamp = hash_fixed(span_of(ground->conf, sizeof(*ground->conf)), stamp);
	for (size_t i = 0; i < ground->n_regions; i++) {
		const double place[] = { ground->places[i].latitude, ground->places[i].longitude };

		stamp = hash_fixed(span_str(ground->names[i]), stamp);
		stamp = hash_fixed(span_of(place, ground->places[i].known ? sizeof(place) : 0),
				   stamp);
	}
	for (const struct near_pin *pin = ground->pins; pin && pin < ground->pins + ground->n_pins;
	     pin++)
		stamp = hash_fixed(span_of(pin->clients, pin->n_clients * sizeof(*pin->clients)),
				   stamp);
	return stamp;
}

int ground_lay(struct ground *ground)
{
	for (size_t i = 0; i < ground->n_regions; i++)
		look_around(ground, i);
	ground->stamp = stamp_of(ground);
	return err_pass(near_map_new(ground->geo, ground->n_regions, ground->pins, ground->n_pins,
				     &ground->map));
}

void ground_fini(struct ground *ground)
{
	near_map_unref(ground->map);
	ground->map = NULL;
}

uint8_t ground_region(const struct ground *ground, struct span name)
{
	for (size_t i = 0; i < ground->n_regions; i++) {
		if (span_eq(span_str(ground->names[i]), name))
			return (uint8_t)i;
	}
	return NO_REGION;
}
