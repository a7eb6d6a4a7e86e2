/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/exchange/send_coded: what is compressed on its way arrives whole, soon, and no
 * faster than the client takes it.
 */
#include "tests/unit/edge/exchange/stage.h"

#include "tests/unit/edge/filter/decoder.h"

enum { BODY_BYTES = 400000, FEW_BLOCKS = 2 };

static struct decoder decoder;

/* The client decodes what it gets. */
static int decoding_send_body(struct responder *responder, struct chain *body, bool end)
{
	struct stage_client *client = CONTAINER_OF(responder, struct stage_client, responder);

	while (client->room && !chain_empty(body)) {
		struct span front = span_first(chain_front(body), client->room);
		assert_true(decoder_take(&decoder, front));
		client->body_len += front.len;
		client->room -= front.len;
		chain_drop(body, front.len);
	}
	client->ended = end && chain_empty(body);
	return 0;
}

static struct responder_ops decoding_ops;

static void open_coded(struct stage *stage, enum coding coding, uint64_t coders_bytes)
{
	static int codings[] = { 0 };
	static char accept[16];

	stage_open(stage);
	decoding_ops = stage_responder_ops;
	decoding_ops.send_body = decoding_send_body;
	stage->client.responder.ops = &decoding_ops;
	codings[0] = (int)coding;
	for (size_t i = 0; i < ARRAY_LEN(stage->routes); i++)
		stage->routes[i].compress =
			(struct compress_conf){ .set = true,
						.codings = codings,
						.n_codings = 1,
						.min_bytes = 1,
						.levels = { .zstd = 1, .br = 1, .gzip = 1 } };
	snprintf(accept, sizeof(accept), "%.*s", SPAN_FMT(coding_name(coding)));
	assert_int_equal(http_head_add(&stage->head, HTTP_NAME_ACCEPT_ENCODING, span_str(accept)),
			 0);
	assert_int_equal(encoder_pool_new(coders_bytes, &stage->env.encoders), 0);
	decoder_init(&decoder, coding, BODY_BYTES + 1);
}

static void close_coded(struct stage *stage)
{
	struct encoder_pool *coders = stage->env.encoders;

	stage_close(stage);
	encoder_pool_free(coders); /* all have come back */
	decoder_fini(&decoder);
}

static void answer(struct stage *stage, const char *type)
{
	struct requester_setup *setup = &stage->origin.setup;
	struct http_head *head = ARENA_NEW(setup->arena, struct http_head);

	assert_non_null(head);
	assert_int_equal(http_head_init(head, setup->arena), 0);
	head->status = 200;
	head->version_major = head->version_minor = 1;
	head->body = HTTP_BODY_LENGTH;
	head->has_length = true;
	head->body_length = BODY_BYTES;
	assert_int_equal(http_head_add(head, HTTP_NAME_CONTENT_TYPE, span_str(type)), 0);
	assert_int_equal(http_head_add(head, HTTP_NAME_ETAG, SPAN_LIT("\"x\"")), 0);
	setup->events->on_head(setup->fetch, head, false);
}

static void begin_answered(struct stage *stage, const char *type)
{
	stage_begin(stage);
	EDGE_LOOP_UNTIL(stage->loop, stage->origin.n_begun == 1);
	answer(stage, type);
}

static struct span body_text(void)
{
	static uint8_t text[BODY_BYTES];
	uint32_t state = 1;

	for (size_t i = 0; i < sizeof(text); i++) {
		state = state * 1664525 + 1013904223;
		text[i] = i % 8 ? (uint8_t) "<p>again</p>\n"[i % 13] : (uint8_t)(state >> 24);
	}
	return span_of(text, sizeof(text));
}

static void end_coded(struct stage *stage)
{
	assert_true(stage->client.ended && decoder.ended);
	stage_done(stage);
	stage_sent(stage);
}

static bool decoded(struct span text)
{
	return span_eq(span_of(decoder.out, decoder.len), text);
}

/* The client takes a little at a time, and nothing runs ahead of it. */
static void slow_client_gets_all_of_it_and_holds_the_origin(void **state)
{
	struct span text = body_text();

	(void)state;
	for (int coding = 0; coding < N_CODINGS; coding++) {
		struct stage stage;
		struct chain body = { .n = 0 };
		open_coded(&stage, (enum coding)coding, 1 << 20);
		begin_answered(&stage, "text/html");
		assert_int_equal(stage.client.head->body, HTTP_BODY_STREAM);
		chain_push(&body, (struct slice){ text.at, (uint32_t)text.len, NULL });
		stage.client.room = 0;
		size_t before;
		do {
			before = body.bytes;
			stage_answer_body(&stage, &body, true);
		} while (body.bytes < before);
		assert_true(before > 0);
		while (!stage.client.ended) {
			stage.client.room = 3000;
			stage.events->on_writable(stage.exchange);
			if (!chain_empty(&body))
				stage_answer_body(&stage, &body, true);
			assert_true(slab_n_out(stage.slab) <= FEW_BLOCKS);
		}
		assert_true(decoded(text));
		assert_true(stage.client.body_len < text.len);
		end_coded(&stage);
		assert_int_equal(metric_read("meridian_edge_response_body_bytes_total", NULL),
				 stage.client.body_len);
		assert_int_equal(metric_read("meridian_edge_compressed_from_bytes_total", NULL),
				 text.len);
		close_coded(&stage);
	}
}

