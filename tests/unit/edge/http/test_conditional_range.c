/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/http/selection: what of a representation answers, for who has it and who stores it.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/http/range.h"

enum { LENGTH = 1000, NOW_S = 1000000000 };

struct answer {
	struct arena arena;
	struct rng rng;
	struct http_head request, head;
	struct selection selection;
};

static void answer_open(struct answer *answer, const char *name, const char *value)
{
	*answer = (struct answer){ .selection = { .kind = SELECTION_FULL } };
	arena_init(&answer->arena, 65536);
	rng_seed_os(&answer->rng);
	assert_int_equal(http_head_init(&answer->request, &answer->arena), 0);
	assert_int_equal(http_head_init(&answer->head, &answer->arena), 0);
	answer->request.method = HTTP_METHOD_GET;
	if (name)
		assert_int_equal(http_head_add(&answer->request, http_name_lookup(span_str(name)),
					       span_str(value)),
				 0);
	answer->head.status = 200;
	answer->head.has_length = true;
	answer->head.body = HTTP_BODY_LENGTH;
	answer->head.body_length = LENGTH;
	assert_int_equal(http_head_add(&answer->head, HTTP_NAME_ETAG, SPAN_LIT("\"a\"")), 0);
	assert_int_equal(
		http_head_add(&answer->head, HTTP_NAME_CONTENT_TYPE, SPAN_LIT("text/plain")), 0);
}

static void answer_select(struct answer *answer, enum precondition_role judge, bool goes_back)
{
	const struct selection_setup setup = { .request = &answer->request,
					       .role = judge,
					       .now_s = NOW_S,
					       .seekable = goes_back,
					       .rng = &answer->rng,
					       .arena = &answer->arena };

	assert_int_equal(selection_apply(&setup, &answer->head, &answer->selection), 0);
}

static void kind_and_status_follow_the_request(void **state)
{
	static const struct {
		const char *name, *value;
		enum selection_kind kind;
		unsigned status, by_cache; /* by_cache: the status from who only stores it */
	} rows[] = {
		{ "If-None-Match", "\"a\"", SELECTION_EMPTY, 304, 304 },
		{ "If-None-Match", "\"b\"", SELECTION_FULL, 200, 200 },
		{ "If-Match", "\"a\"", SELECTION_FULL, 200, 200 },
		{ "If-Match", "\"b\"", SELECTION_EMPTY, 412, 200 },
		{ "Range", "bytes=1-2", SELECTION_RANGE, 206, 206 },
		{ "Range", "bytes=1000-", SELECTION_EMPTY, 416, 416 },
		{ "Range", "bytes=0-1,500-501", SELECTION_RANGES, 206, 206 },
		{ "Range", "lines=1-2", SELECTION_FULL, 200, 200 },
	};
	struct answer answer;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		answer_open(&answer, rows[i].name, rows[i].value);
		assert_true(selection_is_requested(&answer.request));
		answer_select(&answer, PRECONDITION_BY_ORIGIN, true);
		assert_int_equal(answer.selection.kind, rows[i].kind);
		assert_int_equal(answer.head.status, rows[i].status);
		assert_int_equal(answer.head.body == HTTP_BODY_NONE,
				 rows[i].kind == SELECTION_EMPTY);
		arena_fini(&answer.arena);
		answer_open(&answer, rows[i].name, rows[i].value);
		answer_select(&answer, PRECONDITION_BY_CACHE, true);
		assert_int_equal(answer.head.status, rows[i].by_cache);
		arena_fini(&answer.arena);
	}
	answer_open(&answer, "User-Agent", "x");
	assert_false(selection_is_requested(&answer.request));
	arena_fini(&answer.arena);
}

static void parts_come_one_after_the_other(void **state)
{
	const struct range *range;
	struct answer answer;
	uint64_t length = 0;
	struct span text;

	(void)state;
	answer_open(&answer, "Range", "bytes=500-501,0-9");
	answer_select(&answer, PRECONDITION_BY_ORIGIN, true);
	struct selected_parts *parts = answer.selection.parts;
	assert_true(selection_next(parts, &text, &range));
	assert_int_equal(range->first, 500);
	length += text.len + range_bytes(*range);
	assert_true(selection_next(parts, &text, &range));
	assert_int_equal(range->first, 0);
	assert_false(parts->ended);
	length += text.len + range_bytes(*range);
	assert_true(selection_next(parts, &text, &range));
	assert_null(range);
	assert_true(parts->ended);
	assert_int_equal(answer.head.body_length, length + text.len);
	assert_false(selection_next(parts, &text, &range));
	arena_fini(&answer.arena);

	answer_open(&answer, "Range", "bytes=500-501,0-9"); /* of what cannot go back: the whole */
	answer_select(&answer, PRECONDITION_BY_ORIGIN, false);
	assert_int_equal(answer.selection.kind, SELECTION_FULL);
	arena_fini(&answer.arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(kind_and_status_follow_the_request),
		cmocka_unit_test(parts_come_one_after_the_other),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
