/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/discover/kubernetes: conversations, as its documentation has them.
 */
#include "edge/discover/kubernetes.h"

#include "tests/unit/edge/discover/registry_test.h"

#define SLICE(name, version, endpoints)                                                            \
	"{\"metadata\":{\"name\":\"" name "\",\"resourceVersion\":\"" version                      \
	"\"},\"endpoints\":[" endpoints                                                            \
	"],\"ports\":[{\"name\":\"admin\",\"port\":9000},{\"name\":\"http\",\"port\":8080}]}"
#define READY(ip)   "{\"addresses\":[\"" ip "\"],\"conditions\":{\"ready\":true},\"zone\":\"z1\"}"
#define UNREADY(ip) "{\"addresses\":[\"" ip "\"],\"conditions\":{\"ready\":false}}"

static struct registry_entries book;
static struct kubernetes_state kubernetes;
static struct discover_conf conf = {
	.kubernetes = { .set = true, .service = "app", .name_space = "shop", .port = "http" }
};
static char reterr[REGISTRY_TEXT], mismatch[REGISTRY_TEXT];

static int begin(void **state)
{
	(void)state;
	kubernetes = (struct kubernetes_state){ .watches = false };
	conf.kubernetes.port = "http";
	conf.kubernetes.ip_family = KUBERNETES_FAMILY_AUTO;
	conf.kubernetes.token_file = "/dev/null";
	kubernetes_init(&kubernetes, &conf, &book);
	return 0;
}

static int end(void **state)
{
	(void)state;
	kubernetes_fini(&kubernetes);
	registry_entries_clear(&book);
	return 0;
}

static enum registry_outcome hear(long status, const char *text)
{
	enum registry_outcome outcome =
		kubernetes_parse(&kubernetes, status, span_str(text), reterr);

	mismatch[0] = '\0';
	if (outcome == REGISTRY_CHANGED)
		assert_int_equal(kubernetes_fill(&kubernetes, mismatch), 0);
	return outcome;
}

static void asks(const char *words)
{
	struct registry_request ask;

	ask_init(&ask);
	kubernetes_build_request(&kubernetes, &ask);
	assert_non_null(strstr(buf_text(&ask.path), words));
	assert_int_equal(ask.streams, strstr(words, "resourceVersion") != NULL);
	ask_fini(&ask);
}

static void list(void)
{
	assert_int_equal(hear(200, "{\"metadata\":{\"resourceVersion\":\"7\"},\"items\":[" SLICE(
					   "app-1", "5",
					   READY("10.1.0.1") "," UNREADY(
						   "10.1.0.2")) "," SLICE("app-2", "6",
									  READY("fd00::1")) "]}"),
			 REGISTRY_CHANGED);
	book_is(&book, "10.1.0.1:8080@z1 [fd00::1]:8080@z1");
}

static void slices_are_listed_then_watched_from_the_lists_version(void **state)
{
	(void)state;
	asks("/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices"
	     "?labelSelector=kubernetes.io%2Fservice-name%3Dapp");
	list();
	asks("&resourceVersion=7");
	assert_int_equal(
		hear(200, "{\"type\":\"MODIFIED\",\"object\":" SLICE(
				  "app-1", "9", UNREADY("10.1.0.1") "," READY("10.1.0.2")) "}"),
		REGISTRY_CHANGED);
	book_is(&book, "10.1.0.2:8080@z1 [fd00::1]:8080@z1");
	assert_int_equal(
		hear(200, "{\"type\":\"DELETED\",\"object\":" SLICE("app-2", "10", "") "}"),
		REGISTRY_CHANGED);
	assert_int_equal(hear(200, "{\"type\":\"BOOKMARK\",\"object\":{\"metadata\":{"
				   "\"resourceVersion\":\"99\"}}}"),
			 REGISTRY_UNCHANGED);
	book_is(&book, "10.1.0.2:8080@z1");
	asks("&resourceVersion=99");
	kubernetes_relist(&kubernetes);
	assert_false(kubernetes.watches);
}

#define ENDING(ip, serving)                                                                        \
	"{\"addresses\":[\"" ip                                                                    \
	"\"],\"conditions\":{\"ready\":false,\"terminating\":true,\"serving\":" serving "}}"