static void what_has_come_arrives_though_the_origin_pauses(void **state)
{
	struct span text = span_first(body_text(), 1000);

	(void)state;
	for (int coding = 0; coding < N_CODINGS; coding++) {
		struct stage stage;
		struct chain body = { .n = 0 };
		open_coded(&stage, (enum coding)coding, 1 << 20);
		begin_answered(&stage, "text/html");
		for (size_t at = 0; at < text.len; at += 100) {
			chain_push(&body, (struct slice){ text.at + at, 100, NULL });
			stage_answer_body(&stage, &body, false);
			assert_true(chain_empty(&body));
			if (at == 0)
				assert_int_equal(decoder.len, 0); /* it waits for more */
			EDGE_LOOP_UNTIL(stage.loop, decoder.len == at + 100);
		}
		stage_answer_body(&stage, &body, true);
		assert_true(decoded(text));
		end_coded(&stage);
		close_coded(&stage);
	}
}

/* It was full when the origin paused; from then on only the client and the clock say anything. */
static void what_a_slow_client_left_is_not_forgotten(void **state)
{
	struct span text = span_first(body_text(), 120000);

	(void)state;
	for (int coding = 0; coding < N_CODINGS; coding++) {
		struct stage stage;
		struct chain body = { .n = 0 };
		open_coded(&stage, (enum coding)coding, 1 << 20);
		begin_answered(&stage, "text/html");
		stage.client.room = 0;
		chain_push(&body, (struct slice){ text.at, (uint32_t)text.len, NULL });
		while (!chain_empty(&body)) {
			stage_answer_body(&stage, &body, false);
			stage.client.room = 100;
			stage.events->on_writable(stage.exchange);
		}
		stage.client.room = SIZE_MAX;
		stage.events->on_writable(stage.exchange);
		EDGE_LOOP_UNTIL(stage.loop, decoder.len == text.len);
		stage_answer_body(&stage, &body, true);
		assert_true(decoded(text));
		end_coded(&stage);
		close_coded(&stage);
	}
}

/* There was room again before the responder said so: then it does not. */
static void origin_is_asked_though_the_clock_was_first(void **state)
{
	struct span text = body_text();
	struct chain body = { .n = 0 };
	struct stage stage;

	(void)state;
	open_coded(&stage, CODING_GZIP, 1 << 20);
	begin_answered(&stage, "text/html");
	stage.client.room = 0;
	chain_push(&body, (struct slice){ text.at, (uint32_t)text.len, NULL });
	size_t before;
	do {
		before = body.bytes;
		stage_answer_body(&stage, &body, true);
	} while (body.bytes < before);
	stage.client.room = SIZE_MAX;
	unsigned n_wants = stage.origin.n_wants;
	EDGE_LOOP_UNTIL(stage.loop, stage.origin.n_wants > n_wants);
	while (!stage.client.ended)
		stage_answer_body(&stage, &body, true);
	assert_true(decoded(text));
	end_coded(&stage);
	close_coded(&stage);
}

static void events_wait_for_nothing(void **state)
{
	static const char *types[] = { "text/event-stream" };
	struct chain body = { .n = 0 };
	struct stage stage;

	(void)state;
	open_coded(&stage, CODING_GZIP, 1 << 20);
	stage.routes[0].compress.types_set = true;
	stage.routes[0].compress.types = types;
	stage.routes[0].compress.n_types = 1;
	begin_answered(&stage, "text/event-stream");
	for (size_t i = 1; i <= 3; i++) {
		chain_push(&body, (struct slice){ (const uint8_t *)"data: a\n\n", 9, NULL });
		stage_answer_body(&stage, &body, false);
		assert_int_equal(decoder.len, i * 9);
	}
	stage_answer_body(&stage, &body, true);
	end_coded(&stage);
	close_coded(&stage);
}

