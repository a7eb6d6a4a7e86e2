/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/steer/query_log_reason.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "tests/unit/gtm/policy/bridge.h"

#define IRISH_NET "193.1.0.0/24"
#define FENCE     "overrides: [{countries: [IE], regions: [dublin, paris], strict: true}]"

static struct client_net query_from(const char *subnet, const char *resolver)
{
	struct client_net client;

	assert_true(client_net_parse(subnet, resolver, &client));
	return client;
}

/* "REGION WORD SKIPPED"; it also checks that the query path gives that region. */
static const char *decided_via(const struct bridge *b, const char *subnet, const char *resolver)
{
	static char text[128];
	const struct client_net client = query_from(subnet, resolver);
	const struct steer_reason reason = steer_reason_of(b->table, WEB, DNS_TYPE_A, &client);
	struct steer_answer answer;
	int outcome = steer_choose(b->table, WEB, DNS_TYPE_A, &client, &answer);

	assert_int_equal(outcome == STEER_PROHIBITED, strcmp(reason.word, "geofence-refused") == 0);
	if (answer.region >= 0 && answer.region < N_REGIONS)
		assert_string_equal(reason.region, b->steering->conf.regions[answer.region].name);
	snprintf(text, sizeof(text), "%s %s %s", reason.region ? reason.region : "-", reason.word,
		 reason.skipped ? reason.skipped : "-");
	return text;
}

static const char *decided(const struct bridge *b, const char *subnet)
{
	return decided_via(b, subnet, NULL);
}

static void set_web_health(struct bridge *b, int region, enum health_state health)
{
	b->edges[region].health[WEB] = health;
	bridge_pass(b, 1);
}

static void the_word_names_what_ranked_the_region_first(void **state)
{
	static const char *const rows[][3] = {
		{ "", "", "dublin order -" },
		{ GEOGRAPHY, "", "dublin distance -" },
		{ GEOGRAPHY, "policy: latency", "dublin order -" },
		{ "", "policy: failover, regions: [paris, dublin]", "paris order -" },
		{ "", "policy: weighted, weights: {paris: 1}", "paris weight -" },
		{ "", "policy: all", "all all -" },
		{ "steering: {pins: [{clients: [193.0.0.0/8], regions: [paris]}]}", "",
		  "paris pin -" },
		{ GEOGRAPHY, "overrides: [{countries: [IE], regions: [paris]}]",
		  "paris override -" },
		{ GEOGRAPHY, FENCE, "dublin geofence -" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		BRIDGE b = bridge_new(rows[i][0], rows[i][1]);
		assert_string_equal(decided(b, IRISH_NET), rows[i][2]);
	}
}

static void measurements_that_change_the_ranking_are_named(void **state)
{
	(void)state;
	BRIDGE b =
		bridge_new(GEOGRAPHY "steering: {latency: {hold: 0s, exploration_share: 0}}", "");

	bridge_measure(b, IRISH, DUBLIN, 60, 64);
	bridge_measure(b, IRISH, PARIS, 20, 64);
	bridge_pass(b, 30);
	assert_string_equal(decided(b, IRISH_NET), "paris latency -");
}

static void the_word_names_why_the_first_choice_was_skipped(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(GEOGRAPHY, "overrides: [{countries: [IE], regions: [virginia]}]");

	set_web_health(b, VIRGINIA, HEALTH_DOWN);
	assert_string_equal(decided(b, IRISH_NET), "dublin failover virginia");
	bridge_order(b, (struct region_override){ "dublin", "web", .kind = OVERRIDE_DRAIN });
	assert_string_equal(decided(b, "10.0.0.0/24"), "paris drain dublin");
	set_web_health(b, PARIS, HEALTH_DOWN);
	set_web_health(b, SINGAPORE, HEALTH_DOWN);
	assert_string_equal(decided(b, IRISH_NET), "virginia fail-open -");
}

static unsigned count_decided(const struct bridge *b, const char *expected)
{
	char subnet[32];
	unsigned n = 0;

	for (unsigned i = 0; i < 200; i++) {
		snprintf(subnet, sizeof(subnet), "193.1.%u.0/24", i);
		n += strcmp(decided(b, subnet), expected) == 0;
	}
	return n;
}

static void overload_moves_clients_but_not_those_of_a_geofence(void **state)
{
	(void)state;
	BRIDGE loose = bridge_new(GEOGRAPHY, "");
	BRIDGE fenced = bridge_new(GEOGRAPHY, FENCE);

	loose->edges[DUBLIN].load_rps[WEB] = fenced->edges[DUBLIN].load_rps[WEB] = 1200;
	bridge_pass(loose, 20);
	bridge_pass(fenced, 20);
	assert_in_range(count_decided(loose, "paris spillover dublin"), 20, 180);
	assert_int_equal(count_decided(fenced, "dublin geofence -"), 200);
}

static void a_geofence_fails_open_to_its_own_regions(void **state)
{
	static const char *const names[] = { FENCE, "policy: all, " FENCE,
					     "policy: failover, https: {alpn: [h2]}, " FENCE };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		BRIDGE b = bridge_new(GEOGRAPHY, names[i]);

		set_web_health(b, DUBLIN, HEALTH_DOWN);
		assert_string_equal(decided(b, IRISH_NET), "paris failover dublin");
		set_web_health(b, PARIS, HEALTH_DOWN);
		assert_string_equal(decided(b, IRISH_NET), "dublin fail-open -");
		set_web_health(b, VIRGINIA, HEALTH_DOWN);
		set_web_health(b, SINGAPORE, HEALTH_DOWN);
		assert_string_equal(decided(b, IRISH_NET), "dublin fail-open -");
		assert_non_null(strstr(decided(b, "128.8.0.0/24"), "fail-open"));
	}
}

