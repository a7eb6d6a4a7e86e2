/* SPDX-License-Identifier: Apache-2.0
 *
 * objects: what an authority says, and what it had better not.
 */
#include "edge/acme/ca_json_parse.h"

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

static void renewal_windows_are_rfc_3339_timestamps(void **state)
{
	(void)state;
	static const struct {
		const char *start;
		int64_t start_s; /* 0: invalid */
	} rows[] = {
		{ "2023-11-14T22:13:20Z", 1700000000 },
		{ "2023-11-14t22:13:20.123456789z", 1700000000 },
		{ "2023-11-15T03:43:20+05:30", 1700000000 },
		{ "2023-11-14T14:13:20.5-08:00", 1700000000 },
		{ "2024-01-01T00:00:00Z", 0 }, /* equals the end */
		{ "2025-01-01T00:00:00Z", 0 },
		{ "0001-01-01T00:00:00Z", 0 },
		{ "2023-11-14T22:13:20", 0 },
		{ "2023-11-14T22:13:20+01:00x", 0 },
		{ "2023-13-14T22:13:20Z", 0 },
		{ "2023-11-14", 0 },
		{ "", 0 },
	};

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		CLEANUP(json_drop)
		json_t *json = json_pack("{s:{s:s, s:s}}", "suggestedWindow", "start",
					 rows[i].start, "end", "2024-01-01T00:00:00Z");
		struct acme_window window = { 0 };
		assert_int_equal(acme_window_read(json, &window), rows[i].start_s != 0);
		assert_int_equal(window.start_s, rows[i].start_s);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(retry_after_is_seconds_or_a_date_and_a_day_at_most),
		cmocka_unit_test(renewal_windows_are_rfc_3339_timestamps),
		cmocka_unit_test(a_challenge_is_of_our_kind_and_harmless),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
