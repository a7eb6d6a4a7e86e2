/* SPDX-License-Identifier: Apache-2.0
 *
 * test_geo_db: the bundled database, asked and folded.
 */
#include "core/geo/mmdb_parse.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>
#include <errno.h>

static struct geo_db *db_open(void)
{
	struct geo_db *db;
	const char *why;

	assert_int_equal(
		geo_db_open(&(struct geography_conf){ .database = "deploy/geo/country.mmdb" }, &db,
			    &why),
		0);
	return db;
}

static struct addr ip(const char *text)
{
	struct addr addr;

	assert_true(addr_parse_ip(span_str(text), &addr));
	return addr;
}

static void an_address_has_its_record(void **state)
{
	(void)state;
	static const char *const rows[][2] = { { "193.1.0.1", "IE" },
					       { "::ffff:193.1.0.1", "IE" },
					       { "165.21.0.1", "SG" },
					       { "2001:770::1", "IE" } };
	const struct addr nobody = ip("10.1.2.3");
	struct geo_db *db = db_open();
	struct geo_record record;

	for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
		const struct addr addr = ip(rows[i][0]);
		assert_true(geo_db_find(db, &addr, &record));
		assert_string_equal(record.country, rows[i][1]);
		assert_false(record.located);
	}
	assert_false(geo_db_find(db, &nobody, &record));
	geo_db_close(db);
}

static int first_letter(const struct geo_record *record, void *arg, uint32_t *ret_value)
{
	unsigned *n = arg;

	(*n)++;
	*ret_value = (uint8_t)record->country[0];
	return 0;
}

static void a_folded_tree_says_the_same(void **state)
{
	(void)state;
	const struct addr v4 = ip("193.1.0.1"), v6 = ip("2001:770::1");
	struct geo_db *db = db_open();
	struct prefix_tree *tree;
	unsigned n_records = 0;

	assert_int_equal(geo_db_to_tree(db, true, first_letter, &n_records, &tree), 0);
	assert_int_equal(prefix_tree_match(tree, addr_ip(&v4).at, 32).value, 'I');
	assert_true(n_records > 100 && n_records < 300); /* a country each, not a network each */
	prefix_tree_free(tree);
	assert_int_equal(geo_db_to_tree(db, false, first_letter, &n_records, &tree), 0);
	assert_int_equal(prefix_tree_match(tree, addr_ip(&v6).at, 128).value, 'I');
	prefix_tree_free(tree);
	geo_db_close(db);
}

static void what_is_no_database_is_refused(void **state)
{
	(void)state;
	struct geo_db *db;
	const char *why = NULL;

	assert_int_equal(
		geo_db_open(&(struct geography_conf){ .database = "/nowhere.mmdb" }, &db, &why),
		-ENOENT);
	assert_int_equal(
		geo_db_open(&(struct geography_conf){ .database = "README.md" }, &db, &why),
		-EINVAL);
	assert_non_null(why);
}

static void codes_are_parsed_in_either_case(void **state)
{
	static const char *const invalid[] = { "",    "AS",      "AS 1",  "-1",    "4294967296",
					       "US-", "US-CALI", "U1-CA", "US_CA", "US-C." };

	(void)state;
	assert_int_equal(geo_asn_parse(SPAN_LIT("64500")), 64500);
	assert_int_equal(geo_asn_parse(SPAN_LIT("as4294967295")), UINT32_MAX);
	assert_int_equal(geo_subdivision_parse(SPAN_LIT("us-ca")),
			 geo_subdivision_parse(SPAN_LIT("US-CA")));
	assert_int_not_equal(geo_subdivision_parse(SPAN_LIT("AT-1")),
			     geo_subdivision_parse(SPAN_LIT("AT-01")));
	assert_int_equal(geo_subdivision_country(geo_subdivision_parse(SPAN_LIT("gb-zzz"))),
			 'G' << 8 | 'B');
	for (size_t i = 0; i < sizeof(invalid) / sizeof(*invalid); i++) {
		assert_int_equal(geo_asn_parse(span_str(invalid[i])), 0);
		assert_int_equal(geo_subdivision_parse(span_str(invalid[i])), 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(codes_are_parsed_in_either_case),
		cmocka_unit_test(an_address_has_its_record),
		cmocka_unit_test(a_folded_tree_says_the_same),
		cmocka_unit_test(what_is_no_database_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
