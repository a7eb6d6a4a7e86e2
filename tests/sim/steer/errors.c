/* SPDX-License-Identifier: Apache-2.0
 *
 * errors: failing origins. A region fails the requests above its capacity, and those that the
 * scenario says. Its edge samples them, and counts the samples with the shipped code.
 */
#include "traffic.h"

#include <math.h>

#include "core/base/hash.h"

enum { SAMPLES_PER_S = 128, N_PATHS = 50, WARM_S = 30 };

double errors_ratio(const struct region *region)
{
	double capacity_rps = region_capacity_rps(region);
	double served = capacity_rps > 0 ? fmin(1, capacity_rps / fmax(region->load_rps, 1)) : 1;

	return 1 - served * (1 - region->fault_ratio);
}

static void add_sample(struct world_traffic *traffic, struct region *region, uint32_t ip)
{
	uint64_t path = rng_below(&traffic->sampling, N_PATHS);
	bool fails = rng_unit(&traffic->sampling) < errors_ratio(region);

	if (region->n_samples < MAX_SAMPLES)
		region->samples[region->n_samples++] = (struct outcome_sample){
			.service = error_service_key("web"),
			.result = fails ? OUTCOME_ERROR : OUTCOME_ANSWERED,
			.network = error_network_key(hash_fixed(span_of(&ip, sizeof(ip)), 0)),
			.kind = error_kind_key(hash_fixed(SPAN_NONE, path)),
			.directory = 2,
			.is_busy = fails && region->fault_ratio <= 0,
		};
}

/* `odds`: for each region, the samples that one request a second yields. */
static void sample_second(struct world_traffic *traffic, const double *odds)
{
	for (size_t i = 0; i < traffic->n_providers * PROVIDER_NETS; i++) {
		const struct provider *provider = &traffic->providers[i / PROVIDER_NETS];
		const struct client *client = &provider->clients[i % PROVIDER_NETS];

		if (odds[client->region] <= 0)
			continue;
		double rps = client->weight * traffic->regions[provider->hub].demand;
		for (int n = (int)(rps * odds[client->region] + rng_unit(&traffic->sampling));
		     n > 0; n--)
			add_sample(traffic, &traffic->regions[client->region], (uint32_t)i << 8);
	}
}

static bool has_reported_failures(const struct world_traffic *traffic, int at_s)
{
	bool any = false;

	for (size_t i = 0; i < N_PLACES; i++) {
		const struct region *region = &traffic->regions[i];

		any |= region->told_errors[(size_t)at_s % ARRAY_LEN(region->told_errors)]
			       .all.failures > 0;
	}
	return any;
}

static void report(struct region *region, int at_s)
{
	struct error_counts counts = { 0 };
	static struct orders no_workers;

	region->windows.orders = &no_workers;
	outcome_windows_add(&region->windows, region->samples, region->n_samples);
	region->n_samples = 0;
	(void)outcome_windows_count(&region->windows, "web", &counts);
	outcome_windows_advance(&region->windows);
	counts.load_rps =
		(uint32_t)region->told_rps[(size_t)(at_s + 1) % ARRAY_LEN(region->told_rps)];
	region->told_errors[(size_t)(at_s + 1) % ARRAY_LEN(region->told_errors)] = counts;
}

/* To save time, a healthy region is sampled only just before the scenario begins, and while
 * another fails. */
static bool is_sampled(const struct world_traffic *traffic, const struct region *region)
{
	return errors_ratio(region) > 0 ||
	       (traffic->now_s >= HOUR_S - WARM_S && traffic->now_s < HOUR_S);
}

void errors_step(struct world_traffic *traffic)
{
	double odds[N_PLACES];
	bool any = has_reported_failures(traffic, traffic->now_s);

	for (size_t i = 0; i < N_PLACES; i++)
		any |= is_sampled(traffic, &traffic->regions[i]);
	for (size_t i = 0; i < N_PLACES; i++)
		odds[i] = fmin(1, SAMPLES_PER_S / fmax(traffic->regions[i].load_rps, 1));
	for (int at_s = traffic->now_s; at_s < traffic->now_s + traffic->step_s; at_s++) {
		if (any)
			sample_second(traffic, odds);
		for (size_t i = 0; i < N_PLACES; i++)
			report(&traffic->regions[i], at_s);
	}
}

void errors_stop(struct world_traffic *traffic)
{
	for (size_t i = 0; i < N_PLACES; i++)
		outcome_windows_fini(&traffic->regions[i].windows);
}
