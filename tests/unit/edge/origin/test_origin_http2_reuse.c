/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/origin/origin_http2: who makes a connection, and who waits for it.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/http/edge_metrics_list.h"
#include "edge/http2/h2_session_priv.h"
#include "edge/origin/origin_priv.h"

struct stage {
	struct loop *loop;
	struct slab *slab;
	struct metric_block *metrics;
	struct origin_set *set;
	struct origin *origin;
	int fd, peer;
	bool opened;
};

struct waiter {
	struct origin_wait wait;
	unsigned n_told;
	enum close_reason reason;
	struct origin *again; /* waits once more when told */
};

static void on_wire(struct conn *conn, void *arg)
{
	(void)conn;
	((struct stage *)arg)->opened = true;
}

static const struct conn_events events = { .on_open = on_wire, .on_failed = on_wire };

static void stage_open_with(struct stage *stage, enum pool_protocol protocol, int64_t silence_ms)
{
	struct origin_info fact = { .id = 1, .server = "o.test:80", .weight = 1 };

	*stage = (struct stage){ .fd = edge_test_listen(&fact.addr), .peer = -1 };
	assert_int_equal(loop_new("test", &stage->loop), 0);
	assert_int_equal(slab_new(64, &stage->slab), 0);
	assert_int_equal(edge_metrics_new(&stage->metrics), 0);
	const struct origin_setup setup = { .loop = stage->loop,
					    .slab = stage->slab,
					    .metrics = stage->metrics,
					    .protocol = protocol,
					    .limits = { 5000, 5000, 5000, .max_head_bytes = 16384 },
					    .connect_timeout_ms = 5000,
					    .idle_timeout_ms = 5000,
					    .silence_ms = silence_ms };
	assert_int_equal(origin_set_new(&setup, &stage->set), 0);
	assert_int_equal(origin_set_update(stage->set, &fact, 1), 0);
	stage->origin = origin_set_at(stage->set, 0);
}

static void stage_open(struct stage *stage, enum pool_protocol protocol)
{
	stage_open_with(stage, protocol, 0);
}

static void stage_close(struct stage *stage)
{
	origin_set_free(stage->set);
	conn_end_lingering(stage->loop);
	metric_block_free(stage->metrics);
	slab_free(stage->slab);
	loop_free(stage->loop);
	metrics_reset();
	close(stage->fd);
	if (stage->peer >= 0)
		close(stage->peer);
}

static struct conn *connect_one(struct stage *stage)
{
	struct conn *conn;

	assert_int_equal(origin_connect(stage->origin, SPAN_NONE, SPAN_NONE, &events, stage, &conn),
			 0);
	EDGE_LOOP_UNTIL(stage->loop, stage->opened);
	stage->peer = accept(stage->fd, NULL, NULL);
	return conn;
}

static void on_told(void *arg, enum close_reason reason)
{
	struct waiter *waiter = arg;
	bool lead;

	waiter->n_told++;
	waiter->reason = reason;
	if (!waiter->again)
		return;
	assert_false(origin_http2_is_connecting(waiter->again, &lead)); /* now it is ours to make */
	assert_true(lead);
	waiter->again = NULL;
}

static void first_makes_it_and_the_others_wait(void **state)
{
	struct waiter a = { .wait = { .fn = on_told, .arg = &a } };
	struct waiter b = { .wait = { .fn = on_told, .arg = &b } };
	struct waiter c = { .wait = { .fn = on_told, .arg = &c } };
	struct h2_client *client;
	struct stage stage;
	bool lead = false;

	(void)state;
	stage_open(&stage, POOL_HTTP2);
	assert_null(origin_http2(stage.origin));
	assert_false(origin_http2_is_connecting(stage.origin, &lead));
	assert_true(lead);
	assert_true(origin_http2_is_connecting(stage.origin, &lead));
	assert_false(lead);
	origin_http2_wait(stage.origin, &a.wait);
	origin_http2_wait(stage.origin, &b.wait);
	origin_http2_wait(stage.origin, &c.wait);
	origin_http2_unwait(&b.wait);
	origin_http2_unwait(&b.wait); /* twice is fine */
	struct conn *conn = connect_one(&stage);
	assert_int_equal(origin_conn_protocol(stage.origin, conn), ORIGIN_PROTO_HTTP2);
	assert_int_equal(origin_http2_add(stage.origin, conn, &client), 0);
	origin_http2_connect_done(stage.origin, REASON_DONE);
	assert_int_equal(a.n_told + b.n_told + c.n_told, 2);
	assert_int_equal(a.reason, REASON_DONE);
	assert_ptr_equal(origin_http2(stage.origin), client);
	stage_close(&stage);
}

