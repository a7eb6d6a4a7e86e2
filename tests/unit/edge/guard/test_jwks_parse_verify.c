/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/guard/jwt_keys and jwt_key: tokens that PyJWT has signed.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/guard/jwks_parse_verify.h"

/* clang-format off */
#define RSA_N "nH3XkL-Irae57wVC26y1bQuZsL2xOHFop1lQsajgaWhwMGC2OUd5846weXul6IjMFd5obF9-IRAI1IBOr-46L_OJyHW_xTVfftjh8RYJ23IrZUIwobGtjtqZlRmK50WS3EDIUeF8YnQSVnkWflDXYeus6LckctZ0D1-PlgGeYv38cICe0QiHheri3-qMGvDwWCtJbrsQqN0KgsVbiIOotk1Nqs7kRPhMFieSH6wc84e3BxG4E5PIWBSuLf42f7TDR8iCRbgWU3cwIawzxPX1S-BxNqbHA8jrgLjGJ752i8TD48Rr-SU09PrDRa22KCiceV2e74XUgw1EN5bLeKGK6w"
static const char set[] =
	"{\"keys\":["
	"{\"kty\":\"RSA\",\"kid\":\"rsa\",\"e\":\"AQAB\",\"n\":\"" RSA_N "\"},"
	"{\"kty\":\"EC\",\"crv\":\"P-256\",\"kid\":\"p256\",\"use\":\"sig\",\"x\":\"bkj7k7L4PMeo-wUm40hpZ6nl3AUqZ6We04xhvu8gd_U\",\"y\":\"597xL3EMiKF1fX_VOV9jXl9fofU5C3cNOk_9b-hi6Z4\"},"
	"{\"kty\":\"OKP\",\"crv\":\"Ed25519\",\"kid\":\"ed\",\"x\":\"0v0VNNqC5RgoMBEWHm-pjD9xGUQK3JY4Z2IQucAUKSk\"},"
	"{\"kty\":\"oct\",\"kid\":\"oct\",\"k\":\"YSBzZWNyZXQ\"},{\"kty\":\"RSA\",\"use\":\"enc\"},7]}";
static const char pss_set[] = "{\"kty\":\"RSA\",\"alg\":\"PS256\",\"e\":\"AQAB\",\"n\":\"" RSA_N "\"}";
static const char p256_pem_indented_cr[] =
	"\xef\xbb\xbf# a comment\r\r"
	"  -----BEGIN PUBLIC KEY-----\r"
	"  MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEbkj7k7L4PMeo+wUm40hpZ6nl3AUq\r"
	"  Z6We04xhvu8gd/Xn3vEvcQyIoXV9f9U5X2NeX1+h9TkLdw06T/1v6GLpng== \r"
	"  -----END PUBLIC KEY-----";
static const char p256_pem[] =
	"-----BEGIN PUBLIC KEY-----\n"
	"MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEbkj7k7L4PMeo+wUm40hpZ6nl3AUq\n"
	"Z6We04xhvu8gd/Xn3vEvcQyIoXV9f9U5X2NeX1+h9TkLdw06T/1v6GLpng==\n"
	"-----END PUBLIC KEY-----\n";
static const char secret[] = "a secret of thirty-two bytes or more\n";

