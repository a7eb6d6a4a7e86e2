/* SPDX-License-Identifier: Apache-2.0
 *
 * known_requests: which requests must stay in their region.
 */
#include "edge/outcome/known_requests.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cluster/model/thresholds.h"

#define HASH(n)           ((uint64_t)(n) << 33 | (n))
#define REQUEST(id, kind) ((struct request_marks){ { HASH(id), HASH(kind) } })

enum { SEARCH = 1, EXPORT, FIRST, SECOND, THIRD, NOW = 1000 };

static void a_fatal_request_of_a_working_kind_is_held_alone_and_for_a_time(void **state)
{
	(void)state;
	static struct known_requests known;

	known_requests_add_answer(&known, REQUEST(FIRST, SEARCH));
	known_requests_add_harm(&known, REQUEST(SECOND, SEARCH), NOW);
	assert_true(known_requests_is_fatal(&known, REQUEST(SECOND, SEARCH), NOW));
	assert_false(known_requests_is_fatal(&known, REQUEST(THIRD, SEARCH), NOW));
	assert_false(known_requests_is_fatal(&known, REQUEST(SECOND, SEARCH), NOW + QUARANTINE_S));
}

static void a_kind_that_was_never_answered_is_fatal_with_any_id(void **state)
{
	(void)state;
	static struct known_requests known;

	known_requests_add_harm(&known, REQUEST(FIRST, EXPORT), NOW);
	assert_true(known_requests_is_fatal(&known, REQUEST(SECOND, EXPORT), NOW));
	assert_false(known_requests_is_fatal(&known, REQUEST(THIRD, SEARCH), NOW));
	/* It shares the slots. */
	assert_false(known_requests_is_fatal(
		&known, REQUEST(FIRST + KNOWN_REQUEST_SLOTS, EXPORT + KNOWN_REQUEST_SLOTS), NOW));
}

static void an_answer_before_or_after_clears_a_bystander(void **state)
{
	(void)state;
	static struct known_requests known;

	known_requests_add_answer(&known, REQUEST(FIRST, SEARCH));
	known_requests_add_harm(&known, REQUEST(FIRST, SEARCH), NOW);
	known_requests_add_harm(&known, REQUEST(SECOND, EXPORT), NOW);
	known_requests_add_answer(&known, REQUEST(SECOND, EXPORT));
	assert_false(known_requests_is_fatal(&known, REQUEST(FIRST, SEARCH), NOW));
	assert_false(known_requests_is_fatal(&known, REQUEST(SECOND, EXPORT), NOW));
}

static void a_header_value_is_new_only_if_values_recur(void **state)
{
	(void)state;
	static struct known_requests known;
	const uint64_t name = HASH(99);

	known_requests_add_header(&known, name, HASH(FIRST));
	known_requests_add_header(&known, name, HASH(SECOND));
	assert_false(known_requests_is_new_value(&known, name, HASH(THIRD)));
	known_requests_add_header(&known, name, HASH(FIRST));
	assert_true(known_requests_is_new_value(&known, name, HASH(THIRD)));
	assert_false(known_requests_is_new_value(&known, name, HASH(SECOND)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_fatal_request_of_a_working_kind_is_held_alone_and_for_a_time),
		cmocka_unit_test(a_kind_that_was_never_answered_is_fatal_with_any_id),
		cmocka_unit_test(an_answer_before_or_after_clears_a_bystander),
		cmocka_unit_test(a_header_value_is_new_only_if_values_recur),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
