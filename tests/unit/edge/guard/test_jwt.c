/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/guard/jwt_token: its form, and its claims as text.
 */
#include "tests/unit/edge/edge_test.h"

#include "core/base/crypto.h"
#include "edge/guard/jwt.h"

static void url64(const char *text, struct buf *out)
{
	char encoded[1024];

	crypto_base64(span_str(text), encoded);
	for (const char *at = encoded; *at && *at != '='; at++)
		buf_add_byte(out, *at == '+' ? '-' : *at == '/' ? '_' : (uint8_t)*at);
}

/* With a signature of three bytes. */
static bool token_make(const char *head, const char *payload, struct buf *text,
		       struct jwt_token *ret_token)
{
	buf_init(text, 4096);
	url64(head, text);
	buf_add_byte(text, '.');
	url64(payload, text);
	buf_add_str(text, ".AAAA");
	return jwt_token_read(buf_span(text), ret_token);
}

static void heads_that_are_not_understood_are_refused(void **state)
{
	static const struct {
		const char *head;
		bool good;
	} rows[] = {
		{ "{\"alg\":\"RS256\"}", true },
		{ "{\"alg\":\"RS256\",\"kid\":\"a\",\"typ\":\"at+jwt\"}", true }, /* RFC 9068 */
		{ "{\"alg\":\"none\"}", false },
		{ "{\"alg\":\"NONE\"}", false },
		{ "{\"alg\":null}", false },
		{ "{}", false },
		{ "[]", false },
		{ "{\"alg\":\"RS256\",\"alg\":\"none\"}", false },
		{ "{\"alg\":\"RS256\",\"crit\":[\"b64\"],\"b64\":false}", false },
		{ "{\"alg\":\"RS256\",\"kid\":1}", false },
		{ "{\"alg\":\"RS256\"} ", true },
		{ "{\"alg\":\"RS256\"", false },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct jwt_token token;
		struct buf text;
		bool good = token_make(rows[i].head, "{}", &text, &token);
		assert_int_equal(good, rows[i].good);
		if (good)
			jwt_token_fini(&token);
		buf_fini(&text);
	}
}

static void claims_become_text(void **state)
{
	struct buf text, identity;
	struct jwt_token token;

	(void)state;
	buf_init(&identity, 4096);
	assert_true(
		token_make("{\"alg\":\"RS256\"}",
			   "{\"sub\":\"al\\u000aice\",\"aud\":[\"a\",\"b c\"],\"n\":7,\"yes\":true,"
			   "\"o\":{\"x\":[1]},\"scope\":\"r w\",\"exp\":100.5,\"nbf\":50}",
			   &text, &token));
	assert_true(jwt_token_identity(&token, &identity));
	struct span all = buf_span(&identity), user = SPAN_NONE;
	assert_true(span_cut(&all, '\0', &user));
	assert_true(span_eq(user, SPAN_LIT("al ice")));
	assert_true(span_eq(jwt_claim(all, SPAN_LIT("o")), SPAN_LIT("{\"x\":[1]}")));
	assert_null(jwt_claim(all, SPAN_LIT("O")).at);
	assert_true(jwt_claim_has(all, SPAN_LIT("aud"), SPAN_LIT("b c")));
	assert_false(jwt_claim_has(all, SPAN_LIT("aud"), SPAN_LIT("b")));
	assert_true(jwt_claim_has(all, SPAN_LIT("scope"), SPAN_LIT("w")));
	assert_true(jwt_claim_has(all, SPAN_LIT("n"), SPAN_LIT("7")));
	assert_true(jwt_claim_has(all, SPAN_LIT("yes"), SPAN_LIT("true")));
	assert_false(jwt_claim_has(all, SPAN_LIT("none"), SPAN_NONE));

	assert_int_equal(jwt_claims_time(all, 49999, 0), JWT_NOT_YET_VALID);
	assert_int_equal(jwt_claims_time(all, 49500, 500), JWT_CURRENT);
	assert_int_equal(jwt_claims_time(all, 99999, 0), JWT_CURRENT);
	assert_int_equal(jwt_claims_time(all, 100000, 0), JWT_EXPIRED);
	assert_int_equal(jwt_claims_time(all, 100499, 500), JWT_CURRENT);
	assert_int_equal(jwt_claims_time(SPAN_NONE, 100, 0), JWT_CURRENT);
	assert_int_equal(jwt_claims_time(SPAN_LIT("exp\0soon\0"), 100, 0), JWT_EXPIRED);
	jwt_token_fini(&token);
	buf_fini(&text);
	buf_fini(&identity);
}

