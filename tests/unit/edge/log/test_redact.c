/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/report/scrub: what is hidden, and what stays as it was.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/log/redact.h"

static const struct redact_conf usual = { 0 };
static const struct redact_conf no_query = { .drop_query = true };
static const struct redact_conf no_address = { .truncate_addresses = true };

enum way { TEXT, QUERY, FIELD };

/* clang-format off */
static const struct {
	const struct redact_conf *conf;
	enum way way;
	const char *in, *out;
} cases[] = {
	{ &usual, TEXT, "", "" },
	{ &usual, TEXT, "/a/b", "/a/b" },
	{ &usual, TEXT, "/a?b=c&d=e", "/a?b=c&d=e" },
	{ &usual, TEXT, "/a?token=abcdef&d=e", "/a?token=***&d=e" },
	{ &usual, TEXT, "/a?d=e&Access-Token=abcdef", "/a?d=e&Access-Token=***" },
	{ &usual, TEXT, "/a?token=ab;cd?ef&d=e", "/a?token=***&d=e" },
	{ &usual, TEXT, "/a?token=", "/a?token=" },
	{ &usual, TEXT, "/a?token=a", "/a?token=*" },
	{ &usual, TEXT, "/a?token", "/a?token" },
	{ &usual, TEXT, "/a?xtoken=abcdef&keyword=abcdef", "/a?xtoken=***&keyword=abcdef" },
	{ &usual, TEXT, "/a?user%5Bpw%5D=ab%26cd&e=f", "/a?user%5Bpw%5D=***&e=f" },
	{ &usual, TEXT, "/a?rd=%2Fb%3Ftoken%3Dab%2526cd%26e%3Df&g=h", "/a?rd=%2Fb%3Ftoken%3D***%26e%3Df&g=h" },
	{ &usual, TEXT, "/a?rd=%253Fc%253Dd%2526otp%253D123456&g=h", "/a?rd=%253Fc%253Dd%2526otp%253D***&g=h" },
	{ &usual, TEXT, "/a?rd=/b%3Ftoken=abcdef", "/a?rd=/b%3Ftoken=***" },
	{ &usual, TEXT, "/a?v=%7B%22id%22%3A1%2C%22pin%22%3A%221234%22%7D&g=h", "/a?v=%7B%22id%22%3A1%2C%22pin%22%3A***&g=h" },
	{ &usual, TEXT, "/a?state=access_token%3Dabcdef&g=h", "/a?state=access_token%3D***&g=h" },
	{ &usual, TEXT, "/a?next=/r?token%3Dabcdef", "/a?next=/r?token%3D***" },
	{ &usual, TEXT, "/a?next=https%3A%2F%2Fzoe%3Aab%40cd%40h%2Fi%40j", "/a?next=https%3A%2F%2F***%40h%2Fi%40j" },
	{ &usual, TEXT, "/a?next=https%3A%2F%2Fzoe%3Aa%252Fb%2523c%40h", "/a?next=https%3A%2F%2F***%40h" },
	{ &usual, TEXT, "/a?next=https%3A%2F%2Fh&to=zoe%40h", "/a?next=https%3A%2F%2Fh&to=zoe%40h" },
	{ &usual, TEXT, "/a?v=%22pin%22%20%3A%20%221234%22", "/a?v=%22pin%22%20%3A***" },
	{ &usual, TEXT, "/a?image=aJwt%3D%3D&b=aPwd==", "/a?image=aJwt%3D%3D&b=aPwd==" },
	{ &usual, TEXT, "%2Freset%3Ftoken%3Dabcdef", "%2Freset%3Ftoken%3D***" },
	{ &usual, FIELD, "{\"password\":\"abcdef\"}", "{\"password\":***" },
	{ &usual, TEXT, "/a?q=%22password%22+reset", "/a?q=%22password%22+reset" },
	{ &usual, TEXT, "/token=abcdef", "/token=abcdef" },
	{ &usual, TEXT, "/a?b=1;token=abcdef;c=2", "/a?b=1;token=***;c=2" },
	{ &usual, TEXT, "/a;jsessionid=1234/b?c=d", "/a;jsessionid=***/b?c=d" },
	{ &usual, TEXT, "https://a.example/cb#access_token=abcdef&state=1", "https://a.example/cb#access_token=***&state=1" },
	{ &usual, TEXT, "http://zoe:secret@a.example/b", "http://***@a.example/b" },
	{ &usual, TEXT, "http://zoe:se@cret@a.example:80", "http://***@a.example:80" },
	{ &usual, TEXT, "//zoe@a.example/?to=//mia@b.example/", "//***@a.example/?to=//***@b.example/" },
	{ &usual, TEXT, "http://a.example/zoe@b.example", "http://a.example/zoe@b.example" },
	{ &usual, TEXT, "http://@a.example/", "http://@a.example/" },
	{ &usual, TEXT, "/a?token=abcdef&token=ghijkl", "/a?token=***&token=***" },
	{ &usual, QUERY, "token=abcdef&d=e", "token=***&d=e" },
	{ &usual, QUERY, "d=e", "d=e" },
	{ &usual, FIELD, "192.0.2.7, 198.51.100.8", "192.0.2.7, 198.51.100.8" },
	{ &no_query, TEXT, "/a?b=c", "/a" },
	{ &no_query, TEXT, "/a?b", "/a" },
	{ &no_query, TEXT, "/a?", "/a" },
	{ &no_query, TEXT, "http://zoe:secret@a.example/b?c#d", "http://***@a.example/b" },
	{ &no_query, TEXT, "/a#b", "/a" },
	{ &no_query, QUERY, "b=c", "" },
	{ &no_address, TEXT, "/192.0.2.7", "/192.0.2.7" },
	{ &no_address, FIELD, "192.0.2.7", "192.0.2.0" },
	{ &no_address, FIELD, "192.0.2.7, 198.51.100.8:4711,10.1.2.3", "192.0.2.0, 198.51.100.0,10.1.2.0" },
	{ &no_address, FIELD, "2001:db8:1:2:3:4:5:6", "2001:db8:1::" },
	{ &no_address, FIELD, "for=192.0.2.7;proto=http, For=\"[2001:db8:1:2::7]:4711\"", "for=192.0.2.0;proto=http, For=\"2001:db8:1::\"" },
	{ &no_address, FIELD, "Mozilla/5.0 (X11; Linux) Chrome/120.0.0.7", "Mozilla/5.0 (X11; Linux) Chrome/120.0.0.7" },
	{ &no_address, FIELD, "::1", "::" },
	{ &no_address, FIELD, "unix:/run/x", "unix:/run/x" },
	{ &no_address, FIELD, "", "" },
};
/* clang-format on */

