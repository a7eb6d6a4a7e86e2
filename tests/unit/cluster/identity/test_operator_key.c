/* SPDX-License-Identifier: Apache-2.0
 *
 * operator_key: a key file is accepted only while it is intact, current and private.
 */
#include "tests/unit/cluster/operator_fixture.h"

#include <sys/stat.h>

static void expect_key_error(struct span text, int64_t wall_s, const char *words)
{
	CLEANUP(operator_key_fini) struct operator_key key;
	char error[IDENTITY_ERROR_MAX];

	assert_int_equal(operator_key_parse(text, wall_s, &key, error), -EINVAL);
	assert_non_null(strstr(error, words));
}

static void a_key_survives_a_windows_editor(void **state)
{
	CLEANUP(operator_key_fini) struct operator_key key;
	CLEANUP(buf_fini) struct buf text, edited;
	char error[IDENTITY_ERROR_MAX];

	(void)state;
	fixture_operator_text(&text);
	buf_init(&edited, OPERATOR_FILE_MAX_BYTES);
	buf_add_str(&edited, "\xef\xbb\xbf");
	for (size_t i = span_find(buf_span(&text), '\n') + 1; i < text.len; i++)
		buf_printf(&edited, "%s%c", text.at[i] == '\n' ? "\r" : "", text.at[i]);
	assert_int_equal(operator_key_parse(buf_span(&edited), FIXTURE_KEY_EXPIRY_S, &key, error),
			 0);
	assert_string_equal(key.cert.name, "alice");
}

static void an_unusable_key_names_its_fault(void **state)
{
	static const char *const keywords[] = { "\ncluster ", "\nkey ", "\ncertificate " };
	CLEANUP(buf_fini) struct buf text;

	(void)state;
	fixture_operator_text(&text);
	expect_key_error(SPAN_NONE, FIXTURE_NOW_S, "not an operator key");
	expect_key_error(buf_span(&text), FIXTURE_KEY_EXPIRY_S + 1, "expired");
	for (size_t i = 0; i < ARRAY_LEN(keywords); i++) {
		size_t len = strlen(keywords[i]);
		uint8_t *digit = (uint8_t *)memmem(text.at, text.len, keywords[i], len) + len;
		uint8_t original = *digit;

		*digit = original == '0' ? '1' : '0';
		expect_key_error(buf_span(&text), FIXTURE_NOW_S, "damaged");
		*digit = original;
	}
}

static void a_file_that_others_can_read_is_refused(void **state)
{
	CLEANUP(operator_key_fini) struct operator_key key;
	char *folder = fixture_folder(), error[IDENTITY_ERROR_MAX];

	(void)state;
	fixture_write(folder, "key", "key 00\n");
	assert_int_equal(chmod(fixture_path(folder, "key"), 0644), 0);
	assert_int_equal(operator_key_load(fixture_path(folder, "key"), &key, error), -EPERM);
	assert_non_null(strstr(error, folder));
	fixture_folder_free(folder);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_key_survives_a_windows_editor),
		cmocka_unit_test(an_unusable_key_names_its_fault),
		cmocka_unit_test(a_file_that_others_can_read_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
