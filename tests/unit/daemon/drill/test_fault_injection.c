/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/drill/fault_injection.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/rng.h"

static mono_t at(int64_t ms)
{
	return mono_add_ms((mono_t){ 1 }, ms);
}

static struct fault confirmed(struct fault_spec order)
{
	struct fault fault = fault_init(&order, at(0));

	assert_int_equal(fault_effect(&fault, at(0)).strength_pct, 0);
	fault_renew(&fault, at(0), DRILL_LEASE_MS, at(0));
	return fault;
}

static bool is_well(struct fault_effect effect)
{
	return !effect.drains && !effect.dies && effect.sock_fault == SOCK_FAULT_NONE &&
	       !effect.cut.drops_inbound && !effect.cut.drops_outbound && !effect.level.error_pct;
}

/* Answers are lost, come late, and promise any time. */
static void live_through(struct fault fault, struct rng *rng)
{
	int64_t asked_ms = 0;
	bool was_over = false;

	for (int64_t ms = 0; ms < 70000; ms += 100) {
		if (rng_below(rng, 25) == 0) {
			asked_ms = ms - (int64_t)rng_below(rng, 3000);
			fault_renew(&fault, at(asked_ms), (int64_t)rng_below(rng, DRILL_MAX_MS),
				    at(ms));
		}
		was_over |= ms >= fault.spec.for_ms || ms - asked_ms >= DRILL_LEASE_MS;
		if (was_over)
			assert_true(is_well(fault_effect(&fault, at(ms))));
	}
}

static void no_fault_outlives_its_lease_or_its_time_or_comes_back(void **state)
{
	struct rng rng;

	(void)state;
	rng_seed(&rng, 30);
	for (unsigned i = 0; i < 700; i++) {
		const struct fault fault =
			confirmed((struct fault_spec){ .kind = i % N_FAULT_KINDS,
						       .for_ms = 60000,
						       .level.error_pct = 5,
						       .cut.drops_inbound = true });

		assert_false(is_well(fault_effect(&fault, at(DRILL_LEASE_MS - 1))));
		live_through(fault, &rng);
	}
}

static void one_that_is_renewed_holds_to_its_end(void **state)
{
	struct fault fault = confirmed((struct fault_spec){ .kind = FAULT_KILL, .for_ms = 60000 });

	(void)state;
	for (int64_t ms = 0; ms < 60000; ms += 500)
		fault_renew(&fault, at(ms), 7000, at(ms + 300));
	assert_int_equal(fault_effect(&fault, at(59999)).sock_fault, SOCK_FAULT_DOWN);
	assert_string_equal(fault_why_over(&fault, at(60000)), "its duration has ended");
}

static void a_ramp_raises_a_dose_and_delays_a_stop(void **state)
{
	struct fault fault = confirmed((struct fault_spec){ .kind = FAULT_BROWNOUT,
							    .for_ms = 7000,
							    .ramp_ms = 2000,
							    .notice_ms = 1000,
							    .level.latency_ms = 400 });

	(void)state;
	assert_int_equal(fault_effect(&fault, at(500)).level.latency_ms, 100);
	assert_int_equal(fault_effect(&fault, at(3000)).level.latency_ms, 400);
	fault.spec.kind = FAULT_STOP;
	assert_true(is_well(fault_effect(&fault, at(1999))));
	assert_true(fault_effect(&fault, at(2000)).drains);
	assert_int_equal(fault_effect(&fault, at(2999)).sock_fault, SOCK_FAULT_NONE);
	assert_int_equal(fault_effect(&fault, at(3000)).sock_fault, SOCK_FAULT_REFUSE);
	assert_int_equal(fault_effect(&fault, at(5000)).sock_fault, SOCK_FAULT_DOWN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_fault_outlives_its_lease_or_its_time_or_comes_back),
		cmocka_unit_test(one_that_is_renewed_holds_to_its_end),
		cmocka_unit_test(a_ramp_raises_a_dose_and_delays_a_stop),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
