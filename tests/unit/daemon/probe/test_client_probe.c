/* SPDX-License-Identifier: Apache-2.0
 *
 * client_probe: cleartext probes of a server that the test plays.
 */
#include "daemon/probe/client_probe.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "daemon/probe/probe_protocol.h"

#include <poll.h>

enum { PENDING = 100, TIMEOUT_MS = 500 };

static void on_outcome(int outcome, void *arg)
{
	*(int *)arg = outcome;
}

/* The server sends `n` bytes of `fill`, after this thread has stalled for `stall_ms`. */
static int probe_server(int fill, size_t n, bool closes, int stall_ms)
{
	CLEANUP(fd_drop) int listener = socket(AF_INET, SOCK_STREAM, 0);
	struct addr addr = addr_from_ip(span_of((uint8_t[]){ 127, 0, 0, 1 }, 4), 0);
	int outcome = PENDING;
	struct client_probe probe = { LAYER_CLEARTEXT, .timeout_ms = TIMEOUT_MS, .fn = on_outcome,
				      .arg = &outcome };
	uint8_t response[PROBE_RESPONSE_BYTES];
	struct loop *loop;

	assert_int_equal(bind(listener, &addr.any, addr.len), 0);
	assert_int_equal(getsockname(listener, &addr.any, &addr.len), 0);
	assert_int_equal(listen(listener, 1), 0);
	assert_int_equal(loop_new("test", &loop), 0);
	client_probe_start(&probe, loop, &addr, NULL);
	CLEANUP(fd_drop) int fd = accept(listener, NULL, NULL);
	(void)poll(NULL, 0, stall_ms);
	(void)loop_turn(loop, 0);
	memset(response, fill, n);
	assert_int_equal(send(fd, response, n, MSG_NOSIGNAL), n);
	if (closes)
		shutdown(fd, SHUT_WR);
	while (outcome == PENDING)
		(void)loop_turn(loop, 10);
	loop_free(loop);
	return outcome;
}

static void only_the_whole_response_passes(void **state)
{
	(void)state;
	assert_int_equal(probe_server('.', PROBE_RESPONSE_BYTES, true, 0), REACH_OK);
	assert_int_equal(probe_server('.', PROBE_RESPONSE_BYTES - 1, true, 0), REACH_RESET);
	assert_int_equal(probe_server('.', PROBE_RESPONSE_BYTES - 1, false, 0), REACH_STALLED);
}

static void another_kind_of_server_is_inconclusive(void **state)
{
	(void)state;
	assert_int_equal(probe_server('H', 100, true, 0), -EPROTO);
}

static void a_stall_of_the_vantage_point_is_not_a_timeout(void **state)
{
	(void)state;
	assert_int_equal(probe_server('.', PROBE_RESPONSE_BYTES, true, 2 * TIMEOUT_MS), REACH_OK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_whole_response_passes),
		cmocka_unit_test(another_kind_of_server_is_inconclusive),
		cmocka_unit_test(a_stall_of_the_vantage_point_is_not_a_timeout),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
