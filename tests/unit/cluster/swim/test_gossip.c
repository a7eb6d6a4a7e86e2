/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/cluster/swim/core_fixture.h"

static void news_goes_out_so_often_and_then_rests(void **state)
{
	(void)state;
	struct core core = core_in_group(9);
	size_t n_told = 0;

	core_run(&core, 3000, 0); /* the group itself has been told */
	core_step(&core, &(struct swim_event){
				 .kind = SWIM_PUBLISH, .key = 1, .bytes = SPAN_LIT("news") });
	do {
		for (size_t i = 0; i < core.did.n_sends; i++)
			n_told += core.did.sends[i].message.n_facts;
	} while (core_run(&core, 1000, SWIM_GOSSIP) || core_run(&core, 200, SWIM_PING));
	assert_in_range(n_told, 1, swim_retransmit_limit(&swim_conf_lan, 10));
	core_free(&core);
}

static void large_fact_goes_by_tcp(void **state)
{
	(void)state;
	static uint8_t bytes[SWIM_MAX_FACT_BYTES];
	struct core core = core_in_group(3);

	core_step(&core, &(struct swim_event){ .kind = SWIM_PUBLISH,
					       .key = 1,
					       .bytes = span_of(bytes, sizeof(bytes)) });
	for (size_t i = 0; i < 20; i++) {
		for (size_t s = 0; s < core.did.n_sends; s++) {
			const struct swim_send *send = &core.did.sends[s];

			if (send->message.kind == SWIM_GOSSIP && send->message.n_facts) {
				assert_int_equal(send->via, SWIM_TCP);
				core_free(&core);
				return;
			}
		}
		core_run(&core, 200, SWIM_GOSSIP);
	}
	fail_msg("it was never sent");
}

static void large_facts_keep_to_their_share(void **state)
{
	(void)state;
	static uint8_t bytes[SWIM_MAX_FACT_BYTES];
	struct core core = core_in_group(3);
	size_t n_bytes = 0;

	for (uint32_t key = 0; key < SWIM_MAX_FACTS; key++)
		core_step(&core, &(struct swim_event){ .kind = SWIM_PUBLISH,
						       .key = key,
						       .bytes = span_of(bytes, sizeof(bytes)) });
	for (mono_t end = mono_add_ms(core.now, 2000); mono_before(core.now, end);) {
		core_run(&core, 1, 0);
		for (size_t s = 0; s < core.did.n_sends; s++)
			if (core.did.sends[s].message.kind == SWIM_GOSSIP)
				n_bytes += core.did.sends[s].message.n_facts * sizeof(bytes);
		core.did.n_sends = 0;
	}
	assert_in_range(n_bytes, swim_conf_lan.big_bytes_per_s, 3 * swim_conf_lan.big_bytes_per_s);
	core_free(&core);
}

static void urgent_fact_goes_first_and_at_once(void **state)
{
	(void)state;
	struct core core = core_in_group(9);

	core_run(&core, 3000, 0);
	for (unsigned i = 1; i <= 9; i++)
		core_hear_fact(&core, i, core_fact(i, 1, 1, 1, "there is no hurry"));
	core_run(&core, 30, 0);
	core_hear_fact(&core, 1, core_fact(1, 50, 1, 1, "down"));
	const struct swim_send *told = core_sent(&core, SWIM_GOSSIP, 0);
	assert_non_null(told);
	assert_int_equal(told->message.facts[0].key, 50);
	core_free(&core);
}

static void progress_fact_goes_at_once_but_after_urgent_ones(void **state)
{
	(void)state;
	struct core core = core_in_group(9);

	core_run(&core, 3000, 0);
	core_hear_fact(&core, 1, core_fact(1, 50, 1, 1, "down"));
	core_run(&core, 30, 0);
	core_hear_fact(&core, 2, core_fact(2, 77, 1, 1, "checked"));
	const struct swim_send *told = core_sent(&core, SWIM_GOSSIP, 0);
	assert_non_null(told);
	assert_int_equal(told->message.n_facts, 2);
	assert_int_equal(told->message.facts[0].key, 50);
	core_free(&core);
}

static void alone_there_is_nothing_to_do(void **state)
{
	(void)state;
	struct core core = core_new();

	assert_false(core_run(&core, 5000, SWIM_GOSSIP));
	core_free(&core);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(news_goes_out_so_often_and_then_rests),
		cmocka_unit_test(large_fact_goes_by_tcp),
		cmocka_unit_test(large_facts_keep_to_their_share),
		cmocka_unit_test(urgent_fact_goes_first_and_at_once),
		cmocka_unit_test(progress_fact_goes_at_once_but_after_urgent_ones),
		cmocka_unit_test(alone_there_is_nothing_to_do),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
