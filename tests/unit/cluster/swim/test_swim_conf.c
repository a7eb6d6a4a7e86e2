/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/cluster/swim/core_fixture.h"

static void shipped_numbers_can_be_lived_by(void **state)
{
	(void)state;
	assert_null(swim_conf_invalid_key(&swim_conf_lan));
	assert_null(swim_conf_invalid_key(&swim_conf_wan));
}

static void wrong_number_is_named(void **state)
{
	(void)state;
	struct swim_conf conf = swim_conf_lan;

	conf.probe_timeout_max_ms = conf.probe_timeout_min_ms - 1;
	assert_string_equal(swim_conf_invalid_key(&conf), "probe_timeout_max");
	conf = swim_conf_lan;
	conf.gossip_fanout = 0;
	assert_string_equal(swim_conf_invalid_key(&conf), "gossip_fanout");
}

static void suspicion_lasts_longer_for_the_far_and_on_a_bad_net(void **state)
{
	(void)state;
	const struct swim_conf *conf = &swim_conf_wan;

	assert_int_equal(swim_suspicion_min_ms(conf, 0, 0), 600);
	assert_int_equal(swim_suspicion_min_ms(conf, 100000, 0), 600);
	assert_int_equal(swim_suspicion_min_ms(conf, 300000, 0), 1200);
	assert_int_equal(swim_suspicion_min_ms(conf, 300000, 0.5), 8400);
}

static void numbers_grow_slowly_with_the_group(void **state)
{
	(void)state;
	assert_int_equal(swim_sync_period_ms(&swim_conf_lan, 32), 10000);
	assert_int_equal(swim_sync_period_ms(&swim_conf_lan, 33), 20000);
	assert_int_equal(swim_sync_period_ms(&swim_conf_lan, 1024), 60000);
	assert_int_equal(swim_retransmit_limit(&swim_conf_lan, 9), 6);
	assert_int_equal(swim_retransmit_limit(&swim_conf_lan, 999), 18);
}

static void more_confirmations_shorter_suspicion(void **state)
{
	(void)state;
	assert_int_equal(swim_suspicion_ms(1000, 4000, 0, 2), 4000);
	assert_in_range(swim_suspicion_ms(1000, 4000, 1, 2), 2000, 2200);
	assert_int_equal(swim_suspicion_ms(1000, 4000, 2, 2), 1000);
	assert_int_equal(swim_suspicion_ms(1000, 4000, 7, 2), 1000);
}

static void with_nobody_to_confirm_nothing_is_waited_for(void **state)
{
	(void)state;
	assert_int_equal(swim_suspicion_ms(1000, 4000, 0, 0), 1000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(shipped_numbers_can_be_lived_by),
		cmocka_unit_test(wrong_number_is_named),
		cmocka_unit_test(suspicion_lasts_longer_for_the_far_and_on_a_bad_net),
		cmocka_unit_test(numbers_grow_slowly_with_the_group),
		cmocka_unit_test(more_confirmations_shorter_suspicion),
		cmocka_unit_test(with_nobody_to_confirm_nothing_is_waited_for),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
