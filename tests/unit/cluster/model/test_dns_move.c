/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/model/dns_move.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/rng.h"

static mono_t at_s(double seconds)
{
	return mono_add_ms(MONO_ZERO, (int64_t)(seconds * MS_PER_S));
}

static int64_t closes_s(const struct dns_move *move, enum dns_place place, double opened_s)
{
	const struct dns_move_client client = { place, move->last, at_s(opened_s), 0.5 };

	return mono_diff_ms(dns_move_close_at(move, &client), MONO_ZERO) / MS_PER_S;
}

/* Any connection that may have used an answer from before the last change. */
static void a_moved_client_closes_between_one_ttl_and_two_plus_five_seconds(void **state)
{
	(void)state;
	struct rng rng;

	rng_seed(&rng, 1);
	for (int i = 0; i < 20000; i++) {
		const uint32_t ttl_s = 1 + (uint32_t)(rng_u64(&rng) % 300);
		const int64_t ttl_ms = (int64_t)ttl_s * MS_PER_S;
		const struct dns_move move = { .first = at_s(1000 - (double)(rng_u64(&rng) % 100)),
					       .last = at_s(1000),
					       .ttl_s = ttl_s };
		const struct dns_move_client client = {
			i % 2 ? DNS_PLACE_ELSEWHERE : DNS_PLACE_UNKNOWN,
			move.first,
			mono_add_ms(move.last, ttl_ms - (int64_t)(rng_u64(&rng) % 900000)),
			(double)(rng_u64(&rng) % 1000) / 1000,
		};
		const mono_t at = dns_move_close_at(&move, &client);

		assert_true(mono_diff_ms(at, move.first) >= ttl_ms);
		assert_true(mono_diff_ms(at, client.opened) >= ttl_ms);
		if (client.place == DNS_PLACE_UNKNOWN || !mono_before(move.first, client.opened))
			assert_true(mono_diff_ms(at, move.last) <= 2 * ttl_ms + 5000);
	}
}

static void other_connections_stay_or_close_once_much_later(void **state)
{
	(void)state;
	const struct dns_move move = { at_s(500), at_s(1000), at_s(1000), 30, false };

	assert_true(closes_s(&move, DNS_PLACE_UNKNOWN, 499) > INT32_MAX);
	assert_in_range(closes_s(&move, DNS_PLACE_HERE, 600), 1600, 2300);
	assert_in_range(closes_s(&move, DNS_PLACE_UNKNOWN, 1031), 1600, 2300);
	assert_true(closes_s(&move, DNS_PLACE_HERE, 1600) > INT32_MAX);
}

static void a_browser_without_ecs_is_closed_again_when_its_cache_has_expired(void **state)
{
	(void)state;
	const struct dns_move move = { at_s(500), at_s(1000), at_s(1000), 30, false };

	assert_in_range(closes_s(&move, DNS_PLACE_LIKELY_ELSEWHERE, 600), 1031, 1050);
	assert_in_range(closes_s(&move, DNS_PLACE_LIKELY_ELSEWHERE, 1040), 1091, 1110);
	assert_in_range(closes_s(&move, DNS_PLACE_LIKELY_ELSEWHERE, 1100), 1600, 2300);
}

static void a_client_that_returns_stays_longer_each_time(void **state)
{
	(void)state;
	const struct dns_move move = { .last = at_s(1000), .ttl_s = 30, .is_out = true };
	int n = 0;

	for (int64_t opened_s = 900; opened_s < 1000 + 86400; n++)
		opened_s = closes_s(&move, DNS_PLACE_ELSEWHERE, (double)opened_s);
	assert_in_range(n, 10, 25);
}

static void a_move_outlasts_its_closures_at_any_ttl(void **state)
{
	(void)state;
	static const enum dns_place places[] = { DNS_PLACE_UNKNOWN, DNS_PLACE_HERE,
						 DNS_PLACE_ELSEWHERE };

	for (uint32_t ttl_s = 1; ttl_s <= DNS_MOVE_MAX_TTL_S; ttl_s *= 2) {
		const struct dns_move move = { at_s(500), at_s(1000), at_s(1000), ttl_s, false };

		for (size_t i = 0; i < 3; i++) {
			const struct dns_move_client client = { places[i], move.last,
								at_s(1000 + ttl_s), 1 };

			assert_false(
				dns_move_has_expired(&move, dns_move_close_at(&move, &client)));
		}
		assert_true(dns_move_has_expired(&move, at_s(1000 + 2 * ttl_s + 1801)));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_moved_client_closes_between_one_ttl_and_two_plus_five_seconds),
		cmocka_unit_test(other_connections_stay_or_close_once_much_later),
		cmocka_unit_test(a_move_outlasts_its_closures_at_any_ttl),
		cmocka_unit_test(a_browser_without_ecs_is_closed_again_when_its_cache_has_expired),
		cmocka_unit_test(a_client_that_returns_stays_longer_each_time),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
