/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/transport/tcp_tls.h"

#include <setjmp.h>
#include <stdarg.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/gtm/answer/dns_stage.h"

struct scene {
	struct stage *stage;
	struct loop *loop;
	struct conn_counts *counts;
	struct tcp_server *server;
	struct addr addr;
	int fd;
	uint8_t query[512]; /* its length before it */
	size_t len;
};

static int set_up(void **state)
{
	static struct scene scene;

	scene.stage = stage_new();
	scene.stage->tcp = (struct dns_tcp_limits){ .max_conns = 2, .idle_timeout_ms = 60000 };
	assert_int_equal(conn_counts_new(&scene.counts), 0);
	assert_true(addr_parse(SPAN_LIT("127.0.0.1:0"), &scene.addr));
	scene.fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
	assert_int_equal(bind(scene.fd, &scene.addr.any, scene.addr.len), 0);
	assert_int_equal(listen(scene.fd, 16), 0);
	assert_int_equal(getsockname(scene.fd, &scene.addr.any, &scene.addr.len), 0);
	assert_int_equal(loop_new("test", &scene.loop), 0);
	const struct tcp_shared site = { scene.loop, &scene.stage->serving, scene.counts };
	assert_int_equal(tcp_server_new(&site, scene.fd, false, &scene.server), 0);
	scene.len = stage_query(&(struct ask){ .name = "www.example.test", .type = 1 },
				scene.query + 2, 510) +
		    2;
	scene.query[0] = 0;
	scene.query[1] = (uint8_t)(scene.len - 2);
	*state = &scene;
	return 0;
}

static int tear_down(void **state)
{
	struct scene *s = *state;

	tcp_server_free(s->server);
	loop_free(s->loop);
	conn_counts_free(s->counts);
	close(s->fd);
	stage_free(s->stage);
	return 0;
}

static int dial(struct scene *s)
{
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	assert_int_equal(connect(fd, &s->addr.any, s->addr.len), 0);
	return fd;
}

static void turns(struct scene *s, unsigned n)
{
	for (; n > 0; n--)
		loop_turn(s->loop, 5);
}

static void queries_byte_by_byte_are_answered_in_order(void **state)
{
	struct scene *s = *state; /* RFC 7766 6.2.1, 8 */
	int fd = dial(s);
	uint8_t got[512];

	for (uint8_t n = 0; n < 3; n++) {
		s->query[3] = n;
		for (size_t i = 0; i < s->len; i++) {
			assert_int_equal(send(fd, s->query + i, 1, 0), 1);
			loop_turn(s->loop, 1);
		}
	}
	turns(s, 3);
	assert_int_equal(recv(fd, got, sizeof(got), MSG_DONTWAIT), 3 * (s->len + 16));
	for (uint8_t n = 0; n < 3; n++)
		assert_int_equal(got[n * (s->len + 16) + 3], n);
	close(fd);
	turns(s, 3);
	assert_int_equal(tcp_server_n_conns(s->server), 0);
}

static void pipelined_queries_before_a_half_close_all_have_answers(void **state)
{
	struct scene *s = *state;
	int fd = dial(s);
	size_t total = 0;
	uint8_t got[65536];

	for (unsigned i = 0; i < 200; i++)
		assert_int_equal(send(fd, s->query, s->len, 0), s->len);
	shutdown(fd, SHUT_WR);
	turns(s, 10);
	for (ssize_t n; (n = recv(fd, got, sizeof(got), MSG_DONTWAIT)) > 0;)
		total += (size_t)n;
	assert_int_equal(total, 200 * (s->len + 16));
	close(fd);
}

/* How many of these the server has closed. */
static unsigned closed_of(const int *fds, size_t n)
{
	unsigned closed = 0;
	uint8_t byte;

	for (size_t i = 0; i < n; i++)
		closed += recv(fds[i], &byte, 1, MSG_DONTWAIT) == 0;
	return closed;
}

static void an_idle_one_makes_room_and_the_idle_end(void **state)
{
	struct scene *s = *state; /* RFC 7766 6.2.3, 10 */
	int fds[3];

	s->stage->tcp.idle_timeout_ms = 1500;
	for (size_t i = 0; i < 3; i++)
		fds[i] = dial(s);
	turns(s, 2);
	assert_int_equal(tcp_server_n_conns(s->server), 2);
	assert_int_equal(closed_of(fds, 2), 1);
	assert_int_equal(closed_of(fds + 2, 1), 0);
	for (unsigned i = 0; i < 4000 && tcp_server_n_conns(s->server); i++)
		loop_turn(s->loop, 5);
	assert_int_equal(tcp_server_n_conns(s->server), 0);
	for (size_t i = 0; i < 3; i++)
		close(fds[i]);
}

static void a_client_has_so_many_at_most(void **state)
{
	struct scene *s = *state; /* RFC 7766 6.2.2 */
	int fds[4];

	s->stage->tcp.max_conns = 100;
	s->stage->tcp.max_client_conns = 3;
	for (size_t i = 0; i < 4; i++)
		fds[i] = dial(s);
	turns(s, 2);
	assert_int_equal(tcp_server_n_conns(s->server), 3);
	assert_int_equal(closed_of(fds + 3, 1), 1);
	close(fds[0]);
	turns(s, 2);
	close(fds[3]);
	fds[3] = dial(s);
	turns(s, 2);
	assert_int_equal(closed_of(fds + 1, 3), 0);
	for (size_t i = 1; i < 4; i++)
		close(fds[i]);
}

