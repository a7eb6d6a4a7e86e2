/* SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <stdio.h>

#include "core/base/obj.h"
#include "core/base/url_userinfo.h"

static void users_and_passwords_are_hidden_and_nothing_else(void **state)
{
	static const struct {
		const char *text;
		bool is_cut;
		const char *left;
	} rows[] = {
		{ "http://zoe:secret@a.example:80/b", false, "http://***@a.example:80/b" },
		{ "at http://a:b@c, \"https://d:e@@f\"", false,
		  "at http://***@c, \"https://***@f\"" },
		{ "http://a.example:80/b@c", false, "http://a.example:80/b@c" },
		{ "http://a.example/?b=http://c:d@e", false, "http://a.example/?b=http://***@e" },
		{ "http://@a", false, "http://@a" },
		{ "http://a@b", false, "http://*@b" },
		{ "a@b: no URL", false, "a@b: no URL" },
		{ "http://", false, "http://" },
		{ "", true, "" },
		{ "http://a.example:80", false, "http://a.example:80" },
		/* cut off */
		{ "http://a.example:80", true, "http://***" },
		{ "http://a.example", true, "http://a.example" },
		{ "http://a.example:80/b", true, "http://a.example:80/b" },
		{ "\"http://zoe:secr...\"", false, "\"http://***\"" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		char text[64];
		snprintf(text, sizeof(text), "%s", rows[i].text);
		size_t len = url_userinfo_redact(text, strlen(text), rows[i].is_cut);
		if (!span_eq(span_of(text, len), span_str(rows[i].left)))
			fail_msg("%s: %.*s", rows[i].text, (int)len, text);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(users_and_passwords_are_hidden_and_nothing_else),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
