/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_stream: readers on real sockets, driven turn by turn.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/admin/admin_sse.h"

#include "core/conf/common_conf.h"

enum { PATIENCE_MS = 20000, EVENT_BYTES = 8192 };

static struct {
	struct loop *loop;
	struct sock_registry *socks;
	struct admin *admin;
	struct admin_sse stream;
} fix;

static void on_page(struct admin_request *request, void *arg)
{
	admin_sse_join(arg, request);
}

static int setup(void **state)
{
	struct admin_section conf = { 0 };

	(void)state;
	assert_true(addr_parse(SPAN_LIT("127.0.0.1:0"), &conf.listen));
	assert_int_equal(loop_new("test", &fix.loop), 0);
	assert_int_equal(sock_registry_new(&fix.socks), 0);
	assert_int_equal(admin_open(fix.loop, fix.socks, &conf, &fix.admin), 0);
	admin_sse_init(&fix.stream, fix.loop);
	admin_route_add(fix.admin, "/s", ADMIN_GET, on_page, &fix.stream, "");
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	admin_sse_disconnect(&fix.stream);
	admin_close(fix.admin);
	sock_registry_free(fix.socks);
	loop_free(fix.loop);
	return 0;
}

static void turn(mono_t began_at)
{
	assert_true(mono_diff_ms(mono_read(), began_at) < PATIENCE_MS);
	assert_true(loop_turn(fix.loop, 1) >= 0);
}

static void hear(int fd, const char *expected)
{
	char text[2 * EVENT_BYTES] = "";

	for (mono_t began_at = mono_read(); !strstr(text, expected); turn(began_at))
		(void)recv(fd, text + strlen(text), sizeof(text) - 1 - strlen(text), MSG_DONTWAIT);
}

static int ask(const char *line, const char *expected)
{
	const struct addr *addr = admin_addr(fix.admin);
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){ 32 << 10 }, sizeof(int)), 0);
	assert_int_equal(connect(fd, &addr->any, addr->len), 0);
	dprintf(fd, "%s HTTP/1.1\r\nHost: localhost\r\n\r\n", line);
	hear(fd, expected);
	return fd;
}

static void a_reader_gets_events_and_heartbeats_until_he_leaves(void **state)
{
	int fd = ask("GET /s", "text/event-stream");

	(void)state;
	admin_sse_send(&fix.stream, SPAN_LIT("{}"));
	hear(fd, "data: {}\n\n");
	hear(fd, ": heartbeat\n\n");
	close(fd);
	for (mono_t began_at = mono_read(); admin_sse_has_readers(&fix.stream);)
		turn(began_at);
	close(ask("HEAD /s", "200 OK"));
	assert_false(admin_sse_has_readers(&fix.stream));
}

static void who_stalls_is_dropped_and_holds_nobody_up(void **state)
{
	int stalled = ask("GET /s", "200 OK"), brisk = ask("GET /s", "200 OK");
	char data[EVENT_BYTES];
	size_t n_sent = 0;

	(void)state;
	memset(data, 'x', sizeof(data));
	for (; fix.stream.readers[0]; n_sent += sizeof(data)) {
		assert_true(n_sent / 2 < ADMIN_SSE_MAX_BACKLOG_BYTES);
		admin_sse_send(&fix.stream, span_of(data, sizeof(data)));
		hear(brisk, "x\n\n");
	}
	assert_true(n_sent > ADMIN_SSE_MAX_BACKLOG_BYTES);
	close(stalled);
	close(brisk);
}

static void readers_leave_room_for_operators(void **state)
{
	int fds[ADMIN_SSE_MAX_READERS];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(fds); i++)
		fds[i] = ask("GET /s", "200 OK");
	close(ask("GET /s", "use another member"));
	close(ask("GET /healthz", "200 OK"));
	for (size_t i = 0; i < ARRAY_LEN(fds); i++)
		close(fds[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_reader_gets_events_and_heartbeats_until_he_leaves,
						setup, teardown),
		cmocka_unit_test_setup_teardown(who_stalls_is_dropped_and_holds_nobody_up, setup,
						teardown),
		cmocka_unit_test_setup_teardown(readers_leave_room_for_operators, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