#define CHANGE(name, endpoints) "{\"type\":\"MODIFIED\",\"object\":" SLICE(name, "9", endpoints) "}"

static void terminating_pods_serve_only_while_none_is_ready(void **state)
{
	(void)state;
	list();
	hear(200, CHANGE("app-1", ENDING("10.1.0.1", "true") "," ENDING("10.1.0.2", "false")));
	book_is(&book, "[fd00::1]:8080@z1");
	hear(200, CHANGE("app-2", UNREADY("fd00::1")));
	book_is(&book, "10.1.0.1:8080");
	hear(200, CHANGE("app-2", READY("fd00::1")));
	book_is(&book, "[fd00::1]:8080@z1");
}

static void forgotten_version_asks_for_all_again(void **state)
{
	static const char gone[] = "{\"kind\":\"Status\",\"code\":410,\"message\":\"too old\"}";

	(void)state;
	list();
	assert_int_equal(hear(410, gone), REGISTRY_RELIST);
	kubernetes_relist(&kubernetes);
	list();
	assert_int_equal(hear(200, "{\"type\":\"ERROR\",\"object\":{\"code\":410}}"),
			 REGISTRY_RELIST);
	kubernetes_relist(&kubernetes);
	assert_int_equal(hear(410, gone), REGISTRY_ERROR); /* of a list it would be a circle */
	book_is(&book, "10.1.0.1:8080@z1 [fd00::1]:8080@z1");
}

static void refusals_and_nonsense_leave_what_is_known(void **state)
{
	(void)state;
	list();
	asks("&resourceVersion=7");
	assert_int_equal(hear(403, "{\"message\":\"endpointslices is forbidden\"}"),
			 REGISTRY_ERROR);
	assert_non_null(strstr(reterr, "status 403: endpointslices is forbidden; no token"));
	kubernetes_relist(&kubernetes);
	assert_int_equal(hear(200, "{\"metadata\":{\"resourceVersion\":\"1&watch=0\"}}"),
			 REGISTRY_ERROR);
	assert_int_equal(hear(200, "{\"items\":"), REGISTRY_ERROR);
	book_is(&book, "10.1.0.1:8080@z1 [fd00::1]:8080@z1");
}

/* In these, ' stands for ". */
/* clang-format off */
#define TYPED(name, type, ip, ports) \
	"{'metadata':{'name':'" name "'},'addressType':'" type "','endpoints':[{'addresses':['" ip "']}],'ports':[" ports "]}"
#define V4(ports)        TYPED("a", "IPv4", "10.0.0.1", ports)
#define V4_MORE(ports)   TYPED("b", "IPv4", "10.0.0.2", ports)
#define V6(ports)        TYPED("c", "IPv6", "fd00::1", ports)
#define V4_EMPTY         "{'metadata':{'name':'a'},'addressType':'IPv4','endpoints':null,'ports':null}"
#define PORT(name, port) "{'name':'" name "','port':" #port ",'protocol':'TCP'}"
#define HTTP             PORT("http", 80)
#define METRICS          PORT("metrics", 9100)
#define STATSD           "{'name':'statsd','port':8125,'protocol':'UDP'}"
#define LIST(slices)     "{'metadata':{'resourceVersion':'1'},'items':[" slices "]}"
#define MODIFIED(slice)  "{'type':'MODIFIED','object':" slice "}"
/* clang-format on */

/* `error`: a part of the expected text; NULL: no error. */
static void yields(const char *quoted, const char *servers, const char *error)
{
	char text[1024];

	snprintf(text, sizeof(text), "%s", quoted);
	for (char *quote = text; (quote = strchr(quote, '\''));)
		*quote = '"';
	assert_int_equal(hear(200, text), REGISTRY_CHANGED);
	book_is(&book, servers);
	if (!error || !strstr(mismatch, error))
		assert_string_equal(mismatch, error ? error : "");
}

