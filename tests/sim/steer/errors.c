/* SPDX-License-Identifier: Apache-2.0
 *
 * errors: failing origins. A region fails the requests above its capacity, and those that the
 * scenario says. Its edge samples them, and counts the samples with the shipped code.
 */
#include "traffic.h"

#include <math.h>

#include "core/base/hash.h"

enum { SAMPLES_PER_S = 128, N_PATHS = 50, BROKEN_PATH = 1, HOSTILE_IP = 1 };

double errors_ratio(const struct region *region)
{
	double capacity_rps = region_capacity_rps(region);
	double served = capacity_rps > 0 ? fmin(1, capacity_rps / fmax(region->load_rps, 1)) : 1;

	return 1 - served * (1 - region->faults.ratio);
}

static bool has_failures(const struct region *region)
{
	return errors_ratio(region) > 0 || region->faults.on_one_path > 0 ||
	       region->faults.from_one_network > 0;
}

static struct error_second *second_of(struct region *region, int at_s)
{
	return &region->seconds[(size_t)at_s % ARRAY_LEN(region->seconds)];
}

static void add_sample(struct world_traffic *traffic, struct region *region, int at_s, uint32_t ip)
{
	struct rng *rng = &traffic->sampling;
	struct error_sample sample = { .path = BROKEN_PATH + 1 + (uint32_t)rng_below(rng, N_PATHS),
				       .failed = rng_unit(rng) < errors_ratio(region) };

	if (rng_unit(rng) < region->faults.on_one_path)
		sample = (struct error_sample){ .path = BROKEN_PATH, .failed = true };
	if (rng_unit(rng) < region->faults.from_one_network) {
		ip = HOSTILE_IP;
		sample.failed = true;
	}
	sample.pattern = sample.path;
	sample.network = (uint32_t)hash_fixed(span_of(&ip, sizeof(ip)), 0);
	struct error_second *second =
		second_of(region, at_s + (sample.failed && region->faults.hang ? STALL_S : 0));
	if (second->n < ARRAY_LEN(second->samples))
		second->samples[second->n++] = sample;
}

/* `odds`: for each region, the samples that one request a second yields. */
static void sample_second(struct world_traffic *traffic, const double *odds, int at_s)
{
	for (size_t i = 0; i < traffic->n_providers * PROVIDER_NETS; i++) {
		const struct provider *provider = &traffic->providers[i / PROVIDER_NETS];
		const struct client *client = &provider->clients[i % PROVIDER_NETS];

		if (odds[client->region] <= 0)
			continue;
		double rps = client->weight * traffic->regions[provider->hub].demand;
		for (int n = (int)(rps * odds[client->region] + rng_unit(&traffic->sampling));
		     n > 0; n--)
			add_sample(traffic, &traffic->regions[client->region], at_s,
				   (uint32_t)i << 8);
	}
}

static void report(struct region *region, int from_s, int at_s)
{
	struct error_sample samples[ERROR_WINDOW_S * ARRAY_LEN(region->seconds[0].samples)];
	size_t n = 0;

	for (int age_s = 0; age_s < ERROR_WINDOW_S && age_s <= at_s; age_s++) {
		const struct error_second *second = second_of(region, at_s - age_s);

		memcpy(samples + n, second->samples, second->n * sizeof(*samples));
		n += second->n;
	}
	struct error_counts counts = error_counts_of(samples, n);
	counts.service = error_service_key("web");
	counts.load_rps =
		(uint32_t)region->told_rps[(size_t)(at_s + 1) % ARRAY_LEN(region->told_rps)];
	region->had_failures = counts.all.failures > 0;
	for (int s = from_s; s <= at_s; s++)
		region->told_errors[(size_t)(s + 1) % ARRAY_LEN(region->told_errors)] = counts;
}

void errors_step(struct world_traffic *traffic)
{
	double odds[N_PLACES];
	bool any = false;

	for (size_t i = 0; i < N_PLACES; i++) {
		const struct region *region = &traffic->regions[i];
		bool is_sampled = has_failures(region) || region->had_failures;

		odds[i] = is_sampled ? fmin(1, SAMPLES_PER_S / fmax(region->load_rps, 1)) : 0;
		any |= is_sampled;
	}
	for (int at_s = traffic->now_s; at_s < traffic->now_s + traffic->step_s; at_s++) {
		for (size_t i = 0; i < N_PLACES; i++)
			second_of(&traffic->regions[i], at_s + STALL_S)->n = 0;
		if (any)
			sample_second(traffic, odds, at_s);
	}
	for (size_t i = 0; i < N_PLACES; i++)
		report(&traffic->regions[i], traffic->now_s, traffic->now_s + traffic->step_s - 1);
}
