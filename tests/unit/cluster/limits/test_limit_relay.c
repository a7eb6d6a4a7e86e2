/* SPDX-License-Identifier: Apache-2.0
 *
 * test_limit_relay: a seeded simulation of `scope: cluster`, with the shipped buckets and relay.
 * Each edge has a clock of its own. LIMIT_SEED=N selects another seed, and prints every result.
 */
#include "cluster/limits/limit_relay.h"

#include <math.h>
#include <stdio.h>
#include <sys/queue.h>
#include <unistd.h>

#include "core/base/obj.h"
#include "core/base/rng.h"
#include "tests/unit/edge/edge_test.h"

enum { MAX_EDGES = 120, WAN_MS = 80, MAX_KEYS = 600, MAX_SECONDS = 64 };

struct flight {
	STAILQ_ENTRY(flight) entry;
	struct edge *from, *to;
	int64_t at_ms;
	struct limit_report report;
	struct limit_row rows[];
};
STAILQ_HEAD(flights, flight);

static struct edge {
	struct view_member member;
	struct limit_relay *relay;
	struct cluster_limit limit;
	int64_t offset_ns, phase_ms;
	int side; /* of a partition */
} edges[MAX_EDGES];

static struct world {
	size_t n_edges;
	struct rng rng;
	int64_t now_ns, next_ms;
	double rate;
	uint8_t secret;
	bool is_stalled;
	struct flights flights[2]; /* within a region, and between regions */
	uint64_t n_rows, n_dropped, n_offered, n_refused;
	uint32_t n_admitted[MAX_KEYS];
	uint32_t n_released[MAX_SECONDS]; /* as with `delay_after: 0` */
} world;

static uint64_t seed;

static mono_t clock_of(const struct edge *edge)
{
	return (mono_t){ world.now_ns + edge->offset_ns };
}

static void on_send(const struct member_id *to, const struct addr *addr,
		    const struct limit_report *report, void *from)
{
	struct flight *flight = malloc(sizeof(*flight) + report->n_rows * sizeof(*report->rows));

	(void)addr;
	MUST(flight);
	*flight = (struct flight){ .from = from, .to = &edges[to->bytes[0]], .report = *report };
	flight->report.rows =
		memcpy(flight->rows, report->rows, report->n_rows * sizeof(*report->rows));
	bool is_far = flight->from->member.region != flight->to->member.region;
	flight->at_ms = world.next_ms + (is_far ? WAN_MS : 1);
	STAILQ_INSERT_TAIL(&world.flights[is_far], flight, entry);
	world.n_rows += report->n_rows;
}

static void publish_views(void)
{
	for (struct edge *edge = edges; edge < edges + world.n_edges; edge++) {
		const struct view_member *peers[MAX_EDGES];
		struct limit_cluster cluster = { peers, 0, &edge->member, 0, { world.secret } };

		for (const struct edge *other = edges; other < edges + world.n_edges; other++) {
			bool is_far = other->member.region != edge->member.region;

			if (other->side != edge->side ||
			    (is_far && edge->member.gossip_role == GOSSIP_LOCAL))
				continue;
			cluster.n_edges++;
			if (!is_far || other->member.gossip_role != GOSSIP_LOCAL)
				peers[cluster.n_peers++] = &other->member;
		}
		limit_relay_set_cluster(edge->relay, &cluster);
	}
}

static void deliver(struct flights *flights)
{
	struct flight *flight;

	while ((flight = STAILQ_FIRST(flights)) && flight->at_ms <= world.next_ms) {
		STAILQ_REMOVE_HEAD(flights, entry);
		if (flight->from->side == flight->to->side)
			(void)limit_relay_receive(flight->to->relay, &flight->from->member.id,
						  &flight->report, clock_of(flight->to));
		free(flight);
	}
}

static void advance(double seconds)
{
	int64_t until_ns = world.now_ns + llround(seconds * 1e9);

	for (; world.next_ms * NS_PER_MS <= until_ns; world.next_ms += 10) {
		world.now_ns = world.next_ms * NS_PER_MS;
		for (size_t i = 0; !world.is_stalled && i < 2; i++)
			deliver(&world.flights[i]);
		for (struct edge *edge = edges; edge < edges + world.n_edges; edge++) {
			mono_t now = clock_of(edge);

			if (world.next_ms % LIMIT_TICK_MS == edge->phase_ms)
				world.n_dropped +=
					limit_relay_tick(edge->relay, now, now).n_dropped;
		}
	}
	world.now_ns = until_ns;
}

static void restart(struct edge *edge, size_t max_keys)
{
	limit_buckets_unref(edge->limit.buckets);
	assert_int_equal(limit_buckets_new(max_keys, rng_u64(&world.rng), &edge->limit.buckets), 0);
	limit_relay_set_limits(edge->relay, &edge->limit, 1);
}

