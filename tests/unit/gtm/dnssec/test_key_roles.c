/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/key_roles.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/dnssec/key_set.h"

enum { NOW_S = 1000000, SPREAD_S = 100, LONG_AGO_S = 1, ZSK = 256, KSK = 257, MAX_KEYS = 3 };

/* Who has a secret has this one: nothing is signed here. */
static char secret;
#define SECRET ((struct ldns_struct_key *)(void *)&secret)

static void who_does_what(void **state)
{
	(void)state;
	static const struct {
		const char *what;
		struct dnskey keys[MAX_KEYS];
		const char
			*expected[MAX_KEYS]; /* p: published, k: signs keys, d: data, s: its DS */
	} rows[] = {
		{ "one key does all",
		  { { .flags = KSK, .secret = SECRET, .published_s = LONG_AGO_S } },
		  { "pkds" } },
		{ "a zone's first keys sign at once",
		  { { .flags = KSK, .secret = SECRET, .published_s = NOW_S - 5 },
		    { .flags = ZSK, .secret = SECRET, .published_s = NOW_S } },
		  { "pks", "pd" } },
		{ "one that was put there today waits until all know it",
		  { { .flags = KSK, .secret = SECRET, .published_s = LONG_AGO_S },
		    { .flags = ZSK, .secret = SECRET, .published_s = LONG_AGO_S },
		    { .flags = ZSK, .secret = SECRET, .published_s = NOW_S - SPREAD_S + 1 } },
		  { "pks", "pd", "p" } },
		{ "then it signs",
		  { { .flags = KSK, .secret = SECRET, .published_s = LONG_AGO_S },
		    { .flags = ZSK,
		      .secret = SECRET,
		      .published_s = LONG_AGO_S,
		      .times.inactive_s = NOW_S },
		    { .flags = ZSK, .secret = SECRET, .published_s = NOW_S - SPREAD_S } },
		  { "pks", "p", "pd" } },
		{ "the key of keys signs data until another can",
		  { { .flags = KSK, .secret = SECRET, .published_s = LONG_AGO_S },
		    { .flags = ZSK, .secret = SECRET, .published_s = NOW_S - 10 } },
		  { "pkds", "p" } },
		{ "no key is there before or after its time",
		  { { .flags = KSK, .secret = SECRET, .published_s = LONG_AGO_S },
		    { .flags = KSK, .secret = SECRET, .times.publish_s = NOW_S + 1 },
		    { .flags = KSK,
		      .secret = SECRET,
		      .published_s = LONG_AGO_S,
		      .times.delete_s = NOW_S } },
		  { "pkds", "", "" } },
		{ "who is the last goes on, whatever its times say",
		  { { .flags = KSK,
		      .secret = SECRET,
		      .published_s = LONG_AGO_S,
		      .times = { .inactive_s = NOW_S - 9, .delete_s = NOW_S - 8 } },
		    { .flags = ZSK, .published_s = LONG_AGO_S } },
		  { "pkds", "p" } },
		{ "a clock that is behind the first key leaves no zone without",
		  { { .flags = KSK,
		      .secret = SECRET,
		      .published_s = NOW_S + 50,
		      .times = { .publish_s = NOW_S + 50, .activate_s = NOW_S + 50 } },
		    { .flags = KSK,
		      .secret = SECRET,
		      .published_s = NOW_S + 90,
		      .times.publish_s = NOW_S + 90 } },
		  { "pkds", "" } },
		{ "each algorithm signs (RFC 4035 2.2)",
		  { { .flags = KSK, .secret = SECRET, .algorithm = 13, .published_s = LONG_AGO_S },
		    { .flags = KSK, .secret = SECRET, .algorithm = 15, .published_s = NOW_S } },
		  { "pkds", "pkds" } },
		{ "who is revoked says so itself (RFC 5011 2.1)",
		  { { .flags = KSK, .secret = SECRET, .published_s = LONG_AGO_S },
		    { .flags = KSK | DNSKEY_REVOKED,
		      .secret = SECRET,
		      .published_s = LONG_AGO_S } },
		  { "pkds", "pk" } },
		{ "the parent hears of a key when it is time",
		  { { .flags = KSK,
		      .secret = SECRET,
		      .published_s = LONG_AGO_S,
		      .times.sync_delete_s = NOW_S },
		    { .flags = KSK,
		      .secret = SECRET,
		      .published_s = LONG_AGO_S,
		      .times.sync_publish_s = NOW_S },
		    { .flags = KSK,
		      .secret = SECRET,
		      .published_s = LONG_AGO_S,
		      .times.sync_publish_s = NOW_S + 1 } },
		  { "pkd", "pkds", "pkd" } },
	};

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct dnskey list[MAX_KEYS];
		struct dnskeys keys = { .keys = list, .n = 0 };
		print_message("%s\n", rows[i].what);
		memcpy(list, rows[i].keys, sizeof(list));
		while (keys.n < MAX_KEYS && rows[i].expected[keys.n])
			keys.n++;
		assert_true(key_roles_assign(&keys, NOW_S, SPREAD_S));
		for (size_t k = 0; k < keys.n; k++) {
			char does[5] = "";
			size_t n = 0;
			if (list[k].is_published)
				does[n++] = 'p';
			if (list[k].signs_keys)
				does[n++] = 'k';
			if (list[k].signs_data)
				does[n++] = 'd';
			if (list[k].is_for_parent)
				does[n++] = 's';
			assert_string_equal(does, rows[i].expected[k]);
		}
	}
}

