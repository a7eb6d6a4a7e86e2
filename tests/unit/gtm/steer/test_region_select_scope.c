/* SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/conf/common_conf.h"
#include "tests/unit/gtm/steer/world.h"

enum { EU, US, AP };

static struct world *full_world(void)
{
	struct world *w = world_new();

	world_edges(w, "eu-west", 1, HEALTH_UP);
	world_edges(w, "us-east", 1, HEALTH_UP);
	world_edges(w, "ap-southeast", 1, HEALTH_UP);
	return w;
}

static struct steer_answer choose(struct world *w, const char *ip)
{
	struct client_net net = world_client(ip);
	struct steer_answer answer;

	assert_int_equal(steer_choose(w->table, 0, 1, &net, &answer), STEER_CHOSEN);
	return answer;
}

/* How many of 1000 clients get each region. */
static void share_out(struct world *w, unsigned shares[3])
{
	char ip[32];

	memset(shares, 0, 3 * sizeof(*shares));
	for (unsigned i = 0; i < 1000; i++) {
		snprintf(ip, sizeof(ip), "193.%u.%u.9", i / 250, i % 250);
		shares[choose(w, ip).region]++;
	}
}

static void failover_takes_the_first_that_is_up(void **state)
{
	static const uint8_t regions[] = { US, EU };
	struct world *w = full_world();

	(void)state;
	w->name.policy = STEER_FAILOVER;
	w->name.regions = regions;
	w->name.n_regions = 2;
	world_build(w);
	assert_string_equal(world_choose(w, "193.1.0.1"), "us-east");
	assert_int_equal(choose(w, "193.1.0.1").scope_bits, 0);
	w->view->members[1].state = MEMBER_DEAD;
	world_build(w);
	assert_string_equal(world_choose(w, "193.1.0.1"), "eu-west");
	w->view->members[0].state = MEMBER_DEAD; /* ap-southeast is not for this name: fail open */
	world_build(w);
	assert_string_equal(world_choose(w, "193.1.0.1"), "us-east");
	world_free(w);
}

static void while_a_region_is_down_answers_live_shorter(void **state)
{
	struct world *w = full_world();

	(void)state;
	world_build(w);
	assert_int_equal(choose(w, "193.1.0.1").ttl_s, 30);
	w->view->members[2].state = MEMBER_DEAD;
	world_build(w);
	struct steer_answer answer = choose(w, "193.1.0.1");
	assert_int_equal(answer.ttl_s, 10);
	assert_int_equal(rrset_ttl_s(answer.records[0]), 10);
	world_free(w);
}

static void weights_share_clients_out_and_move_no_more_than_they_must(void **state)
{
	static const uint32_t weights[] = { 6, 3, 1 };
	struct world *w = full_world();
	unsigned before[3], after[3];

	(void)state;
	w->name.policy = STEER_WEIGHTED;
	w->name.weights = weights;
	world_build(w);
	share_out(w, before);
	assert_in_range(before[EU], 500, 700);
	assert_in_range(before[US], 220, 380);
	assert_in_range(before[AP], 50, 160);
	assert_int_equal(choose(w, "193.1.0.1").scope_bits, 24);

	w->view->members[1].state = MEMBER_DEAD;
	world_build(w);
	share_out(w, after);
	assert_int_equal(after[US], 0);
	assert_true(after[EU] >= before[EU] && after[AP] >= before[AP]);
	assert_in_range(after[EU], 770, 930);
	world_free(w);
}

static void all_regions_answer_together(void **state)
{
	struct world *w = full_world();

	(void)state;
	w->name.policy = STEER_ALL;
	w->name.n_answers = 8;
	world_build(w);
	assert_int_equal(choose(w, "193.1.0.1").n_records, 3);
	assert_string_equal(world_choose(w, "193.1.0.1"), "all");
	w->view->members[1].state = MEMBER_DEAD;
	world_build(w);
	assert_int_equal(choose(w, "193.1.0.1").n_records, 2);
	world_free(w);
}

static struct prefix net(const char *text)
{
	struct prefix prefix;

	assert_true(prefix_parse(span_str(text), &prefix));
	return prefix;
}