static void who_sends_half_a_query_delays_nobody(void **state)
{
	struct scene *s = *state;
	int slow[10], fd;
	uint8_t got[512];

	s->stage->tcp.max_conns = 100;
	for (size_t i = 0; i < 10; i++) {
		slow[i] = dial(s);
		assert_int_equal(send(slow[i], s->query, s->len / 2, 0), s->len / 2);
	}
	turns(s, 2);
	fd = dial(s);
	assert_int_equal(send(fd, s->query, s->len, 0), s->len);
	turns(s, 3);
	assert_int_equal(recv(fd, got, sizeof(got), MSG_DONTWAIT), s->len + 16);
	close(fd);
	for (size_t i = 0; i < 10; i++)
		close(slow[i]);
}

enum { HEAD_BYTES = 14 };
enum { LONG_ZONE_HOSTS = 20000, LONG_ZONE_RECORDS = LONG_ZONE_HOSTS + 5 };

/* Far more than is sent at once. */
static struct zone_set *serve_long_zone(struct scene *s)
{
	struct zone_set *zones;

	assert_int_equal(zone_set_new(&zones), 0);
	assert_int_equal(zone_set_add(zones, stage_zone("example.test",
							"$TTL 60\n@ SOA ns h 1 1 1 1 1\n@ NS ns\n"
							"ns A 192.0.2.1\nwww A 192.0.2.80\n"
							"$GENERATE 0-19999 host-$.of.a.long.zone "
							"TXT ${0,60} ${0,60} ${0,60}\n",
							NULL, 0)),
			 0);
	stage_serve(s->stage, zones);
	s->stage->serving.snapshot = zone_set_snapshot(zones);
	return zones;
}

static void serve_again(struct scene *s, struct zone_set *zones)
{
	turns(s, 3);
	stage_serve(s->stage, s->stage->zones);
	snapshot_unref(zone_set_snapshot(zones));
}

static void ask_for_zone(int fd, uint8_t id)
{
	uint8_t query[512] = { 0 };

	query[1] = (uint8_t)stage_query(
		&(struct ask){ .name = "example.test", .type = DNS_TYPE_AXFR }, query + 2, 510);
	query[3] = id;
	assert_int_equal(send(fd, query, 2u + query[1], 0), 2 + query[1]);
}

struct heard {
	uint8_t id; /* the lower half; 0: no message has come */
	unsigned n_answers;
};

static struct heard next_message(struct scene *s, int fd)
{
	static uint8_t message[65537];
	size_t got = 0, len = HEAD_BYTES;

	for (unsigned i = 0; got < len && i < 1000; i++) {
		ssize_t n = recv(fd, message + got, len - got, MSG_DONTWAIT);
		got += n > 0 ? (size_t)n : 0;
		if (got == HEAD_BYTES)
			len = 2 + (size_t)(message[0] << 8 | message[1]);
		if (n == 0)
			break;
		if (n < 0)
			loop_turn(s->loop, 1);
	}
	return got < len ? (struct heard){ 0 }
			 : (struct heard){ message[3], (unsigned)(message[8] << 8 | message[9]) };
}

static void queries_overtake_a_zone_that_is_under_way(void **state)
{
	struct scene *s = *state; /* RFC 7766 7 */
	struct zone_set *zones = serve_long_zone(s);
	const int few = 4096;
	struct heard heard;

	assert_int_equal(setsockopt(s->fd, SOL_SOCKET, SO_SNDBUF, &few, sizeof(few)), 0);
	int fd = dial(s);
	ask_for_zone(fd, 1);
	assert_int_equal(next_message(s, fd).id, 1);
	s->query[3] = 2;
	assert_int_equal(send(fd, s->query, s->len, 0), s->len);
	ask_for_zone(fd, 3); /* one more, which waits */
	for (unsigned i = 0; i < 20 && (heard = next_message(s, fd)).id == 1; i++)
		continue;
	assert_int_equal(heard.id, 2);
	assert_int_equal(next_message(s, fd).id, 1);
	while ((heard = next_message(s, fd)).id == 1)
		continue;
	assert_int_equal(heard.id, 3);
	close(fd);
	serve_again(s, zones);
}

static void a_zone_under_way_arrives_though_the_server_stops(void **state)
{
	struct scene *s = *state;
	struct zone_set *zones = serve_long_zone(s);
	int fd = dial(s);
	struct heard heard;
	unsigned n = 0;

	ask_for_zone(fd, 1);
	turns(s, 2);
	tcp_server_stop(s->server, HANDOVER_NONE);
	while ((heard = next_message(s, fd)).id)
		n += heard.n_answers;
	assert_int_equal(n, LONG_ZONE_RECORDS);
	close(fd);
	turns(s, 2);
	assert_int_equal(tcp_server_n_conns(s->server), 0);
	serve_again(s, zones);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(queries_byte_by_byte_are_answered_in_order, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(
			pipelined_queries_before_a_half_close_all_have_answers, set_up, tear_down),
		cmocka_unit_test_setup_teardown(an_idle_one_makes_room_and_the_idle_end, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_client_has_so_many_at_most, set_up, tear_down),
		cmocka_unit_test_setup_teardown(who_sends_half_a_query_delays_nobody, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(queries_overtake_a_zone_that_is_under_way, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_zone_under_way_arrives_though_the_server_stops,
						set_up, tear_down),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
