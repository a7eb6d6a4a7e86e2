/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/filter/compress: which responses are compressed, and in which coding.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/filter/compress_eligibility.h"

static int codings[] = { CODING_ZSTD, CODING_BR, CODING_GZIP };

static const struct compress_conf usual = {
	.set = true,
	.codings = codings,
	.n_codings = 3,
	.min_bytes = 1000,
};

static struct arena arena;

static int begin(void **state)
{
	(void)state;
	arena_init(&arena, 65536);
	return 0;
}

static int end(void **state)
{
	(void)state;
	arena_fini(&arena);
	return 0;
}

struct field {
	const char *name, *value;
};

static void head_make(struct http_head *head, const struct field *fields, size_t n)
{
	assert_int_equal(http_head_init(head, &arena), 0);
	head->status = 200;
	head->body = HTTP_BODY_STREAM;
	for (size_t i = 0; i < n && fields[i].name; i++)
		assert_int_equal(http_head_add_other(head, span_str(fields[i].name),
						     span_str(fields[i].value)),
				 0);
}

static void what_is_worth_it_and_may_be_changed_is_compressed(void **state)
{
	/* clang-format off */
	static const struct {
		const char *what;
		struct field fields[2];
		bool fits;
	} cases[] = {
		{ "a page",                 { { "Content-Type", "text/html; charset=utf-8" } }, true },
		{ "case does not matter",   { { "content-type", "Text/HTML" } }, true },
		{ "JSON",                   { { "Content-Type", "application/json" } }, true },
		{ "some JSON",              { { "Content-Type", "application/problem+json" } }, true },
		{ "SVG",                    { { "Content-Type", "image/svg+xml" } }, true },
		{ "a picture",              { { "Content-Type", "image/png" } }, false },
		{ "nobody knows",           { { "Server", "a" } }, false },
		{ "gRPC",                   { { "Content-Type", "application/grpc+json" } }, false },
		{ "it might never end",     { { "Content-Type", "text/event-stream" } }, false },
		{ "coded already",          { { "Content-Type", "text/html" }, { "Content-Encoding", "gzip" } }, false },
		{ "9110 7.7",               { { "Content-Type", "text/html" }, { "Cache-Control", "max-age=1, No-Transform" } }, false },
		{ "another directive",      { { "Content-Type", "text/html" }, { "Cache-Control", "max-age=1, no-store" } }, true },
		{ "9530 2",                 { { "Content-Type", "text/html" }, { "Content-Digest", "sha-256=:AA==:" } }, false },
		{ "9530 3",                 { { "Content-Type", "text/html" }, { "Repr-Digest", "sha-256=:AA==:" } }, false },
	};
	/* clang-format on */

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct http_head head;
		head_make(&head, cases[i].fields, 2);
		if (compress_applies(&usual, &head) != cases[i].fits)
			fail_msg("%s", cases[i].what);
	}
}

static void parts_and_what_is_small_or_has_no_body_are_left_alone(void **state)
{
	static const struct field text = { "Content-Type", "text/plain" };
	struct http_head head;

	(void)state;
	head_make(&head, &text, 1);
	head.status = 206;
	assert_false(compress_applies(&usual, &head));
	head.status = 204;
	assert_false(compress_applies(&usual, &head));
	head.status = 404;
	assert_true(compress_applies(&usual, &head));
	head.has_length = true;
	head.body_length = 999;
	assert_false(compress_applies(&usual, &head));
	head.body_length = 1000;
	assert_true(compress_applies(&usual, &head));
}

static void types_may_be_chosen(void **state)
{
	static const char *types[] = { "image/*", "text/event-stream" }, *all[] = { "*" };
	struct compress_conf conf = usual;
	/* clang-format off */
	static const struct { struct field field; bool fits, fits_all; } cases[] = {
		{ { "Content-Type", "image/bmp" },         true,  true },
		{ { "Content-Type", "text/event-stream" }, true,  false },
		{ { "Content-Type", "text/html" },         false, true },
	};
	/* clang-format on */

	(void)state;
	conf.types_set = true;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct http_head head;
		head_make(&head, &cases[i].field, 1);
		conf.types = types;
		conf.n_types = ARRAY_LEN(types);
		assert_int_equal(compress_applies(&conf, &head), cases[i].fits);
		conf.types = all;
		conf.n_types = 1;
		assert_int_equal(compress_applies(&conf, &head), cases[i].fits_all);
	}
}

static void client_has_the_first_say_and_the_route_the_second(void **state)
{
	static const struct {
		const char *accept;
		int coding; /* -1: none */
	} cases[] = {
		{ "gzip", CODING_GZIP },
		{ "gzip, deflate, br, zstd", CODING_ZSTD },
		{ "gzip, deflate, br", CODING_BR },
		{ "gzip;q=1.0, br;q=0.9", CODING_GZIP },
		{ "gzip;q=0", -1 },
		{ "deflate", -1 },
		{ "identity, gzip;q=0.5", -1 },
		{ "gzip;q=0.5", CODING_GZIP },
		{ "identity;q=0.5, gzip;q=0.5", CODING_GZIP },
		{ "", -1 },
		{ NULL, -1 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		const struct field accept = { "Accept-Encoding", cases[i].accept };
		enum coding coding = N_CODINGS;
		struct http_head head;
		head_make(&head, &accept, cases[i].accept != NULL);
		bool found = compress_choose(&usual, &head, &coding);
		assert_int_equal(found ? (int)coding : -1, cases[i].coding);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_is_worth_it_and_may_be_changed_is_compressed),
		cmocka_unit_test(parts_and_what_is_small_or_has_no_body_are_left_alone),
		cmocka_unit_test(types_may_be_chosen),
		cmocka_unit_test(client_has_the_first_say_and_the_route_the_second),
	};

	return cmocka_run_group_tests(tests, begin, end);
}
