/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/predict: one sampled request, one edit of a configuration, and the report.
 */
#include "edge/predict/predict.h"

#include <sys/stat.h>

#include "cluster/rollout/prediction.h"
#include "core/base/json_fields.h"
#include "core/event/sampler.h"
#include "edge/exchange/telemetry/prediction_sample.h"
#include "edge/route/request_sample.h"
#include "tests/unit/core/net/net_test.h"
#include "tests/unit/edge/edge_test.h"

/* clang-format off */
#define API     "  - {path: {prefix: /api/}, proxy: a}\n"
#define ADMIN   "  - {path: {prefix: /admin/}, guards: [staff], proxy: a}\n"
#define BETA    "  - {path: {prefix: /app/}, match: {cookies: [{name: beta, regex: ^SECRET}]}, proxy: b}\n"
#define TENANT  "  - {path: {prefix: /app/}, match: {headers: [{name: X-Tenant, value: one}]}, proxy: a}\n"
#define REGEX   "  - {path: {regex: '^/u/[0-9]+$'}, guards: [staff], proxy: b}\n"
#define WWW     ", {certificate: www.crt, key: www.key}"
#define DEFAULT "- {name: rest, hosts: ['*'], routes: [{path: {prefix: /}, proxy: b}]}\n"
#define BLOG    "- {name: blog, hosts: ['*.blog.test'], routes: [{path: {prefix: /}, proxy: a}]}\n"

static const char base[] =
	"node: {name: n, region: r}\n"
	"listeners:\n"
	"- {name: http, address: '127.0.0.1:80'}\n"
	"- {name: https, address: '127.0.0.1:443', tls: {certificates: [{certificate: shop.crt, key: shop.key}" WWW "]}}\n"
	"- {name: db, address: '127.0.0.1:5432', tcp: {routes: [{server_names: ['*.db.test'], pool: db}]}}\n"
	"pools:\n"
	"- {name: a, origins: [{address: '127.0.0.1:1'}]}\n"
	"- {name: b, origins: [{address: '127.0.0.1:2'}]}\n"
	"- {name: db, protocol: tcp, origins: [{address: '127.0.0.1:3'}]}\n"
	"maps:\n"
	"- {name: plan, from: $header_x_plan, exact: {gold: '1'}}\n"
	"- {name: moved, from: $path, exact: {/old/a: '1'}}\n"
	"guards:\n"
	"- {name: staff, access: [{name: in, action: allow, clients: [10.0.0.0/8]}, {name: out, action: deny}]}\n"
	"- {name: bots, access: [{name: ua, action: deny, headers: [{name: User-Agent, prefix: bot}]}]}\n"
	"- {name: login, basic: {accounts: ['u:$apr1$salt$4.4dElGG4ZaH5CX88x1a71']}}\n"
	"services:\n"
	BLOG
	"- {name: cdn, hosts: ['~^c[0-9]+$'], routes: [{path: {prefix: /c/}, guards: [bots], proxy: a}]}\n"
	"- {name: pay, hosts: [pay.test], https_only: true, routes: [{path: {exact: /}, proxy: a}]}\n"
	"- name: shop\n"
	"  hosts: [shop.test, www.shop.test]\n"
	"  routes:\n"
	API ADMIN BETA TENANT REGEX
	"  - {path: {prefix: /gold/}, match: {variables: [{name: $map_plan}]}, proxy: b}\n"
	"  - {path: {prefix: /old/}, match: {variables: [{name: $map_moved}]}, redirect: {location: /new}}\n";

#define API_WITH(keys) API, "  - {path: {prefix: /api/}, " keys "}\n"
#define ALL  " (100% of requests)"
#define IDLE " (no recent requests)"

