/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/tcp/tcp_relay (and tcp_dial): one connection from its beginning to its end. Client
 * and origins are sockets that the test holds.
 */
#include "tests/unit/edge/exchange/stage.h"

#include <fcntl.h>

#include "edge/tcp/tcp_relay.h"
#include "tests/unit/edge/tcp/hello_make.h"

struct play {
	struct stage stage;
	struct tcp_conf conf;
	struct tcp_route_conf route;
	struct tcp_routes *routes;
	struct tcp_relays relays;
	unsigned n_closed;
	int origin; /* the connection that it has accepted; -1: none */
};

static void on_closed(void *arg)
{
	((struct play *)arg)->n_closed++;
}

static void play_open(struct play *play)
{
	*play = (struct play){ .origin = -1 };
	stage_open(&play->stage);
	for (size_t i = 0; i < STAGE_ORIGINS; i++)
		assert_int_equal(fcntl(play->stage.fds[i], F_SETFL, O_NONBLOCK), 0);
	play->stage.pool_conf.send_timeout_ms = 60000;
	play->conf = (struct tcp_conf){ .set = true, .pool = "app", .idle_timeout_ms = 60000 };
	play->relays = (struct tcp_relays){ .ctx = &play->stage.env,
					    .limits = { 60000, 60000, 10 },
					    .on_closed = on_closed,
					    .on_closed_arg = play };
}

static void play_close(struct play *play)
{
	assert_int_equal(play->relays.n, 0);
	assert_int_equal(play->stage.world.n_refs, 1);
	assert_int_equal(metric_read("meridian_edge_tcp_connections_open", NULL), 0);
	conn_end_lingering(play->stage.loop);
	assert_int_equal(slab_n_out(play->stage.slab), 0);
	tcp_routes_free(play->routes);
	if (play->origin >= 0)
		close(play->origin);
	play->stage.client_conn = NULL;
	stage_close(&play->stage);
}

static void begin(struct play *play)
{
	struct stage *stage = &play->stage;

	assert_int_equal(tcp_routes_new(&play->conf, &stage->pool_conf, 1, &play->routes), 0);
	assert_int_equal(loop_turn(stage->loop, 0), 0); /* it opens */
	assert_int_equal(
		tcp_relay_begin(&play->relays, &stage->world, play->routes, stage->client_conn), 0);
}

static bool accepted(struct play *play, size_t i)
{
	if (play->origin < 0)
		play->origin = accept4(play->stage.fds[i], NULL, NULL, SOCK_NONBLOCK);
	return play->origin >= 0;
}

/* Which origin it is hangs on the pool: the first in its order. */
static void begin_and_accept(struct play *play)
{
	begin(play);
	EDGE_LOOP_UNTIL(play->stage.loop, accepted(play, 0) || accepted(play, 1));
}

/* Whether these words, and nothing else, have come. */
static bool is_there(int fd, const char *words)
{
	char text[100];
	ssize_t n = recv(fd, text, sizeof(text) - 1, MSG_PEEK | MSG_DONTWAIT);

	text[n > 0 ? n : 0] = 0;
	return strcmp(text, words) == 0;
}

static void expect(const struct play *play, int fd, const char *words)
{
	char text[100];

	EDGE_LOOP_UNTIL(play->stage.loop, is_there(fd, words));
	assert_int_equal(recv(fd, text, sizeof(text), 0), strlen(words));
}

static bool has_ended(int fd)
{
	char byte;

	return recv(fd, &byte, 1, MSG_DONTWAIT) == 0;
}

static bool was_reset(int fd)
{
	char byte;

	return recv(fd, &byte, 1, MSG_DONTWAIT) < 0 && errno == ECONNRESET;
}

static void say(int fd, const char *words)
{
	assert_int_equal(send(fd, words, strlen(words), MSG_NOSIGNAL), strlen(words));
}

static int64_t n_ended(const char *word)
{
	char label[100];

	snprintf(label, sizeof(label), "reason=\"%s\"", word);
	return metric_read("meridian_edge_ended_total", label);
}

static void either_side_may_finish_first(void **state)
{
	(void)state;
	for (int client_first = 0; client_first < 2; client_first++) {
		struct play play;
		play_open(&play);
		begin_and_accept(&play);
		int client = play.stage.client_peer, origin = play.origin;
		int first = client_first ? client : origin, last = client_first ? origin : client;
		say(client, "question");
		expect(&play, origin, "question");
		say(first, "last words");
		assert_int_equal(shutdown(first, SHUT_WR), 0);
		expect(&play, last, "last words");
		EDGE_LOOP_UNTIL(play.stage.loop, has_ended(last));
		say(last, "answer");
		expect(&play, first, "answer");
		assert_int_equal(play.n_closed, 0);
		assert_int_equal(shutdown(last, SHUT_WR), 0);
		EDGE_LOOP_UNTIL(play.stage.loop, play.n_closed == 1);
		assert_true(has_ended(first));
		assert_int_equal(n_ended("done"), 1);
		play_close(&play);
	}
}

static void names_choose_and_the_origin_reads_the_same_hello(void **state)
{
	static const char *names[] = { "a.example" };
	struct hello_bytes bytes;
	uint8_t got[1000];
	struct play play;

	(void)state;
	play_open(&play);
	play.conf.pool = NULL;
	play.route = (struct tcp_route_conf){ .server_names = names,
					      .n_server_names = 1,
					      .pool = "app" };
	play.conf.routes = &play.route;
	play.conf.n_routes = 1;
	hello_ask(&bytes, "a.example", "\x02h2");
	hello_add(&bytes, "more", 4);
	begin(&play);
	for (size_t i = 0; i < bytes.len; i++) {
		assert_int_equal(send(play.stage.client_peer, bytes.at + i, 1, 0), 1);
		assert_int_equal(loop_turn(play.stage.loop, 0), 0);
	}
	EDGE_LOOP_UNTIL(play.stage.loop, accepted(&play, 0) || accepted(&play, 1));
	EDGE_LOOP_UNTIL(play.stage.loop,
			recv(play.origin, got, sizeof(got), MSG_PEEK) == (ssize_t)bytes.len);
	assert_memory_equal(got, bytes.at, bytes.len);
	tcp_relays_close(&play.relays, REASON_SHUTDOWN);
	assert_int_equal(play.n_closed, 0);
	play_close(&play);
}