/* Others hold all blocks for a while. */
static void body_goes_on_when_there_is_a_block_again(void **state)
{
	struct span text = span_first(body_text(), 5000);
	struct chain body = { .n = 0 };
	struct block *blocks[65]; /* of 64, and none */
	struct stage stage;
	size_t n = 0;

	(void)state;
	open_coded(&stage, CODING_GZIP, 1 << 20);
	begin_answered(&stage, "text/html");
	while ((blocks[n] = slab_take(stage.slab)))
		n++;
	chain_push(&body, (struct slice){ text.at, (uint32_t)text.len, NULL });
	stage_answer_body(&stage, &body, true);
	assert_int_equal(body.bytes, text.len);
	unsigned n_wants = stage.origin.n_wants;
	while (n)
		block_unref(blocks[--n]);
	EDGE_LOOP_UNTIL(stage.loop, stage.origin.n_wants > n_wants);
	stage_answer_body(&stage, &body, true);
	assert_true(decoded(text));
	end_coded(&stage);
	close_coded(&stage);
}

static void large_body_leaves_time_for_others(void **state)
{
	struct span text = body_text();
	struct chain body = { .n = 0 };
	struct stage stage;

	(void)state;
	open_coded(&stage, CODING_GZIP, 1 << 20);
	begin_answered(&stage, "text/html");
	chain_push(&body, (struct slice){ text.at, (uint32_t)text.len, NULL });
	while (!stage.client.ended) {
		size_t before = body.bytes;
		unsigned n_wants = stage.origin.n_wants;
		stage_answer_body(&stage, &body, true);
		assert_true(before - body.bytes <= 128 << 10);
		if (!stage.client.ended)
			EDGE_LOOP_UNTIL(stage.loop, stage.origin.n_wants > n_wants);
	}
	assert_true(decoded(text));
	end_coded(&stage);
	close_coded(&stage);
}

static void without_memory_for_it_a_body_passes_as_it_is(void **state)
{
	struct chain body = { .n = 0 };
	struct stage stage;

	(void)state;
	open_coded(&stage, CODING_GZIP, 0);
	stage.client.responder.ops = &stage_responder_ops;
	begin_answered(&stage, "text/html");
	assert_true(stage.client.head->has_length);
	assert_int_equal(stage.client.head->body_length, BODY_BYTES);
	assert_true(span_eq(http_head_find(stage.client.head, HTTP_NAME_ETAG)->value,
			    SPAN_LIT("\"x\"")));
	chain_push(&body, (struct slice){ (const uint8_t *)"abcdef", 6, NULL });
	stage_answer_body(&stage, &body, true);
	assert_memory_equal(stage.client.body, "abcdef", 6);
	stage_done(&stage);
	stage_sent(&stage);
	assert_int_equal(metric_read("meridian_edge_compress_full_total", NULL), 1);
	close_coded(&stage);
}

static void client_may_leave_at_any_moment(void **state)
{
	struct span text = body_text();

	(void)state;
	for (size_t room = 0; room < 20000; room = room * 3 + 1) {
		struct chain body = { .n = 0 };
		struct stage stage;
		open_coded(&stage, CODING_BR, 1 << 20);
		begin_answered(&stage, "text/html");
		chain_push(&body, (struct slice){ text.at, (uint32_t)text.len, NULL });
		stage.client.room = room;
		stage_answer_body(&stage, &body, false);
		chain_clear(&body);
		stage.events->on_gone(TAKE(stage.exchange), REASON_CLIENT_GONE);
		assert_int_equal(loop_turn(stage.loop, 0), 0);
		close_coded(&stage);
	}
}

static void our_own_answers_are_compressed_too(void **state)
{
	struct stage stage;

	(void)state;
	open_coded(&stage, CODING_GZIP, 1 << 20);
	stage.head.target = stage.head.path = SPAN_LIT("/hello");
	stage_begin(&stage);
	EDGE_LOOP_UNTIL(stage.loop, stage.client.ended);
	assert_true(decoded(SPAN_LIT("hello\n")) && decoder.ended);
	stage_sent(&stage);
	close_coded(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(slow_client_gets_all_of_it_and_holds_the_origin),
		cmocka_unit_test(what_has_come_arrives_though_the_origin_pauses),
		cmocka_unit_test(what_a_slow_client_left_is_not_forgotten),
		cmocka_unit_test(origin_is_asked_though_the_clock_was_first),
		cmocka_unit_test(events_wait_for_nothing),
		cmocka_unit_test(body_goes_on_when_there_is_a_block_again),
		cmocka_unit_test(large_body_leaves_time_for_others),
		cmocka_unit_test(without_memory_for_it_a_body_passes_as_it_is),
		cmocka_unit_test(client_may_leave_at_any_moment),
		cmocka_unit_test(our_own_answers_are_compressed_too),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