static const struct row {
	const char *request;   /* "PORT HOST TARGET", then "NAME:VALUE" words; NULL: none */
	const char *from, *to; /* every occurrence */
	const char *first;     /* the first effect, after "STOP " or its kind; "": there is none */
} rows[] = {
	/* Harmless changes. */
	{ "443 www.shop.test /api/x?token=SECRET Authorization:SECRET", "name: shop", "name: store", "" },
	{ "80 shop.test /api/", API ADMIN, ADMIN API, "" },
	{ "80 shop.test /api/", "name: http,", "name: plain,", "" },
	{ "80 shop.test /api/", "127.0.0.1:80", "0.0.0.0:80", "" },
	{ "5432 private.db.test", ": db", ": sql", "" },
	{ "443 www.shop.test /api/x Cookie:SECRET;SECRET==", "name: shop", "name: store", "" },
	{ "80 shop.test /app/ Cookie:beta=SECRET", BETA TENANT, TENANT BETA, "" },
	{ "80 shop.test /gold/ X-Plan:gold", "/old/a", "/old/b", "" },
	{ "80 c1 /c/ User-Agent:SECRET", "name: cdn", "name: assets", "" },
	{ "80 shop.test /admin/", "staff", "office", "change shop.test /admin/ gains the guard office" ALL },
	{ "80 shop.test /admin/", API, "", "loss shop.test /api/: requests would get no route" IDLE },
	{ "80 shop.test /api/ Failed:1", API, "", "loss shop.test /api/: requests would get no route" IDLE },
	{ "80 shop.test /private", ":80", ":81", "loss listener http: requests would find the port closed" IDLE },
	{ "80 pay.test /private", "https_only: true, ", "", "change pay.test: requests move from a redirect to HTTPS to pool a" IDLE },
	/* Listeners and certificates. */
	{ "80 shop.test /api/", ":80", ":81", "STOP listener http: 100% of requests would find the port closed" },
	{ "80 shop.test /api/", ":80'", ":80', tls: {certificates: [{certificate: www.crt, key: www.key}]}", "STOP listener http: 100% of requests would fail, because the port requires TLS" },
	{ "443 shop.test /api/", "tls: {", "tls: {client_certificate: {ca: www.crt}, ", "STOP listener https: 100% of requests would fail, because the port requires a client certificate" },
	{ "443 www.shop.test /api/", WWW, "", "STOP no certificate would cover www.shop.test" ALL },
	{ "443 private.blog.test /", WWW, "", "STOP no certificate would cover *.blog.test" ALL },
	{ "80 www.shop.test /api/", WWW, "", "loss no certificate would cover *.blog.test" IDLE },
	{ "443 www.shop.test /api/", WWW, ", {directory: .}", "" },
	{ "443 www.shop.test /api/", "listeners:\n", "state_directory: .\nacme: {directory: 'https://127.0.0.1:1/', agree_to_terms: true, certificates: [{name: new, hosts: [new.test]}]}\nlisteners:\n- {name: new, address: '127.0.0.1:444', tls: {certificates: [{acme: new}]}}\n", "" },
	{ "5432 private.db.test", "*.db.test", "main.db.test", "STOP listener db: 100% of requests would get no route" },
	/* Hosts and routes. */
	{ "80 private.blog.test /private", BLOG, "", "STOP *.blog.test: 100% of requests would get no route, because no service has this host" },
	{ "80 private.blog.test /", BLOG, DEFAULT, "STOP *.blog.test: 100% of requests would lose their route, and fall to the default service rest" },
	{ "80 private.blog.test /", "blog, hosts: ['*.blog.test']", "all, hosts: ['*']", "" },
	{ NULL, ", www.shop.test]", "]", "loss www.shop.test: requests would get no route, because no service has this host" IDLE },
	{ "80 shop.test /api/private", API, "", "STOP shop.test /api/: 100% of requests would get no route" },
	{ "80 shop.test /api/x/../y", "  routes:\n", "  normalize_paths: true\n  routes:\n", "" },
	{ "80 shop.test /api/", API_WITH("respond: {status: 503}"), "STOP shop.test /api/: 100% of requests would get the fixed error 503" },
	{ "80 shop.test /api/x", API_WITH("files: {root: .}"), "STOP shop.test /api/: 100% of requests would find no file" },
	{ "80 shop.test /api/www.crt", API_WITH("files: {root: ., strip_prefix: true}"), "change shop.test /api/: 100% of requests move from pool a to static files" },
	{ "80 shop.test /api/", "  routes:\n", "  https_only: true\n  routes:\n", "change shop.test /api/: 100% of requests move from pool a to a redirect to HTTPS" },
	{ "80 shop.test /api/x", API_WITH("proxy: a, rewrite: {prefix: /v2/}"), "change shop.test /api/: 100% of requests would be rewritten to another URL" },
	{ "80 private.blog.test /a", "{prefix: /}, proxy: a", "{prefix: /}, redirect: {location: /a}", "STOP *.blog.test /: 100% of requests would be redirected in a loop" },
	{ "80 private.blog.test /a", "{prefix: /}, proxy: a", "{prefix: /}, redirect: {location: 'http://$host$path'}", "STOP *.blog.test /: 100% of requests would be redirected in a loop" },
	/* Pools. */
	{ "80 shop.test /api/", API_WITH("proxy: {split: {a: 88, b: 12}}"), "change shop.test /api/: 12% of requests move from pool a to pool b" },
	{ "80 shop.test /api/", "127.0.0.1:1", "127.0.0.1:9", "unknown could not evaluate the responses of pool a: its origins change" ALL },
	/* Conditions. */
	{ "80 shop.test /app/ Cookie:beta=SECRET", BETA, "", "STOP shop.test routes[2] /app/: 100% of requests would get no route" },
	{ "80 shop.test /app/ Cookie:beta=SECRET x-tenant:one", BETA, "", "change shop.test routes[2] /app/: 100% of requests move from pool b to pool a" },
	{ "80 shop.test /app/ X-Tenant:one", "value: one", "value: two", "STOP shop.test routes[3] /app/: 100% of requests would get no route" },
	{ "80 shop.test /app/ Cookie:beta=SECRET", "^SECRET", "^S", "unknown could not evaluate shop.test routes[2] /app/: the sample lacks the value of cookie beta" ALL },
	{ "80 shop.test /api/?v=1", API_WITH("proxy: a, match: {query: [{name: key}]}"), "STOP shop.test /api/: 100% of requests would get no route" },
	{ "80 shop.test /gold/ X-Plan:gold", "gold: '1'", "silver: '1'", "unknown could not evaluate shop.test routes[5] /gold/: the sample lacks the value of variable $map_plan" ALL },
	{ "80 shop.test /old/a", "/old/a", "/old/b", "STOP shop.test routes[6] /old/: 100% of requests would get no route" },
	{ "80 shop.test /u/7", REGEX, "", "STOP shop.test ^/u/[0-9]+$: 100% of requests would get no route" },
	{ NULL, REGEX, "", "unknown could not evaluate shop.test ^/u/[0-9]+$ beyond the sampled requests: it is changed or removed, and no synthetic request matches it" IDLE },
	/* Guards. */
	{ NULL, "[staff], proxy: a", "[bots], proxy: a", "warning shop.test /admin/ loses its guard staff" IDLE },
	{ NULL, "guards: [staff], proxy: a", "proxy: a", "warning shop.test /admin/ loses its guard staff" IDLE },
	{ NULL, "guards: [staff], proxy: b", "proxy: b", "warning shop.test ^/u/[0-9]+$ loses its guard staff" IDLE },
	{ NULL, "guards: [bots], ", "", "warning ~^c[0-9]+$ /c/ loses its guard bots" IDLE },
	{ NULL, API, API "  - {path: {prefix: /admin/users}, proxy: a}\n", "warning shop.test /admin/users loses its guard staff" IDLE },
	{ "80 shop.test /admin/", "action: deny}", "action: deny, dry_run: true}", "warning shop.test /admin/ loses its guard staff" ALL },
	{ "80 shop.test /admin/", "10.0.0.0/8", "10.9.0.0/16", "STOP shop.test /admin/: 100% of requests would be denied by guard staff" },
	{ "80 shop.test /api/", API_WITH("proxy: a, guards: [login]"), "STOP shop.test /api/: 100% of requests would be denied by guard login, because they have no credentials" },
	{ "80 shop.test /api/ Authorization:SECRET", API_WITH("proxy: a, guards: [login]"), "change shop.test /api/ gains the guard login" ALL },
	{ "80 c1 /c/ User-Agent:SECRET", "prefix: bot", "prefix: crawler", "unknown could not evaluate guard bots: the sample lacks a value that its access rules test" ALL },
};
/* clang-format on */

