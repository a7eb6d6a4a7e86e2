/* SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/base/url_redact.h"

static void only_registered_urls_lose_their_query(void **state)
{
	static const char *const rows[][2] = {
		{ "https://a.example/keys?key=secret", "https://a.example/keys?***" },
		{ "https://zoe:secret@a.example/keys?old", "https://***@a.example/keys?***" },
		{ "at \"http://a.example/keys?b=http://c\"", "at \"http://a.example/keys?***\"" },
		{ "http://b.example?k, http://b.example?secret: no",
		  "http://b.example?*, http://b.example?***: no" },
		{ "(at \\\"http://b.example?secret\\\")", "(at \\\"http://b.example?***\\\")" },
		{ "https://a.example/unpause?jwt=a.b.c", "https://a.example/unpause?jwt=a.b.c" },
		{ "https://a.example/keys?", "https://a.example/keys?" },
		{ "https://a.example/keys", "https://a.example/keys" },
		{ "https://zoe:pw@c.example/k#secret", "https://***@c.example/k#***" },
		{ "why? ://", "why? ://" },
		{ "", "" },
	};

	(void)state;
	url_redact_register(SPAN_LIT("https://a.example/keys?key=secret"));
	url_redact_register(SPAN_LIT("http://zoe:secret@b.example?secret"));
	url_redact_register(SPAN_LIT("https://a.example/unpause"));
	url_redact_register(SPAN_LIT("https://zoe:pw@c.example/k#secret"));
	url_redact_register(SPAN_LIT("/health?secret"));
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_string_equal(url_redacted(rows[i][0]).text, rows[i][1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_registered_urls_lose_their_query),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
