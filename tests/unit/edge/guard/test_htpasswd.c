/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/guard/users, and of the file that edge/guard/named reads.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/guard/htpasswd.h"

static struct cred_data *read_users(const char *text)
{
	struct cred_data *users;
	char reterr[CRED_ERROR_BYTES] = "";

	assert_int_equal(htpasswd_read(span_str(text), 0, &users, reterr), 0);
	return users;
}

static int check(struct cred_data *users, const char *name, const char *password)
{
	return htpasswd_check(users, span_str(name), span_str(password));
}

static void right_passwords_alone_are_right(void **state)
{
	struct cred_data *users = read_users(
		"# people\r\n"
		"\n"
		"bcrypt:$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW:a remark\n"
		"sha512:$6$rounds=1000$salt$HNxBeBnDfSfUrTj6KiLnmd7tGCvHEmcExh8kl/"
		"S0cZ5WrCciNZgfhbpkeFQ"
		"4JfkHX.8vPq45lY0iINnCx1Lkm.\r\n"
		"apr1:$apr1$Xy3.salt$RRrjEEidKFbRmWBHzlRl71");

	(void)state;
	assert_int_equal(users->warnings.n, 0);
	assert_int_equal(check(users, "bcrypt", "secret"), HTPASSWD_MATCH);
	assert_int_equal(check(users, "sha512", "secret"), HTPASSWD_MATCH);
	assert_int_equal(check(users, "apr1", "of apr1"), HTPASSWD_MATCH);
	assert_int_equal(check(users, "bcrypt", "of apr1"), HTPASSWD_MISMATCH);
	assert_int_equal(check(users, "bcrypt", ""), HTPASSWD_MISMATCH);
	assert_int_equal(htpasswd_check(users, SPAN_LIT("apr1"), SPAN_LIT("of apr1\0x")),
			 HTPASSWD_MISMATCH);
	/* Compared with somebody's hash, and wrong even with his password. */
	for (const char *const *name = (const char *const[]){ "a", "b", "c", "d", "", NULL }; *name;
	     name++) {
		assert_int_equal(check(users, *name, "secret"), HTPASSWD_MISMATCH);
		assert_int_equal(check(users, *name, "of apr1"), HTPASSWD_MISMATCH);
	}
	snapshot_unref(&users->snapshot);
}

static void who_is_known_stays_so_as_long_as_his_line(void **state)
{
	struct cred_data *one = read_users("a:$apr1$a$1\nb:$apr1$b$1");
	struct cred_data *other = read_users("b:$apr1$b$2\na:$apr1$a$1:new");

	(void)state;
	assert_int_equal(htpasswd_version(one, SPAN_LIT("a")),
			 htpasswd_version(other, SPAN_LIT("a")));
	assert_int_not_equal(htpasswd_version(one, SPAN_LIT("b")),
			     htpasswd_version(other, SPAN_LIT("b")));
	assert_int_equal(htpasswd_version(one, SPAN_LIT("c")), 0);
	snapshot_unref(&one->snapshot);
	snapshot_unref(&other->snapshot);
}

static void nobody_is_in_an_empty_file(void **state)
{
	struct cred_data *users = read_users("");

	(void)state;
	assert_int_equal(check(users, "", ""), HTPASSWD_MISMATCH);
	snapshot_unref(&users->snapshot);
}

static void what_is_wrong_with_a_file_is_said_by_its_line(void **state)
{
	static const char *const rows[][2] = {
		{ "a", "line 1: expected NAME:SECRET" },
		{ "\n:x", "line 2: expected NAME:SECRET" },
		{ "a:{PLAIN}password", "line 1: expected a bcrypt" },
		{ "a:rqXexS6ZhobKA", "line 1: expected a bcrypt" }, /* DES */
		{ "\xff\xfe"
		  "a",
		  "UTF-16" },
		{ "a:", "line 1: expected a bcrypt" },
		{ "a:$9$x", "line 1: expected a bcrypt" },
		{ "a:$apr1$a$b\n#\na:$apr1$a$b", "line 3: duplicate name" },
	};
	struct cred_data *users;
	char reterr[CRED_ERROR_BYTES];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		assert_int_equal(htpasswd_read(span_str(rows[i][0]), 0, &users, reterr), -EINVAL);
		assert_non_null(strstr(reterr, rows[i][1]));
		assert_null(strstr(reterr, "password"));
	}
}

#define APR1 "$apr1$Xy3.salt$RRrjEEidKFbRmWBHzlRl71"

static void files_are_read_as_editors_save_them(void **state)
{
	static const char *const files[] = {
		"\xef\xbb\xbf"
		"a:" APR1 "\n",
		"\xef\xbb\xbf# staff: all\na:" APR1,
		"b:" APR1 "\n\xef\xbb\xbf"
		"a:" APR1,
		"a:" APR1 " \t\r\n",
		" \n\t# note\n  a : " APR1 "\n",
		"# staff\rb:" APR1 "\ra:" APR1 "\r",
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(files); i++) {
		struct cred_data *users = read_users(files[i]);
		assert_int_equal(check(users, "a", "of apr1"), HTPASSWD_MATCH);
		assert_int_equal(users->warnings.n, 0);
		snapshot_unref(&users->snapshot);
	}
}

static void a_line_that_cannot_match_is_named(void **state)
{
	static const char *const rows[][2] = {
		{ "b:$apr1$Xy3.salt$RRrjEE", "line 2: the hash is truncated" },
		{ "b:$2b$04$abcdefghijklmnopqrstuu2r9", "line 2: the hash is truncated" },
		{ "b:$6$salt", "line 2: the hash is truncated" },
		{ "b:" APR1 " # Bob", "line 2: the hash is truncated or followed" },
		{ "b\tc:" APR1, "line 2: the name contains a control character" },
		{ " a:$apr1$Xy3.salt$AAAAAAAAAAAAAAAAAAAAAA", "line 2 is ignored, because line 1" },
	};
	char text[256];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		snprintf(text, sizeof(text), "a:" APR1 "\r\n%s\n", rows[i][0]);
		struct cred_data *users = read_users(text);
		assert_int_equal(users->warnings.n, 1);
		assert_non_null(strstr(users->warnings.at[0].text, rows[i][1]));
		assert_int_equal(check(users, "a", "of apr1"), HTPASSWD_MATCH);
		snapshot_unref(&users->snapshot);
	}
}

static void the_line_that_htpasswd_appended_wins(void **state)
{
	struct cred_data *users = read_users("\xef\xbb\xbf"
					     "a:$apr1$Xy3.salt$AAAAAAAAAAAAAAAAAAAAAA\na:" APR1);

	(void)state;
	assert_int_equal(check(users, "a", "of apr1"), HTPASSWD_MATCH);
	assert_non_null(strstr(users->warnings.at[0].text, "line 1 is ignored, because line 2"));
	snapshot_unref(&users->snapshot);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(right_passwords_alone_are_right),
		cmocka_unit_test(who_is_known_stays_so_as_long_as_his_line),
		cmocka_unit_test(nobody_is_in_an_empty_file),
		cmocka_unit_test(what_is_wrong_with_a_file_is_said_by_its_line),
		cmocka_unit_test(files_are_read_as_editors_save_them),
		cmocka_unit_test(a_line_that_cannot_match_is_named),
		cmocka_unit_test(the_line_that_htpasswd_appended_wins),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