static void refused_clients_of_tls_are_told(void **state)
{
	static const char *names[] = { "a.example" };
	static const struct {
		uint8_t name;
		const char *alert, *word;
	} rows[] = {
		{ 'b', "\x15\x03\x01\0\x02\x02\x70", "no-route" },    /* unrecognized_name */
		{ '\0', "\x15\x03\x01\0\x02\x02\x32", "client-tls" }, /* decode_error */
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct hello_bytes bytes;
		struct play play;
		uint8_t got[8];
		play_open(&play);
		play.conf.pool = NULL;
		play.route = (struct tcp_route_conf){ .server_names = names,
						      .n_server_names = 1,
						      .pool = "app" };
		play.conf.routes = &play.route;
		play.conf.n_routes = 1;
		hello_ask(&bytes, "a.example", NULL);
		bytes.at[bytes.len - 9] = rows[i].name;
		begin(&play);
		assert_int_equal(send(play.stage.client_peer, bytes.at, bytes.len, 0), bytes.len);
		EDGE_LOOP_UNTIL(play.stage.loop, play.n_closed == 1);
		assert_int_equal(recv(play.stage.client_peer, got, sizeof(got), 0), 7);
		assert_memory_equal(got, rows[i].alert, 7);
		assert_int_equal(n_ended(rows[i].word), 1);
		play_close(&play);
	}
}

static void another_origin_is_tried_when_one_refuses(void **state)
{
	struct play play;

	(void)state;
	play_open(&play);
	assert_int_equal(shutdown(play.stage.fds[0], SHUT_RD), 0); /* it refuses */
	begin(&play);
	EDGE_LOOP_UNTIL(play.stage.loop, accepted(&play, 1));
	say(play.stage.client_peer, "x");
	expect(&play, play.origin, "x");
	tcp_relays_close(&play.relays, REASON_SHUTDOWN);
	play_close(&play);
	play_open(&play);
	for (size_t i = 0; i < STAGE_ORIGINS; i++)
		assert_int_equal(shutdown(play.stage.fds[i], SHUT_RD), 0);
	begin(&play);
	EDGE_LOOP_UNTIL(play.stage.loop, play.n_closed == 1);
	assert_true(has_ended(play.stage.client_peer));
	assert_int_equal(n_ended("origin-connect"), 1);
	assert_int_equal(metric_read("meridian_edge_origin_connect_failures_total", NULL), 2);
	play_close(&play);
}

/* An origin that closes before it has read all resets, and what it said is there to be read. */
static void early_answer_reaches_who_still_speaks(void **state)
{
	struct play play;

	(void)state;
	play_open(&play);
	begin_and_accept(&play);
	say(play.stage.client_peer, "much");
	EDGE_LOOP_UNTIL(play.stage.loop, recv(play.origin, (char[4]){ 0 }, 4, MSG_PEEK) == 4);
	say(play.origin, "go away");
	close(play.origin); /* unread bytes: a reset */
	play.origin = -1;
	say(play.stage.client_peer, "more");
	EDGE_LOOP_UNTIL(play.stage.loop, play.n_closed == 1);
	expect(&play, play.stage.client_peer, "go away");
	play_close(&play);
}

static void silence_ends_it_in_time(void **state)
{
	struct play play;

	(void)state;
	play_open(&play);
	play.conf.idle_timeout_ms = 20;
	begin_and_accept(&play);
	EDGE_LOOP_UNTIL(play.stage.loop, play.n_closed == 1);
	assert_int_equal(n_ended("tunnel-idle"), 1);
	assert_true(was_reset(play.origin));
	play_close(&play);
}

static void half_closed_one_has_a_time_of_its_own(void **state)
{
	struct play play;

	(void)state;
	play_open(&play);
	play.conf.half_closed_timeout_ms = 20;
	begin_and_accept(&play);
	assert_int_equal(shutdown(play.stage.client_peer, SHUT_WR), 0);
	EDGE_LOOP_UNTIL(play.stage.loop, play.n_closed == 1);
	assert_int_equal(n_ended("tunnel-idle"), 1);
	play_close(&play);
}

static void client_that_takes_nothing_is_given_up(void **state)
{
	static const char much[65536];
	struct play play;

	(void)state;
	play_open(&play);
	play.relays.limits.write_timeout_ms = 50;
	begin_and_accept(&play);
	EDGE_LOOP_UNTIL(play.stage.loop, send(play.origin, much, sizeof(much), MSG_NOSIGNAL) < 0 &&
						 play.n_closed == 1);
	assert_int_equal(n_ended("client-write-timeout"), 1);
	play_close(&play);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(either_side_may_finish_first),
		cmocka_unit_test(names_choose_and_the_origin_reads_the_same_hello),
		cmocka_unit_test(refused_clients_of_tls_are_told),
		cmocka_unit_test(another_origin_is_tried_when_one_refuses),
		cmocka_unit_test(early_answer_reaches_who_still_speaks),
		cmocka_unit_test(silence_ends_it_in_time),
		cmocka_unit_test(half_closed_one_has_a_time_of_its_own),
		cmocka_unit_test(client_that_takes_nothing_is_given_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