static int end(void **state)
{
	(void)state;
	world.next_ms = INT64_MAX;
	for (size_t i = 0; i < 2; i++)
		deliver(&world.flights[i]);
	for (size_t i = 0; i < world.n_edges; i++) {
		limit_relay_free(edges[i].relay);
		limit_buckets_unref(edges[i].limit.buckets);
	}
	return 0;
}

/* Three regions, after 2 s without requests. */
static void begin(size_t n_edges, double rate, uint32_t burst)
{
	static const char *const regions[] = { "a", "b", "c" };

	end(NULL);
	world = (struct world){ .n_edges = n_edges, .rate = rate, .secret = 1 };
	rng_seed(&world.rng, seed++);
	for (size_t i = 0; i < 2; i++)
		STAILQ_INIT(&world.flights[i]);
	for (size_t i = 0; i < n_edges; i++) {
		edges[i] = (struct edge){
			.member = { .id = { { (uint8_t)i } }, .region = regions[i % 3] },
			.limit = { .id = 7, .rate = { llround(1e9 / rate), burst } },
			.offset_ns = (int64_t)rng_below(&world.rng, UINT64_C(1) << 52),
			.phase_ms = 10 * (int64_t)rng_below(&world.rng, 10),
		};
		if (n_edges > 15)
			edges[i].member.gossip_role =
				i + 15 < n_edges ? GOSSIP_LOCAL : GOSSIP_GATEWAY;
		assert_int_equal(limit_relay_new(on_send, &edges[i], &edges[i].relay), 0);
		restart(&edges[i], 16);
	}
	publish_views();
	advance(2);
}

static void raise_max_keys(size_t max_keys)
{
	for (size_t i = 0; i < world.n_edges; i++)
		restart(&edges[i], max_keys);
}

static struct gcra_result request(size_t at, uint32_t key)
{
	struct gcra_result result = limit_buckets_take(&edges[at].limit, span_of(&key, sizeof(key)),
						       clock_of(&edges[at]))
					    .result;
	int64_t second = (world.now_ns + result.ns) / NS_PER_MS / 1000;

	world.n_refused += !result.passes;
	if (key < MAX_KEYS)
		world.n_admitted[key] += result.passes;
	if (second < MAX_SECONDS)
		world.n_released[second] += result.passes;
	return result;
}

enum spread { ONE, ROUND_ROBIN, RANDOM, UNEVEN, MOVING, N_SPREADS };

static size_t pick(enum spread spread)
{
	if (spread == ONE || (spread == UNEVEN && rng_unit(&world.rng) < 0.8))
		return 0;
	if (spread == MOVING)
		return (size_t)(world.next_ms / 1300) % world.n_edges;
	return (spread == ROUND_ROBIN ? world.n_offered++ : rng_u64(&world.rng)) % world.n_edges;
}

/* Offers key 0 `load` times its rate, at uneven intervals. Returns the share of the rate it got. */
static double offer(enum spread spread, double load, double seconds)
{
	double gap_s = 1 / (load * world.rate);

	world.n_admitted[0] = 0;
	for (long i = lround(seconds / gap_s); i > 0; i--) {
		double before_s = gap_s * rng_unit(&world.rng);

		advance(before_s);
		(void)request(pick(spread), 0);
		advance(gap_s - before_s);
	}
	return world.n_admitted[0] / world.rate / seconds;
}

static void expect_near(double got, double wanted, const char *what)
{
	bool is_near = fabs(got / wanted - 1) <= 0.2001;

	if (!is_near || getenv("LIMIT_SEED"))
		printf("%.2f edges=%zu rate=%g burst=%u %s\n", got / wanted, world.n_edges,
		       world.rate, edges[0].limit.rate.burst, what);
	assert_true(is_near);
}

static void test_a_key_gets_its_rate_after_3_s(void **state)
{
	static const struct {
		size_t n_edges;
		double rate;
		uint32_t burst;
		double load, seconds;
	} rows[] = {
		{ 6, 10, 0, 1.5, 5 },    { 6, 10, 0, 3, 5 },          { 6, 10, 0, 100, 5 },
		{ 6, 10, 10, 1.5, 10 },  { 6, 10, 20, 6, 5 },         { 6, 10, 500, 100, 5 },
		{ 6, 1000, 0, 1.5, 3 },  { 6, 1000, 5000, 5, 2 },     { 6, 1, 0, 1.5, 60 },
		{ 6, 1, 5, 100, 30 },    { 6, 5. / 60, 0, 100, 240 }, { 24, 10, 0, 1.5, 10 },
		{ 24, 10, 50, 100, 10 }, { 120, 100, 0, 1.5, 5 },     { 120, 20, 0, 100, 10 },
	};
	char what[64];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		for (enum spread spread = 0; spread < N_SPREADS; spread++) {
			begin(rows[i].n_edges, rows[i].rate, rows[i].burst);
			(void)offer(spread, rows[i].load, 3);
			snprintf(what, sizeof(what), "load=%g spread=%d", rows[i].load, spread);
			expect_near(offer(spread, rows[i].load, rows[i].seconds), 1, what);
		}
	}
	begin(6, 1000, 0);
	(void)offer(RANDOM, 100, 3);
	expect_near(offer(RANDOM, 100, 1), 1, "load=100");
}

