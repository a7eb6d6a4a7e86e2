/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests how much of a response h1_origin_client reads per iteration of the event loop.
 */
#include "edge/http1/h1_origin_client.h"

#include "tests/unit/edge/http1/wire.h"

struct download {
	struct wire wire;
	struct arena arena;
	struct requester *requester;
	unsigned status;
	size_t body_bytes;
};

static void on_head(void *arg, struct http_head *head, bool end)
{
	struct download *download = arg;

	assert_false(end);
	download->status = head->status;
	download->requester->ops->want_body(download->requester);
}

static void on_body(void *arg, struct chain *body, bool end)
{
	assert_false(end);
	((struct download *)arg)->body_bytes += body->bytes;
	chain_clear(body);
}

static void send_request(struct download *download)
{
	static const struct response_events events = { .on_head = on_head, .on_body = on_body };
	const struct requester_setup setup = {
		.loop = download->wire.loop,
		.slab = download->wire.slab,
		.conn = TAKE(download->wire.conn),
		.arena = &download->arena,
		.limits = { 60000, 60000, 60000, .max_head_bytes = 16384 },
		.events = &events,
		.fetch = download,
	};
	struct http_head head;

	assert_int_equal(http_head_init(&head, &download->arena), 0);
	head.method = HTTP_METHOD_GET;
	head.target = SPAN_LIT("/");
	head.authority = SPAN_LIT("origin.test");
	MUST(h1_client_begin(&setup, &download->requester) == 0);
	assert_int_equal(download->requester->ops->send_head(download->requester, &head, true), 0);
	WIRE_EXPECT(&download->wire, "\r\n\r\n");
}

static void start_download(struct download *download)
{
	wire_init(&download->wire);
	wire_connect(&download->wire);
	arena_init(&download->arena, 65536);
	send_request(download);
}

static void cancel_download(struct download *download)
{
	download->requester->ops->cancel(download->requester);
	arena_fini(&download->arena);
	wire_fini(&download->wire);
}

static void cause_lag(void *arg)
{
	mono_t until = mono_add_ms(loop_now(arg), 6);

	while (mono_before(mono_read(), until))
		continue;
}

/* Offers four blocks of body to a lagging loop. Returns how many it reads in one turn. */
static size_t blocks_read_under_lag(struct download *download)
{
	static const uint8_t body[4 * BLOCK_BYTES];
	struct wire *wire = &download->wire;
	struct loop_task lag = { .fn = cause_lag, .arg = wire->loop };

	loop_defer(wire->loop, &lag);
	wire_turn(wire);
	download->body_bytes = 0;
	wire_send(wire, span_of(body, sizeof(body)));
	wire_turn(wire);
	size_t n = download->body_bytes / BLOCK_BYTES;
	EDGE_LOOP_UNTIL(wire->loop, download->body_bytes == sizeof(body));
	return n;
}

static void only_long_bodies_yield_to_a_lagging_loop(void **state)
{
	static const struct {
		const char *head;
		size_t blocks[6];
	} rows[] = {
		{ "HTTP/1.1 200 OK\r\nContent-Length: 262144\r\n\r\n", { 4, 4, 4 } },
		{ "HTTP/1.1 200 OK\r\nContent-Length: 262145\r\n\r\n", { 1 } },
		{ "HTTP/1.1 200 OK\r\n\r\n", { 4, 4, 4, 4, 1 } },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct download download = { 0 };

		start_download(&download);
		wire_say(&download.wire, rows[i].head);
		EDGE_LOOP_UNTIL(download.wire.loop, download.status == 200);
		for (const size_t *n = rows[i].blocks; *n; n++)
			assert_int_equal(blocks_read_under_lag(&download), *n);
		cancel_download(&download);
	}
}

static void body_that_may_end_in_four_blocks_is_read_with_its_headers(void **state)
{
	static const uint8_t body[50000];
	static const struct {
		const char *head;
		bool reads_all;
	} rows[] = {
		{ "HTTP/1.1 200 OK\r\nContent-Length: 51200\r\n\r\n", true },
		{ "HTTP/1.1 200 OK\r\n\r\n", true },
		{ "HTTP/1.1 200 OK\r\nContent-Length: 102400\r\n\r\n", false },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct download download = { 0 };

		start_download(&download);
		wire_send(&download.wire, span_str(rows[i].head));
		wire_send(&download.wire, span_of(body, sizeof(body)));
		wire_turn(&download.wire);
		assert_int_equal(download.status, 200);
		assert_int_equal(download.body_bytes == sizeof(body), rows[i].reads_all);
		cancel_download(&download);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_long_bodies_yield_to_a_lagging_loop),
		cmocka_unit_test(body_that_may_end_in_four_blocks_is_read_with_its_headers),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
