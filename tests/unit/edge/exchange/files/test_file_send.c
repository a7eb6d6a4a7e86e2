/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/exchange/file_send: a file on its way to clients that are slow, that leave, and
 * while it changes.
 */
#include "tests/unit/edge/exchange/stage.h"

#include "tests/unit/edge/files/folder.h"

enum { LARGE_BYTES = 700 * 1000, SITE_PIPES = 2 };

static uint8_t large[LARGE_BYTES];

/* A stage whose second route has the files of a folder; the kernel does not say of one in memory
 * whether it would wait, so that all of it goes by other threads. */
struct site {
	struct stage stage;
	struct folder folder;
	struct splice_pool *pipes;
};

static void site_open(struct site *site, bool in_memory)
{
	struct stage *stage = &site->stage;
	static const char *const pools[] = { "app" };
	const struct route_pools names = { .names = pools, .n = 1 };

	stage_open(stage);
	folder_open_at(&site->folder, in_memory ? "/dev/shm" : "/tmp");
	for (size_t i = 0; i < LARGE_BYTES; i++)
		large[i] = (uint8_t)(i * i >> 7);
	folder_write(&site->folder, "large", large, LARGE_BYTES, 1000000000);
	folder_text(&site->folder, "small", "hello");
	service_map_free(stage->services);
	stage->routes[1] =
		(struct route_conf){ .path = { .prefix = "/" },
				     .files = { .set = true, .root = site->folder.path } };
	assert_int_equal(service_map_new(&stage->service, 1, &names, &stage->services), 0);
	stage->world.services = stage->services;
	assert_int_equal(mailbox_open(&stage->mailbox, stage->loop), 0);
	assert_int_equal(thread_pool_new(&stage->mailbox, &stage->env.disk_pool), 0);
	assert_int_equal(file_cache_new(stage->loop, &stage->env.open_files), 0);
	assert_int_equal(splice_pool_new(SITE_PIPES, &site->pipes), 0);
	stage->env.pipes = site->pipes;
	rng_seed_os(&stage->env.rng);
}

static void site_close(struct site *site)
{
	worker_context_fini(&site->stage.env);
	mailbox_close(&site->stage.mailbox);
	splice_pool_free(site->pipes);
	folder_close(&site->folder);
	stage_close(&site->stage);
}

static void site_asks(struct site *site, const char *path)
{
	site->stage.head.path = site->stage.head.target = span_str(path);
	stage_begin(&site->stage);
}

/* There is room for so many bytes more. */
static void reads(struct site *site, size_t n)
{
	site->stage.client.room += n;
	site->stage.events->on_writable(site->stage.exchange);
	loop_turn(site->stage.loop, 0);
}

static void got_large(struct site *site, size_t from, size_t len)
{
	const struct stage_client *client = &site->stage.client;

	assert_int_equal(client->body_len, len);
	assert_int_equal(client->body_sum, stage_sum(0, large + from, len));
	stage_sent(&site->stage);
}

static void slow_client_gets_every_byte(void **state)
{
	struct site site;

	for (int in_memory = 0; in_memory < 2; in_memory++) {
		site_open(&site, in_memory);
		site.stage.client.room = 0;
		site_asks(&site, "/small");
		EDGE_LOOP_UNTIL(site.stage.loop, site.stage.client.n_heads == 1);
		while (!site.stage.client.ended)
			reads(&site, 1);
		assert_memory_equal(site.stage.client.body, "hello", 5);
		stage_sent(&site.stage);
		site_close(&site);

		site_open(&site, in_memory);
		site.stage.client.room = 0;
		site_asks(&site, "/large");
		EDGE_LOOP_UNTIL(site.stage.loop, site.stage.client.n_heads == 1);
		while (!site.stage.client.ended)
			reads(&site, 33333);
		got_large(&site, 0, LARGE_BYTES);
		site_close(&site);
	}
	(void)state;
}

static void parts_come_in_their_order(void **state)
{
	struct site site;

	(void)state;
	site_open(&site, false);
	assert_int_equal(
		http_head_add(&site.stage.head, HTTP_NAME_RANGE, SPAN_LIT("bytes=100000-399999")),
		0);
	site_asks(&site, "/large");
	EDGE_LOOP_UNTIL(site.stage.loop, site.stage.client.ended);
	assert_int_equal(site.stage.client.status, 206);
	got_large(&site, 100000, 300000);
	site_close(&site);

	site_open(&site, false);
	assert_int_equal(http_head_add(&site.stage.head, HTTP_NAME_RANGE,
				       SPAN_LIT("bytes=300000-599999,0-1")),
			 0);
	site_asks(&site, "/large");
	EDGE_LOOP_UNTIL(site.stage.loop, site.stage.client.ended);
	assert_int_equal(site.stage.client.body_len, site.stage.client.head->body_length);
	stage_sent(&site.stage);
	site_close(&site);
}

