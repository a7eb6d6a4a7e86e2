/* SPDX-License-Identifier: Apache-2.0
 *
 * experiments: one edge whose workers follow the orders, in virtual time.
 */
#include "edge/outcome/experiments.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/base/rng.h"

enum { SERVICE = 1001, PAGE = 2, CART = 4, ORDER = 6, N_KINDS = 3 };

/* Requests of one kind. Only ORDER is a write. */
struct kind {
	int rps;
	double fails_here, fails_there;
	bool is_declined, is_stray;
	int n_failed, n_there; /* in the last pass() */
};

struct edge {
	struct orders orders;
	struct experiments experiments;
	struct rng rng;
	struct kind kinds[N_KINDS];
};

#define EDGE         CLEANUP(free_drop) struct edge *
#define KIND(e, key) (&(e)->kinds[(key) / 2 - 1])

static struct edge *edge_new(void)
{
	struct edge *e = calloc(1, sizeof(*e));

	assert_non_null(e);
	experiments_init(&e->experiments, &e->orders, SERVICE);
	rng_seed(&e->rng, 1);
	KIND(e, PAGE)->rps = 20;
	KIND(e, CART)->rps = KIND(e, ORDER)->rps = 2;
	return e;
}

static enum outcome_repeat send_there(struct edge *e, struct kind *kind)
{
	if (kind->is_declined)
		return REPEAT_DECLINED;
	kind->n_there++;
	return rng_unit(&e->rng) < kind->fails_there ? REPEAT_FAILED : REPEAT_SERVED;
}

/* Returns false if the other region has declined it. */
static bool forward(struct edge *e, struct kind *kind, struct outcome_sample sample)
{
	enum outcome_repeat result = send_there(e, kind);

	sample.is_forwarded = true;
	sample.result = result == REPEAT_SERVED ? OUTCOME_ANSWERED : OUTCOME_ERROR;
	sample.repeat = result == REPEAT_DECLINED ? result : REPEAT_NONE;
	(void)experiments_add_forwarded(&e->experiments, &sample);
	kind->n_failed += result == REPEAT_FAILED;
	return result != REPEAT_DECLINED;
}

static void request(struct edge *e, uint32_t key, struct kind *kind)
{
	const struct order order = orders_find(&e->orders, (struct order_keys){ SERVICE, key, 0 });
	struct outcome_sample sample = { SERVICE, .network = (uint32_t)rng_u64(&e->rng) | 1,
					 .kind = key, .is_safe = key != ORDER, .weight = 1 };
	uint32_t dice = (uint32_t)rng_below(&e->rng, ORDER_ALL);

	if (orders_follow(&e->orders, order, sample.is_safe, dice) == ORDER_FORWARD &&
	    forward(e, kind, sample))
		return;
	bool fails = rng_unit(&e->rng) < kind->fails_here;

	sample.result = fails ? OUTCOME_ERROR : OUTCOME_ANSWERED;
	if (fails && sample.is_safe && order.course != COURSE_BACK_OFF)
		sample.repeat = send_there(e, kind);
	kind->n_failed += fails && sample.repeat != REPEAT_SERVED;
	enum trouble trouble = kind->is_stray ? TROUBLE_STRAY : TROUBLE_UNUSUAL;

	(void)experiments_add(&e->experiments, &sample, key, fails ? trouble : TROUBLE_NONE);
}

/* The requests of each kind are spread evenly over a second. */
static void pass(struct edge *e, int seconds)
{
	enum { TICKS = 20 };

	for (size_t i = 0; i < N_KINDS; i++)
		e->kinds[i].n_failed = e->kinds[i].n_there = 0;
	for (; seconds > 0; seconds--) {
		for (uint32_t i = 0; i < TICKS * N_KINDS; i++) {
			struct kind *kind = &e->kinds[i % N_KINDS];

			if ((int)i / N_KINDS * kind->rps % TICKS < kind->rps)
				request(e, 2 + 2 * (i % N_KINDS), kind);
		}
		(void)experiments_advance(&e->experiments);
	}
}

static void fail_all(struct edge *e, double here, double there)
{
	for (size_t i = 0; i < N_KINDS; i++) {
		e->kinds[i].fails_here = here;
		e->kinds[i].fails_there = there;
	}
}

static void assert_all_return(struct edge *e)
{
	fail_all(e, 0, 0);
	pass(e, 600);
	pass(e, 10);
	for (size_t i = 0; i < N_KINDS; i++)
		assert_int_equal(e->kinds[i].n_there, 0);
	assert_false(orders_exist(&e->orders));
}