static struct test_folder folder;

static struct edge_config *compile_edited(const char *text, const char *from, const char *to)
{
	CLEANUP(buf_fini) struct buf errors;
	struct edge_config *config = NULL;
	char path[NET_TEST_PATH];
	FILE *file = fopen(test_file(&folder, "edge.yaml", path), "w");

	assert_true(file && (!from || strstr(text, from)));
	for (const char *at; from && (at = strstr(text, from)); text = at + strlen(from))
		fprintf(file, "%.*s%s", (int)(at - text), text, to);
	fputs(text, file);
	fclose(file);
	buf_init(&errors, 1 << 20);
	if (edge_config_read(path, NULL, &errors, &config) != EDGE_CONFIG_OK)
		fail_msg("%s", buf_text(&errors));
	return config;
}

static void describe(const void *info, struct request_info *ret_info)
{
	*ret_info = *(const struct request_info *)info;
}

/* As a worker does. */
static void sample_http(const struct edge_config *config, const struct conn_info *conn,
			struct http_head *head, struct request_sample *sample)
{
	struct regex_scratch *scratch;
	struct route_selection found;

	assert_int_equal(regex_scratch_new(REGEX_MAX_STEPS, &scratch), 0);
	struct map_view maps = map_view_of(config->maps, scratch, NULL, head->arena);
	const struct addr client = conn_info_remote_addr(conn);
	struct request_info info = { .request = head,
				     .conn = conn,
				     .peer = &client,
				     .client = &client,
				     .maps = &maps.maps };
	struct match_request request = { .head = head,
					 .path = head->path,
					 .client = info.client,
					 .secure = conn->is_tls,
					 .scratch = scratch,
					 .arena = head->arena,
					 .describe = describe,
					 .subject = &info };
	struct guard_request guards = { .info = &info, .arena = head->arena, .scratch = scratch };
	const struct service *service =
		service_find(config->services, head->host, SPAN_NONE, scratch);

