/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/conf/check_acme: orders that a CA would refuse, and settings without effect.
 */
#include "tests/unit/edge/conf/section_report.h"

static void hosts_that_a_ca_refuses_are_reported(void **state)
{
	(void)state;
	static const struct report_row rows[] = {
		{ "hosts: [a.test]", "no HTTP listener without `tls`", false },
		{ "hosts: [192.0.2.1]", "is an IP address", true },
	};

	reports_assert(
		"state_directory: /\nlisteners: [{name: https, address: '127.0.0.1:443', tls: "
		"{certificates: [{acme: w}]}}]\n"
		"acme: {directory: 'https://ca/', agree_to_terms: true, certificates: [{name: w, ",
		"}]}", rows, ARRAY_LEN(rows));
}

static void account_and_timing_settings_are_checked(void **state)
{
	(void)state;
	static const struct report_row rows[] = {
		{ "profile: shortlived, retry: 2s", NULL, false },
		{ "profile: ''", "profile is empty", true },
		{ "retry: 1500ms", "rounded up to 2s", false },
		{ "propagation_delay: 1s", "without `cluster`", false },
		{ "external_account: {key_id: k, hmac_key_file: /missing}",
		  "cannot use the HMAC key in /missing", true },
		{ "external_account: {key_id: '', hmac_key_file: /missing}", "key ID is empty",
		  true },
		{ "external_account: {key_id: k}", "hmac_key_file", true },
	};

	reports_assert("state_directory: /\nlisteners: [{name: https, address: '127.0.0.1:443', "
		       "tls: {certificates: [{acme: w}]}}, {name: http, address: '127.0.0.1:80'}]\n"
		       "acme: {directory: 'https://ca/', agree_to_terms: true, certificates: "
		       "[{name: w, hosts: [a.test]}], ",
		       "}", rows, ARRAY_LEN(rows));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(hosts_that_a_ca_refuses_are_reported),
		cmocka_unit_test(account_and_timing_settings_are_checked),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