static void another_signer_keeps_a_retired_zsk_signing(void **state)
{
	(void)state;
	struct dnskey list[] = {
		{ .flags = KSK, .secret = SECRET },
		{ .flags = ZSK, .secret = SECRET, .times.inactive_s = NOW_S },
		{ .flags = ZSK, .secret = SECRET, .times.activate_s = NOW_S + 1 },
	};

	for (int has_other_signer = 0; has_other_signer < 2; has_other_signer++) {
		struct dnskeys keys = { list, ARRAY_LEN(list), has_other_signer };

		assert_true(key_roles_assign(&keys, NOW_S, SPREAD_S));
		assert_int_equal(list[0].signs_data, !has_other_signer);
		assert_int_equal(list[1].signs_data, has_other_signer);
		assert_true(key_roles_assign(&keys, NOW_S + 1, SPREAD_S));
		assert_true(!list[0].signs_data && !list[1].signs_data && list[2].signs_data);
	}
}

static void the_next_moment_is_known(void **state)
{
	(void)state;
	struct dnskey list[] = {
		{ .flags = KSK, .secret = SECRET, .published_s = LONG_AGO_S },
		{ .flags = ZSK, .secret = SECRET, .published_s = NOW_S - 10 },
	};
	struct dnskeys keys = { .keys = list, .n = 2 };

	assert_true(key_roles_assign(&keys, NOW_S, SPREAD_S));
	assert_int_equal(key_roles_next_s(&keys, NOW_S, SPREAD_S), NOW_S + 90);
	assert_int_equal(key_roles_waits_until_s(&keys, &list[1], NOW_S, SPREAD_S), NOW_S + 90);
	assert_int_equal(key_roles_waits_until_s(&keys, &list[0], NOW_S, SPREAD_S), 0);
	list[0].times.delete_s = NOW_S + 7;
	assert_int_equal(key_roles_next_s(&keys, NOW_S, SPREAD_S), NOW_S + 7);
	assert_int_equal(key_roles_next_s(&keys, NOW_S + 91, SPREAD_S), INT64_MAX);
}

/* It was made long ago, but elsewhere. */
static void a_key_that_comes_late_is_as_new(void **state)
{
	(void)state;
	struct dnskey before[] = { { .rdata = "a", .rdata_len = 1, .published_s = 5 } };
	struct dnskey now[] = { { .rdata = "a", .rdata_len = 1, .published_s = NOW_S },
				{ .rdata = "b", .rdata_len = 1, .published_s = 6 },
				{ .rdata = "c", .rdata_len = 1, .published_s = NOW_S } };
	struct dnskeys keys = { .keys = now, .n = 3 };

	key_roles_inherit(&keys, &(struct dnskeys){ .keys = before, .n = 1 }, NOW_S - 50);
	assert_int_equal(now[0].published_s, 5);
	assert_int_equal(now[1].published_s, NOW_S - 50);
	assert_int_equal(now[2].published_s, NOW_S);
}

static struct dnskey successor_key(uint16_t flags, int64_t publish_s)
{
	return (struct dnskey){
		.flags = flags,
		.secret = SECRET,
		.published_s = publish_s,
		.times = { .publish_s = publish_s, .activate_s = publish_s + SPREAD_S },
	};
}

static void an_earlier_clock_withdraws_no_key(void **state)
{
	(void)state;
	for (int64_t lead_s = -1000; lead_s <= 1000; lead_s += 1000) {
		struct dnskey list[] = { successor_key(KSK, NOW_S),
					 successor_key(ZSK, NOW_S + lead_s) };
		struct key_set set = { .keys = { list, 2 }, .generation = NOW_S + 2000 };

		key_set_mark_past(&set);
		for (int64_t now_s = NOW_S + 2000; now_s > NOW_S - 2000; now_s -= 50) {
			assert_true(key_roles_assign(&set.keys, now_s, SPREAD_S));
			assert_true(list[0].signs_keys && list[1].is_published);
		}
	}
}

static void a_future_generation_activates_no_key_early(void **state)
{
	(void)state;
	struct dnskey list[] = { successor_key(KSK, NOW_S - 1000), successor_key(KSK, NOW_S),
				 successor_key(ZSK, NOW_S) };
	struct key_set set = { .keys = { list, 3 }, .generation = 2 * NOW_S };

	list[1].times.sync_publish_s = KEY_TIME_PENDING;
	key_set_mark_past(&set);
	assert_true(key_roles_assign(&set.keys, NOW_S + 1, 0));
	assert_false(list[1].signs_keys || list[1].signs_data || list[2].signs_data);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_does_what),
		cmocka_unit_test(another_signer_keeps_a_retired_zsk_signing),
		cmocka_unit_test(the_next_moment_is_known),
		cmocka_unit_test(a_key_that_comes_late_is_as_new),
		cmocka_unit_test(an_earlier_clock_withdraws_no_key),
		cmocka_unit_test(a_future_generation_activates_no_key_early),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