	if (route_select(service, &request, &found) == REASON_DONE)
		guards.chain = found.route->guards;
	request.path = head->path;
	sample_set_cacheable(sample, head, &(struct http_head){ .status = 200 });
	sample_set_request(sample, service, config->maps, &request, &guards);
	regex_scratch_free(scratch);
}

static void sample_text(const struct edge_config *config, const char *text, struct sampler *sampler)
{
	CLEANUP(arena_fini) struct arena arena;
	struct span rest = span_str(text), word, name;
	struct request_sample sample;
	struct http_head head;
	uint64_t port = 0;

	arena_init(&arena, HTTP_ARENA_BYTES);
	assert_int_equal(http_head_init(&head, &arena), 0);
	assert_true(span_cut(&rest, ' ', &word) && span_to_u64(word, UINT16_MAX, &port) &&
		    span_cut(&rest, ' ', &head.host));
	struct conn_info_fixed conn = { .remote = addr_from_ip(SPAN_LIT("\12\1\1\1"), 1),
					.local = addr_from_ip(SPAN_LIT("\177\0\0\1"),
							      (uint16_t)port),
					.tls_version = port == 443 ? "TLSv1.3" : "",
					.tls_cipher = "",
					.server_name = head.host };
	conn_info_fixed_init(&conn);
	sample_init(&sample, &conn.info, SPAN_NONE);
	sample.is_served = !strstr(text, "Failed:");
	sample_set_text(&sample, SPAN_NONE, head.host, SPAN_NONE);
	if (span_cut(&rest, ' ', &head.query) && span_cut(&head.query, '?', &head.path)) {
		head.method = HTTP_METHOD_GET;
		head.method_text = SPAN_LIT("GET");
		while (span_cut(&rest, ' ', &word) && span_cut(&word, ':', &name))
			assert_int_equal(
				http_head_append(
					&head,
					(struct http_header){ name, word,
							      (uint16_t)http_name_lookup(name) }),
				0);
		sample_http(config, &conn.info, &head, &sample);
	}
	assert_null(memmem(&sample, sample_bytes(&sample).len, "SECRET", 6));
	assert_true(sampler_wants(sampler, 0));
	sampler_add(sampler, 0, sample_bytes(&sample));
}

