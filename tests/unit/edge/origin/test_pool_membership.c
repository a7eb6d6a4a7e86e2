/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/origin/origin_watch_pool: servers that come and go while others work.
 */
#include "tests/unit/edge/origin/http_stub.h"

#include "edge/discover/discover_source.h"
#include "edge/origin/origin_watch_priv.h"

struct stage {
	struct loop *loop;
	struct http_stub stub; /* who is well */
	char well[ADDR_TEXT_MAX];
	struct origin_conf configured;
	struct pool_conf pool;
	struct origin_stats_table *stats;
	struct origin_watch *watch;
	struct origin_view *view;
};

static const char nobody[] = "127.0.0.1:1", also_nobody[] = "127.0.0.2:1";

static void on_change(void *arg)
{
	struct stage *stage = arg;

	origin_view_unref(stage->view);
	assert_int_equal(origin_watch_view(stage->watch, &stage->view), 0);
}

static void watch_open(struct stage *stage, struct origin_view *before, struct origin_watch *elder)
{
	const struct origin_watch_setup setup = { .loop = stage->loop,
						  .pools = &stage->pool,
						  .n_pools = 1,
						  .max_ttl_ms = 1000,
						  .stats = stage->stats,
						  .before = before,
						  .previous = elder,
						  .on_change = on_change,
						  .arg = stage };

	assert_int_equal(origin_watch_new(&setup, &stage->watch), 0);
}

static void stage_open(struct stage *stage, bool checked)
{
	*stage = (struct stage){ .view = NULL };
	assert_int_equal(loop_new("test", &stage->loop), 0);
	assert_int_equal(origin_stats_table_new(&stage->stats), 0);
	http_stub_open(&stage->stub, stage->loop, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n");
	addr_text(&stage->stub.addr, stage->well);
	stage->pool = (struct pool_conf){
		.name = "app",
		.discover = { .set = true, .file = "/nonexistent/list.yaml" },
		.health_check = { .set = checked,
				  .http = { .set = true, .method = "GET", .path = "/" },
				  .interval_ms = 20,
				  .timeout_ms = 5000,
				  .rise = 1,
				  .fall = 1 },
	};
	watch_open(stage, NULL, NULL);
	EDGE_LOOP_UNTIL(stage->loop, stage->view);
}

static void stage_close(struct stage *stage)
{
	origin_watch_free(stage->watch);
	origin_view_unref(stage->view);
	origin_stats_table_free(stage->stats);
	http_stub_close(&stage->stub);
	loop_free(stage->loop);
}

/* The source says that these are the servers; NULL: no more. */
static void tell(struct stage *stage, const char *a, const char *b)
{
	const struct origin_conf servers[] = { { .address = a, .weight = 1 },
					       { .address = b, .weight = 1 } };

	discover_publish(stage->watch->pools[0].discover, servers,
			 (size_t)((a != NULL) + (b != NULL)));
}

static const struct origin_info *fact_of(const struct stage *stage, const char *server)
{
	const struct origin_pool_info *pool = &stage->view->pools[0];

	for (size_t i = 0; i < pool->n_origins; i++) {
		if (strcmp(pool->origins[i].server, server) == 0)
			return &pool->origins[i];
	}
	return NULL;
}

static void who_is_listed_no_more_leaves_and_who_stays_is_the_same(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, false);
	tell(&stage, nobody, also_nobody);
	EDGE_LOOP_UNTIL(stage.loop, fact_of(&stage, nobody));
	struct origin_stats *stats = origin_stats_ref(fact_of(&stage, also_nobody)->stats);
	tell(&stage, also_nobody, stage.well);
	EDGE_LOOP_UNTIL(stage.loop, fact_of(&stage, stage.well));
	assert_null(fact_of(&stage, nobody));
	assert_ptr_equal(fact_of(&stage, also_nobody)->stats, stats);
	origin_stats_unref(stats);
	tell(&stage, NULL, NULL); /* min_servers is 0 */
	EDGE_LOOP_UNTIL(stage.loop, stage.view->pools[0].n_origins == 0);
	stage_close(&stage);
}

static void configured_server_stays_whatever_is_listed(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, false);
	origin_watch_free(stage.watch);
	stage.configured = (struct origin_conf){ .address = nobody, .weight = 7, .zone = "a" };
	stage.pool.origins = &stage.configured;
	stage.pool.n_origins = 1;
	watch_open(&stage, NULL, NULL);
	tell(&stage, also_nobody, nobody);
	EDGE_LOOP_UNTIL(stage.loop, fact_of(&stage, also_nobody));
	assert_int_equal(stage.view->pools[0].n_origins, 2);
	assert_int_equal(fact_of(&stage, nobody)->weight, 7);
	tell(&stage, NULL, NULL);
	EDGE_LOOP_UNTIL(stage.loop, stage.view->pools[0].n_origins == 1);
	assert_non_null(fact_of(&stage, nobody));
	stage_close(&stage);
}

static void nobody_leaves_before_another_works(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, true);
	tell(&stage, stage.well, NULL);
	EDGE_LOOP_UNTIL(stage.loop, fact_of(&stage, stage.well) &&
					    fact_of(&stage, stage.well)->state == ORIGIN_UP);
	tell(&stage, nobody, NULL);
	EDGE_LOOP_UNTIL(stage.loop, fact_of(&stage, nobody));
	assert_true(fact_of(&stage, nobody)->held);
	EDGE_LOOP_UNTIL(stage.loop, fact_of(&stage, nobody)->state == ORIGIN_DOWN);
	assert_true(origin_usable(fact_of(&stage, stage.well)));
	tell(&stage, stage.well, NULL); /* it is wanted again, before it could go */
	EDGE_LOOP_UNTIL(stage.loop, !fact_of(&stage, nobody));
	assert_int_equal(fact_of(&stage, stage.well)->state, ORIGIN_UP);
	stage_close(&stage);
}

static void reload_forgets_nobody_whom_the_source_has_named(void **state)
{
	struct stage stage;

	(void)state;
	stage_open(&stage, false);
	tell(&stage, nobody, also_nobody);
	EDGE_LOOP_UNTIL(stage.loop, fact_of(&stage, nobody));
	struct origin_watch *elder = stage.watch;
	struct origin_view *before = TAKE(stage.view);
	watch_open(&stage, before, elder);
	origin_watch_activate(stage.watch, on_change);
	on_change(&stage);
	assert_int_equal(stage.view->pools[0].n_origins, 2);
	assert_int_equal(stage.view->pools[0].origins[0].id, before->pools[0].origins[0].id);
	stage_close(&stage);
	origin_view_unref(before);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_is_listed_no_more_leaves_and_who_stays_is_the_same),
		cmocka_unit_test(configured_server_stays_whatever_is_listed),
		cmocka_unit_test(nobody_leaves_before_another_works),
		cmocka_unit_test(reload_forgets_nobody_whom_the_source_has_named),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
