/* SPDX-License-Identifier: Apache-2.0
 *
 * port_check: rounds without their pause, against an open and a closed port on loopback.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "edge/rescue/port_check.h"

#include "core/base/obj.h"
#include "core/listen/sock.h"
#include "daemon/problems/problem_list.h"

enum { N_EDGES = 3, MANY_ROUNDS = 3 * RESCUE_PORT_FAILURES };

struct rig {
	struct loop *loop;
	struct rescue_port_check check;
	int open_fd, closed_fd;
	struct addr open, closed;
	struct rescue_edge edges[N_EDGES];
	struct rescue_region region;
};

static int bind_loopback(struct addr *ret_addr)
{
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_true(addr_parse_ip(SPAN_LIT("127.0.0.1"), ret_addr));
	assert_int_equal(bind(fd, &ret_addr->any, ret_addr->len), 0);
	assert_int_equal(sock_bound_read(fd, ret_addr), 0);
	return fd;
}

static int rig_setup(void **state)
{
	struct rig *rig = *state = calloc(1, sizeof(*rig));

	assert_non_null(rig);
	assert_int_equal(loop_new("test", &rig->loop), 0);
	rescue_port_check_init(&rig->check);
	rig->open_fd = bind_loopback(&rig->open);
	rig->closed_fd = bind_loopback(&rig->closed);
	assert_int_equal(listen(rig->open_fd, 1000), 0);
	for (size_t i = 0; i < N_EDGES; i++)
		rig->edges[i] = (struct rescue_edge){ { { (uint8_t)(i + 1) } }, rig->open };
	rig->region = (struct rescue_region){ "far", rig->edges, N_EDGES };
	return 0;
}

static int rig_teardown(void **state)
{
	struct rig *rig = *state;

	rescue_port_check_fini(&rig->check);
	loop_free(rig->loop);
	close(rig->open_fd);
	close(rig->closed_fd);
	free(rig);
	return 0;
}

/* Returns the number of rounds after which a problem was listed. */
static int run_rounds(struct rig *rig, int n_rounds)
{
	const struct rescue_routes routes = { .regions = &rig->region, .n_regions = 1 };
	int n_listed = 0;

	for (int i = 0; i < n_rounds; i++) {
		CLEANUP(problem_list_fini) struct problem_list list;

		problem_list_init(&list);
		rig->check.next_at = (mono_t){ 0 };
		rescue_port_check_run(&rig->check, rig->loop, NULL, &routes);
		do
			assert_true(loop_turn(rig->loop, 1) >= 0);
		while (rig->check.probe.has_socket);
		problem_poll_sources(&list);
		n_listed += list.n_groups > 0;
	}
	return n_listed;
}

static void one_closed_port_stays_listed_until_it_opens(void **state)
{
	struct rig *rig = *state;

	rig->edges[2].addr = rig->closed;
	assert_true(run_rounds(rig, MANY_ROUNDS) > 0);
	rig->edges[0] = rig->edges[2]; /* another edge leaves, and the order changes */
	rig->region.n_edges--;
	assert_int_equal(run_rounds(rig, MANY_ROUNDS), MANY_ROUNDS);
	rig->edges[0].addr = rig->open;
	assert_int_equal(run_rounds(rig, MANY_ROUNDS), 0);
}

static void a_restart_is_not_listed(void **state)
{
	struct rig *rig = *state;

	rig->region.n_edges = 1;
	for (size_t i = 0; i < 4; i++) {
		rig->edges[0].addr = rig->closed;
		assert_int_equal(run_rounds(rig, RESCUE_PORT_FAILURES - 1), 0);
		rig->edges[0].addr = rig->open;
		rig->region.n_edges = i % 2; /* gossip notices every other restart */
		assert_int_equal(run_rounds(rig, 5), 0);
		rig->region.n_edges = 1;
	}
}

static void a_region_without_live_edges_is_not_listed(void **state)
{
	struct rig *rig = *state;

	rig->edges[0].addr = rig->closed;
	assert_true(run_rounds(rig, MANY_ROUNDS) > 0);
	rig->region.n_edges = 0;
	assert_int_equal(run_rounds(rig, 1), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(one_closed_port_stays_listed_until_it_opens,
						rig_setup, rig_teardown),
		cmocka_unit_test_setup_teardown(a_restart_is_not_listed, rig_setup, rig_teardown),
		cmocka_unit_test_setup_teardown(a_region_without_live_edges_is_not_listed,
						rig_setup, rig_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