static bool row_passes(const char *text, const struct edge_config *before, const struct row *row)
{
	struct edge_config *after = compile_edited(text, row->from, row->to);
	CLEANUP(buf_fini) struct buf sample;
	struct sampler sampler = { 0 };
	struct loop *loop;
	char first[512] = "";

	buf_init(&sample, 1 << 20);
	assert_int_equal(loop_new("test", &loop), 0);
	assert_int_equal(sampler_init(&sampler, loop, sizeof(struct request_sample), 1), 0);
	if (row->request)
		sample_text(before, row->request, &sampler);
	sampler_copy(&sampler, loop_now(loop), &sample);
	CLEANUP(json_drop)
	json_t *report = edge_predict(before, before->certs, after, buf_span(&sample), NULL,
				      &(struct edge_load){ 0 });
	sampler_fini(&sampler);
	loop_free(loop);
	edge_config_unref(after);

	assert_int_equal(json_integer_value(json_object_get(report, "sampled")),
			 row->request != NULL);
	JSON_EACH (effect, json_object_get(report, "effects")) {
		const char *line = string_at(effect, "text");

		assert_true(!strstr(line, "private") && !strstr(line, "SECRET"));
		if (!first[0])
			snprintf(first, sizeof(first), "%s %s",
				 prediction_loss(report) ? "STOP" : string_at(effect, "kind"),
				 line);
	}
	if (strcmp(first, row->first) != 0)
		print_error("%s -> %s\n  expected: %s\n  reported: %s\n", row->from, row->to,
			    row->first, first);
	return strcmp(first, row->first) == 0;
}

static void each_edit_has_its_effect(void **state)
{
	struct edge_config *before = compile_edited(base, NULL, NULL);
	unsigned n_failed = 0;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		n_failed += !row_passes(base, before, &rows[i]);
	edge_config_unref(before);
	assert_int_equal(n_failed, 0);
}

/* The tenants have more conditions on one path than a sample has results. */
static void one_edit_is_found_among_thousands_of_routes(void **state)
{
	static const struct row edits[] = {
		{ NULL, "/r1500/", "/x/",
		  "loss shop.test /r1500/: requests would get no route" IDLE },
		{ "80 shop.test /t/ X-T:t90", "value: t90", "value: x",
		  "STOP shop.test routes[97] /t/: 100% of requests would get no route" },
	};
	CLEANUP(buf_fini) struct buf text;

	(void)state;
	buf_init(&text, 1 << 20);
	buf_add_str(&text, base);
	for (int i = 0; i < 100; i++)
		buf_printf(&text,
			   "  - {path: {prefix: /t/}, proxy: a, match: {headers: [{name: X-T, "
			   "value: t%d}]}}\n",
			   i);
	for (int i = 0; i < 2000; i++)
		buf_printf(&text, "  - {path: {prefix: /r%d/}, proxy: a}\n", i);
	for (int i = 0; i < 2000; i++)
		buf_printf(&text,
			   "- {name: s%d, hosts: [s%d.test], routes: [{path: {prefix: /}, proxy: "
			   "a}]}\n",
			   i, i);
	struct edge_config *before = compile_edited(buf_text(&text), NULL, NULL);
	for (size_t i = 0; i < ARRAY_LEN(edits); i++)
		assert_true(row_passes(buf_text(&text), before, &edits[i]));
	edge_config_unref(before);
}

