/* SPDX-License-Identifier: Apache-2.0
 *
 * cmd_top: an overview as a table, round after round.
 */
#include "tests/unit/ctl/cmd/fixture.h"

static void figures_have_their_units_and_foreign_text_steers_no_terminal(void **state)
{
	(void)state;
	fixture.answer = "{\"regions\":{\"eu\":{\"hit_ratio\":0.875,\"peer_hit_ratio\":0.25,"
			 "\"offload_ratio\":0.75,"
			 "\"latency_us\":{\"p99\":12300}}},"
			 "\"total\":{},\"problems\":[{\"text\":\"\\u001b[2J\"},7]}";
	EXPECT("top --count 2 --every 100ms", COMMAND_OK, "87.5%", "25.0%", "75.0%", "12.3ms",
	       "(all)", "! ?[2J\n", "! -\n\nREGION");
}

static void what_is_wrong_from_the_start_ends_it(void **state)
{
	(void)state;
	fixture.answer = "[]";
	EXPECT("top", COMMAND_FAILED, "no regions");
	EXPECT("top --every 1ms", COMMAND_USAGE, "from 100ms");
	EXPECT("top --count 0", COMMAND_USAGE, "1 or more");
}

static void a_standalone_edge_says_why_it_has_no_table(void **state)
{
	(void)state;
	fixture.answer = "{\"regions\":{},\"standalone_edge\":true}";
	EXPECT("top --count 1", COMMAND_OK, "top shows traffic only in a cluster");
	fixture.answer = "{\"regions\":{},\"steered_by\":\"g\",\"gtms\":{}}";
	EXPECT("top --count 1", COMMAND_OK, "top shows traffic only in a cluster");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(figures_have_their_units_and_foreign_text_steers_no_terminal),
		cmocka_unit_test(what_is_wrong_from_the_start_ends_it),
		cmocka_unit_test(a_standalone_edge_says_why_it_has_no_table),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
