/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_bytes: a signature is valid for one key, one domain and one body.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/identity/signed_bytes.h"

static void any_difference_invalidates_the_signature(void **state)
{
	uint8_t public_key[CRYPTO_KEY_BYTES];
	CLEANUP(buf_fini) struct buf out;
	struct sign_key *key;
	struct span body;

	(void)state;
	buf_init(&out, 256);
	assert_int_equal(sign_key_new((uint8_t[CRYPTO_KEY_BYTES]){ 1 }, &key), 0);
	sign_key_public(key, public_key);
	assert_int_equal(signed_bytes_pack(key, "one", SPAN_LIT("body"), &out), 0);
	sign_key_free(key);
	assert_true(signed_bytes_open(public_key, "one", buf_span(&out), &body));
	assert_true(span_eq(body, SPAN_LIT("body")));
	assert_false(signed_bytes_open(public_key, "two", buf_span(&out), &body));
	for (size_t i = 0; i < out.len; i++) {
		assert_false(signed_bytes_open(public_key, "one", span_of(out.at, i), &body));
		out.at[i] ^= 1;
		assert_false(signed_bytes_open(public_key, "one", buf_span(&out), &body));
		out.at[i] ^= 1;
	}
	public_key[0] ^= 1;
	assert_false(signed_bytes_open(public_key, "one", buf_span(&out), &body));
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(
		any_difference_invalidates_the_signature) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
