/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/gtm/policy/bridge.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/rng.h"

enum { N_KEPT = 600 };

/* Few enough to be neighbours, in several countries: 193.0-3.x.x and 2001:770-771:x:x::. */
static struct prefix draw_client(struct rng *rng)
{
	uint64_t lot = rng_u64(rng);
	uint8_t a = (uint8_t)(lot >> 8), b = (uint8_t)(lot >> 16), c = (uint8_t)(lot >> 24);

	if (lot & 1)
		return (struct prefix){ { 193, a & 3, b, c }, 4, 32 };
	return (struct prefix){ { 0x20, 1, 7, 0x70 | (a & 1), b & 7, b >> 4, c & 3, c }, 16, 64 };
}

static void measure_some(struct bridge *b, struct rng *rng)
{
	for (int i = 0; i < 60; i++) {
		const struct prefix client = draw_client(rng);
		const struct digest_row row = {
			.net = net_widen(net_of_ip(span_of(client.ip, client.len)),
					 i > 2 ? NET_NARROW : (enum net_width)i),
			.rtt_us = (uint32_t)(1000 + rng_below(rng, 100000)),
			.n_samples = 4u << rng_below(rng, 4),
		};

		(void)planner_add_rtts(b->pilot,
				       b->steering->conf.regions[rng_below(rng, N_REGIONS)].name,
				       &(struct member_id){ { 1 } }, &row, 1, b->moment.now);
	}
}

/* A resolver that keeps answers by their scopes, less `widened` bits (RFC 7871 7.3.1). Returns how
 * often it would have said something else than we. */
static int resolve_many(const struct bridge *b, struct rng *rng, uint8_t widened, int *n_hits)
{
	struct prefix scopes[N_KEPT];
	int regions[N_KEPT], n_wrong = 0;

	for (size_t i = 0; i < N_KEPT; i++) {
		const struct prefix client = draw_client(rng);
		const struct steer_answer answer =
			bridge_ask(b, WEB, span_of(client.ip, client.bits / 8));

		for (size_t k = 0; k < i; k++) {
			bool is_hit = prefix_covers(&scopes[k], &client);
			*n_hits += is_hit;
			n_wrong += is_hit && regions[k] != answer.region;
		}
		scopes[i] = prefix_cut(client, (uint8_t)(answer.scope_bits - widened));
		regions[i] = answer.region;
	}
	return n_wrong;
}

/* After any number of changes it is what the networks say. */
static void check_painting(const struct bridge *b, struct rng *rng)
{
	const struct geo_baseline *ground = &b->steering->baseline;

	for (int i = 0; i < 500; i++) {
		const struct prefix client = draw_client(rng);
		const struct span ip = span_of(client.ip, client.len);
		const struct rtt_network *network =
			rtt_store_find(planner_rtts(b->pilot), ground, ip);
		const struct prox_leaf *leaf =
			prox_map_match(planner_decision(b->pilot)->map, ip).leaf;
		const struct prox_leaf *base = prox_map_match(ground->map, ip).leaf;

		assert_memory_equal(leaf->rankings, network ? network->rankings : base->rankings,
				    N_REGIONS);
		assert_int_equal(leaf->exploring, network ? network->exploring : NO_REGION);
		assert_int_equal(leaf->pin, base->pin);
	}
}

static void a_resolver_that_keeps_to_scopes_never_differs_from_us(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(
		GEOGRAPHY
		"steering: {latency: {hold: 0s, max_age: 100s, exploration_time: 10s}, pins: ["
		"{clients: [193.1.8.128/25, '2001:770:100::/44'], regions: [singapore]},"
		"{clients: [193.1.8.0/22], regions: [virginia]}]}",
		"overrides: [{clients: [193.2.64.0/19], regions: [singapore]}]");
	int n_hits = 0, n_spilled = 0, n_trials = 0, unused = 0;
	struct rng rng;

	rng_seed(&rng, 9);
	for (int round = 0; round < 24; round++) {
		measure_some(b, &rng);
		b->edges[DUBLIN].load_rps[WEB] = round == 12 ? 1500 : 800;
		bridge_pass(b, 10);
		check_painting(b, &rng);
		assert_int_equal(resolve_many(b, &rng, 0, &n_hits), 0);
		assert_true(resolve_many(b, &rng, 1, &unused) > 0);
		n_spilled += bridge_standing(b, DUBLIN)->why_limited != NULL;
		n_trials += rtt_store_counts(planner_rtts(b->pilot)).n_explorations > 0;
	}
	assert_true(n_hits > 10000 && n_spilled == 12 && n_trials > 0);
	assert_int_equal(bridge_ask(b, WEB, SPAN_LIT("\xc1\x01\x08\x80")).region, SINGAPORE);
	assert_int_equal(bridge_ask(b, WEB, SPAN_LIT("\xc1\x01\x08\x7f")).region, VIRGINIA);
}

static void scopes_are_wide_again_when_measurements_are_forgotten(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("steering: {latency: {hold: 0s, max_age: 1m}}", "");

	bridge_measure(b, IRISH, SINGAPORE, 1, 8);
	bridge_pass(b, 10);
	assert_int_equal(bridge_ask(b, WEB, SPAN_LIT("\xc1\x01\x00")).scope_bits, 20);
	bridge_pass(b, 60);
	assert_int_equal(bridge_ask(b, WEB, SPAN_LIT("\xc1\x01\x00")).scope_bits, 0);
}

/* Also when its best region is the first one, which an unknown network gets too. */
static void a_measured_private_network_is_not_located_by_its_resolver(void **state)
{
	(void)state;
	BRIDGE b =
		bridge_new(GEOGRAPHY "steering: {latency: {hold: 0s, exploration_share: 0}}", "");
	const struct addr resolver = addr_from_ip(SPAN_LIT("\xa5\x15\x00\x35"), 0);
	const struct client_net client =
		client_net_of_ecs(1, 24, SPAN_LIT("\x0a\x01\x02"), &resolver);
	struct steer_answer answer;

	assert_int_equal(steer_choose(b->table, 0, DNS_TYPE_A, &client, &answer), STEER_CHOSEN);
	assert_int_equal(answer.region, SINGAPORE);
	bridge_measure(b, 0x0a010200, DUBLIN, 1, 8);
	bridge_pass(b, 10);
	assert_int_equal(steer_choose(b->table, 0, DNS_TYPE_A, &client, &answer), STEER_CHOSEN);
	assert_int_equal(answer.region, DUBLIN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_resolver_that_keeps_to_scopes_never_differs_from_us),
		cmocka_unit_test(scopes_are_wide_again_when_measurements_are_forgotten),
		cmocka_unit_test(a_measured_private_network_is_not_located_by_its_resolver),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
