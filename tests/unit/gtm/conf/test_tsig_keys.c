/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/conf/tsig_keys.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

#define NAME   SPAN_LIT("\1k\4test\0")
#define SECRET "c2VjcmV0"
#define BODY   "{ algorithm hmac-sha512; secret \"" SECRET "\"; };"

static void every_format_gives_the_key(void **state)
{
	/* clang-format off */
	static const char *const rows[][2] = {
		{ SECRET },
		{ "\xef\xbb\xbf" "c2Vj\r\ncmV0\r\n" },
		{ "key \"k.test\" " BODY, "hmac-sha512" },
		{ "\xef\xbb\xbfKEY K.Test.{\r\n\tSecret \"c2Vj cmV0\";\r\n\tAlgorithm \"HMAC-SHA1.\";\r\n};\r\n", "hmac-sha1" },
		{ "# key k.test {\n// \"\n/* key\n: */ key/**/k.test/* } */" BODY "# end", "hmac-sha512" },
		{ "key old { algorithm hmac-md5; secret \"YQ==\"; };\nkey k.test " BODY "key z " BODY, "hmac-sha512" },
		{ "server ::1 { key k.test; };\nkey k.test " BODY "\nupdate-policy { grant k.test zonesub ANY; };", "hmac-sha512" },
		{ "key k.test { secret " SECRET "; };" },
		{ "# hmac-sha384:k.test:" SECRET "\nkey:\n  - id: k.test\n    algorithm: hmac-sha384\n    secret: " SECRET "\n", "hmac-sha384" },
		{ "server:\r\n  listen: ::1\r\nkey:\r\n- id: a\r\n  secret: YQ==\r\n- secret: \"" SECRET "\" # x\r\n  id: k.test.\r\nacl:\r\n- id: k.test\r\n" },
		{ "hmac-sha224:k.test:" SECRET "\n", "hmac-sha224" },
		{ "a:YQ==\nk.test.:" SECRET },
	};
	/* clang-format on */
	char error[TSIG_FILE_ERROR_MAX];
	struct tsig_file_key key;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		if (!tsig_key_file_parse(span_str(rows[i][0]), NAME, &key, error))
			fail_msg("row %zu: %s", i, error);
		assert_true(span_eq(span_of(key.secret, key.secret_len), SPAN_LIT("secret")));
		assert_string_equal(key.algorithm ? key.algorithm->text : "", rows[i][1] ?: "");
	}
}

static void errors_name_the_cause_and_hide_the_secret(void **state)
{
	/* clang-format off */
	static const char *const rows[][2] = {
		{ "", "expected a secret in base64" },
		{ SECRET "!", "expected a secret in base64" },
		{ SECRET ":k.test:hmac-sha256", "line 1: expected the key's secret" },
		{ "k.test:" SECRET ":hmac-sha256", "expected a secret in base64" },
		{ "key a " BODY "key b " BODY, "no key k.test. in the file, only a., b.;" },
		{ "key k.test " BODY "\nkey k.test. " BODY, "line 2: the key is defined twice" },
		{ "key k.test {\r\nalgorithm hmac-md5; secret " SECRET "; };", "line 2: the algorithm hmac-md5 is not" },
		{ "key k.test { algorithm " SECRET "; secret YQ==; };", "the algorithm is not" },
		{ "key k.test { algorithm hmac-sha1; };", "expected the key's secret" },
		{ "key k.test {\nalgorithm hmac-sha1\nsecret " SECRET "; };", "line 2: expected `;`" },
		{ "key k.test { secret " SECRET ";", "expected `algorithm`, `secret` or `}`" },
		{ "key k.test { secret YQ==; secret " SECRET "; };", "field twice" },
		{ "key k.test { secret \"" SECRET, "string is not closed" },
		{ "/*/ key k.test " BODY, "comment is not closed" },
		{ "key:\n  - id: k.test\n    algoritm: hmac-sha1\n    secret: " SECRET, "line 3: expected `id`" },
	};
	/* clang-format on */
	char error[TSIG_FILE_ERROR_MAX];
	struct tsig_file_key key;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		assert_false(tsig_key_file_parse(span_str(rows[i][0]), NAME, &key, error));
		if (!strstr(error, rows[i][1]) || strcasestr(error, SECRET))
			fail_msg("row %zu: %s", i, error);
	}
	assert_false(tsig_key_file_parse(SPAN_LIT("\xff\xfek\0e\0y\0"), NAME, &key, error));
	assert_non_null(strstr(error, "UTF-16"));
}

static void the_secret_has_a_maximum_length(void **state)
{
	char text[TSIG_MAX_SECRET_BYTES / 3 * 4 + 4], error[TSIG_FILE_ERROR_MAX];
	struct tsig_file_key key;

	(void)state;
	memset(text, 'A', sizeof(text));
	assert_false(tsig_key_file_parse(span_of(text, sizeof(text)), NAME, &key, error));
	assert_true(tsig_key_file_parse(span_of(text, sizeof(text) - 4), NAME, &key, error));
	assert_int_equal(key.secret_len, TSIG_MAX_SECRET_BYTES);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_format_gives_the_key),
		cmocka_unit_test(errors_name_the_cause_and_hide_the_secret),
		cmocka_unit_test(the_secret_has_a_maximum_length),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
