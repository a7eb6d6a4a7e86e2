/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/control/withdrawal: a fleet of edges that see each other's reports a step later.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/control/withdrawal.h"

enum { MAX_EDGES = 8 };

struct fleet {
	struct withdrawal edges[MAX_EDGES];
	/* '+' up, '~' impaired, '-' withdrawn, 'o' down by its origins. */
	char reports[MAX_EDGES + 1];
	size_t n_local; /* if not 0: edge 0 is a gateway, and this many more see only its region */
};

static struct view *fleet_view(const struct fleet *fleet, size_t self)
{
	bool is_local = self > 0 && self <= fleet->n_local;
	struct view *view = view_new(is_local ? fleet->n_local + 1 : strlen(fleet->reports));

	view->is_regional = is_local;
	view->self.bytes[0] = (uint8_t)self;
	for (size_t i = 0; i < view->n_members; i++) {
		struct view_service *web = view_services(view, 1);
		char report = fleet->reports[i];

		*web = (struct view_service){ .name = "web",
					      .share_pct = report == 'o' ? 0 : 100,
					      .health = report == '+'   ? HEALTH_UP
							: report == '~' ? HEALTH_DEGRADED
									: HEALTH_DOWN };
		view->members[i] =
			(struct view_member){ .id = { { (uint8_t)i } },
					      .services = web,
					      .roles = ROLE_EDGE,
					      .n_services = 1,
					      .gossip_role = i ? GOSSIP_LOCAL : GOSSIP_GATEWAY };
		view_hash_services(&view->members[i]);
	}
	return view;
}

/* One letter for each edge: '.' none, 'F'ull, 'B'roken, 'C'ertificate, 'o'rigins; 'f': was full.
 * 'N': a certificate that was never valid. */
static const char *run_fleet(struct fleet *fleet, const char *faults, int n_steps)
{
	static const char letters[] = ".fFBNC";

	while (n_steps-- > 0) {
		const struct fleet before = *fleet;

		for (size_t i = 0; faults[i]; i++) {
			enum self_fault fault = (enum self_fault)(
				(strchr(letters, faults[i]) ?: letters) - letters);
			struct view *view = fleet_view(&before, i);
			struct withdrawal_peers peers;

			assert_true(withdrawal_find_peers(view, &peers));
			withdrawal_step(&fleet->edges[i], fault, &peers, "web", false);
			fleet->reports[i] = *(faults[i] == 'o'         ? "o"
					      : !fault                 ? "+"
					      : fleet->edges[i].is_out ? "-"
								       : "~");
			free(peers.groups);
			view_unref(view);
		}
	}
	return fleet->reports;
}

static void expect_fleet(size_t n_local, const char *faults, const char *expected)
{
	struct fleet fleet = { .n_local = n_local };

	memset(fleet.reports, '+', strlen(faults));
	assert_null(strchr(run_fleet(&fleet, faults, 3), '-'));
	run_fleet(&fleet, faults, 1);
	for (int i = 0; i < 30; i++)
		assert_string_equal(run_fleet(&fleet, faults, 1), expected);
}

static void at_most_half_of_the_edges_leave(void **state)
{
	(void)state;
	expect_fleet(0, "F.", "-+");
	expect_fleet(0, "FBF...", "---+++");
	expect_fleet(0, "FBFF..", "~~~~++");
	expect_fleet(0, "FFFFFF", "~~~~~~");
	expect_fleet(0, "B", "~");
	expect_fleet(0, "Booo", "~ooo");
	expect_fleet(0, "Booo.", "-ooo+");
	expect_fleet(0, "ff....", "~~++++");
}

static void one_valid_certificate_is_enough(void **state)
{
	(void)state;
	expect_fleet(0, "CCCC.", "----+");
	expect_fleet(0, "CCCCo", "~~~~o");
}

static void a_large_region_follows_its_gateway(void **state)
{
	(void)state;
	expect_fleet(2, "CCC.", "---+");
	expect_fleet(2, "CCCC", "~~~~");
	expect_fleet(2, ".B..", "+-++");
	expect_fleet(3, "FF..FFFF", "~~++~~~~");
}

static void edges_return_when_the_fault_spreads(void **state)
{
	struct fleet fleet = { .reports = "++++" };

	(void)state;
	assert_string_equal(run_fleet(&fleet, "B...", 4), "-+++");
	assert_string_equal(run_fleet(&fleet, "BBB.", 3), "~~~+");
	assert_string_equal(run_fleet(&fleet, "B...", 5), "-+++");
}

/* The crowd fills the first edge that is in DNS. */
static void a_crowd_is_not_passed_from_edge_to_edge(void **state)
{
	struct fleet fleet = { .reports = "++++++++" };
	struct fault_hold holds[MAX_EDGES] = { 0 };
	char faults[MAX_EDGES + 1] = "";

	(void)state;
	for (int step = 0; step < 300; step++) {
		size_t crowded = strspn(fleet.reports, "-");

		assert_true(crowded <= (step < 20 ? 1U : 0U));
		for (size_t i = 0; i < MAX_EDGES; i++) {
			fault_hold_step(&holds[i], i == crowded);
			faults[i] = *(fault_hold_is_acute(&holds[i]) ? "F"
				      : holds[i].left_s              ? "f"
								     : ".");
		}
		run_fleet(&fleet, faults, 1);
	}
	assert_string_equal(fleet.reports, "~+++++++");
}

static unsigned held_for_s(struct fault_hold *hold, int n_seen, int quiet_s)
{
	unsigned n = 0;

	for (int i = 0; i < quiet_s + n_seen; i++)
		fault_hold_step(hold, i >= quiet_s);
	for (; hold->left_s; n++)
		fault_hold_step(hold, false);
	return n;
}

static void a_repeated_fault_is_held_for_longer(void **state)
{
	struct fault_hold hold = { 0 };

	(void)state;
	assert_int_equal(held_for_s(&hold, 2, 10), 0);
	for (unsigned i = 0; i < 6; i++)
		assert_int_equal(held_for_s(&hold, 3, 10), MIN(30U << i, 120U));
	assert_int_equal(held_for_s(&hold, 3, 600), 30);
	assert_int_equal(fault_hold_s(0), 0);
	assert_int_equal(fault_hold_s(255), 120);
}

static void single_refusals_do_not_prolong_a_fault(void **state)
{
	struct fault_hold hold = { 0 };

	(void)state;
	for (int i = 0; i < 100; i++) {
		fault_hold_step(&hold, i < 3 || i % 20 == 0);
		assert_int_equal(hold.left_s > 0, i >= 2 && i < 32);
		assert_int_equal(fault_hold_is_acute(&hold), i >= 2 && i < 5);
	}
}

static void a_certificate_that_was_never_valid_needs_a_healthy_peer(void **state)
{
	(void)state;
	expect_fleet(0, "NN.", "--+");
	expect_fleet(0, "CCN", "~~~");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(at_most_half_of_the_edges_leave),
		cmocka_unit_test(one_valid_certificate_is_enough),
		cmocka_unit_test(a_large_region_follows_its_gateway),
		cmocka_unit_test(edges_return_when_the_fault_spreads),
		cmocka_unit_test(a_crowd_is_not_passed_from_edge_to_edge),
		cmocka_unit_test(a_repeated_fault_is_held_for_longer),
		cmocka_unit_test(single_refusals_do_not_prolong_a_fault),
		cmocka_unit_test(a_certificate_that_was_never_valid_needs_a_healthy_peer),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
