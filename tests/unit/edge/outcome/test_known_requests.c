/* SPDX-License-Identifier: Apache-2.0
 *
 * known_requests: which requests must stay in their region.
 */
#include "edge/outcome/known_requests.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/model/thresholds.h"

#define HASH(n) ((uint64_t)(n) << 33 | (n))
#define REQUEST(id, kind)                                                                          \
	((struct request_marks){ HASH(id), HASH(kind), HASH(SERVICE), .client = CLIENT })
#define AT(ms) ((mono_t){ (int64_t)(1000000 + (ms)) * NS_PER_MS })

#define CLIENT HASH(1024)

enum { SERVICE = 1, SEARCH, EXPORT, FIRST, SECOND, THIRD };
enum { QUARANTINE_MS = QUARANTINE_S * MS_PER_S, BLOCK_MS = FIRST_BLOCK_S * MS_PER_S };

static struct known_requests known;

static int forget_all(void **state)
{
	(void)state;
	memset(&known, 0, sizeof(known));
	return 0;
}

static void kill_at(struct request_marks marks, int ms)
{
	known_requests_add_harm(&known, marks, AT(ms - 1), AT(ms));
}

#define assert_suspicion(marks, ms, expected)                                                      \
	assert_int_equal(known_requests_suspicion(&known, marks, AT(ms)), SUSPICION_##expected)

static void a_fatal_request_of_a_working_kind_is_held_alone_and_for_a_time(void **state)
{
	(void)state;
	known_requests_add_answer(&known, REQUEST(FIRST, SEARCH));
	kill_at(REQUEST(SECOND, SEARCH), 0);
	assert_suspicion(REQUEST(SECOND, SEARCH), 0, FATAL);
	assert_suspicion(REQUEST(THIRD, SEARCH), 0, NONE);
	assert_suspicion(REQUEST(SECOND, SEARCH), QUARANTINE_MS, NONE);
	assert_true(known_requests_has_suspects(&known, AT(QUARANTINE_MS - 1)));
	assert_false(known_requests_has_suspects(&known, AT(QUARANTINE_MS)));
}

static void a_kind_that_was_never_answered_is_fatal_with_any_id(void **state)
{
	(void)state;
	kill_at(REQUEST(FIRST, EXPORT), 0);
	assert_suspicion(REQUEST(SECOND, EXPORT), 0, FATAL);
	assert_suspicion(REQUEST(THIRD, SEARCH), 0, NONE);
	/* It shares the slots. */
	assert_suspicion(
		REQUEST(FIRST + (KNOWN_REQUEST_SLOTS << 10), EXPORT + (KNOWN_REQUEST_SLOTS << 10)),
		0, NONE);
}

static void an_answer_clears_a_bystander(void **state)
{
	(void)state;
	known_requests_add_answer(&known, REQUEST(FIRST, SEARCH));
	kill_at(REQUEST(FIRST, SEARCH), 0);
	kill_at(REQUEST(SECOND, EXPORT), 0);
	assert_suspicion(REQUEST(FIRST, SEARCH), 0, BYSTANDER);
	known_requests_add_answer(&known, REQUEST(FIRST, SEARCH));
	known_requests_add_answer(&known, REQUEST(SECOND, EXPORT));
	assert_suspicion(REQUEST(FIRST, SEARCH), 0, NONE);
	assert_suspicion(REQUEST(SECOND, EXPORT), 0, NONE);
}

static void a_second_death_blocks_a_request_while_others_are_answered(void **state)
{
	(void)state;
	known_requests_add_answer(&known, REQUEST(FIRST, SEARCH));
	kill_at(REQUEST(FIRST, SEARCH), 0);
	kill_at(REQUEST(FIRST, SEARCH), 100);
	assert_suspicion(REQUEST(FIRST, SEARCH), 100, FATAL);
	known_requests_add_answer(&known, REQUEST(SECOND, SEARCH));
	assert_suspicion(REQUEST(FIRST, SEARCH), 100, BLOCKED);
	assert_true(known_requests_may_block(&known, AT(99 + BLOCK_MS)));
	assert_false(known_requests_may_block(&known, AT(100 + BLOCK_MS)));
	assert_suspicion(REQUEST(FIRST, SEARCH), 100 + BLOCK_MS, FATAL);

	kill_at(REQUEST(FIRST, SEARCH), 2 * BLOCK_MS);
	known_requests_add_answer(&known, REQUEST(SECOND, SEARCH));
	assert_suspicion(REQUEST(FIRST, SEARCH), 4 * BLOCK_MS - 1, BLOCKED);
	assert_suspicion(REQUEST(FIRST, SEARCH), 4 * BLOCK_MS, FATAL);
}

static void a_url_that_works_with_other_bodies_is_not_blocked(void **state)
{
	(void)state;
	struct request_marks query = REQUEST(FIRST, SEARCH), export = REQUEST(SECOND, EXPORT);

	query.has_body = export.has_body = true;
	known_requests_add_answer(&known, query);
	for (int ms = 0; ms <= 100; ms += 100) {
		kill_at(query, ms);
		kill_at(export, ms);
	}
	known_requests_acquit(&known, REQUEST(THIRD, THIRD));
	assert_suspicion(query, 100, FATAL);
	assert_suspicion(export, 100, BLOCKED);
}

static void copies_at_one_death_and_long_polls_count_once(void **state)
{
	(void)state;
	known_requests_add_answer(&known, REQUEST(FIRST, SEARCH));
	known_requests_add_harm(&known, REQUEST(FIRST, SEARCH), AT(0), AT(50));
	known_requests_add_harm(&known, REQUEST(FIRST, SEARCH), AT(10), AT(60));
	known_requests_add_harm(&known, REQUEST(FIRST, SEARCH), AT(100), AT(100 + KILLS_WITHIN_MS));
	assert_suspicion(REQUEST(FIRST, SEARCH), 100 + KILLS_WITHIN_MS, BYSTANDER);
}

static void a_header_value_is_new_only_if_values_recur(void **state)
{
	(void)state;
	const uint64_t name = HASH(99);

	known_requests_add_header(&known, name, HASH(FIRST));
	known_requests_add_header(&known, name, HASH(SECOND));
	assert_false(known_requests_is_new_value(&known, name, HASH(THIRD)));
	known_requests_add_header(&known, name, HASH(FIRST));
	assert_true(known_requests_is_new_value(&known, name, HASH(THIRD)));
	assert_false(known_requests_is_new_value(&known, name, HASH(SECOND)));
}

static void unique_requests_displace_no_kind_and_no_header_name(void **state)
{
	(void)state;
	const uint64_t name = HASH(99), id_name = HASH(98);

	known_requests_add_header(&known, name, HASH(FIRST));
	known_requests_add_header(&known, name, HASH(FIRST));
	known_requests_add_answer(&known, REQUEST(FIRST, SEARCH));
	for (unsigned i = KNOWN_REQUEST_SLOTS; i < 2 * KNOWN_REQUEST_SLOTS; i++) {
		known_requests_add_header(&known, id_name, HASH(i));
		known_requests_add_answer(&known, REQUEST(i + KNOWN_REQUEST_SLOTS, EXPORT));
	}
	assert_true(known_requests_is_new_value(&known, name, HASH(THIRD)));
	kill_at(REQUEST(SECOND, SEARCH), 0);
	assert_suspicion(REQUEST(THIRD, SEARCH), 0, NONE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(
			a_fatal_request_of_a_working_kind_is_held_alone_and_for_a_time, forget_all),
		cmocka_unit_test_setup(a_kind_that_was_never_answered_is_fatal_with_any_id,
				       forget_all),
		cmocka_unit_test_setup(an_answer_clears_a_bystander, forget_all),
		cmocka_unit_test_setup(a_second_death_blocks_a_request_while_others_are_answered,
				       forget_all),
		cmocka_unit_test_setup(a_url_that_works_with_other_bodies_is_not_blocked,
				       forget_all),
		cmocka_unit_test_setup(copies_at_one_death_and_long_polls_count_once, forget_all),
		cmocka_unit_test_setup(a_header_value_is_new_only_if_values_recur, forget_all),
		cmocka_unit_test_setup(unique_requests_displace_no_kind_and_no_header_name,
				       forget_all),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
