/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/model/forgotten_members.h"

static struct member_id numbered_id(unsigned n)
{
	return (struct member_id){ { (uint8_t)(n >> 8), (uint8_t)n } };
}

static unsigned causes_of(const struct forgotten *list, unsigned n, uint64_t incarnation)
{
	const struct member_id id = numbered_id(n);

	return forgotten_causes(list, &id, incarnation);
}

static void an_entry_does_not_cover_later_incarnations(void **state)
{
	CLEANUP(forgotten_fini) struct forgotten list;
	size_t n;

	(void)state;
	forgotten_init(&list);
	assert_int_equal(causes_of(&list, 2, 0), 0);
	forgotten_add(&list, &(struct forgotten_entry){ numbered_id(2), 5, 0, FORGET_BY_OPERATOR });
	forgotten_add(&list, &(struct forgotten_entry){ numbered_id(2), 9, 0, FORGET_EXPIRED });
	forgotten_add(&list, &(struct forgotten_entry){ numbered_id(1), 1, 0, FORGET_DEPARTED });
	forgotten_add(&list, &(struct forgotten_entry){ numbered_id(2), 7, 0, FORGET_BY_OPERATOR });
	forgotten_sort(&list);
	(void)forgotten_entries(&list, &n);
	assert_int_equal(n, 3);
	assert_int_equal(causes_of(&list, 2, 7), FORGET_BY_OPERATOR | FORGET_EXPIRED);
	assert_int_equal(causes_of(&list, 2, 8), FORGET_EXPIRED);
	assert_int_equal(causes_of(&list, 2, 10), 0);
	assert_int_equal(causes_of(&list, 1, 1), FORGET_DEPARTED);
	assert_int_equal(causes_of(&list, 3, 0), 0);
}

static void a_record_has_the_last_entries_and_is_checked(void **state)
{
	CLEANUP(forgotten_fini) struct forgotten list, copy;
	CLEANUP(buf_fini) struct buf record;
	size_t n;

	(void)state;
	forgotten_init(&list);
	forgotten_init(&copy);
	buf_init(&record, GOSSIP_RECORD_MAX_BYTES);
	for (unsigned i = 0; i <= FORGOTTEN_RECORD_MAX_ENTRIES; i++)
		forgotten_add(&list, &(struct forgotten_entry){ numbered_id(i), UINT64_C(1) << 40,
								1800000000, FORGET_BY_OPERATOR });
	forgotten_pack(&list, &record);
	assert_false(forgotten_unpack(span_first(buf_span(&record), record.len - 1), &copy));
	assert_true(forgotten_unpack(buf_span(&record), &copy));
	assert_int_equal(forgotten_entries(&copy, &n)->at_s, 1800000000);
	assert_int_equal(n, FORGOTTEN_RECORD_MAX_ENTRIES);
	assert_int_equal(causes_of(&copy, 0, 0), 0);
	assert_int_equal(causes_of(&copy, 1, UINT64_C(1) << 40), FORGET_BY_OPERATOR);
	record.at[0]++;
	assert_false(forgotten_unpack(buf_span(&record), &copy));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_entry_does_not_cover_later_incarnations),
		cmocka_unit_test(a_record_has_the_last_entries_and_is_checked),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
