/* SPDX-License-Identifier: Apache-2.0
 *
 * test_waf_prune: which gates of a CRS file are left out.
 */
#include "edge/guard/waf_prune.h"
#include "tests/unit/edge/edge_test.h"

#define GATE_WITH(level, phase, actions)                                                           \
	"SecRule TX:EXECUTING_PARANOIA_LEVEL \"@lt " #level "\" \"id:" #level #phase               \
	",phase:" #phase "," actions "\"\n"
#define GATE(level, phase) GATE_WITH(level, phase, "pass,nolog,skipAfter:END")
#define GATES(level)       GATE(level, 1) GATE(level, 2)
#define RULE(actions)      "SecRule ARGS \"@rx x\" \\\n    \"id:9,\\\n    " actions "\"\n"
#define CHAINED            "    SecRule ARGS \"@rx y\" \"t:none\"\n"
#define CRS_4_GATE                                                                                 \
	GATE_WITH(2, 1, "pass,nolog,tag:'OWASP_CRS',ver:'OWASP_CRS/4.25.0',skipAfter:END")
#define END "\n# comment\nSecMarker \"END\"\n"

/* `expected`: the IDs of the pruned gates, each a level and a phase. */
static void expect_pruned(const char *file, const char *next, const char *expected)
{
	char text[2048], ids[64] = "";
	size_t n = 0;

	snprintf(text, sizeof(text), "%s", file);
	waf_prune_gates((uint8_t *)text, strlen(text), span_str(next));
	for (size_t i = 0; text[i]; i++) {
		if (text[i] != file[i])
			n += (size_t)snprintf(ids + n, sizeof(ids) - n, "%.2s ",
					      strstr(file + i, "id:") + 3);
	}
	assert_string_equal(ids, expected);
}

static void test_a_gate_stays_if_it_is_for_level_1_or_a_rule_of_its_phase_follows(void **state)
{
	(void)state;
	expect_pruned(GATES(1) GATES(2) END, GATES(1), "21 22 ");
	expect_pruned(GATES(2) RULE("phase:2,block") GATES(3) END, GATES(1), "21 31 32 ");
	expect_pruned(GATES(2) GATES(3) RULE("phase:1,block") GATES(4) END, GATES(1),
		      "22 32 41 42 ");
	expect_pruned(GATES(2) RULE("phase:2,chain") CHAINED GATES(3) END, GATES(1), "21 31 32 ");
	expect_pruned(CRS_4_GATE END, GATES(1), "21 ");
}

static void test_a_directive_of_uncertain_phase_keeps_all_gates(void **state)
{
	(void)state;
	expect_pruned(GATES(2) RULE("block") END, GATES(1), "");
	expect_pruned(GATES(2) RULE("phase:request,block") END, GATES(1), "");
	expect_pruned(GATES(2) RULE("phase:2,block") CHAINED END, GATES(1), "");
	expect_pruned(GATES(2) "Include own.conf\n" END, GATES(1), "");
}

static void test_a_gate_with_another_effect_stays(void **state)
{
	(void)state;
	expect_pruned(GATE_WITH(2, 1, "pass,log,skipAfter:END") END, GATES(1), "");
	expect_pruned(GATE_WITH(2, 1, "pass,nolog,setvar:tx.a=1,skipAfter:END") END, GATES(1), "");
	expect_pruned(GATE(2, 1) GATE_WITH(3, 1, "pass,nolog,skipAfter:LATER") END, GATES(1), "");
	expect_pruned(GATES(2), GATES(1), "");
	expect_pruned(END GATES(2), GATES(1), "");
	expect_pruned(GATES(2) END RULE("phase:2,block"), GATES(1), "");
	expect_pruned(RULE("phase:1,skip:1") GATES(2) END, GATES(1), "");
}

static void test_gates_stay_unless_the_next_file_clears_the_matched_variables(void **state)
{
	(void)state;
	expect_pruned(GATES(2) END, RULE("phase:2,block") GATES(1), "");
	expect_pruned(GATES(2) END, GATE(1, 1) RULE("phase:2,block"), "");
	expect_pruned(GATES(2) END, GATES(2), "");
	expect_pruned(GATES(2) END, "", "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(
			test_a_gate_stays_if_it_is_for_level_1_or_a_rule_of_its_phase_follows),
		cmocka_unit_test(test_a_directive_of_uncertain_phase_keeps_all_gates),
		cmocka_unit_test(test_a_gate_with_another_effect_stays),
		cmocka_unit_test(test_gates_stay_unless_the_next_file_clears_the_matched_variables),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
