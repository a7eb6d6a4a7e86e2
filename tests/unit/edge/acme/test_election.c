/* SPDX-License-Identifier: Apache-2.0
 *
 * turn: who orders, and when.
 */
#include "edge/acme/election.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

#define DAY INT64_C(86400)
enum { N = 5, ID = 7 };

static const struct validity validity = { 1000 * DAY, 1090 * DAY };
static const char *regions[] = { "eu" };
static const struct acme_certificate_conf wanted = { .id = ID, .regions = regions, .n_regions = 1 };
static struct view_member members[N];
static struct acme_status all[N];

static void all_stand(uint32_t n_failures, int64_t retry_at_s)
{
	for (size_t i = 0; i < N; i++) {
		members[i] = (struct view_member){ .id = { { (uint8_t)i } }, .region = "eu" };
		all[i] = (struct acme_status){ ID, validity.from_s, n_failures, retry_at_s,
					       .member = &members[i] };
	}
}

/* A bit for each who takes it for his turn. */
static unsigned orderers(void)
{
	struct acme_status others[N - 1];
	const struct acme_registry board = { .statuses = others, .n_statuses = N - 1 };
	const struct acme_peers circle = { &board, &wanted, 1060 * DAY };
	unsigned bits = 0;

	for (size_t i = 0; i < N; i++) {
		for (size_t k = 0; k < N - 1; k++)
			others[k] = all[k + (k >= i)];
		if (members[i].gossip_role != GOSSIP_LOCAL &&
		    acme_peers_position(&circle, &members[i].id, &all[i]) == 0)
			bits |= 1u << i;
	}
	return bits;
}

static void one_orders_and_no_ward(void **state)
{
	(void)state;
	all_stand(0, 0);
	for (size_t i = 0; i < N; i++) {
		assert_int_equal(__builtin_popcount(orderers()), 1);
		members[__builtin_ctz(orderers())].gossip_role = GOSSIP_LOCAL;
	}
}

static void nobody_orders_beside_another(void **state)
{
	(void)state;
	all_stand(0, 0);
	all[(__builtin_ctz(orderers()) + 1) % N].is_ordering = true;
	assert_int_equal(orderers(), 0);
}

static void each_failure_passes_the_turn_on(void **state)
{
	(void)state;
	unsigned tried = 0;

	for (uint32_t n = 1; n <= N; n++) {
		all_stand(n, 1061 * DAY);
		assert_int_equal(__builtin_popcount(orderers()), 1);
		tried |= orderers();
	}
	assert_int_equal(tried, (1 << N) - 1);
}

static void strangers_and_old_failures_do_not_count(void **state)
{
	(void)state;
	const struct acme_registry board = { .statuses = all + 1, .n_statuses = N - 1 };
	const struct acme_peers circle = { &board, &wanted, 1060 * DAY };

	all_stand(0, 0);
	members[1].region = "us";
	all[1].version++;
	all[2].version = 1062 * DAY * 1000;
	all[3].version--;
	all[3].n_failures = 9;
	assert_null(acme_peers_source(&circle, all[0].version, 1));
	assert_null(acme_peers_most_failed(&circle, &all[0]));
	all[4].n_failures = 1;
	assert_ptr_equal(acme_peers_most_failed(&circle, &all[0]), &all[4]);
	all[4].version++;
	assert_ptr_equal(acme_peers_source(&circle, all[0].version, 1), &all[4]);
}

static void renewals_are_spread_over_six_days(void **state)
{
	(void)state;
	unsigned days = 0;

	for (uint64_t id = 0; id < 100; id++) {
		int64_t age_s = acme_renew_at_s(id, validity) - validity.from_s;
		assert_in_range(age_s, 54 * DAY, 60 * DAY);
		days |= 1u << (age_s / DAY - 54);
	}
	assert_int_equal(days, 0x3f);
	assert_true(acme_overdue_at_s(validity) < validity.until_s - 22 * DAY);
}

static void pauses_allow_four_tries_in_the_first_hour_and_one_a_day_for_ever(void **state)
{
	(void)state;
	int64_t fifth_at_s = 0;

	for (uint32_t n = 1; n <= 4; n++)
		fifth_at_s += acme_backoff_s(300, n, validity, 0);
	assert_true(fifth_at_s > 3600);
	assert_in_range(acme_backoff_s(300, ACME_MAX_FAILURES, validity, UINT64_MAX), DAY / 2, DAY);
	assert_in_range(acme_backoff_s(300, 20, (struct validity){ 0, DAY }, 99), 300, 3600);
}

static void six_day_certificates_are_renewed_at_half_their_lifetime(void **state)
{
	(void)state;
	const int64_t hour = 3600;
	const struct validity six_days = { 1000 * DAY, 1000 * DAY + 160 * hour };

	for (uint64_t id = 0; id < 100; id++)
		assert_in_range(acme_renew_at_s(id, six_days) - six_days.from_s, 69 * hour,
				80 * hour);
	assert_int_equal(acme_overdue_at_s(six_days), six_days.until_s - 40 * hour);
	assert_in_range(acme_backoff_s(300, 20, six_days, UINT64_MAX), 5 * hour, 7 * hour);
}

static void renewal_is_spread_over_the_window_but_never_overdue(void **state)
{
	(void)state;
	const struct acme_window early = { 1010 * DAY, 1012 * DAY },
				 late = { 1089 * DAY, 1099 * DAY };
	unsigned days = 0;

	for (uint64_t id = 0; id < 100; id++) {
		int64_t at_s = acme_renew_in_window_s(id, validity, early);
		assert_in_range(at_s, early.start_s, early.end_s);
		days |= 1u << (at_s / DAY - 1010);
		assert_int_equal(acme_renew_in_window_s(id, validity, late),
				 acme_overdue_at_s(validity) - 3 * DAY);
	}
	assert_int_equal(days, 3);
}

static void polls_follow_retry_after_and_back_off_after_transient_errors(void **state)
{
	(void)state;
	assert_int_equal(acme_poll_delay_s(300, 0, 0, validity), 6 * 3600);
	assert_int_equal(acme_poll_delay_s(300, 7200, 0, validity), 7200);
	assert_int_equal(acme_poll_delay_s(300, DAY, 3, validity), DAY);
	assert_int_equal(acme_poll_delay_s(300, 1, 0, validity), 60);
	assert_int_equal(acme_poll_delay_s(300, 0, 1, validity), 300);
	assert_int_equal(acme_poll_delay_s(300, 0, 3, validity), 1200);
	assert_int_equal(acme_poll_delay_s(300, 0, 99, validity), 6 * 3600);
	assert_int_equal(acme_poll_delay_s(300, 0, 0, (struct validity){ 0, DAY }), DAY / 30);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_orders_and_no_ward),
		cmocka_unit_test(nobody_orders_beside_another),
		cmocka_unit_test(each_failure_passes_the_turn_on),
		cmocka_unit_test(strangers_and_old_failures_do_not_count),
		cmocka_unit_test(six_day_certificates_are_renewed_at_half_their_lifetime),
		cmocka_unit_test(renewal_is_spread_over_the_window_but_never_overdue),
		cmocka_unit_test(polls_follow_retry_after_and_back_off_after_transient_errors),
		cmocka_unit_test(renewals_are_spread_over_six_days),
		cmocka_unit_test(pauses_allow_four_tries_in_the_first_hour_and_one_a_day_for_ever),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
