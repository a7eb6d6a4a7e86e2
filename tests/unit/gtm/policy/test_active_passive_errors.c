/* SPDX-License-Identifier: Apache-2.0
 *
 * Which failed or slow requests switch a name with `failback: manual`.
 */
#include "gtm/policy/active_passive.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "tests/unit/gtm/policy/requests.h"

enum { N_SEEDS = 6 };

static struct world *manual_world(unsigned seed)
{
	struct world *w = world_cold(seed, "");

	bridge_reload(w->bridge, "state_directory: /var/lib/meridian-gtm",
		      "ttl: 5s, policy: failover, failback: manual, regions: [dublin, paris]");
	w->n_networks = 48;
	w->others_rps = 0;
	for (size_t i = 0; i < N_EDGES; i++)
		w->takes_ms[i] = 20;
	pass(w, 15);
	return w;
}

static int active_after(struct world *w, int seconds)
{
	pass(w, seconds);
	return active_passive_region(w->bridge->pilot, WEB);
}

static void only_lasting_errors_or_delays_switch(void **state)
{
	(void)state;
	for (unsigned seed = 0; seed < N_SEEDS; seed++) {
		WORLD w = manual_world(seed);

		w->fails[DUBLIN] = 1;
		pass(w, 4);
		w->fails[DUBLIN] = 0;
		assert_int_equal(active_after(w, 30), DUBLIN);
		if (seed % 3)
			w->fails[DUBLIN] = 0.5 * (seed % 3);
		else
			w->takes_ms[DUBLIN] = w->takes_ms[SECOND] = 4000;
		assert_int_equal(active_after(w, 30), PARIS);
	}
}

static void errors_everywhere_use_only_one_standby(void **state)
{
	(void)state;
	for (unsigned seed = 0; seed < N_SEEDS; seed++) {
		WORLD w = manual_world(seed);

		bridge_reload(w->bridge, "state_directory: /var/lib/meridian-gtm",
			      "ttl: 5s, policy: failover, failback: manual, "
			      "regions: [dublin, paris, virginia]");
		w->fails[DUBLIN] = w->fails[PARIS] = w->fails[VIRGINIA] = 1;
		assert_int_equal(active_after(w, 300), PARIS);
		w->fails[DUBLIN] = w->fails[PARIS] = w->fails[VIRGINIA] = 0;
		if (seed % 2) {
			w->bridge->edges[PARIS].health[WEB] = HEALTH_DOWN;
		} else {
			assert_int_equal(active_after(w, 60), PARIS);
			w->fails[PARIS] = 1;
		}
		assert_int_equal(active_after(w, 30), VIRGINIA);
	}
}

static void a_failing_edge_is_ejected_without_a_switch(void **state)
{
	(void)state;
	for (unsigned seed = 0; seed < N_SEEDS; seed++) {
		WORLD w = manual_world(seed);

		w->edge_fails[SECOND] = 1;
		pass(w, 15);
		for (int region = PARIS; region >= DUBLIN; region--) { /* it stays out of DNS */
			assert_int_not_equal(active_after(w, 0), region);
			active_passive_move(w->bridge->pilot, WEB, (uint8_t)region,
					    w->bridge->moment);
			pass(w, 1);
		}
		assert_int_not_equal(status(w, DUBLIN)->ejections_hash, 0);
		assert_int_equal(active_after(w, 200), DUBLIN);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_lasting_errors_or_delays_switch),
		cmocka_unit_test(errors_everywhere_use_only_one_standby),
		cmocka_unit_test(a_failing_edge_is_ejected_without_a_switch),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