static const char by_rsa[] = "eyJhbGciOiJSUzI1NiIsImtpZCI6InJzYSIsInR5cCI6IkpXVCJ9.eyJzdWIiOiJyc2EifQ.NYcxbKcgzeMHKizMrczSyG5eR-t_qhgY2Cflq-dglUPkzYZYfZ5MnCro2HOgsXJngpiubsidObJxXrhoT4NDaasxYJoaB_54q-O7xfF_MLisLKgAWQ_07f5nNAHWdTJ9EVyfL-CkeT3pI_z-TwSr2xeystTLH43Ia3xuVA4j_f86LWBbRCHOUnREocsgu8Oh7yPWwUhorAXiOIRCFoHUGp-6VikSiFTkzkM6U5iwcNFrwLykjPR8pCj9uqRCOpeghsw8IpcRrzTIXEqMeo53zzDFv6JS3cN8fA25vtdRkGdInRdtrQgxQ2CNJwJ6yGqnWqfL61I60prACCC6Iir18Q";
static const char by_pss[] = "eyJhbGciOiJQUzI1NiIsImtpZCI6InJzYSIsInR5cCI6IkpXVCJ9.eyJzdWIiOiJwc3MifQ.Dsn6XqNgWABucEZLKARbTgbgIB73UM7YSAnPDKsNR0rS5b8LAIx_DCv7BmQkJxocaXREH_nAJEj_gG4m9chWI11fROH2hb9OUDuhVwmEjeCnp7zwdu6vBATWVrlMnQNIR8hXtNqBYp69J5KBZykvRTfwpyKaFyCUEd9heBynicRn2SCQQ7h0Yg-a_aT2SWQqymJ8kXG5-4iyou2Nj6Alz6QjUPCcdH04w5n1oQo14FQFoa6BmN2I34BR9O5Tx6ck6uUXNvIy3_Fwimt9kwdusoBwW2tZrN8a1I4coYq6nqnUi76-OiSfCFneaFfR3BH0tr2iSEj_OcRaDlbHr9JuDw";
static const char by_p256[] = "eyJhbGciOiJFUzI1NiIsImtpZCI6InAyNTYiLCJ0eXAiOiJKV1QifQ.eyJzdWIiOiJwMjU2In0.saPc-j4tvYJCYpbCmioVZ8dqTAzlMZnCRFJNID_hat8N0mS6ZvRZlH4RBCL6nUzZqSpH4ns6vgZrX2o3pw3Uog";
static const char by_ed[] = "eyJhbGciOiJFZERTQSIsImtpZCI6ImVkIiwidHlwIjoiSldUIn0.eyJzdWIiOiJlZCJ9.BhDf9v3rNp9rbvWkVmyeW9sK3bOmr8uuweS82CE1c4dZOZOwEHfe464Baua6GJvZJC5ELWNw6ful-G_bocZMCg";
static const char by_secret[] = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.eyJzdWIiOiJocyJ9.zdaIQB2DwlMCLV1YHvibUZhLcrLeWg0GDAGZtgoWpJ4";
/* clang-format on */

static int verify(struct cred_data *keys, const char *text)
{
	struct jwt_token token;

	assert_true(jwt_token_read(span_str(text), &token));
	int outcome = jwt_keys_verify(keys, &token);
	jwt_token_fini(&token);
	return outcome;
}

static void each_key_verifies_its_own_algorithm_alone(void **state)
{
	static const struct {
		const char *keys;
		enum jwt_alg alg;
		int rsa, pss, p256, ed, secret;
	} rows[] = {
		{ set, JWT_ALG_NONE, JWT_KEYS_VALID, JWT_KEYS_INVALID, JWT_KEYS_VALID,
		  JWT_KEYS_VALID, JWT_KEYS_INVALID },
		{ pss_set, JWT_ALG_NONE, JWT_KEYS_INVALID, JWT_KEYS_VALID, JWT_KEYS_INVALID,
		  JWT_KEYS_INVALID, JWT_KEYS_INVALID },
		{ p256_pem, JWT_ALG_NONE, JWT_KEYS_INVALID, JWT_KEYS_INVALID, JWT_KEYS_VALID,
		  JWT_KEYS_INVALID, JWT_KEYS_INVALID },
		{ p256_pem_indented_cr, JWT_ALG_NONE, JWT_KEYS_INVALID, JWT_KEYS_INVALID,
		  JWT_KEYS_VALID, JWT_KEYS_INVALID, JWT_KEYS_INVALID },
		{ secret, JWT_HS256, JWT_KEYS_INVALID, JWT_KEYS_INVALID, JWT_KEYS_INVALID,
		  JWT_KEYS_INVALID, JWT_KEYS_VALID },
		{ secret, JWT_HS512, JWT_KEYS_INVALID, JWT_KEYS_INVALID, JWT_KEYS_INVALID,
		  JWT_KEYS_INVALID, JWT_KEYS_INVALID },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct cred_data *keys;
		char reterr[CRED_ERROR_BYTES];
		assert_int_equal(
			jwt_keys_read(span_str(rows[i].keys), (int)rows[i].alg, &keys, reterr), 0);
		assert_int_equal(verify(keys, by_rsa), rows[i].rsa);
		assert_int_equal(verify(keys, by_pss), rows[i].pss);
		assert_int_equal(verify(keys, by_p256), rows[i].p256);
		assert_int_equal(verify(keys, by_ed), rows[i].ed);
		assert_int_equal(verify(keys, by_secret), rows[i].secret);
		snapshot_unref(&keys->snapshot);
	}
}