static void test_what_one_edge_admits_is_never_refused(void **state)
{
	static const double rates[] = { 1, 10, 1000 };

	(void)state;
	for (size_t i = 0; i < 12; i++) {
		int64_t full_at_ns = 0;

		begin(i % 2 ? 6 : 120, rates[i % 3], i < 6 ? 0 : 20);
		while (world.next_ms < 9000) {
			advance(rng_unit(&world.rng) / world.rate / 5);
			if (gcra_take(&edges[0].limit.rate, (mono_t){ world.now_ns }, &full_at_ns)
				    .passes)
				assert_true(request(pick(world.next_ms < 5000 ? RANDOM : MOVING), 0)
						    .passes);
		}
	}
}

static void test_bursts_at_all_edges_do_not_multiply_the_rate(void **state)
{
	static const struct {
		uint32_t burst, period_s, n;
	} rows[] = { { 0, 1, 60 }, { 20, 1, 300 }, { 20, 3, 300 }, { 50, 6, 600 } };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		begin(6, 10, rows[i].burst);
		for (uint32_t s = 0; s < 606; s += rows[i].period_s) {
			world.n_admitted[0] *= s != 6;
			for (size_t n = 0; n < rows[i].n; n++)
				(void)request(n % 6, 0);
			advance(rows[i].period_s);
		}
		expect_near(world.n_admitted[0], 6000, "pulses");
	}
}

static void test_delayed_requests_are_released_at_the_rate(void **state)
{
	static const double loads[] = { 1.5, 6, 100 };

	(void)state;
	for (size_t i = 0; i < 6; i++) {
		uint32_t n = 0;

		begin(6, 10, i < 3 ? 20 : 200);
		(void)offer(RANDOM, loads[i % 3], 13);
		for (size_t s = 5; s < 15; s++)
			n += world.n_released[s];
		expect_near(n, 100, i % 3 == 2 ? "released of a flood" : "released");
	}
}

static void test_each_side_of_a_partition_gets_the_rate_and_owes_nothing(void **state)
{
	(void)state;
	for (size_t n = 6; n <= 24; n += 18) {
		begin(n, 100, 0);
		for (int n_sides = 2; n_sides > 0; n_sides--) {
			for (size_t i = 0; i < n; i++)
				edges[i].side = (int)i % n_sides;
			(void)offer(RANDOM, 20, 2);
			publish_views();
			(void)offer(RANDOM, 20, 3);
			expect_near(offer(RANDOM, 20, 5), n_sides, "sides");
		}
		(void)offer(ROUND_ROBIN, 0.5, 5);
		world.n_refused = 0;
		(void)offer(ROUND_ROBIN, 0.5, 3);
		assert_int_equal(world.n_refused, 0);
	}
}

static void test_a_backlog_of_reports_refuses_nothing(void **state)
{
	(void)state;
	begin(6, 100, 2);
	world.is_stalled = true;
	(void)offer(ROUND_ROBIN, 0.9, 10);
	world.is_stalled = false;
	(void)offer(ROUND_ROBIN, 0.9, 3);
	assert_int_equal(world.n_refused, 0);
}

static void test_a_restart_or_a_new_secret_grants_no_new_burst(void **state)
{
	(void)state;
	begin(6, 100, 2000);
	(void)offer(RANDOM, 20, 4);
	restart(&edges[2], 16);
	expect_near(offer(RANDOM, 20, 10), 1, "restart");
	for (world.secret = 2; world.secret < 8; world.secret++) {
		publish_views();
		expect_near(offer(RANDOM, 20, 3), 1, "rotation");
	}
}

static void test_edges_with_other_settings_relay_and_the_higher_rate_applies(void **state)
{
	(void)state;
	begin(24, 100, 0);
	edges[0].limit.rate.interval_ns *= 10;
	(void)offer(RANDOM, 10, 3);
	expect_near(offer(RANDOM, 10, 5), 1, "two rates");

	begin(24, 5. / 60, 0);
	for (size_t i = 2; i < 24; i++)
		limit_relay_set_limits(edges[i].relay, &edges[i].limit, 0);
	assert_true(request(0, 0).passes);
	advance(1);
	struct gcra_result refused = request(1, 0);
	assert_false(refused.passes);
	assert_in_range(refused.ns / NS_PER_MS, 10000, 11000);
	advance((double)refused.ns / 1e9);
	assert_true(request(1, 0).passes);
}

