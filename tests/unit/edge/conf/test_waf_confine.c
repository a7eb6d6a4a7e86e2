/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of waf_confine: what rules use on the host. test_config_include.py covers the path rules.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "edge/conf/waf_confine.h"

static bool print_use(const struct waf_use *use, void *out)
{
	buf_printf(out, "%c%zu:%.*s ", "FID"[use->kind], use -> line, SPAN_FMT(use->text));
	return true;
}

static void uses_are_found(void **state)
{
	static const struct {
		const char *text, *uses;
	} rows[] = {
		{ "# Include a\r\n  # SecAuditLog \"b\nSecAuditLogParts AB\n", "" },
		{ "SecRule ARGS \"@rx include \\\" env\" \"id:1,msg:'Include x'\"", "" },
		{ "\xef\xbb\xbfinclude a.conf\nInclude \\\n \"b/*.conf\"",
		  "I1:a.conf I3:b/*.conf " },
		{ "SecRuleEngine On Include a", "I1:a " },
		{ "SecRule ARGS \"!@pmFromFile a b\" \"id:1\"\nSecRule A @ipMatchF c",
		  "D1:a D1:b D2:c " },
		{ "secauditlog /x\nSecAction \"id:1,\\\n# \\\nexec:x.lua\"",
		  "F1:secauditlog F2:exec: " },
		{ "SecRule ARGS|env:KEY \"@rx .\" \"msg:'%{ENV.KEY}'\"", "F1:env F1:%{ENV " },
		{ "SecRuleUpdateTargetById 1 \"ENV\"", "F1:ENV " },
	};
	CLEANUP(buf_fini) struct buf out;

	(void)state;
	buf_init(&out, 4096);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		buf_reset(&out);
		waf_find_uses(span_str(rows[i].text), print_use, &out);
		assert_string_equal(buf_text(&out), rows[i].uses);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(uses_are_found),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
