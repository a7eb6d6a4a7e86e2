/* SPDX-License-Identifier: Apache-2.0
 *
 * steer-sim: one run. run.py calls it, asks the oracle, and holds the results against the targets.
 */
#include "traffic.h"

#include "core/log/log.h"

static const char *const methods[] = { "meridian", "geo", "healthy", "round-robin", "weighted" };

int main(int argc, char **argv)
{
	static struct world_traffic traffic = { .scenario = scenarios };
	bool has_all = argc == 6 || argc == 7;
	char *share = has_all ? strchr(argv[1], ':') : NULL;
	uint64_t seed, n_nets;

	if (share)
		*share++ = '\0';
	while (has_all && traffic.scenario->name && strcmp(traffic.scenario->name, argv[1]) != 0)
		traffic.scenario++;
	while (has_all && traffic.method < ARRAY_LEN(methods) &&
	       strcmp(methods[traffic.method], argv[2]) != 0)
		traffic.method++;
	if (!has_all || !traffic.scenario->name || traffic.method == ARRAY_LEN(methods) ||
	    (share && !span_to_u64(span_str(share), 100, &traffic.keep_alive_pct)) ||
	    !span_to_u64(span_str(argv[3]), UINT32_MAX, &seed) ||
	    !span_to_u64(span_str(argv[4]), 600000, &n_nets) || n_nets < PROVIDER_NETS) {
		fprintf(stderr, "usage: steer-sim SCENARIO[:KEEP-ALIVE-PCT] METHOD SEED NETWORKS "
				"RULES [TRUTH-FILE]\n");
		return 64;
	}
	MUST(log_open(&(struct log_conf){ .level = LOG_LEVEL_ERROR }) == 0);
	traffic.truth = argv[6] ? fopen(argv[6], "we") : NULL;
	rng_seed(&traffic.weather, seed);
	rng_seed(&traffic.rng, ~seed);
	rng_seed(&traffic.sampling, seed << 32);
	rng_seed(&traffic.pacing, ~seed << 32);
	people_make(&traffic, n_nets);
	gtms_start(&traffic, argv[5]);
	traffic_run(&traffic);
	score_print(&traffic);

	gtms_stop(&traffic);
	for (size_t i = 0; i < N_PLACES; i++)
		rtt_table_free(traffic.regions[i].rtts);
	free(traffic.providers);
	return traffic.truth && fclose(traffic.truth) != 0;
}
