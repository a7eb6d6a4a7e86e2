/* SPDX-License-Identifier: Apache-2.0
 *
 * micro_latency: the numbers of docs/internals/steering.md: what sampling costs, with real system
 * calls; and, in virtual time, what 20 regions of 100,000 networks send a GTM, and how true that
 * is. No verdict. cmake --build --preset release --target micro_latency &&
 * build/release/tests/micro_latency
 */
#include <malloc.h>
#include <math.h>
#include <stdio.h>

#include "cluster/latency/rtt_feed.h"
#include "tests/unit/edge/listen/sampler_stage.h"

enum {
	REGIONS = 20,
	NETS = 100000,
	APART = 140, /* so they are all over IPv4 */
	SAMPLES_PER_S = 1000,
	HOUR_S = 3600,
	CHANGES_PER_S = 3, /* of paths: a tenth of all in an hour */
	ENOUGH = 8,
	MAX_PERMILLE = 1000,
};

static struct rng rng;
static struct rtt_table *table;
static mono_t now;
static double true_us[NETS];
static struct digest_row heard[NETS];
static uint64_t errors[2][MAX_PERMILLE + 1]; /* by network, by connection */

static double cpu_ns(void)
{
	struct timespec at;

	MUST(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &at) == 0);
	return (double)at.tv_sec * 1e9 + (double)at.tv_nsec;
}

/* Zipf's law, with a flat top. */
static uint32_t draw_net(void)
{
	return (uint32_t)(100 * pow(NETS / 100.0 + 1, rng_unit(&rng))) - 100;
}

static void on_samples(const struct rtt_sample *samples, size_t n, void *arg)
{
	struct digest_row row;

	(void)arg;
	for (size_t i = 0; i < n; i++)
		rtt_table_add(table, samples[i].net, samples[i].rtt_us, now);
	while (rtt_table_next_change(table, now, &row))
		;
}

static void measure_cost(int per_s)
{
	static uint32_t nets[1000000];
	struct sampler_stage stage;

	for (size_t i = 0; i < ARRAY_LEN(nets); i++)
		nets[i] = draw_net();
	stage_open(&stage, on_samples);
	MUST(rtt_table_new(RTT_TABLE_EDGE_BYTES, 1, &table) == 0);
	now = mono_read();
	double from = cpu_ns();
	for (size_t i = 0; i < ARRAY_LEN(nets); i++) {
		now = mono_add_us(now, 1000000 / per_s);
		stage_meet(&stage, nets[i], now);
		if (i % (size_t)(per_s / 8) == 0)
			MUST(loop_turn(stage.setup.loop, 0) >= 0);
	}
	printf("%5d connections a second: %4.0f ns each, table included\n", per_s,
	       (cpu_ns() - from) / 1e6);
	stage_close(&stage);
	rtt_table_free(table);
}

/* To the end, as a GTM does. Returns the bytes of the answers. */
static size_t read_all(struct rtt_cursor *mark)
{
	static struct digest_row rows[DIGEST_MAX_ROWS];
	size_t bytes = 0;

	do {
		size_t n = rtt_table_read(table, mark, now, DIGEST_MAX_ROWS, rows);
		struct buf out;

		buf_init(&out, DIGEST_MAX_BYTES);
		MUST(digest_pack(rows, n, &out) == 0 && digest_unpack(buf_span(&out), rows, &n));
		for (size_t i = 0; i < n; i++)
			if (net_width_of(rows[i].net) == NET_NARROW)
				heard[(rows[i].net >> 40) / APART] = rows[i];
		bytes += RTT_FEED_OVERHEAD_BYTES + out.len;
		buf_fini(&out);
	} while (mark->slot != 0);
	return bytes;
}