static void a_geofence_follows_the_resolver_even_past_a_pin(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(GEOGRAPHY
			      "steering: {pins: [{clients: [10.0.0.0/8], regions: [virginia]}]}",
			      FENCE);

	assert_string_equal(decided_via(b, "10.1.2.0/24", "193.1.0.53"), "dublin geofence -");
	assert_string_equal(decided_via(b, "0.0.0.0/0", "193.1.0.53"), "dublin geofence -");
	assert_string_equal(decided_via(b, NULL, "193.1.0.53"), "dublin geofence -");
	assert_string_equal(decided_via(b, "10.1.2.0/24", "128.8.0.53"), "virginia pin -");
	assert_string_equal(decided_via(b, "128.8.0.0/24", "193.1.0.53"), "virginia distance -");
}

static void no_scope_covers_the_private_clients_of_a_fenced_resolver(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "policy: failover, regions: [virginia, dublin], overrides: "
				  "[{clients: [193.1.0.0/16], regions: [dublin], strict: true}]");

	assert_int_equal(bridge_ask(b, WEB, SPAN_LIT("\x0b\x01\x02")).scope_bits, 8);
}

static void weight_0_is_a_standby(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "policy: weighted, weights: {dublin: 0, paris: 1, virginia: 1}");

	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 0);
	set_web_health(b, PARIS, HEALTH_DOWN);
	assert_int_equal(bridge_share_pct(b, WEB, VIRGINIA), 100);
	set_web_health(b, VIRGINIA, HEALTH_DOWN);
	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 100);
	set_web_health(b, DUBLIN, HEALTH_DOWN);
	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 0);
}

static void weights_that_are_all_0_are_equal(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "policy: weighted, weights: {dublin: 0, paris: 0}");

	assert_in_range(bridge_share_pct(b, WEB, DUBLIN), 42, 58);
	assert_in_range(bridge_share_pct(b, WEB, PARIS), 42, 58);
}

static void weight_0_takes_no_spillover(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "policy: weighted, weights: {dublin: 0, paris: 1, virginia: 1}");

	b->edges[PARIS].load_rps[WEB] = 1500;
	b->edges[VIRGINIA].load_rps[WEB] = 700;
	bridge_pass(b, 20);
	assert_in_range(bridge_share_pct(b, WEB, VIRGINIA), 55, 75);
	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 0);
	assert_int_equal(bridge_standing(b, DUBLIN)->expected_pct, 0);
}

static void weight_0_hands_clients_back_by_slow_start(void **state)
{
	(void)state;
	BRIDGE b = bridge_new("", "policy: weighted, weights: {dublin: 0, paris: 1}");

	set_web_health(b, PARIS, HEALTH_DOWN);
	bridge_pass(b, 60);
	set_web_health(b, PARIS, HEALTH_UP);
	bridge_pass(b, 15);
	assert_in_range(bridge_share_pct(b, WEB, DUBLIN), 80, 95);
	bridge_pass(b, 90);
	assert_int_equal(bridge_share_pct(b, WEB, DUBLIN), 0);
}

static void a_geofence_without_a_region_waits_for_no_failback_delay(void **state)
{
	(void)state;
	BRIDGE b = bridge_new(GEOGRAPHY, FENCE);

	set_web_health(b, DUBLIN, HEALTH_DOWN);
	set_web_health(b, PARIS, HEALTH_DOWN);
	bridge_pass(b, 60);
	set_web_health(b, PARIS, HEALTH_UP);
	assert_string_equal(decided(b, IRISH_NET), "paris failover dublin");
	bridge_pass(b, 70);
	set_web_health(b, DUBLIN, HEALTH_UP);
	assert_string_equal(decided(b, IRISH_NET), "paris failover dublin");
}

static void policy_geolocation_stays_within_the_rule(void **state)
{
	(void)state;
	BRIDGE b =
		bridge_new(GEOGRAPHY, "policy: geolocation, overrides: [{countries: [IE], regions: "
				      "[dublin, paris]}, {countries: [US], regions: [virginia]}]");

	assert_string_equal(decided(b, IRISH_NET), "dublin override -");
	assert_string_equal(decided(b, "133.11.0.0/24"), "- no-rule -");
	set_web_health(b, DUBLIN, HEALTH_DOWN);
	assert_string_equal(decided(b, IRISH_NET), "paris failover dublin");
	bridge_pass(b, 60);
	set_web_health(b, PARIS, HEALTH_DOWN);
	assert_string_equal(decided(b, IRISH_NET), "dublin fail-open -");
	assert_string_equal(decided(b, "18.9.0.0/24"), "virginia override -");
	set_web_health(b, PARIS, HEALTH_UP);
	assert_memory_equal(decided(b, IRISH_NET), "paris ", 6);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_word_names_what_ranked_the_region_first),
		cmocka_unit_test(policy_geolocation_stays_within_the_rule),
		cmocka_unit_test(measurements_that_change_the_ranking_are_named),
		cmocka_unit_test(the_word_names_why_the_first_choice_was_skipped),
		cmocka_unit_test(overload_moves_clients_but_not_those_of_a_geofence),
		cmocka_unit_test(a_geofence_fails_open_to_its_own_regions),
		cmocka_unit_test(a_geofence_follows_the_resolver_even_past_a_pin),
		cmocka_unit_test(no_scope_covers_the_private_clients_of_a_fenced_resolver),
		cmocka_unit_test(weight_0_is_a_standby),
		cmocka_unit_test(weights_that_are_all_0_are_equal),
		cmocka_unit_test(weight_0_takes_no_spillover),
		cmocka_unit_test(weight_0_hands_clients_back_by_slow_start),
		cmocka_unit_test(a_geofence_without_a_region_waits_for_no_failback_delay),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
