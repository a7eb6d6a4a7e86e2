/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/discover/etcd: conversations, as etcd 3.4 has them.
 */
#include "edge/discover/etcd.h"

#include "tests/unit/edge/discover/registry_test.h"

/* "/s/a" and so on in base64. */
#define KEY_A "L3MvYQ=="
#define KEY_B "L3MvYg=="

static struct registry_entries book;
static struct etcd_state etcd;
static struct discover_conf conf = { .etcd = { .set = true, .prefix = "/s/" } };
static char reterr[REGISTRY_TEXT];

static int begin(void **state)
{
	(void)state;
	conf.etcd.user = conf.etcd.password = NULL;
	etcd = (struct etcd_state){ .revision = 0 };
	etcd_init(&etcd, &conf, &book);
	return 0;
}

static int end(void **state)
{
	(void)state;
	registry_entries_clear(&book);
	return 0;
}

static enum registry_outcome hear(const char *text)
{
	return etcd_parse(&etcd, 200, span_str(text), reterr);
}

static void asks(const char *path, const char *body, bool streams)
{
	struct registry_request ask;

	ask_init(&ask);
	etcd_build_request(&etcd, &ask);
	assert_string_equal(buf_text(&ask.path), path);
	assert_non_null(strstr(buf_text(&ask.body), body));
	assert_int_equal(ask.streams, streams);
	ask_fini(&ask);
}

/* One server, 10.0.0.1:80. */
static void list(void)
{
	assert_int_equal(hear("{\"header\":{\"revision\":\"41\"},\"kvs\":[{\"key\":\"" KEY_A
			      "\",\"value\":\"MTAuMC4wLjE6ODA=\"}],\"count\":\"1\"}"),
			 REGISTRY_CHANGED);
	book_is(&book, "10.0.0.1:80");
}

static void list_is_followed_from_its_revision(void **state)
{
	(void)state;
	asks("/v3/kv/range", "\"key\":\"L3Mv\",\"range_end\":\"L3Mw\"", false);
	list();
	asks("/v3/watch", "\"start_revision\":\"42\"", true);
	assert_int_equal(hear("{\"result\":{\"header\":{\"revision\":\"50\"},\"created\":true}}"),
			 REGISTRY_UNCHANGED);
	asks("/v3/watch", "\"start_revision\":\"42\"", true); /* the events up to 50 come yet */
	/* {"address":"10.0.0.2:80","weight":3} */
	assert_int_equal(hear("{\"result\":{\"events\":[{\"kv\":{\"key\":\"" KEY_B
			      "\",\"mod_revision\":\"51\",\"value\":"
			      "\"eyJhZGRyZXNzIjoiMTAuMC4wLjI6ODAiLCJ3ZWlnaHQiOjN9\"}},{\"type\":"
			      "\"DELETE\",\"kv\":{\"key\":\"" KEY_A
			      "\",\"mod_revision\":\"52\"}}]}}"),
			 REGISTRY_CHANGED);
	book_is(&book, "10.0.0.2:80*3");
	assert_int_equal(hear("{\"result\":{\"header\":{\"revision\":\"70\"}}}"),
			 REGISTRY_UNCHANGED);
	asks("/v3/watch", "\"start_revision\":\"53\"", true);
	etcd_relist(&etcd);
	asks("/v3/kv/range", "", false);
}

static void watch_at_an_older_revision_than_the_list_is_abandoned(void **state)
{
	(void)state;
	list();
	assert_int_equal(hear("{\"result\":{\"header\":{\"revision\":\"41\"},\"created\":true}}"),
			 REGISTRY_UNCHANGED);
	assert_int_equal(hear("{\"result\":{\"header\":{\"revision\":\"40\"},\"created\":true}}"),
			 REGISTRY_RELIST);
}

static void watch_errors_name_their_cause(void **state)
{
	(void)state;
	list();
	assert_int_equal(hear("{\"error\":{\"grpc_code\":14,\"message\":\"no leader\"}}"),
			 REGISTRY_ERROR);
	assert_string_equal(reterr, "no leader");
	assert_int_equal(hear("{\"result\":{\"canceled\":true,\"cancel_reason\":\"denied\"}}"),
			 REGISTRY_ERROR);
	assert_string_equal(reterr, "denied");
}

static void compacted_revision_asks_for_all_again(void **state)
{
	(void)state;
	list();
	assert_int_equal(hear("{\"result\":{\"canceled\":true,\"compact_revision\":\"90\"}}"),
			 REGISTRY_RELIST);
	etcd_relist(&etcd);
	asks("/v3/kv/range", "", false);
	book_is(&book, "10.0.0.1:80"); /* until then */
	list();
	assert_int_equal(hear("{\"error\":{\"grpc_code\":14}}"), REGISTRY_RELIST);
}

static void value_that_is_no_server_changes_nothing(void **state)
{
	(void)state;
	list();
	/* "{address: 1", "hello world" */
	assert_int_equal(hear("{\"result\":{\"events\":[{\"kv\":{\"key\":\"" KEY_A
			      "\",\"value\":\"e2FkZHJlc3M6IDE=\"}},{\"kv\":{\"key\":\"" KEY_B
			      "\",\"value\":\"aGVsbG8gd29ybGQ=\"}},{\"kv\":{\"key\":\"?\"}},{}]}}"),
			 REGISTRY_CHANGED);
	book_is(&book, "10.0.0.1:80");
}

static void answer_without_a_revision_is_wrong(void **state)
{
	(void)state;
	assert_int_equal(hear("{\"kvs\":[]}"), REGISTRY_ERROR);
	assert_int_equal(hear("no JSON"), REGISTRY_ERROR);
	assert_true(reterr[0]);
}

static void user_logs_in_and_again_when_the_token_is_old(void **state)
{
	struct registry_request ask;

	(void)state;
	conf.etcd.user = "edge";
	conf.etcd.password = "secret";
	etcd_init(&etcd, &conf, &book);
	asks("/v3/auth/authenticate", "\"password\":\"secret\"", false);
	assert_int_equal(hear("{\"token\":\"a\\r\\nb\"}"), REGISTRY_ERROR);
	assert_int_equal(hear("{\"token\":\"abc.1\"}"), REGISTRY_UNCHANGED);
	ask_init(&ask);
	etcd_build_request(&etcd, &ask);
	assert_string_equal(buf_text(&ask.header), "Authorization: abc.1");
	ask_fini(&ask);
	assert_int_equal(
		etcd_parse(&etcd, 401, SPAN_LIT("{\"message\":\"invalid auth token\"}"), reterr),
		REGISTRY_ERROR);
	assert_string_equal(reterr, "status 401: invalid auth token");
	etcd_relist(&etcd);
	asks("/v3/auth/authenticate", "edge", false);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(list_is_followed_from_its_revision, begin, end),
		cmocka_unit_test_setup_teardown(
			watch_at_an_older_revision_than_the_list_is_abandoned, begin, end),
		cmocka_unit_test_setup_teardown(watch_errors_name_their_cause, begin, end),
		cmocka_unit_test_setup_teardown(compacted_revision_asks_for_all_again, begin, end),
		cmocka_unit_test_setup_teardown(value_that_is_no_server_changes_nothing, begin,
						end),
		cmocka_unit_test_setup_teardown(answer_without_a_revision_is_wrong, begin, end),
		cmocka_unit_test_setup_teardown(user_logs_in_and_again_when_the_token_is_old, begin,
						end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
