/* SPDX-License-Identifier: Apache-2.0
 *
 * suspects: which failing networks are set apart.
 */
#include "edge/outcome/suspects.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cluster/model/thresholds.h"

enum { USER = 1, OTHER = 3, SCANNER = 5, LATER_S = 1000 };

/* The user's requests alternate with the network's. */
static void add(struct suspects *suspects, bool user_fails, uint32_t network, bool fails)
{
	for (int i = 0; i < 2 * SERVED_RUN; i++) {
		suspects_add(suspects, USER, user_fails, 1);
		suspects_add(suspects, network, fails, 1);
	}
}

static void a_served_network_that_fails_alone_is_a_suspect(void **state)
{
	(void)state;
	struct suspects suspects = { 0 };

	add(&suspects, false, OTHER, false);
	add(&suspects, false, OTHER, true);
	assert_int_equal(suspects_standing(&suspects, OTHER, false, 1), STANDING_SUSPECT);
	assert_int_equal(suspects_standing(&suspects, USER, false, 1), STANDING_ORDINARY);
	add(&suspects, true, OTHER, true);
	assert_int_equal(suspects_standing(&suspects, OTHER, false, 1), STANDING_ORDINARY);
}

static void a_scanner_stays_ignored_after_the_clients_have_left(void **state)
{
	(void)state;
	struct suspects suspects = { 0 };

	add(&suspects, false, SCANNER, true);
	suspects_add(&suspects, OTHER, true, LATER_S);
	assert_int_equal(suspects_standing(&suspects, SCANNER, false, LATER_S), STANDING_IGNORED);
	add(&suspects, false, SCANNER, false);
	assert_int_equal(suspects_standing(&suspects, SCANNER, false, 1), STANDING_ORDINARY);
}

static void new_networks_count_when_nobody_is_served(void **state)
{
	(void)state;
	struct suspects suspects = { 0 };

	add(&suspects, true, OTHER, true);
	assert_int_equal(suspects_standing(&suspects, USER, false, 1), STANDING_ORDINARY);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_served_network_that_fails_alone_is_a_suspect),
		cmocka_unit_test(a_scanner_stays_ignored_after_the_clients_have_left),
		cmocka_unit_test(new_networks_count_when_nobody_is_served),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