static void an_override_goes_before_what_is_nearest(void **state)
{
	static const uint8_t us[] = { US }, ap[] = { AP };
	const struct geography_conf geography = { .database = "deploy/geo/country.mmdb" };
	const struct prefix office[] = { net("193.1.7.0/24"), net("2001:db8::/32") };
	const country_code countries[] = { country_code_of("DE"), country_code_of("IE") };
	const struct geo_rule list[] = {
		{ .clients = office, .n_clients = 2, .regions = us, .n_regions = 1 },
		{ .countries = countries, .n_countries = 2, .regions = ap, .n_regions = 1 },
	};
	struct world *w = full_world();
	struct geo_rules *overrides;
	struct country_map *map;
	const char *why;

	(void)state;
	assert_int_equal(country_map_new(&geography, NULL, &map, &why), 0);
	assert_int_equal(geo_rules_new(list, 2, map, &overrides), 0);
	w->name.overrides = overrides;
	world_build(w);
	assert_string_equal(world_choose(w, "193.1.7.1"), "us-east");
	assert_int_equal(choose(w, "193.1.7.1").scope_bits, 24);
	assert_string_equal(world_choose(w, "193.1.6.1"), "ap-southeast");
	assert_int_equal(choose(w, "193.1.6.1").scope_bits, 24); /* its neighbour is another's */
	assert_string_equal(world_choose(w, "128.8.0.1"), "us-east");
	assert_string_equal(world_choose(w, "2001:db8:1::1"), "us-east");

	w->view->members[1].state = MEMBER_DEAD; /* then as everybody else */
	world_build(w);
	assert_string_equal(world_choose(w, "193.1.7.1"), "eu-west");
	world_free(w);
	geo_rules_free(overrides);
	country_map_unref(map);
}

/* Random rules inside 10.0.0.0/24, against a scan of the list. */
static void the_first_rule_wins_with_the_widest_scope(void **state)
{
	enum { N_RULES = 12, N_HOSTS = 256 };
	struct prefix nets[N_RULES];
	struct geo_rule list[N_RULES];
	(void)state;

	for (uint64_t round = 0; round < 200; round++) {
		const struct geo_rule *first[N_HOSTS] = { NULL };
		struct geo_rules *rules;

		for (size_t i = N_RULES; i-- > 0;) {
			uint64_t hash = hash_fixed(span_of(&i, sizeof(i)), round);
			const struct prefix host = { { 10, 0, 0, (uint8_t)hash }, 4, 32 };

			nets[i] = prefix_cut(host, (uint8_t)(25 + (hash >> 8) % 8));
			list[i] = (struct geo_rule){ .clients = &nets[i], .n_clients = 1 };
			for (unsigned k = 0; k < 1u << (32 - nets[i].bits); k++)
				first[nets[i].ip[3] + k] = &list[i];
		}
		assert_int_equal(geo_rules_new(list, N_RULES, NULL, &rules), 0);
		for (unsigned host = 0; host < N_HOSTS; host++) {
			const uint8_t ip[] = { 10, 0, 0, (uint8_t)host };
			const struct addr addr = addr_from_ip(span_of(ip, sizeof(ip)), 0);
			const struct client_net client = client_net_of_addr(&addr);
			unsigned widest = 0;
			uint8_t depth;

			for (unsigned other = 0; other < N_HOSTS; other++) {
				if (first[other] != first[host])
					widest = MAX(widest,
						     (unsigned)__builtin_clz(other ^ host) + 1);
			}
			assert_ptr_equal(geo_rules_find(rules, &client, &depth), first[host]);
			assert_int_equal(depth, widest);
		}
		geo_rules_free(rules);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_first_rule_wins_with_the_widest_scope),
		cmocka_unit_test(failover_takes_the_first_that_is_up),
		cmocka_unit_test(while_a_region_is_down_answers_live_shorter),
		cmocka_unit_test(weights_share_clients_out_and_move_no_more_than_they_must),
		cmocka_unit_test(all_regions_answer_together),
		cmocka_unit_test(an_override_goes_before_what_is_nearest),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
