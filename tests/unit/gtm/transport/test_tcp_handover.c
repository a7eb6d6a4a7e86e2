/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/transport/tcp_handover.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#include "core/base/obj.h"

static int queue_new(struct addr *ret_addr)
{
	int fd = socket(AF_UNIX, SOCK_DGRAM, 0);

	*ret_addr = (struct addr){ .len = sizeof(ret_addr->un), .un.sun_family = AF_UNIX };
	snprintf(ret_addr->un.sun_path + 1, 32, "handover-%d", getpid());
	assert_int_equal(bind(fd, &ret_addr->any, ret_addr->len), 0);
	assert_int_equal(handover_open(fd, ret_addr), 0);
	return fd;
}

static void what_a_client_says_on_the_way_is_read_by_who_takes_him(void **state)
{
	struct addr addr;
	CLEANUP(fd_drop) int queue = queue_new(&addr);
	struct handover_conn handed;
	int pair[2];
	char said;

	(void)state;
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	assert_true(handover_send(queue, pair[0]));
	close(pair[0]);
	assert_int_equal(write(pair[1], "?", 1), 1);
	assert_true(handover_receive(queue, &handed));
	assert_int_equal(read(handed.fd, &said, 1), 1);
	assert_int_equal(said, '?');
	assert_false(handover_receive(queue, &handed));
	close(handed.fd);
	close(pair[1]);
}

static void a_stranger_who_knows_the_address_puts_nobody_in(void **state)
{
	struct addr addr;
	CLEANUP(fd_drop) int queue = queue_new(&addr);
	CLEANUP(fd_drop) int stranger = socket(AF_UNIX, SOCK_DGRAM, 0);

	(void)state;
	assert_int_equal(sendto(stranger, "", 0, 0, &addr.any, addr.len), -1);
	assert_int_equal(errno, EPERM);
}

static void a_full_queue_does_not_make_a_worker_wait(void **state)
{
	struct addr addr;
	CLEANUP(fd_drop) int queue = queue_new(&addr);
	CLEANUP(fd_drop) int client = socket(AF_INET, SOCK_STREAM, 0);
	unsigned n = 0;

	(void)state;
	while (n < 100000 && handover_send(queue, client))
		n++;
	assert_in_range(n, 1, 99999);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_a_client_says_on_the_way_is_read_by_who_takes_him),
		cmocka_unit_test(a_stranger_who_knows_the_address_puts_nobody_in),
		cmocka_unit_test(a_full_queue_does_not_make_a_worker_wait),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
