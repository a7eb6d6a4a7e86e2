/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/route/route: which route wins, and what it has captured.
 */
#include "tests/unit/edge/edge_test.h"

#include "core/base/rng.h"
#include "edge/route/route_lookup.h"

static const char *const pool_names[] = { "app", "files" };
static const struct route_pools pools = { .names = pool_names, .n = ARRAY_LEN(pool_names) };

struct stage {
	struct arena arena;
	struct http_head head;
	struct addr client;
	struct match_request request;
	struct route_table table;
	struct request_captures captures;
};

static int open_stage(void **state)
{
	static struct stage stage;

	stage = (struct stage){ 0 };
	arena_init(&stage.arena, 65536);
	assert_int_equal(http_head_init(&stage.head, &stage.arena), 0);
	stage.head.method = HTTP_METHOD_GET;
	stage.head.method_text = SPAN_LIT("GET");
	stage.request = (struct match_request){ .head = &stage.head,
						.client = &stage.client,
						.arena = &stage.arena };
	*state = &stage;
	return regex_scratch_new(REGEX_MAX_STEPS, &stage.request.scratch);
}

static int close_stage(void **state)
{
	struct stage *stage = *state;

	route_table_fini(&stage->table);
	route_table_fini(&stage->table);
	regex_scratch_free(stage->request.scratch);
	arena_fini(&stage->arena);
	return 0;
}

static struct route_conf proxy(const char *prefix)
{
	return (struct route_conf){ .path = { .prefix = prefix },
				    .proxy = { .set = true, .pool = "app" } };
}

/* NULL: none. */
static const struct route *found(struct stage *stage, const char *path)
{
	const struct route *route = NULL;

	stage->request.path = span_str(path);
	int r = route_find(&stage->table, &stage->request, &route, &stage->captures);
	assert_int_equal(r, route ? ROUTE_FOUND : ROUTE_NONE);
	return route;
}

static void longest_prefix_wins_whatever_the_order(void **state)
{
	struct stage *stage = *state;
	const struct route_conf confs[] = {
		proxy("/"),
		{ .path = { .prefix = "/static/" }, .proxy = { .set = true, .pool = "files" } },
		proxy("/static/app/"),
		{ .path = { .prefix = "/health" },
		  .respond = { .set = true,
			       .status = 200,
			       .body = "ok\n",
			       .content_type = "text/plain" } },
	};
	static const struct {
		const char *path, *prefix;
	} rows[] = {
		{ "/", "/" },
		{ "/x", "/" },
		{ "/static", "/" },
		{ "/static/", "/static/" },
		{ "/static/a", "/static/" },
		{ "/static/app", "/static/" },
		{ "/static/app/a", "/static/app/" },
		{ "/healthy", "/health" },
		{ "/healt", "/" },
		{ "/z", "/" },
	};

	assert_int_equal(route_table_init(&stage->table, confs, ARRAY_LEN(confs), &pools), 0);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_string_equal(found(stage, rows[i].path)->conf->path.prefix, rows[i].prefix);
	assert_int_equal(found(stage, "/static/")->pool, 1);
	assert_int_equal(found(stage, "/health")->action, ROUTE_RESPOND);
}

static void path_that_nothing_fits_has_no_route(void **state)
{
	struct stage *stage = *state;
	const struct route_conf confs[] = { proxy("/app"),
					    { .path = { .exact = "/b" },
					      .proxy = { .set = true, .pool = "app" } } };

	assert_int_equal(route_table_init(&stage->table, confs, 2, &pools), 0);
	assert_null(found(stage, "/"));
	assert_null(found(stage, "/ap"));
	assert_null(found(stage, ""));
	assert_null(found(stage, "/b/"));
	assert_non_null(found(stage, "/b"));
}

static void pool_that_is_not_there_is_refused(void **state)
{
	struct stage *stage = *state;
	const struct route_conf conf = { .path = { .prefix = "/" },
					 .proxy = { .set = true, .pool = "nowhere" } };

	assert_int_equal(route_table_init(&stage->table, &conf, 1, &pools), -EINVAL);
}