static void a_read_that_fails_here_is_forwarded_alone_until_it_works(void **state)
{
	(void)state;
	EDGE e = edge_new();

	KIND(e, CART)->fails_here = 1;
	pass(e, 60);
	assert_int_equal(KIND(e, CART)->n_failed, 0);
	assert_int_equal(KIND(e, PAGE)->n_there + KIND(e, ORDER)->n_there, 0);
	assert_int_equal(experiments_first_helped(&e->experiments)->key, CART);
	assert_all_return(e);
}

static void few_writes_fail_before_the_next_are_forwarded(void **state)
{
	(void)state;
	EDGE e = edge_new();

	KIND(e, ORDER)->fails_here = 1;
	pass(e, 10);
	assert_in_range(KIND(e, ORDER)->n_failed, 1, 10);
	pass(e, 600);
	assert_in_range(KIND(e, ORDER)->n_failed, 1, 1200 / 10); /* the trials */
	assert_int_equal(KIND(e, PAGE)->n_there, 0);
	assert_all_return(e);
}

static void failing_reads_spare_the_writes_of_a_failing_service(void **state)
{
	(void)state;
	EDGE e = edge_new();

	fail_all(e, 1, 0);
	pass(e, 300);
	assert_int_equal(KIND(e, PAGE)->n_failed, 0);
	assert_in_range(KIND(e, ORDER)->n_failed, 0, 600 / 100);
	assert_all_return(e);
}

static void writes_return_although_the_reads_have_stopped(void **state)
{
	(void)state;
	EDGE e = edge_new();

	KIND(e, ORDER)->fails_here = 1;
	pass(e, 10);
	fail_all(e, 1, 0);
	pass(e, 10);
	KIND(e, PAGE)->rps = KIND(e, CART)->rps = 0;
	assert_all_return(e);
}

static int count_forwarded_writes(int failing_pct, uint64_t seed)
{
	EDGE e = edge_new();

	rng_seed(&e->rng, seed);
	fail_all(e, failing_pct / 100.0, failing_pct / 100.0);
	pass(e, 600);
	int n = KIND(e, ORDER)->n_there;

	if (failing_pct == 100)
		assert_in_range(KIND(e, PAGE)->n_there, 1, 12000 / 100);
	assert_all_return(e);
	return n;
}

/* One run says little: where few requests fail, the other region may look better by chance. */
static void a_fault_everywhere_sends_few_requests_away(void **state)
{
	(void)state;
	enum { N_RUNS = 20 };

	for (int pct = 25; pct <= 100; pct += 25) {
		int n = 0;

		for (uint64_t seed = 1; seed <= N_RUNS; seed++)
			n += count_forwarded_writes(pct, seed);
		assert_in_range(n / N_RUNS, 0, 1200 / 10);
	}
}

static void one_try_suffices_after_another_kind_has_failed_there(void **state)
{
	(void)state;
	EDGE e = edge_new();
	struct kind *cart = KIND(e, CART), *order = KIND(e, ORDER);

	cart->fails_here = cart->fails_there = 1;
	pass(e, 1);
	order->fails_here = order->fails_there = 1;
	pass(e, 3);
	assert_int_equal(order->n_there, 1);
}

static void forwarding_begins_when_the_other_region_has_recovered(void **state)
{
	(void)state;
	for (int is_declined = 0; is_declined <= 1; is_declined++) {
		EDGE e = edge_new();
		struct kind *order = KIND(e, ORDER);

		order->fails_here = order->fails_there = 1;
		order->is_declined = is_declined;
		pass(e, 60);
		order->fails_there = 0;
		order->is_declined = false;
		pass(e, 90);
		pass(e, 100);
		assert_in_range(order->n_there, 150, 200);
	}
}

static void forwarding_ends_when_the_other_region_fails_too(void **state)
{
	(void)state;
	EDGE e = edge_new();

	KIND(e, ORDER)->fails_here = 1;
	pass(e, 60);
	KIND(e, ORDER)->fails_there = 1;
	pass(e, 100);
	assert_in_range(KIND(e, ORDER)->n_there, 1, 200 / 10);
}

static void background_errors_forward_no_write(void **state)
{
	(void)state;
	EDGE e = edge_new();

	fail_all(e, 0.005, 0.005);
	pass(e, 3600);
	assert_in_range(KIND(e, ORDER)->n_there, 0, 7200 / 100);
}

static void orders_end_with_the_traffic_or_the_service(void **state)
{
	(void)state;
	EDGE e = edge_new();

	fail_all(e, 1, 0);
	pass(e, 10);
	assert_true(orders_exist(&e->orders));
	for (int second = 0; experiments_advance(&e->experiments); second++)
		assert_in_range(second, 0, 3600);
	assert_false(orders_exist(&e->orders));
	pass(e, 10);
	experiments_fini(&e->experiments);
	assert_false(orders_exist(&e->orders));
}

