/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/route/turn_back: where an origin's Location sends a client.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/exchange/route/location_rewrite.h"

#define WAY(prefix_, instead_)                                                                     \
	{                                                                                          \
		.scheme = { (const uint8_t *)"https", 5 },                                         \
		.authority = { (const uint8_t *)"www.example", 11 },                               \
		.sent = { (const uint8_t *)"app.internal:81", 15 },                                \
		.prefix = { (const uint8_t *)(prefix_), sizeof(prefix_) - 1 },                     \
		.replacement = { (const uint8_t *)(instead_), sizeof(instead_) - 1 },              \
	}

static void the_way_there_is_turned_round(void **state)
{
	static const struct location_mapping strip = WAY("/api/", "/"), add = WAY("/", "/app"),
					     swap = WAY("/a", "/b/");
	static const struct {
		const struct location_mapping *way;
		const char *said, *read;
	} rows[] = {
		{ &strip, "/login?a", "/api/login?a" },
		{ &strip, "http://app.internal:81/login", "https://www.example/api/login" },
		{ &strip, "HTTPS://App.Internal:81", "https://www.example/api" },
		{ &strip, "/api/login", "/api/login" }, /* it knows by what it is asked */
		{ &strip, "http://app.internal:81/api/x", "https://www.example/api/x" },
		{ &strip, "/apis", "/api/apis" },
		{ &add, "/app/x", "/x" },
		{ &add, "/app", "/" },
		{ &add, "/app?x", "/?x" },
		{ &add, "/apple", "/apple" },
		{ &add, "/app//evil.example", "/evil.example" },
		{ &swap, "/b/c", "/a/c" },
		{ &swap, "/c", "/c" },
		/* Somebody else's, or relative. */
		{ &strip, "http://app.internal/x", "http://app.internal/x" },
		{ &strip, "http://app.internal:810/x", "http://app.internal:810/x" },
		{ &strip, "//app.internal:81/x", "//app.internal:81/x" },
		{ &strip, "login", "login" },
		{ &strip, "", "" },
		{ &strip, "mailto:a@b", "mailto:a@b" },
	};
	struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct span read = location_rewrite(rows[i].way, span_str(rows[i].said), &arena);
		if (!span_eq(read, span_str(rows[i].read)))
			fail_msg("%s: %.*s", rows[i].said, SPAN_FMT(read));
	}
	arena_fini(&arena);
}

static void another_host_alone_leaves_the_path(void **state)
{
	struct location_mapping way = WAY("/api/", "/");
	struct arena arena;

	(void)state;
	way.replacement = SPAN_NONE;
	arena_init(&arena, 65536);
	assert_true(span_eq(location_rewrite(&way, SPAN_LIT("http://app.internal:81/a"), &arena),
			    SPAN_LIT("https://www.example/a")));
	assert_true(span_eq(location_rewrite(&way, SPAN_LIT("/a"), &arena), SPAN_LIT("/a")));
	arena_fini(&arena);
	arena_init(&arena, 0);
	assert_null(location_rewrite(&way, SPAN_LIT("http://app.internal:81/a"), &arena).at);
	arena_fini(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_way_there_is_turned_round),
		cmocka_unit_test(another_host_alone_leaves_the_path),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
