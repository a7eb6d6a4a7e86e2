/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/tls/tls13_keys, with the vectors of RFC 9001 appendix A.
 */
#include "core/tls/tls_quic_keys.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "tests/unit/hex.h"

static void initial_secrets_and_keys_match_a1(void **state)
{
	const struct tls13_suite *suite = tls13_suite_find(TLS13_AES_128_GCM_SHA256);
	const struct span initial =
		HEX("7db5df06e7a69e432496adedb00851923595221596ae2ae9fb8115c1e9ed0a44");
	uint8_t secret[32], key[16];

	(void)state;
	assert_int_equal(tls13_expand_label(suite, initial, "client in", secret, 32), 0);
	assert_hex_equal(secret,
			 "c00cf151ca5be075ed0ebfb5c80323c42d6b7db67881289af4008f1f6c357aea");
	assert_int_equal(tls13_expand_label(suite, span_of(secret, 32), "quic key", key, 16), 0);
	assert_hex_equal(key, "1f369613dd76d5467730efcbe3b1a22d");
}

static void chacha20_payload_matches_a5(void **state)
{
	const struct span secret =
		HEX("9ac312a7f877468ebe69422748ad00a15443f18203a07d6060f688f30f21632b");
	uint8_t iv[CRYPTO_NONCE_BYTES], sealed[1 + CRYPTO_TAG_BYTES];
	struct aead *aead;

	(void)state;
	assert_int_equal(
		tls13_aead_new(tls13_suite_find(0x1303), secret, "quic key", "quic iv", &aead, iv),
		0);
	assert_hex_equal(iv, "e0459b3474bdd0e44a41c144");
	assert_int_equal(aead_seal(aead, HEX("e0459b3474bdd0e46d417eb0").at, HEX("4200bff4"),
				   HEX("01"), sealed),
			 0);
	assert_hex_equal(sealed, "655e5cd55c41f69080575d7999c25a5bfb");
	aead_free(aead);
}

/* The RFC has no such vector. This one is from `openssl kdf TLS13-KDF`. */
static void aes_256_uses_sha384(void **state)
{
	const struct tls13_suite *suite = tls13_suite_find(0x1302);
	uint8_t key[CRYPTO_KEY_BYTES];

	(void)state;
	assert_int_equal(
		tls13_expand_label(suite, SPAN_LIT("secret"), "quic key", key, suite->key_len), 0);
	assert_hex_equal(key, "8a00abd083916190e43f09e444a38916a6c78d1265a65dd9c291e3445ccd5cf5");
}

static void ccm_suites_are_unknown(void **state)
{
	(void)state;
	assert_null(tls13_suite_find(0x1304));
	assert_null(tls13_suite_find(0x1305));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(initial_secrets_and_keys_match_a1),
		cmocka_unit_test(chacha20_payload_matches_a5),
		cmocka_unit_test(aes_256_uses_sha384),
		cmocka_unit_test(ccm_suites_are_unknown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
