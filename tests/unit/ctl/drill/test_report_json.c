/* SPDX-License-Identifier: Apache-2.0
 *
 * report: as JSON, as a page, and for a terminal.
 */
#include "tests/unit/ctl/drill/stage.h"

#include "ctl/drill/report_html.h"
#include "ctl/drill/report_json.h"
#include "ctl/drill/report_text.h"

static void assert_shown(const struct stage *stage, const char *in_page, const char *in_text)
{
	CLEANUP(json_drop) json_t *report = report_build(&stage->record, "1d", 0);
	CLEANUP(buf_fini) struct buf out;

	buf_init(&out, 100000);
	report_html_write(&out, report);
	assert_false(out.failed);
	assert_says(buf_text(&out), in_page);
	assert_null(strstr(buf_text(&out), "<script"));
	assert_null(strstr(buf_text(&out), "nan"));
	buf_reset(&out);
	assert_int_equal(drill_print_report(&out, report), 0);
	assert_says(buf_text(&out), in_text);
}

static void a_long_drill_makes_a_small_page(void **state)
{
	struct stage *stage = *state;

	stage_inject(stage);
	stage_seconds(stage, 648, 10,
		      OUTCOME_TIMEOUT); /* half of all clients, for a quarter of 43.2 min */
	stage_stamp(stage, STAMP_RESTORED);
	assert_shown(stage, "<b>12.5%</b> spent", "+648.0 s  Fault removed");
}

static void what_gtms_agree_on_is_one_row_and_no_markup(void **state)
{
	struct stage *stage = *state;

	stage_inject(stage);
	stage_sight(stage, "g1", "{'regions': {'eu': {'up': false, 'why': '<script>'}}}");
	stage_sight(stage, "g2", "{'regions': {'eu': {'up': false, 'why': '<script>'}}}");
	assert_shown(stage, "&#60;script&#62;<td>g1, g2", "n: fail");
}

static void a_drill_that_ends_at_once_has_a_report(void **state)
{
	struct stage *stage = *state;

	snprintf(stage->record.aborted, sizeof(stage->record.aborted), "\x1b[2J\xff");
	assert_shown(stage, "<b>aborted</b>", "No fault was injected.\nn: aborted (?[2J");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED(a_long_drill_makes_a_small_page),
		STAGED(what_gtms_agree_on_is_one_row_and_no_markup),
		STAGED(a_drill_that_ends_at_once_has_a_report),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