static void failure_is_told_and_the_next_may_lead(void **state)
{
	struct waiter a = { .wait = { .fn = on_told, .arg = &a } };
	struct stage stage;
	bool lead;

	(void)state;
	stage_open(&stage, POOL_HTTP2);
	a.again = stage.origin;
	assert_false(origin_http2_is_connecting(stage.origin, &lead));
	assert_true(origin_http2_is_connecting(stage.origin, &lead));
	origin_http2_wait(stage.origin, &a.wait);
	origin_http2_connect_done(stage.origin, REASON_ORIGIN_CONNECT);
	assert_int_equal(a.n_told, 1);
	assert_int_equal(a.reason, REASON_ORIGIN_CONNECT);
	origin_http2_connect_done(stage.origin,
				  REASON_ORIGIN_CONNECT); /* of the one that a leads */
	stage_close(&stage);
}

static void nobody_waits_for_http1(void **state)
{
	struct stage stage;
	bool lead = true;

	(void)state;
	stage_open(&stage, POOL_HTTP1);
	assert_false(origin_http2_is_connecting(stage.origin, &lead));
	assert_false(lead);
	struct conn *conn = connect_one(&stage);
	assert_int_equal(origin_conn_protocol(stage.origin, conn), ORIGIN_PROTO_HTTP1);
	conn_close(conn);
	stage_close(&stage);
}

static void connection_that_ends_is_forgotten(void **state)
{
	struct h2_client *client;
	struct stage stage;

	(void)state;
	stage_open(&stage, POOL_HTTP2);
	assert_int_equal(origin_http2_add(stage.origin, connect_one(&stage), &client), 0);
	assert_non_null(origin_http2(stage.origin));
	close(stage.peer);
	stage.peer = -1;
	EDGE_LOOP_UNTIL(stage.loop, !origin_http2(stage.origin));
	stage_close(&stage);
}

/* ---- bulk transfers ---- */

enum { MAX_REQUESTS = 64 };

struct test_traffic {
	struct stage stage;
	struct arena arena;
	struct requester *requests[MAX_REQUESTS];
	size_t n_requests;
	bool is_distant;
	bool is_silent; /* the origin sends no SETTINGS on a spare */
};

static void traffic_open(struct test_traffic *t, bool is_distant)
{
	struct h2_client *client;

	*t = (struct test_traffic){ .is_distant = is_distant };
	stage_open(&t->stage, POOL_HTTP2);
	assert_int_equal(listen(t->stage.fd, MAX_REQUESTS), 0);
	arena_init(&t->arena, 1 << 20);
	assert_int_equal(origin_http2_add(t->stage.origin, connect_one(&t->stage), &client), 0);
}

static void traffic_cancel(struct test_traffic *t)
{
	while (t->n_requests--)
		t->requests[t->n_requests]->ops->cancel(t->requests[t->n_requests]);
	t->n_requests = 0;
	assert_int_equal(loop_turn(t->stage.loop, 0), 0);
}

static void traffic_close(struct test_traffic *t)
{
	traffic_cancel(t);
	stage_close(&t->stage);
	arena_fini(&t->arena);
}

/* Begins an upload, waits for any spare connection, and returns the upload's connection. */
static struct h2_client *traffic_upload(struct test_traffic *t, uint64_t n_bytes)
{
	const struct requester_setup setup = { .arena = &t->arena };
	struct h2_client *client = origin_http2(t->stage.origin);
	struct requester **request = &t->requests[t->n_requests++];
	struct http_head head;

	h2_client_session(client)->is_distant = t->is_distant;
	assert_int_equal(http_head_init(&head, &t->arena), 0);
	head.method = HTTP_METHOD_POST;
	head.scheme = SPAN_LIT("http");
	head.target = SPAN_LIT("/");
	head.body = HTTP_BODY_LENGTH;
	head.has_length = true;
	head.body_length = n_bytes;
	assert_int_equal(h2_client_begin(client, &setup, request), 0);
	assert_int_equal((*request)->ops->send_head(*request, &head, false), 0);
	EDGE_LOOP_UNTIL(t->stage.loop, !t->stage.origin->standby.conn);
	h2_client_session(TAILQ_LAST(&t->stage.origin->clients, origin_client_list)->client)
		->has_settings = !t->is_silent;
	return client;
}