/* The claims of a payload, without the subject; borrowed from `identity`. */
static struct span claims_of(const char *payload, size_t max_bytes, struct buf *identity)
{
	struct jwt_token token;
	struct buf text;

	buf_init(identity, max_bytes);
	assert_true(token_make("{\"alg\":\"RS256\"}", payload, &text, &token));
	assert_true(jwt_token_identity(&token, identity));
	assert_false(identity->failed);
	jwt_token_fini(&token);
	buf_fini(&text);
	return span_from(buf_span(identity), 1);
}

static void claims_are_found_by_name_or_path(void **state)
{
	static const struct {
		const char *payload, *name, *value;
		bool has;
	} rows[] = {
		{ "{\"a\":{\"roles\":[\"x\",\"y\"]}}", "a.roles", "y", true },
		{ "{\"a\":{\"roles\":[\"x\"]}}", "roles", "x", false },
		{ "{\"a\":{\"b\":{\"c\":1},\"d\":2}}", "a.d", "2", true },
		{ "{\"a\":{\"my.app\":{\"roles\":[\"x\"]}}}", "a.my.app.roles", "x", true },
		{ "{\"https://a.example/roles\":[\"x\"]}", "https://a.example/roles", "x", true },
		{ "{\"https://a.example/c\":{\"r\":\"x\"}}", "https://a.example/c.r", "x", true },
		{ "{\"a\":{\"b\":\"nested\"},\"a.b\":\"top\"}", "a.b", "top", true },
		{ "{\"a\":{\"b\":\"nested\"},\"a.b\":\"top\"}", "a.b", "nested", false },
		{ "{\"a\":\"{\\\"b\\\":\\\"x\\\"}\"}", "a.b", "x", false },
		{ "{\"id\":9223372036854775813}", "id", "9223372036854775813", true },
		{ "{\"id\":[-99999999999999999999]}", "id", "-99999999999999999999", true },
		{ "{\"s\":\"\\\" 99999999999999999999\",\"id\":99999999999999999999}", "s",
		  "\" 99999999999999999999", true },
		{ "{\"f\":0.500000000000000000000,\"id\":99999999999999999999}", "f", "0.5", true },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct buf identity;
		struct span claims = claims_of(rows[i].payload, 4096, &identity);
		if (jwt_claim_has(claims, span_str(rows[i].name), span_str(rows[i].value)) !=
		    rows[i].has)
			fail_msg("%s in %s", rows[i].name, rows[i].payload);
		buf_fini(&identity);
	}
}

static void a_nested_claim_without_room_is_left_out(void **state)
{
	struct buf identity;
	struct span claims = claims_of(
		"{\"a\":{\"long\":\"0123456789012345678901234567890\",\"b\":1}}", 64, &identity);

	(void)state;
	assert_null(jwt_claim(claims, SPAN_LIT("a.long")).at);
	assert_true(jwt_claim_has(claims, SPAN_LIT("a.b"), SPAN_LIT("1")));
	buf_fini(&identity);
}

static void a_huge_time_is_in_the_future(void **state)
{
	(void)state;
	assert_int_equal(jwt_claims_time(SPAN_LIT("exp\0"
						  "9223372036854775807\0"),
					 1000, 0),
			 JWT_CURRENT);
	assert_int_equal(jwt_claims_time(SPAN_LIT("nbf\0"
						  "9223372036854775807\0"),
					 1000, 0),
			 JWT_NOT_YET_VALID);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(heads_that_are_not_understood_are_refused),
		cmocka_unit_test(claims_become_text),
		cmocka_unit_test(claims_are_found_by_name_or_path),
		cmocka_unit_test(a_nested_claim_without_room_is_left_out),
		cmocka_unit_test(a_huge_time_is_in_the_future),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