/* Each row of the documented order, in the file the other way round. */
static void kinds_of_paths_have_their_order(void **state)
{
	struct stage *stage = *state;
	struct match_value_conf flag = { .name = "v" };
	struct route_conf confs[] = {
		proxy("/a"),
		proxy("/a/b"),
		{ .path = { .regex = "c" }, .proxy = { .set = true, .pool = "app" } },
		{ .path = { .prefix = "/a/b/", .regex = "d" },
		  .proxy = { .set = true, .pool = "app" } },
		{ .path = { .prefix = "/a", .before_regex = true },
		  .proxy = { .set = true, .pool = "app" } },
		{ .path = { .prefix = "/a/b/c", .before_regex = true },
		  .proxy = { .set = true, .pool = "app" } },
		{ .path = { .exact = "/a/b/c" }, .proxy = { .set = true, .pool = "app" } },
		{ .path = { .exact = "/a/b/c" }, .proxy = { .set = true, .pool = "app" } },
		{ .path = { .exact = "/a/b/c" }, .proxy = { .set = true, .pool = "app" } },
	};
	static const struct {
		const char *path, *query;
		size_t n_confs, route;
	} rows[] = {
		{ "/a/x", "", 2, 0 },      { "/a/b/x", "", 2, 1 }, { "/a/b/x", "", 4, 1 },
		{ "/a/b/c", "", 4, 2 },    { "/a/b/d", "", 4, 3 }, { "/x/d", "", 4, 99 },
		{ "/c", "", 9, 2 },        { "/a/b/c", "", 5, 4 }, { "/a/b/d", "", 5, 4 },
		{ "/a/b/cx", "", 9, 5 },   { "/a/b/c", "", 9, 6 }, { "/a/b/c", "v=1", 9, 8 },
		{ "/a/b/c", "v=1", 8, 6 },
	};

	confs[8].match = (struct match_conf){ .query = &flag, .n_query = 1 };
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		assert_int_equal(route_table_init(&stage->table, confs, rows[i].n_confs, &pools),
				 0);
		stage->head.query = span_str(rows[i].query);
		const struct route *route = found(stage, rows[i].path);
		assert_int_equal(route ? (size_t)(route->conf - confs) : 99, rows[i].route);
		route_table_fini(&stage->table);
	}
}

static void route_whose_conditions_do_not_hold_leaves_it_to_the_next(void **state)
{
	struct stage *stage = *state;
	const char *post[] = { "POST" };
	struct route_conf confs[] = { proxy("/a/b"), proxy("/a") };

	confs[0].match = (struct match_conf){ .methods = post, .n_methods = 1 };
	assert_int_equal(route_table_init(&stage->table, confs, 2, &pools), 0);
	assert_string_equal(found(stage, "/a/b")->conf->path.prefix, "/a");
	stage->head.method = HTTP_METHOD_POST;
	assert_string_equal(found(stage, "/a/b")->conf->path.prefix, "/a/b");
}

static void captures_of_path_and_conditions_come_along(void **state)
{
	struct stage *stage = *state;
	struct match_value_conf query = { .name = "v", .regex = "^(?<version>.)" };
	const struct route_conf confs[] = {
		{ .path = { .regex = "^/(?<user>[a-z]+)/(.*)" },
		  .match = { .query = &query, .n_query = 1 },
		  .proxy = { .set = true, .pool = "app" } },
		proxy("/"),
	};

	assert_int_equal(route_table_init(&stage->table, confs, 2, &pools), 0);
	stage->head.query = SPAN_LIT("v=21");
	assert_ptr_equal(found(stage, "/ann/x/y")->conf, &confs[0]);
	assert_int_equal(stage->captures.n, 5);
	assert_int_equal(stage->captures.n_numbered, 3);
	assert_true(span_eq(stage->captures.values[0], SPAN_LIT("/ann/x/y")));
	assert_true(span_eq(stage->captures.names[1], SPAN_LIT("user")));
	assert_true(span_eq(stage->captures.values[2], SPAN_LIT("x/y")));
	assert_true(span_eq(stage->captures.names[4], SPAN_LIT("version")));
	assert_true(span_eq(stage->captures.values[4], SPAN_LIT("2")));
	assert_ptr_equal(found(stage, "/1")->conf, &confs[1]);
	assert_int_equal(stage->captures.n, 0);
}

static void expression_at_its_limit_is_counted_and_does_not_fit(void **state)
{
	struct stage *stage = *state;
	const struct route_conf confs[] = { proxy("/"),
					    { .path = { .regex = "^/(a+)+$" },
					      .proxy = { .set = true, .pool = "app" } } };

	assert_int_equal(route_table_init(&stage->table, confs, 2, &pools), 0);
	assert_ptr_equal(found(stage, "/aaa")->conf, &confs[1]);
	assert_int_equal(stage->request.n_limits, 0);
	assert_ptr_equal(found(stage, "/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!")->conf,
			 &confs[0]);
	assert_int_equal(stage->request.n_limits, 1);
}

