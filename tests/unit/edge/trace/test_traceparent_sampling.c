/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/trace/context.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/trace/traceparent_sampling.h"

#define TRACE  "0123456789abcdef0123456789abcdef"
#define PARENT "00000000000000a1"

/* Of a request that has the field so many times, and a state. */
static struct trace_context begin(const char *parent, int n_times, uint32_t one_in, uint64_t seed)
{
	CLEANUP(arena_fini) struct arena arena;
	struct trace_context context = { 0 };
	struct http_head head;
	struct rng rng;

	rng_seed(&rng, seed);
	arena_init(&arena, 1 << 16);
	assert_int_equal(http_head_init(&head, &arena), 0);
	assert_int_equal(http_head_add_other(&head, SPAN_LIT("tracestate"), SPAN_LIT("a=b")), 0);
	for (int i = 0; i < n_times; i++)
		assert_int_equal(
			http_head_add_other(&head, SPAN_LIT("TraceParent"), span_str(parent)), 0);
	trace_context_begin(&context, &head, true, one_in, &rng);
	assert_int_equal(head.n_headers, 1 + context.ids.has_parent);
	assert_true(span_eq(head.headers[head.n_headers - 1].value, span_str(context.text)));
	assert_int_equal(span_eq(trace_context_trace_id(&context), SPAN_LIT(TRACE)),
			 context.ids.has_parent);
	return context;
}

static void right_parent_is_continued_with_the_flags_that_we_know(void **state)
{
	(void)state;
	assert_int_equal(begin("00-" TRACE "-" PARENT "-00", 1, 1, 1).ids.flags, 0);
	assert_int_equal(begin("00-" TRACE "-" PARENT "-ff", 1, 0, 1).ids.flags, 3);
	assert_true(begin("cc-" TRACE "-" PARENT "-01-more", 1, 0, 1).ids.has_parent);
}

static void wrong_parent_begins_a_trace(void **state)
{
	static const char *const wrong[] = {
		"",
		"00-" TRACE "-" PARENT,
		"00-" TRACE "-" PARENT "-1",
		"00-" TRACE "-" PARENT "-0g",
		"00-" TRACE "-" PARENT "-01-",
		"cc-" TRACE "-" PARENT "-01.more",
		"ff-" TRACE "-" PARENT "-01",
		"00-" TRACE "-00000000000000A1-01",
		"00-" TRACE "-0000000000000000-01",
		"00-00000000000000000000000000000000-" PARENT "-01",
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
		struct trace_context context = begin(wrong[i], 1, 0, 1);
		assert_false(context.ids.has_parent || context.ids.flags || context.state.len);
	}
	assert_false(begin("00-" TRACE "-" PARENT "-01", 2, 0, 1).ids.has_parent);
}

static void one_of_so_many_is_sampled(void **state)
{
	unsigned n = 0;

	(void)state;
	for (uint64_t seed = 0; seed < 10000; seed++)
		n += begin(NULL, 0, 10, seed).ids.flags;
	assert_in_range(n, 900, 1100);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(right_parent_is_continued_with_the_flags_that_we_know),
		cmocka_unit_test(wrong_parent_begins_a_trace),
		cmocka_unit_test(one_of_so_many_is_sampled),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
