/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/answer/cookie.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/base/small_file.h"

static struct addr ip(const char *text)
{
	struct addr addr;

	assert_true(addr_parse_ip(span_str(text), &addr));
	return addr;
}

static struct span bytes(const char *hex, uint8_t *room)
{
	size_t len = strlen(hex) / 2;

	assert_true(hex_read(span_str(hex), room, len));
	return span_of(room, len);
}

/* RFC 9018, appendix A. */
static const struct vector {
	const char *secret, *from, *shown;
	int64_t now_s;
	bool ours;
	const char *made;
} vectors[] = {
	{ "e5e973e5a6b2a43f48e7dc849e37bfcf", "198.51.100.100", "2464c4abcf10c957", 1559731985,
	  false, "2464c4abcf10c957010000005cf79f111f8130c3eee29480" },
	{ "e5e973e5a6b2a43f48e7dc849e37bfcf", "198.51.100.100",
	  "2464c4abcf10c957010000005cf79f111f8130c3eee29480", 1559734385, true,
	  "2464c4abcf10c957010000005cf7a871d4a564a1442aca77" },
	{ "e5e973e5a6b2a43f48e7dc849e37bfcf", "203.0.113.203",
	  "fc93fc62807ddb8601abcdef5cf78f71a314227b6679ebf5", 1559734700, false,
	  "fc93fc62807ddb86010000005cf7a9acf73a7810aca2381e" },
	{ "445536bcd2513298075a5d379663c962\ndd3bdf9344b678b185a6f5cb60fca715\n",
	  "2001:db8:220:1:59de:d0f4:8769:82b8", "22681ab97d52c298010000005cf7c57926556bd0934c72f8",
	  1559741961, true, "22681ab97d52c298010000005cf7c609a6bb79d16625507a" },
};

static void the_vectors_of_the_rfc_come_out(void **state)
{
	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(vectors); i++) {
		const struct vector *v = &vectors[i];
		struct cookie_secrets secrets;
		struct addr from = ip(v->from);
		uint8_t shown[COOKIE_BYTES], made[COOKIE_BYTES];
		char text[2 * COOKIE_BYTES + 1];
		struct span cookie = bytes(v->shown, shown);

		print_message("A.%zu\n", i + 1);
		assert_true(cookie_secrets_read(span_str(v->secret), &secrets));
		cookie_make(&secrets, cookie, &from, v->now_s, made);
		hex_write(span_of(made, sizeof(made)), text);
		assert_string_equal(text, v->made);
		assert_int_equal(cookie_is_valid(&secrets, cookie, &from, v->now_s), v->ours);
	}
}

static void a_cookie_proves_one_address_for_an_hour(void **state)
{
	static const uint8_t client[COOKIE_CLIENT_BYTES] = { 1, 2, 3 };
	const struct cookie_secrets *secrets = cookie_secrets_now();
	struct addr from = ip("192.0.2.1"), other = ip("192.0.2.2");
	uint8_t made[COOKIE_BYTES];
	struct span cookie = span_of(made, sizeof(made));

	(void)state;
	assert_non_null(secrets);
	cookie_make(secrets, span_of(client, sizeof(client)), &from, 1000000, made);
	assert_true(cookie_is_valid(secrets, cookie, &from, 1000000));
	assert_true(cookie_is_valid(secrets, cookie, &from, 1000000 + 3600));
	assert_false(cookie_is_valid(secrets, cookie, &from, 1000000 + 3601));
	assert_false(cookie_is_valid(secrets, cookie, &from, 1000000 - 301));
	assert_false(cookie_is_valid(secrets, cookie, &other, 1000000));
	made[0] ^= 1;
	assert_false(cookie_is_valid(secrets, cookie, &from, 1000000));
}

static void shared_secrets_take_over_and_our_own_still_prove(void **state)
{
	static const uint8_t client[COOKIE_CLIENT_BYTES] = { 1, 2, 3 };
	const struct cookie_secrets shared = { .keys = { { 7 }, { 8 }, { 9 } }, .n = 3 };
	struct addr from = ip("192.0.2.1");
	uint8_t ours[COOKIE_BYTES], theirs[COOKIE_BYTES], now[COOKIE_BYTES];

	(void)state;
	cookie_make(cookie_secrets_now(), span_of(client, sizeof(client)), &from, 1000000, ours);
	cookie_make(&shared, span_of(client, sizeof(client)), &from, 1000000, theirs);
	assert_int_equal(cookie_secrets_share(&shared), 0);
	cookie_make(cookie_secrets_now(), span_of(client, sizeof(client)), &from, 1000000, now);
	assert_memory_equal(now, theirs, sizeof(now));
	assert_true(
		cookie_is_valid(cookie_secrets_now(), span_of(ours, sizeof(ours)), &from, 1000001));
}

static void wrong_secrets_are_refused(void **state)
{
	static const char *const wrong[] = {
		"",
		"00",
		"zz000000000000000000000000000000",
		"00000000000000000000000000000000\n1\n",
		"00000000000000000000000000000000\n00000000000000000000000000000001\n"
		"00000000000000000000000000000002\n00000000000000000000000000000003\n"
		"00000000000000000000000000000004\n",
	};
	struct cookie_secrets secrets;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
		assert_false(cookie_secrets_read(span_str(wrong[i]), &secrets));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_vectors_of_the_rfc_come_out),
		cmocka_unit_test(a_cookie_proves_one_address_for_an_hour),
		cmocka_unit_test(shared_secrets_take_over_and_our_own_still_prove),
		cmocka_unit_test(wrong_secrets_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