static void a_scanner_leaves_room_for_a_kind_that_fails_here(void **state)
{
	(void)state;
	EDGE e = edge_new();
	struct kind scanned = { .fails_here = 1, .fails_there = 1, .is_stray = true };

	for (int second = 0; second < 200; second++) {
		for (uint32_t i = 0; i < 2 * EXPERIMENT_KINDS; i++) {
			request(e, 100 + 2 * i, &scanned);
			request(e, PAGE, KIND(e, PAGE));
		}
		KIND(e, ORDER)->fails_here = second >= 170;
		pass(e, 1);
	}
	assert_int_equal(orders_find(&e->orders, (struct order_keys){ SERVICE, ORDER, 0 }).course,
			 COURSE_AWAY);
}

/* For five seconds, requests stall here, and the other region answers none. */
static int count_unanswered_tries(uint32_t key)
{
	EDGE e = edge_new();
	int n_there = 0;

	for (uint32_t i = 1; i <= 100; i++) {
		const struct order order =
			orders_find(&e->orders, (struct order_keys){ SERVICE, key, 0 });
		const struct outcome_sample sample = {
			SERVICE,         .network = 2 * i + 1,    .kind = key,
			.weight = 1,     .is_safe = key != ORDER, .result = OUTCOME_STALLED,
			.took_ms = 3000, .stalled_ms = 3000,
		};

		if (orders_follow(&e->orders, order, sample.is_safe, 0) == ORDER_FORWARD)
			n_there++;
		else
			(void)experiments_add(&e->experiments, &sample, key, TROUBLE_UNUSUAL);
		if (i % 20 == 0)
			(void)experiments_advance(&e->experiments);
	}
	return n_there;
}

static void only_writes_follow_tries_that_are_unanswered(void **state)
{
	(void)state;
	assert_in_range(count_unanswered_tries(PAGE), 2, 4);
	assert_in_range(count_unanswered_tries(ORDER), 10, 20);
}

/* All kinds fail here, and ORDER takes the service's tries. Returns the course of CART. */
static enum course try_for_the_service(struct edge *e)
{
	struct outcome_sample sample = { SERVICE, .weight = 1, .result = OUTCOME_ERROR };
	const struct order_keys cart = { SERVICE, CART, 0 };

	for (uint32_t i = 0; i < 8 * N_KINDS; i++) {
		sample.kind = 2 + 2 * (i % N_KINDS);
		sample.network = 2 * i + 1;
		(void)experiments_add(&e->experiments, &sample, sample.kind, TROUBLE_UNUSUAL);
	}
	assert_true(order_is_of_service(orders_find(&e->orders, cart)));
	fail_all(e, 1, 1);
	for (int i = 0; i < 2; i++)
		request(e, ORDER, KIND(e, ORDER));
	assert_int_equal(e->experiments.service.course, COURSE_BACK_OFF);
	return orders_find(&e->orders, cart).course;
}

static void the_failed_tries_of_the_service_stand_once_for_its_kinds(void **state)
{
	(void)state;
	EDGE e = edge_new();

	assert_int_equal(try_for_the_service(e), COURSE_BACK_OFF);
	for (int i = 0; i < 5; i++)
		(void)experiments_advance(&e->experiments);
	assert_int_equal(try_for_the_service(e), COURSE_TRYING);
}

static void declined_tries_of_the_service_stand_for_no_kind(void **state)
{
	(void)state;
	EDGE e = edge_new();

	KIND(e, ORDER)->is_declined = true;
	assert_int_equal(try_for_the_service(e), COURSE_TRYING);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_read_that_fails_here_is_forwarded_alone_until_it_works),
		cmocka_unit_test(few_writes_fail_before_the_next_are_forwarded),
		cmocka_unit_test(failing_reads_spare_the_writes_of_a_failing_service),
		cmocka_unit_test(writes_return_although_the_reads_have_stopped),
		cmocka_unit_test(a_fault_everywhere_sends_few_requests_away),
		cmocka_unit_test(one_try_suffices_after_another_kind_has_failed_there),
		cmocka_unit_test(forwarding_begins_when_the_other_region_has_recovered),
		cmocka_unit_test(forwarding_ends_when_the_other_region_fails_too),
		cmocka_unit_test(background_errors_forward_no_write),
		cmocka_unit_test(orders_end_with_the_traffic_or_the_service),
		cmocka_unit_test(the_failed_tries_of_the_service_stand_once_for_its_kinds),
		cmocka_unit_test(declined_tries_of_the_service_stand_for_no_kind),
		cmocka_unit_test(only_writes_follow_tries_that_are_unanswered),
		cmocka_unit_test(a_scanner_leaves_room_for_a_kind_that_fails_here),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