static void test_hundreds_of_keys_each_get_their_rate(void **state)
{
	(void)state;
	begin(6, 10, 0);
	raise_max_keys(10000);
	for (size_t round = 0; round < 390; round++) {
		if (round == 90)
			memset(world.n_admitted, 0, sizeof(world.n_admitted));
		for (uint32_t key = 0; key < MAX_KEYS; key++)
			(void)request(pick(RANDOM), key);
		advance(1. / 30);
	}
	for (size_t key = 0; key < MAX_KEYS; key++)
		assert_in_range(world.n_admitted[key], 80, 120);
}

static void test_keys_that_are_not_busy_cause_no_traffic(void **state)
{
	(void)state;
	begin(6, 10, 0);
	for (uint32_t key = 0; key < 50000; key++) {
		(void)request(key % 6, key);
		advance(1e-5);
	}
	assert_int_equal(world.n_rows + world.n_refused, 0);
}

static void test_full_reports_keep_the_throttled_keys(void **state)
{
	(void)state;
	begin(3, 2, 0);
	raise_max_keys(200000);
	for (uint32_t i = 0; i < 480000; i++) {
		if (i == 240000)
			memset(world.n_admitted, 0, sizeof(world.n_admitted));
		(void)request(pick(RANDOM), i % 100 ? MAX_KEYS + i : i / 100 % 50);
		advance(1. / 80000);
	}
	for (size_t key = 1; key < 50; key++)
		world.n_admitted[0] += world.n_admitted[key];
	expect_near(world.n_admitted[0], 50 * 2 * 3, "among 80,000 new keys a second");
	assert_true(world.n_dropped > 0);
	assert_in_range(world.n_rows, 1, 3 * 2 * 60 * LIMIT_MAX_ROWS);
}

static void test_batches_get_the_rate_without_a_burst(void **state)
{
	(void)state;
	begin(6, 100, 0);
	for (uint32_t s = 0; s < 13; s++) {
		world.n_admitted[0] *= s != 3;
		for (size_t n = 0; n < 132; n++)
			(void)request(n % 6, 0);
		advance(1);
	}
	expect_near(world.n_admitted[0], 1000, "batches");
}

static size_t mapped_bytes(void)
{
	char line[128];
	FILE *file = fopen("/proc/self/statm", "re");

	assert_non_null(file);
	assert_non_null(fgets(line, sizeof(line), file));
	assert_int_equal(fclose(file), 0);
	return strtoul(line, NULL, 10) * (size_t)getpagesize();
}

static void test_replaced_limits_return_their_memory_to_the_system(void **state)
{
	(void)state;
	enum { N_KEYS = 100000, N_RELOADS = 4, SLACK_BYTES = 3 << 20 };
	struct limit_buckets *current = NULL, *next;
	size_t before = mapped_bytes();

	for (int i = 0; i <= N_RELOADS; i++) {
		assert_int_equal(limit_buckets_new(i < N_RELOADS ? N_KEYS : 1, 1, &next), 0);
		limit_buckets_unref(current);
		current = next;
	}
	assert_in_range(mapped_bytes(), 0, before + SLACK_BYTES);
	limit_buckets_unref(current);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_replaced_limits_return_their_memory_to_the_system),
		cmocka_unit_test(test_a_key_gets_its_rate_after_3_s),
		cmocka_unit_test(test_what_one_edge_admits_is_never_refused),
		cmocka_unit_test(test_bursts_at_all_edges_do_not_multiply_the_rate),
		cmocka_unit_test(test_delayed_requests_are_released_at_the_rate),
		cmocka_unit_test(test_each_side_of_a_partition_gets_the_rate_and_owes_nothing),
		cmocka_unit_test(test_a_backlog_of_reports_refuses_nothing),
		cmocka_unit_test(test_a_restart_or_a_new_secret_grants_no_new_burst),
		cmocka_unit_test(test_edges_with_other_settings_relay_and_the_higher_rate_applies),
		cmocka_unit_test(test_hundreds_of_keys_each_get_their_rate),
		cmocka_unit_test(test_keys_that_are_not_busy_cause_no_traffic),
		cmocka_unit_test(test_full_reports_keep_the_throttled_keys),
		cmocka_unit_test(test_batches_get_the_rate_without_a_burst),
	};

	seed = 1000 * strtoull(getenv("LIMIT_SEED") ?: "0", NULL, 10);
	return cmocka_run_group_tests(tests, NULL, end);
}
