/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/acme/eab_key: the spellings of an HMAC key.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/acme/eab_key.h"

static void every_spelling_gives_the_same_key(void **state)
{
	(void)state;
	static const char *const rows[] = {
		"-_8AQQ",          "-_8AQQ==",           "+/8AQQ", "+/8AQQ==\n",
		" -_8A\r\nQQ\r\n", "\xef\xbb\xbf-_8AQQ", "-_8AQR", /* unused bits that are not zero
								    */
	};
	struct eab_key key;

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		assert_true(eab_key_parse(span_str(rows[i]), &key));
		assert_int_equal(key.len, 4);
		assert_memory_equal(key.bytes, "\xfb\xff\x00\x41", 4);
	}
}

static void other_text_is_refused(void **state)
{
	(void)state;
	static const char *const rows[] = { "",         "\n",       "====",   "AAAAA",
					    "\"AAAA\"", "key=AAAA", "id:AAAA" };
	uint8_t text[EAB_KEY_MAX_TEXT_BYTES + 4];
	struct eab_key key;

	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_false(eab_key_parse(span_str(rows[i]), &key));
	memset(text, 'A', sizeof(text));
	assert_true(eab_key_parse(span_of(text, EAB_KEY_MAX_TEXT_BYTES), &key));
	assert_false(eab_key_parse(span_of(text, sizeof(text)), &key));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_spelling_gives_the_same_key),
		cmocka_unit_test(other_text_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
