/* SPDX-License-Identifier: Apache-2.0
 *
 * sights: what a member has seen counts once.
 */
#include "cluster/records/region_probe_record.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"

static void print(const struct probe_result *sight, void *text)
{
	buf_printf(text, "%s@%s=%u ", sight->service, sight->region, sight->n_failed);
}

static void a_member_has_one_voice(void **state)
{
	(void)state;
	const struct probe_result sights[] = { { "web", "us", 2 },
					       { "api", "eu", 0 },
					       { "web", "us", 2 },
					       { "web", "eu", 99 },
					       { "\033[2J", "eu", 1 } };
	CLEANUP(buf_fini) struct buf note, text;

	buf_init(&note, GOSSIP_RECORD_MAX_BYTES);
	buf_init(&text, 256);
	assert_int_equal(probe_results_pack(sights, ARRAY_LEN(sights), &note), 0);
	probe_results_read(span_first(buf_span(&note), note.len - 1), print, &text);
	probe_results_read(buf_span(&note), print, &text);
	assert_string_equal(buf_text(&text), "api@eu=0 web@eu=3 web@us=2 ");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_member_has_one_voice),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
