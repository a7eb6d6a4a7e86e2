/* SPDX-License-Identifier: Apache-2.0
 *
 * tokens: an answer is for one host and one path.
 */
#include "edge/acme/http01_tokens.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "cluster/records/acme_record.h"

static void only_the_very_challenge_is_answered(void **state)
{
	(void)state;
	const struct acme_challenge asked[] = {
		{ .kind = ACME_HTTP_01, .host = "a.test", .answer = "tok.print" },
		{ .kind = ACME_DNS_01, .host = "a.test", .answer = "text" }
	};
	struct snapshot *tokens = acme_tokens_new(asked, 2);
	const struct span host = SPAN_LIT("a.test"), path = SPAN_LIT(ACME_PATH "tok");

	assert_true(span_eq(acme_tokens_find(tokens, host, path), SPAN_LIT("tok.print")));
	assert_int_equal(acme_tokens_find(tokens, SPAN_LIT("b.test"), path).len, 0);
	assert_int_equal(acme_tokens_find(tokens, host, SPAN_LIT(ACME_PATH "to")).len, 0);
	assert_int_equal(acme_tokens_find(tokens, host, SPAN_LIT(ACME_PATH "text")).len, 0);
	snapshot_unref(tokens);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_very_challenge_is_answered),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
