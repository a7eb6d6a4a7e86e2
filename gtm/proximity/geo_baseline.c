/* SPDX-License-Identifier: Apache-2.0
 *
 * geo_baseline: computes the distances between regions, and the initial proximity map.
 */
#include "gtm/proximity/geo_baseline.h"

#include "core/base/error.h"
#include "core/base/hash.h"

static void rank_neighbours(struct geo_baseline *baseline, size_t from)
{
	double km[PROX_MAX_REGIONS];
	uint8_t order[PROX_MAX_REGIONS], *next = baseline->neighbours[from];

	place_distances_km(baseline->places[from], baseline->places, baseline->n_regions, km);
	place_order(km, baseline->n_regions, order);
	*next++ = (uint8_t)from;
	for (size_t i = 0; i < baseline->n_regions; i++) {
		baseline->km[from][i] = (float)km[i];
		if (order[i] != from)
			*next++ = order[i];
	}
}

static uint64_t baseline_fingerprint(const struct geo_baseline *baseline)
{
	uint64_t fingerprint = (baseline->geo ? geo_trees(baseline->geo).fingerprint : 0) +
			       baseline->ranks_by_latency;

	fingerprint = hash_fixed(span_of(baseline->conf, sizeof(*baseline->conf)), fingerprint);
	for (size_t i = 0; i < baseline->n_regions; i++) {
		const double place[] = { baseline->places[i].latitude,
					 baseline->places[i].longitude };

		fingerprint = hash_fixed(span_str(baseline->names[i]), fingerprint);
		fingerprint = hash_fixed(
			span_of(place, baseline->places[i].known ? sizeof(place) : 0), fingerprint);
	}
	for (const struct prox_pin *pin = baseline->pins;
	     pin && pin < baseline->pins + baseline->n_pins; pin++)
		fingerprint = hash_fixed(
			span_of(pin->clients, pin->n_clients * sizeof(*pin->clients)), fingerprint);
	return fingerprint;
}

int baseline_init(struct geo_baseline *baseline)
{
	for (size_t i = 0; i < baseline->n_regions; i++)
		rank_neighbours(baseline, i);
	baseline->fingerprint = baseline_fingerprint(baseline);
	return err_pass(prox_map_new(baseline->geo, baseline->n_regions, baseline->pins,
				     baseline->n_pins, &baseline->map));
}

void baseline_fini(struct geo_baseline *baseline)
{
	prox_map_unref(baseline->map);
	baseline->map = NULL;
}

uint8_t baseline_region(const struct geo_baseline *baseline, struct span name)
{
	for (size_t i = 0; i < baseline->n_regions; i++) {
		if (span_eq(span_str(baseline->names[i]), name))
			return (uint8_t)i;
	}
	return NO_REGION;
}
