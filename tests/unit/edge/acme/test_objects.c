/* SPDX-License-Identifier: Apache-2.0
 *
 * objects: what an authority says, and what it had better not.
 */
#include "edge/acme/objects.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void retry_after_is_seconds_or_a_date_and_a_day_at_most(void **state)
{
	(void)state;
	const int64_t now_s = 1700000000;

	assert_int_equal(acme_retry_after_s("120", now_s), 120);
	assert_int_equal(acme_retry_after_s("Tue, 14 Nov 2023 22:14:20 GMT", now_s), 60);
	assert_int_equal(acme_retry_after_s("Tue, 14 Nov 2023 22:00:00 GMT", now_s), 0);
	assert_int_equal(acme_retry_after_s("99999999999", now_s), ACME_MAX_WAIT_S);
	assert_int_equal(acme_retry_after_s("-1", now_s), 0);
}

static bool is_sound(const char *type, const char *url, const char *token)
{
	CLEANUP(json_drop)
	json_t *json =
		json_pack("{s:{s:s}, s:[i, {s:s, s:s, s:s}]}", "identifier", "value", "a.test",
			  "challenges", 1, "type", type, "url", url, "token", token);
	struct acme_offer offer;

	return acme_offer_read(json, ACME_HTTP_01, &offer);
}

static void a_challenge_is_of_our_kind_and_harmless(void **state)
{
	(void)state;
	assert_true(is_sound("http-01", "https://ca.test/1", "a-B_1"));
	assert_false(is_sound("dns-01", "https://ca.test/1", "a"));
	assert_false(is_sound("http-01", "http://169.254.169.254/", "a"));
	assert_false(is_sound("http-01", "https://ca.test/1", "<script>"));
	assert_false(is_sound("http-01", "https://ca.test/1", ""));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(retry_after_is_seconds_or_a_date_and_a_day_at_most),
		cmocka_unit_test(a_challenge_is_of_our_kind_and_harmless),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