static void port_and_family_are_chosen_or_the_mismatch_is_named(void **state)
{
	enum { AUTO = KUBERNETES_FAMILY_AUTO };
	/* clang-format off */
	static const struct {
		const char *port;
		int family;
		const char *list, *servers, *error;
	} rows[] = {
		{ NULL, AUTO, LIST(V4(HTTP)), "10.0.0.1:80", NULL },
		{ NULL, AUTO, LIST(V4(STATSD "," HTTP)), "10.0.0.1:80", NULL },
		{ NULL, AUTO, LIST(V4(HTTP "," PORT("alias", 80))), "10.0.0.1:80", NULL },
		{ NULL, AUTO, LIST(V4(HTTP) "," V4_MORE(PORT("http", 81))), "10.0.0.1:80 10.0.0.2:81", NULL },
		{ NULL, AUTO, LIST(V4(METRICS "," HTTP)), "", "one of: metrics (9100), http (80)" },
		{ NULL, AUTO, LIST(V4(METRICS) "," V4_MORE(HTTP)), "", "several TCP ports" },
		{ NULL, AUTO, LIST(V4(STATSD)), "", "no TCP port;" },
		{ NULL, AUTO, LIST(""), "", "Service shop/app does not exist" },
		{ "http", AUTO, LIST(V4_EMPTY), "", NULL },
		{ "http", AUTO, LIST(V4(METRICS) "," V4_MORE(METRICS "," HTTP)), "10.0.0.2:80", NULL },
		{ "9100", AUTO, LIST(V4(HTTP "," METRICS)), "10.0.0.1:9100", NULL },
		{ "8080", AUTO, LIST(V4(HTTP)), "", "targetPort" },
		{ "htttp", AUTO, LIST(V4(HTTP)), "", "one of: http (80)" },
		{ "statsd", AUTO, LIST(V4(STATSD "," HTTP)), "", "no TCP port \"statsd\"" },
		{ NULL, AUTO, LIST(V6(HTTP) "," V4(HTTP)), "10.0.0.1:80", NULL },
		{ NULL, AUTO, LIST(V6(HTTP)), "[fd00::1]:80", NULL },
		{ NULL, AUTO, LIST(V6(HTTP) "," V4_EMPTY), "[fd00::1]:80", NULL },
		{ NULL, KUBERNETES_FAMILY_IPV6, LIST(V6(HTTP) "," V4(HTTP)), "[fd00::1]:80", NULL },
		{ NULL, KUBERNETES_FAMILY_BOTH, LIST(V6(HTTP) "," V4(HTTP)), "10.0.0.1:80 [fd00::1]:80", NULL },
		{ NULL, KUBERNETES_FAMILY_IPV4, LIST(V6(HTTP)), "", "only IPv6" },
	};
	/* clang-format on */

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		begin(state);
		conf.kubernetes.port = rows[i].port;
		conf.kubernetes.ip_family = rows[i].family;
		yields(rows[i].list, rows[i].servers, rows[i].error);
		end(state);
	}
}

static void service_that_gains_a_port_keeps_its_traffic(void **state)
{
	(void)state;
	conf.kubernetes.port = NULL;
	yields(LIST(V4(HTTP)), "10.0.0.1:80", NULL);
	yields(MODIFIED(V4(METRICS "," HTTP)), "10.0.0.1:80", "port 80 stays in use");
	yields(MODIFIED(V4(METRICS "," PORT("http", 81))), "", "several TCP ports");
}

static void deleted_pod_does_not_return_by_its_ipv6_address(void **state)
{
	(void)state;
	yields(LIST(V4(HTTP) "," V6(HTTP)), "10.0.0.1:80", NULL);
	yields(MODIFIED(V4_EMPTY), "", NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			slices_are_listed_then_watched_from_the_lists_version, begin, end),
		cmocka_unit_test_setup_teardown(terminating_pods_serve_only_while_none_is_ready,
						begin, end),
		cmocka_unit_test(port_and_family_are_chosen_or_the_mismatch_is_named),
		cmocka_unit_test_setup_teardown(service_that_gains_a_port_keeps_its_traffic, begin,
						end),
		cmocka_unit_test_setup_teardown(deleted_pod_does_not_return_by_its_ipv6_address,
						begin, end),
		cmocka_unit_test_setup_teardown(forgotten_version_asks_for_all_again, begin, end),
		cmocka_unit_test_setup_teardown(refusals_and_nonsense_leave_what_is_known, begin,
						end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