/* Clients of a network differ by up to 35%, and one in twenty is three times as far. */
static size_t run_hour(struct rtt_cursor *mark)
{
	struct rtt_sample samples[SAMPLES_PER_S];
	size_t bytes = 0;

	for (int s = 0; s < HOUR_S; s++) {
		now = mono_add_ms(now, MS_PER_S);
		for (int i = 0; i < CHANGES_PER_S; i++)
			true_us[rng_below(&rng, NETS)] *= rng_below(&rng, 2) ? 1.5 : 1 / 1.5;
		for (int i = 0; i < SAMPLES_PER_S; i++) {
			uint64_t net = draw_net();
			double noise = rng_below(&rng, 20)
					       ? 0.65 + 0.35 * (rng_unit(&rng) + rng_unit(&rng))
					       : 3;

			samples[i] =
				(struct rtt_sample){ net_widen(net * APART << 40, NET_NARROW),
						     (uint32_t)(true_us[net] * noise), LOSS_NONE };
		}
		on_samples(samples, SAMPLES_PER_S, NULL);
		bytes += read_all(mark);
	}
	return bytes;
}

static void note_error(uint64_t *counts, uint32_t net)
{
	if (heard[net].n_samples >= ENOUGH)
		counts[(size_t)fmin(fabs(heard[net].rtt_us / true_us[net] - 1) * 1000,
				    MAX_PERMILLE)]++;
}

static void print_errors(const char *what, const uint64_t *counts)
{
	static const unsigned pcts[] = { 50, 90, 95, 99 };
	uint64_t all = 0, below = 0;
	size_t permille = 0;

	for (size_t i = 0; i <= MAX_PERMILLE; i++)
		all += counts[i];
	printf("%s: %.0f%% have %d samples; off by", what, 100.0 * (double)all / REGIONS / NETS,
	       ENOUGH);
	for (size_t i = 0; i < ARRAY_LEN(pcts); i++) {
		while (below * 100 < all * pcts[i])
			below += counts[permille++];
		printf(" p%u %.1f%%", pcts[i], (double)permille / 10);
	}
	printf("\n");
}

static size_t bytes_held(void)
{
	struct mallinfo2 info = mallinfo2();

	return info.uordblks + info.hblkhd;
}

static void measure_memory(void)
{
	struct rtt_sampler *sampler;
	struct rtt_feed *feed;
	size_t before = bytes_held();

	MUST(rtt_table_new(RTT_TABLE_EDGE_BYTES, 1, &table) == 0);
	MUST(rtt_feed_new(&(struct rtt_feed_conf){ .table = table }, &feed) == 0);
	size_t shared = bytes_held() - before;
	MUST(rtt_sampler_new(&(struct rtt_sampler_setup){ 0 }, &sampler) == 0);
	printf("held: %zu bytes, and %zu a worker\n", shared, bytes_held() - before - shared);
	rtt_sampler_free(sampler);
	rtt_feed_free(feed);
	rtt_table_free(table);
}

int main(void)
{
	size_t first = 0, second = 0, whole = 0;
	double whole_ns = 0;

	rng_seed(&rng, 1);
	measure_memory();
	measure_cost(RTT_SAMPLER_PER_S);
	measure_cost(5000);
	measure_cost(20000);
	for (unsigned region = 0; region < REGIONS; region++) {
		struct rtt_cursor mark = { 0 }, late = { 0 };

		MUST(rtt_table_new(RTT_TABLE_EDGE_BYTES, region, &table) == 0);
		memset(heard, 0, sizeof(heard));
		for (size_t i = 0; i < NETS; i++)
			true_us[i] = 5000 * pow(60, rng_unit(&rng));
		first += run_hour(&mark);
		second += run_hour(&mark);
		for (uint32_t i = 0; i < NETS; i++) {
			note_error(errors[0], i);
			note_error(errors[1], draw_net());
		}
		whole_ns -= cpu_ns();
		whole += read_all(&late);
		whole_ns += cpu_ns();
		rtt_table_free(table);
	}
	printf("into a GTM: %zu B/s in the first hour, %zu in the second\n", first / HOUR_S,
	       second / HOUR_S);
	printf("all at once: %zu bytes; a full answer takes %.0f us\n", whole,
	       whole_ns / 1000 / REGIONS / NETS * DIGEST_MAX_ROWS);
	print_errors("networks", errors[0]);
	print_errors("connections", errors[1]);
	return 0;
}