/* The sampled request is a GET. */
static void primary_has_its_effects(void **state)
{
	/* clang-format off */
#define PRIMARY "  primary: {pool: a, path: /primary}\n"
#define ORDERS  "  - {path: {prefix: /orders/}, proxy: a, primary: write}\n"
	static const struct row edits[] = {
		{ "80 db.test /orders/", "by_method", "by_method, priority: low", "" },
		{ NULL, "name: cdn,", "name: cdn, primary: {pool: a, path: /p},", "change service cdn: requests are writes, which every region but the primary's would forward" IDLE },
		{ "80 db.test /", "by_method", "write", "change db.test /: 100% of requests are writes, which every region but the primary's would forward" },
		{ "80 db.test / Failed:1", "by_method", "write", "change db.test /: 100% of requests are writes, which every region but the primary's would forward" },
		{ "80 db.test /", "by_method", "read", "change db.test /: requests would no longer be forwarded to the primary" IDLE },
		{ "80 db.test /", "by_method", "ignore", "change db.test /: 100% of requests would stay local after their client's write" },
		{ "80 db.test /orders/", ORDERS PRIMARY, "", "warning service db: 100% of requests would no longer be forwarded to the primary" },
		{ "80 db.test /", "/primary", "/leader", "unknown could not evaluate the new settings in services[db].primary" },
	};
	/* clang-format on */
	CLEANUP(buf_fini) struct buf text;
	const char *listeners = strstr(base, "- {name: http,");
	unsigned n_failed = 0;

	(void)state;
	buf_init(&text, 1 << 20);
	buf_printf(&text,
		   "cluster: {listen: '127.0.0.1:7946', keyring: www.key, identity: .}\n%.*s"
		   "- {name: rescue, address: '127.0.0.1:7947', rescue: true}\n%s"
		   "- name: db\n  hosts: [db.test]\n  routes:\n"
		   "  - {path: {prefix: /}, proxy: a, primary: by_method}\n" ORDERS PRIMARY,
		   (int)(listeners - base), base, listeners);
	struct edge_config *before = compile_edited(buf_text(&text), NULL, NULL);
	for (size_t i = 0; i < ARRAY_LEN(edits); i++)
		n_failed += !row_passes(buf_text(&text), before, &edits[i]);
	edge_config_unref(before);
	assert_int_equal(n_failed, 0);
}

static void each_byte_of_a_host_changes_its_key(void **state)
{
	const struct service_conf conf = { .n_hosts = 1000 };
	const struct service service = { .conf = &conf };
	struct http_head head = { 0 };
	const struct exchange x = { .service = &service, .request = &head };
	char host[] = "customer-1.eu-west.example.com";

	(void)state;
	for (size_t len = 1; len < sizeof(host); len++) {
		head.host = span_of(host, len);
		for (size_t i = 0; i < len; i++) {
			uint32_t key = prediction_sample_key(&x);

			host[i] ^= 1;
			assert_int_not_equal(prediction_sample_key(&x), key);
		}
	}
}

int main(void)
{
	static const char *const files[] = { "edge.yaml", "shop.crt", "shop.key",
					     "www.crt",   "www.key",  NULL };
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_edit_has_its_effect),
		cmocka_unit_test(one_edit_is_found_among_thousands_of_routes),
		cmocka_unit_test(primary_has_its_effects),
		cmocka_unit_test(each_byte_of_a_host_changes_its_key),
	};

	umask(077);
	test_folder_make(&folder);
	cert_make(&folder, "shop", "shop.test", "DNS:shop.test");
	cert_make(&folder, "www", "www.shop.test", "DNS:www.shop.test,DNS:*.blog.test");
	int r = cmocka_run_group_tests(tests, NULL, NULL);
	test_folder_remove(&folder, files);
	return r;
}