static void pipe_is_emptied_before_the_next_is_filled(void **state)
{
	struct site site;

	for (int in_memory = 0; in_memory < 2; in_memory++) {
		site_open(&site, in_memory);
		struct stage_client *client = &site.stage.client;
		client->takes_pipes = true;
		site_asks(&site, "/large");
		EDGE_LOOP_UNTIL(site.stage.loop, client->pipe);
		while (client->pipe) { /* it is ours until it is empty */
			assert_int_equal(splice_pool_n_in_use(site.pipes), 1);
			assert_false(client->ended);
			stage_send_pipe(&client->responder, client->pipe);
		}
		reads(&site, 0);
		EDGE_LOOP_UNTIL(site.stage.loop, client->ended);
		assert_int_equal(splice_pool_n_in_use(site.pipes), 0);
		stage_sent(&site.stage);
		site_close(&site);
	}
	(void)state;
}

static void growing_file_is_sent_as_it_was(void **state)
{
	struct site site;

	(void)state;
	site_open(&site, false);
	site.stage.routes[1].files.growing = true;
	site.stage.client.room = 100000;
	site_asks(&site, "/large");
	EDGE_LOOP_UNTIL(site.stage.loop, site.stage.client.body_len == 100000);
	folder_append(&site.folder, "large", "more");
	while (!site.stage.client.ended)
		reads(&site, 50000);
	got_large(&site, 0, LARGE_BYTES);
	site_close(&site);
}

static void change_breaks_it_off(void **state)
{
	struct site site;

	(void)state;
	site_open(&site, false);
	site.stage.client.room = 100000;
	site_asks(&site, "/large");
	EDGE_LOOP_UNTIL(site.stage.loop, site.stage.client.body_len == 100000);
	folder_write(&site.folder, "large", "other", 5, 0);
	while (!site.stage.client.n_aborts)
		reads(&site, 50000);
	assert_int_equal(site.stage.client.abort_reason, REASON_FILE_CHANGED);
	assert_false(site.stage.client.ended);
	assert_true(site.stage.client.body_len < LARGE_BYTES);
	assert_int_equal(stage_ended("file-changed"), 1);
	site_close(&site);
}

static void client_may_leave_while_a_disk_is_waited_for(void **state)
{
	struct site site;

	(void)state;
	site_open(&site, true);
	site_asks(&site, "/small"); /* it is looked for, and read with that */
	site.stage.events->on_gone(TAKE(site.stage.exchange), REASON_CLIENT_GONE);
	site_close(&site);

	site_open(&site, true);
	site_asks(&site, "/large"); /* it is being read */
	EDGE_LOOP_UNTIL(site.stage.loop, site.stage.client.n_heads == 1);
	site.stage.events->on_gone(TAKE(site.stage.exchange), REASON_CLIENT_GONE);
	site_close(&site);
}

static void file_that_comes_too_late_is_not_sent(void **state)
{
	struct site site;

	(void)state;
	site_open(&site, true);
	site_asks(&site, "/small");
	site.stage.events->on_body_error(site.stage.exchange, REASON_CLIENT_BODY_TIMEOUT);
	EDGE_LOOP_UNTIL(site.stage.loop, site.stage.client.ended);
	assert_int_equal(site.stage.client.status, 408);
	thread_pool_free(TAKE(site.stage.env.disk_pool)); /* its mail has come */
	loop_turn(site.stage.loop, 0);
	assert_int_equal(site.stage.client.n_heads, 1);
	stage_sent(&site.stage);
	site_close(&site);
}

static void who_gets_no_block_waits_for_one(void **state)
{
	struct block *blocks[65];
	struct site site;
	size_t n = 0;

	(void)state;
	site_open(&site, false);
	while ((blocks[n] = slab_take(site.stage.slab)))
		n++;
	site_asks(&site, "/large");
	EDGE_LOOP_UNTIL(site.stage.loop, site.stage.client.n_heads == 1);
	for (int i = 0; i < 3; i++)
		loop_turn(site.stage.loop, 20);
	assert_int_equal(site.stage.client.body_len, 0);
	while (n)
		block_unref(blocks[--n]);
	EDGE_LOOP_UNTIL(site.stage.loop, site.stage.client.ended);
	got_large(&site, 0, LARGE_BYTES);
	site_close(&site);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(slow_client_gets_every_byte),
		cmocka_unit_test(parts_come_in_their_order),
		cmocka_unit_test(pipe_is_emptied_before_the_next_is_filled),
		cmocka_unit_test(growing_file_is_sent_as_it_was),
		cmocka_unit_test(change_breaks_it_off),
		cmocka_unit_test(client_may_leave_while_a_disk_is_waited_for),
		cmocka_unit_test(file_that_comes_too_late_is_not_sent),
		cmocka_unit_test(who_gets_no_block_waits_for_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