static size_t traffic_connections(const struct test_traffic *t)
{
	return origin_get_stats(t->stage.origin)->n_connections;
}

static void requests_avoid_a_distant_bulk_transfer(void **state)
{
	struct test_traffic t;

	(void)state;
	traffic_open(&t, true);
	struct h2_client *first = traffic_upload(&t, H2_BULK_BYTES - 1);
	assert_ptr_equal(traffic_upload(&t, 1), first);
	assert_int_equal(traffic_connections(&t), 1);
	assert_ptr_equal(traffic_upload(&t, H2_BULK_BYTES), first);
	for (int i = 0; i < 40; i++)
		assert_ptr_not_equal(traffic_upload(&t, 1), first);
	assert_int_equal(traffic_connections(&t), 1 + 3);
	traffic_cancel(&t);
	assert_ptr_equal(origin_http2(t.stage.origin), first); /* its congestion window is large */
	traffic_close(&t);
}

static void spare_without_settings_is_not_used_or_repeated(void **state)
{
	struct test_traffic t;

	(void)state;
	traffic_open(&t, true);
	t.is_silent = true;
	struct h2_client *first = traffic_upload(&t, H2_BULK_BYTES);
	assert_ptr_equal(traffic_upload(&t, 1), first);
	assert_int_equal(traffic_connections(&t), 2);
	traffic_close(&t);
}

static void silence_on_one_connection_is_checked_on_the_idle_ones(void **state)
{
	struct test_traffic t;

	(void)state;
	traffic_open(&t, true);
	struct h2_client *first = traffic_upload(&t, H2_BULK_BYTES);
	struct h2_client *spare = origin_http2(t.stage.origin);
	assert_ptr_not_equal(spare, first);
	t.stage.origin->shared->http2.shared.limits.silence_ms = 500;
	h2_session_check_peer(h2_client_session(first));
	EDGE_LOOP_UNTIL(t.stage.loop, !h2_client_can_open(spare));
	assert_int_equal(h2_client_load(first).n_streams, 1); /* its request has not failed yet */
	assert_null(origin_http2(t.stage.origin));
	traffic_close(&t);
}

static void late_settings_get_as_much_time_as_a_ping(void **state)
{
	enum { SILENCE_MS = 60000 };
	struct h2_client *client;
	struct stage stage;

	(void)state;
	stage_open_with(&stage, POOL_HTTP2, SILENCE_MS);
	assert_int_equal(origin_http2_add(stage.origin, connect_one(&stage), &client), 0);
	assert_true(mono_before(mono_add_ms(loop_now(stage.loop), SILENCE_MS / 2),
				h2_client_session(client)->head_at));
	stage_close(&stage);
}

static void spare_connections_are_bounded(void **state)
{
	static const struct {
		bool is_distant;
		bool has_limit;
		uint32_t n_expected;
	} cases[] = { { false, false, 1 }, { true, true, 1 }, { true, false, 32 } };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct test_traffic t;

		traffic_open(&t, cases[i].is_distant);
		t.stage.origin->shared->setup.has_connection_limit = cases[i].has_limit;
		while (t.n_requests < 40)
			traffic_upload(&t, H2_BULK_BYTES);
		assert_int_equal(traffic_connections(&t), cases[i].n_expected);
		traffic_close(&t);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(first_makes_it_and_the_others_wait),
		cmocka_unit_test(failure_is_told_and_the_next_may_lead),
		cmocka_unit_test(nobody_waits_for_http1),
		cmocka_unit_test(connection_that_ends_is_forgotten),
		cmocka_unit_test(requests_avoid_a_distant_bulk_transfer),
		cmocka_unit_test(spare_without_settings_is_not_used_or_repeated),
		cmocka_unit_test(silence_on_one_connection_is_checked_on_the_idle_ones),
		cmocka_unit_test(late_settings_get_as_much_time_as_a_ping),
		cmocka_unit_test(spare_connections_are_bounded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