enum { RANDOM_ROUTES = 24, RANDOM_TABLES = 200, RANDOM_PATHS = 40, RANDOM_BYTES = 8 };

/* Of few letters, so that many begin alike. */
static void random_path(struct rng *rng, char *path)
{
	size_t len = rng_u64(rng) % (RANDOM_BYTES - 2);

	path[0] = '/';
	for (size_t i = 1; i <= len; i++)
		path[i] = "ab/"[rng_u64(rng) % 3];
	path[len + 1] = '\0';
}

/* The search finds what asking every route would. */
static void any_table_answers_as_a_look_at_all_routes(void **state)
{
	struct stage *stage = *state;
	static char texts[RANDOM_ROUTES][RANDOM_BYTES];
	struct route_conf confs[RANDOM_ROUTES];
	struct rng rng;

	rng_seed(&rng, 42);
	for (size_t n = 0; n < RANDOM_TABLES; n++) {
		for (size_t i = 0; i < RANDOM_ROUTES; i++) {
			unsigned kind = (unsigned)(rng_u64(&rng) % 4);
			random_path(&rng, texts[i]);
			confs[i] = proxy(kind == 0 ? NULL : texts[i]);
			confs[i].path.exact = kind == 0 ? texts[i] : NULL;
			confs[i].path.before_regex = kind == 1;
		}
		assert_int_equal(route_table_init(&stage->table, confs, RANDOM_ROUTES, &pools), 0);
		for (size_t i = 0; i < RANDOM_PATHS; i++) {
			const struct route *best = NULL;
			char path[RANDOM_BYTES];
			random_path(&rng, path);
			const struct route *route = found(stage, path);
			for (size_t j = 0; j < RANDOM_ROUTES; j++) {
				const struct route *one = &stage->table.routes[j];
				if (route_matches_path(one, &stage->request) &&
				    (!best || route_is_before(one, best)))
					best = one;
			}
			assert_ptr_equal(route, best);
		}
		route_table_fini(&stage->table);
	}
}

static void file_order_takes_the_first_match(void **state)
{
	struct stage *stage = *state;
	struct route_conf confs[] = { proxy("/\xc3\xbc"), proxy("/a/b"),    proxy(NULL),
				      proxy("/a"),        proxy("/a/long"), proxy(NULL) };
	static const struct {
		const char *path;
		size_t at;
	} rows[] = {
		{ "/\xc3\xbc.php", 0 }, { "/a/b.php", 1 }, { "/a/c.php", 2 }, { "/a/long", 3 }
	};

	confs[2].path.regex = "\\.php$";
	confs[5].path.exact = "/a/long";
	for (size_t i = 0; i < ARRAY_LEN(confs); i++)
		confs[i].in_file_order = true;
	assert_int_equal(route_table_init(&stage->table, confs, ARRAY_LEN(confs), &pools), 0);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_ptr_equal(found(stage, rows[i].path)->conf, &confs[rows[i].at]);
	assert_null(found(stage, "/b"));
	assert_true(route_is_before(&stage->table.routes[3], &stage->table.routes[5]));
}

static void guards_of_a_regex_route_mark_the_table(void **state)
{
	struct stage *stage = *state;
	struct route_conf confs[] = { proxy("/"), proxy(NULL) };

	confs[1].path.regex = "^/admin";
	assert_int_equal(route_table_init(&stage->table, confs, 2, &pools), 0);
	assert_true(stage->table.is_open);
	route_table_fini(&stage->table);
	confs[1].n_guards = 1;
	assert_int_equal(route_table_init(&stage->table, confs, 2, &pools), 0);
	assert_false(stage->table.is_open);
}

#define STAGED(test) cmocka_unit_test_setup_teardown(test, open_stage, close_stage)

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED(longest_prefix_wins_whatever_the_order),
		STAGED(path_that_nothing_fits_has_no_route),
		STAGED(pool_that_is_not_there_is_refused),
		STAGED(kinds_of_paths_have_their_order),
		STAGED(route_whose_conditions_do_not_hold_leaves_it_to_the_next),
		STAGED(captures_of_path_and_conditions_come_along),
		STAGED(expression_at_its_limit_is_counted_and_does_not_fit),
		STAGED(file_order_takes_the_first_match),
		STAGED(guards_of_a_regex_route_mark_the_table),
		STAGED(any_table_answers_as_a_look_at_all_routes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
