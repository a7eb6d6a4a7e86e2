/* SPDX-License-Identifier: Apache-2.0
 *
 * orders: which order applies to a request, and what a worker does with it.
 */
#include "edge/outcome/orders.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { SERVICE = 101, KIND = 2, DIRECTORY = 4 };

static struct orders orders;

static void set(uint32_t key, enum course course)
{
	orders_set(&orders, (struct order){ .key = key, .course = course });
}

static struct order find(void)
{
	return orders_find(&orders, (struct order_keys){ SERVICE, KIND, DIRECTORY });
}

static int count(enum order_step step, bool is_safe)
{
	int n = 0;

	for (uint32_t dice = 0; dice < ORDER_ALL; dice++)
		n += orders_follow(&orders, find(), is_safe, dice) == step;
	return n;
}

static void a_kind_has_priority_over_its_directory(void **state)
{
	(void)state;
	memset(&orders, 0, sizeof(orders));
	set(DIRECTORY, COURSE_BACK_OFF); /* it must not end the repeats of its other kinds */
	assert_int_equal(find().course, COURSE_HOME);
	set(DIRECTORY, COURSE_AWAY);
	assert_int_equal(find().key, DIRECTORY);
	set(KIND, COURSE_BACK_OFF);
	assert_int_equal(find().course, COURSE_BACK_OFF);
}

static void a_service_forwards_all_kinds_but_holds_none_back(void **state)
{
	(void)state;
	memset(&orders, 0, sizeof(orders));
	set(SERVICE, COURSE_BACK_OFF);
	assert_int_equal(find().course, COURSE_HOME);
	set(SERVICE, COURSE_AWAY);
	set(KIND, COURSE_BACK_OFF);
	assert_int_equal(find().key, SERVICE);
	set(KIND, COURSE_AWAY);
	assert_int_equal(find().key, KIND);
}

static void an_experiment_forwards_only_the_granted_requests(void **state)
{
	(void)state;
	memset(&orders, 0, sizeof(orders));
	set(KIND, COURSE_TRYING);
	orders_grant(&orders, KIND, 3);
	set(KIND, COURSE_TRYING);
	assert_int_equal(count(ORDER_FORWARD, false), 3);
	orders_grant(&orders, KIND, 3);
	const struct order old = find();

	set(KIND, COURSE_AWAY); /* the grant means the opposite there */
	assert_false(orders_has_grant(&orders, KIND));
	orders_grant(&orders, KIND, 1);
	assert_int_equal(orders_follow(&orders, old, false, 0), ORDER_STAY);
}

static void a_write_leaves_the_trial_to_a_safe_request(void **state)
{
	(void)state;
	memset(&orders, 0, sizeof(orders));
	orders_set(&orders, (struct order){ KIND, COURSE_AWAY, .needs_safe_trials = true });
	orders_grant(&orders, KIND, 1);
	assert_int_equal(count(ORDER_FORWARD, false), ORDER_ALL);
	assert_int_equal(count(ORDER_TRY_HERE, true), 1);
	orders_set(&orders, (struct order){ KIND, COURSE_AWAY, .home_share = 250 });
	assert_int_equal(count(ORDER_TRY_HERE, false), 250);
}

static void keys_that_share_a_slot_never_follow_each_other(void **state)
{
	(void)state;
	const uint32_t other = KIND + 2 * ORDER_SLOTS;

	memset(&orders, 0, sizeof(orders));
	set(KIND, COURSE_BACK_OFF);
	set(other, COURSE_AWAY);
	assert_int_equal(count(ORDER_STAY, true), ORDER_ALL);
	orders_grant(&orders, KIND, 1);
	assert_false(orders_has_grant(&orders, other));
	orders_remove(&orders, KIND);
	assert_true(orders_exist(&orders));
	orders_remove(&orders, other);
	assert_false(orders_exist(&orders));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_kind_has_priority_over_its_directory),
		cmocka_unit_test(a_service_forwards_all_kinds_but_holds_none_back),
		cmocka_unit_test(an_experiment_forwards_only_the_granted_requests),
		cmocka_unit_test(a_write_leaves_the_trial_to_a_safe_request),
		cmocka_unit_test(keys_that_share_a_slot_never_follow_each_other),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
