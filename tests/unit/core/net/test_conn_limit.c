/* SPDX-License-Identifier: Apache-2.0
 *
 * test_crowd: who leaves when a place is wanted.
 */
#include "core/net/conn_limit.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/net/conn.h"

enum { N = 40 };

struct guest {
	struct conn *conn;
	enum conn_evictability ease;
};

struct party {
	struct loop *loop;
	struct conn_set crowd;
	struct guest guests[N];
	int others[N];
	_Atomic uint32_t counts[3]; /* of clients; they outlast the conns */
};

static enum conn_evictability on_crowded(struct conn *conn, void *arg, bool leave)
{
	struct guest *guest = arg;

	assert_ptr_equal(guest->conn, conn);
	if (leave)
		conn_close(TAKE(guest->conn));
	return guest->ease;
}

static void on_nothing(struct conn *conn, void *arg)
{
	(void)conn;
	(void)arg;
}

static const struct conn_events events = {
	.on_open = on_nothing,
	.on_readable = on_nothing,
	.on_writable = on_nothing,
	.on_deadline = on_nothing,
	.on_failed = on_nothing,
	.on_evict = on_crowded,
};

static void come(struct party *party, int i, enum conn_evictability ease, int client)
{
	_Atomic uint32_t *count = &party->counts[client];
	struct guest *guest = &party->guests[i];
	const struct addr from = { 0 };
	int fds[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
	party->others[i] = fds[1];
	guest->ease = ease;
	assert_int_equal(
		conn_accept(party->loop, fds[0], &from, NULL, &events, guest, &guest->conn), 0);
	++*count;
	assert_int_equal(conn_track(guest->conn, &party->crowd, count), 0);
}

static int setup(void **state)
{
	struct party *party = calloc(1, sizeof(*party));

	assert_int_equal(loop_new("party", &party->loop), 0);
	conn_set_init(&party->crowd);
	rng_seed(&party->crowd.rng, 1);
	*state = party;
	return 0;
}

static int teardown(void **state)
{
	struct party *party = *state;

	for (int i = 0; i < N; i++) {
		conn_close(party->guests[i].conn);
		if (party->others[i])
			close(party->others[i]);
	}
	conn_set_fini(&party->crowd);
	conn_end_lingering(party->loop);
	loop_free(party->loop);
	free(party);
	return 0;
}

static void client_with_the_most_makes_room(void **state)
{
	struct party *party = *state;
	enum { MANY, FEW };

	for (int i = 0; i < N; i++)
		come(party, i, CONN_IDLE, i % 4 ? MANY : FEW);
	for (int i = 0; i < N / 2; i++)
		assert_true(conn_set_evict_one(&party->crowd, 0));
	assert_int_equal(party->counts[FEW], N / 4);
	assert_int_equal(party->counts[MANY], N / 4);
	assert_int_equal(party->crowd.n, N / 2);
}

static void who_works_stays_and_who_is_idle_goes_before_who_begins(void **state)
{
	struct party *party = *state;
	enum { WORKING, BEGINS, IDLE };

	come(party, 0, CONN_BUSY, WORKING);
	come(party, 1, CONN_PARTIAL, BEGINS);
	come(party, 2, CONN_IDLE, IDLE);
	assert_true(conn_set_evict_one(&party->crowd, 0));
	assert_int_equal(party->counts[IDLE], 0);
	assert_true(conn_set_evict_one(&party->crowd, 0));
	assert_int_equal(party->counts[BEGINS], 0);
	assert_false(conn_set_evict_one(&party->crowd, 0));
	assert_int_equal(party->counts[WORKING], 1);
}

static void nobody_makes_room_for_a_client_that_has_more(void **state)
{
	struct party *party = *state;

	come(party, 0, CONN_IDLE, 0);
	assert_false(conn_set_evict_one(&party->crowd, 2));
	assert_true(conn_set_evict_one(&party->crowd, 1));
	assert_false(conn_set_evict_one(&party->crowd, 0));
}

static void client_is_its_prefix(void **state)
{
	struct conn_counts *counts;
	struct addr a, b, v6;

	(void)state;
	assert_int_equal(conn_counts_new(&counts), 0);
	assert_true(addr_parse_ip(SPAN_LIT("192.0.2.1"), &a));
	assert_true(addr_parse_ip(SPAN_LIT("192.0.2.200"), &b));
	assert_true(addr_parse_ip(SPAN_LIT("2001:db8::1"), &v6));
	struct prefix nets[] = { prefix_of(&a, 24), prefix_of(&b, 24),  prefix_of(&a, 32),
				 prefix_of(&b, 32), prefix_of(&v6, 56), { .len = 0 } };
	assert_ptr_equal(conn_counts_find(counts, &nets[0]), conn_counts_find(counts, &nets[1]));
	assert_non_null(conn_counts_find(counts, &nets[4]));
	assert_null(conn_counts_find(counts, &nets[5]));
	conn_counts_free(counts);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(client_with_the_most_makes_room, setup, teardown),
		cmocka_unit_test_setup_teardown(
			who_works_stays_and_who_is_idle_goes_before_who_begins, setup, teardown),
		cmocka_unit_test_setup_teardown(nobody_makes_room_for_a_client_that_has_more, setup,
						teardown),
		cmocka_unit_test(client_is_its_prefix),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