static void what_is_no_key_is_refused(void **state)
{
	static const struct {
		const char *text;
		enum jwt_alg alg;
		const char *says;
	} rows[] = {
		{ "", JWT_ALG_NONE, "expected keys" },
		{ "{}", JWT_ALG_NONE, "an invalid key" },
		{ "{\"keys\":[]}", JWT_ALG_NONE, "expected keys" },
		{ "{\"keys\":[{\"kty\":\"oct\",\"k\":\"YSBzZWNyZXQ\"}]}", JWT_ALG_NONE,
		  "an invalid key" },
		{ "{\"kty\":\"RSA\",\"n\":\"AQAB\",\"e\":\"AQAB\"}", JWT_ALG_NONE, "2048" },
		{ "{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"bkj7k7L4PMeo-"
		  "wUm40hpZ6nl3AUqZ6We04xhvu8gd_U\",\"y\":\"bkj7k7L4PMeo-"
		  "wUm40hpZ6nl3AUqZ6We04xhvu8gd_U\"}",
		  JWT_ALG_NONE, "an invalid key" }, /* a point beside the curve */
		{ p256_pem, JWT_ES384, "does not match its algorithm" },
		{ p256_pem, JWT_HS256, "a public key cannot be an HMAC secret" },
		{ set, JWT_HS256, "a public key cannot be an HMAC secret" },
		{ "short", JWT_HS256, "32 bytes" },
		{ "-----BEGIN PUBLIC KEY-----\nx\n", JWT_ALG_NONE, "expected public keys" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct cred_data *keys;
		char reterr[CRED_ERROR_BYTES] = "";
		assert_int_equal(
			jwt_keys_read(span_str(rows[i].text), (int)rows[i].alg, &keys, reterr),
			-EINVAL);
		assert_non_null(strstr(reterr, rows[i].says));
	}
}

static void an_unreadable_second_key_gives_a_warning(void **state)
{
	static const struct {
		const char *second;
		size_t n_warnings;
	} rows[] = {
		{ p256_pem, 0 },
		{ p256_pem_indented_cr, 1 },
		{ "-----BEGIN PUBLIC KEY-----\n?\n-----END PUBLIC KEY-----\n", 1 },
		{ "-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n", 1 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct cred_data *keys;
		char text[1024], reterr[CRED_ERROR_BYTES];

		snprintf(text, sizeof(text), "%s%s", p256_pem, rows[i].second);
		assert_int_equal(jwt_keys_read(span_str(text), JWT_ALG_NONE, &keys, reterr), 0);
		assert_int_equal(keys->warnings.n, rows[i].n_warnings);
		assert_int_equal(verify(keys, by_p256), JWT_KEYS_VALID);
		snapshot_unref(&keys->snapshot);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_key_verifies_its_own_algorithm_alone),
		cmocka_unit_test(what_is_no_key_is_refused),
		cmocka_unit_test(an_unreadable_second_key_gives_a_warning),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
