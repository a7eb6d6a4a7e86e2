/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/purge_event: what one edge says another understands, also of another version.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/purge/cluster_purge.h"

static void each_purge_comes_back(void **state)
{
	(void)state;
	for (unsigned kind = 0; kind < PURGE_N_KINDS; kind++) {
		for (unsigned how = PURGE_MODE_DELETE; how <= PURGE_MODE_REVALIDATE; how++) {
			const struct edge_purge said = { .kind = (enum purge_kind)kind,
							 .how = (enum purge_mode)how,
							 .text = SPAN_LIT("//a/b") };
			struct edge_purge came;
			struct buf bytes;
			buf_init(&bytes, 4096);
			purge_event_put(&bytes, &said);
			assert_true(purge_event_read(buf_span(&bytes), &came));
			assert_int_equal(came.kind, kind);
			assert_int_equal(came.how, how);
			assert_true(span_eq(came.text, said.text));
			buf_fini(&bytes);
		}
	}
}

/* They stand in journals. */
static void form_stays_for_ever(void **state)
{
	struct edge_purge purge;

	(void)state;
	assert_true(purge_event_read(SPAN_LIT("us//a/b"), &purge));
	assert_true(purge.kind == PURGE_URL && purge.how == PURGE_MODE_STALE);
	assert_true(purge_event_read(SPAN_LIT("pg//a/"), &purge) && purge.kind == PURGE_PREFIX);
	assert_true(purge_event_read(SPAN_LIT("tgnews"), &purge) && purge.kind == PURGE_TAG);
	assert_true(purge_event_read(SPAN_LIT("ag"), &purge) && purge.kind == PURGE_ALL);
	assert_true(purge_event_read(SPAN_LIT("spurge:web\ntgnews"), &purge));
	assert_true(span_eq(purge.scopes, SPAN_LIT("purge:web")) &&
		    span_eq(purge.text, SPAN_LIT("news")));
	assert_false(purge_event_read(SPAN_LIT("s\nag"), &purge));
	assert_false(purge_event_read(SPAN_LIT("spurge:web"), &purge));
	assert_false(purge_event_read(SPAN_NONE, &purge));
	assert_false(purge_event_read(SPAN_LIT("u"), &purge));
	assert_false(purge_event_read(SPAN_LIT("zg//a/"), &purge));
	assert_false(purge_event_read(SPAN_LIT("u\0//a/"), &purge));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_purge_comes_back),
		cmocka_unit_test(form_stays_for_ever),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