static void secrets_and_people_are_not_told(void **state)
{
	struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct redact scrub = redact_of(cases[i].conf);
		struct span in = span_str(cases[i].in);
		struct span out = cases[i].way == TEXT    ? redact_text(&scrub, in, &arena)
				  : cases[i].way == QUERY ? redact_query(&scrub, in, &arena)
							  : redact_header(&scrub, in, &arena);
		if (!span_eq(out, span_str(cases[i].out)))
			fail_msg("%s: %.*s", cases[i].in, SPAN_FMT(out));
	}
	arena_fini(&arena);
}

static void assert_secrets(const struct secret_names *names, const char *list, bool is_secret)
{
	for (struct span rest = span_str(list); rest.len;) {
		struct span name = span_first(rest, span_find(rest, ' '));

		if (secret_names_match(names, name) != is_secret ||
		    secret_names_occur_in(names, name) != is_secret)
			fail_msg("%.*s", SPAN_FMT(name));
		rest = span_from(rest, name.len + 1);
	}
}

static void secrets_are_found_inside_names(void **state)
{
	const struct secret_names none = { 0 };

	(void)state;
	assert_secrets(
		&none,
		"new_password private_token accessToken user[password] otp key code pw pass2 "
		"user[otp_attempt] OTPCode api_key APIKEY authcode newpw code_verifier key[0] "
		"csrfmiddlewaretoken PHPSESSID jsessionid sid new_sid sig X-Amz-Signature jwt "
		"X-Amz-Credential p%61sswd login_by_password secret_arn bypass_code SAMLResponse "
		"Proxy-Authorization set_cookie session_id cardnumber _csrf pwd client_secret "
		"giftcard encryptionkey access_keys recovery_codes private_key_pem auth_header",
		true);
	assert_secrets(
		&none,
		"keyword keywords author authority monkey key_name barcode zipcode zip_code "
		"countryCode sort_key encoding passenger compass bypass secretary design signal "
		"shipping inside news_id users_id hotpot q User-Agent Referer X-Cache-Key "
		"X-Auth-User WWW-Authenticate discard wildcard",
		false);
	assert_true(secret_names_occur_in(&none, SPAN_LIT("{\\x22key\\x22:1}")));
	assert_true(secret_names_occur_in(&none, SPAN_LIT("a%26sig%3Db")));
	assert_true(secret_names_occur_in(&none, SPAN_LIT("ARGS:json.accessKey.array_0")));
}

static void configured_names_add_to_the_builtin_ones(void **state)
{
	const char *words[] = { "IBAN", "x-id", "t", "" }, *parts[] = { "ssn" };
	const struct secret_names names = { words, ARRAY_LEN(words), parts, ARRAY_LEN(parts) };

	(void)state;
	assert_secrets(&names, "iban payeeIban X_Id t myssn password token", true);
	assert_secrets(&names, "taliban text id", false);
}

static void addresses_keep_their_network(void **state)
{
	static const char *const pairs[][2] = { { "192.0.2.7:80", "192.0.2.0" },
						{ "[2001:db8:1:2::7]:80", "2001:db8:1::" },
						{ "[::ffff:192.0.2.7]:80", "192.0.2.0" },
						{ "unix:/run/x", "unix" } };
	struct redact scrub = redact_of(&no_address), all = redact_of(&usual);
	char text[IP_TEXT_MAX];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(pairs); i++) {
		struct addr addr, cut, whole;
		assert_true(addr_parse(span_str(pairs[i][0]), &addr));
		cut = redact_addr(&scrub, &addr);
		assert_string_equal(addr_ip_text(&cut, text), pairs[i][1]);
		whole = redact_addr(&all, &addr);
		assert_true(addr_eq(&whole, &addr));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(secrets_and_people_are_not_told),
		cmocka_unit_test(secrets_are_found_inside_names),
		cmocka_unit_test(configured_names_add_to_the_builtin_ones),
		cmocka_unit_test(addresses_keep_their_network),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
