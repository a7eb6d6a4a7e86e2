/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster_endpoint: the default port, and which servers a client with only a pinned CA key trusts.
 */
#include "tests/unit/cluster/fixture.h"

#include <signal.h>
#include <time.h>

#include "core/admin/admin.h"
#include "core/conf/common_conf.h"
#include "ctl/lib/admin_client.h"

static struct {
	struct sign_key *key;
	uint8_t ca_public[CRYPTO_KEY_BYTES], cert[CERTIFICATE_MAX_BYTES];
	struct tls_member_peer peer;
	struct loop *loop;
	struct api_response response;
	unsigned n_served;
} edge;

static int setup(void **state)
{
	struct certificate cert = { .name = "edge-1",
				    .region = "eu",
				    .roles = ROLE_EDGE,
				    .not_before_s = FIXTURE_NOW_S,
				    .not_after_s = time(NULL) + 3600 };
	struct sign_key *ca;

	(void)state;
	assert_int_equal(sign_key_new((uint8_t[CRYPTO_KEY_BYTES]){ 1 }, &ca), 0);
	assert_int_equal(sign_key_new((uint8_t[CRYPTO_KEY_BYTES]){ 2 }, &edge.key), 0);
	sign_key_public(ca, edge.ca_public);
	sign_key_public(edge.key, cert.public_key);
	sign_key_public(edge.key, edge.peer.key);
	edge.peer.member_cert.at = edge.cert;
	int r = certificate_issue(ca, &cert, edge.cert, &edge.peer.member_cert.len);
	sign_key_free(ca);
	return r;
}

static int teardown(void **state)
{
	(void)state;
	sign_key_free(edge.key);
	return 0;
}

static void the_port_is_optional(void **state)
{
	static const char *const cases[][2] = {
		{ "cluster://a.example/", "https://a.example:7948" },
		{ "cluster://a.example:1", "https://a.example:1" },
		{ "cluster://[::1]", "https://[::1]:7948" },
		{ "cluster://[::1]:1", "https://[::1]:1" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		CLEANUP(buf_fini) struct buf url;

		buf_init(&url, 64);
		cluster_endpoint_add_url(&url, cases[i][0]);
		assert_string_equal(buf_text(&url), cases[i][1]);
	}
}

static void a_certificate_needs_its_key_and_its_time(void **state)
{
	char problem[CLUSTER_ENDPOINT_PROBLEM_MAX];
	struct tls_member_peer other = edge.peer;
	struct certificate cert;
	int64_t now_s = time(NULL);

	(void)state;
	other.key[0] ^= 1;
	assert_true(cluster_endpoint_verify(&edge.peer, edge.ca_public, 0, now_s, &cert, problem));
	assert_false(cluster_endpoint_verify(&other, edge.ca_public, 0, now_s, &cert, problem));
	assert_false(cluster_endpoint_verify(&edge.peer, edge.ca_public, 0, now_s + 7200, &cert,
					     problem));
}

static struct tls_context *get_test_tls(void *tls)
{
	return tls;
}

static void serve_counted(struct admin_request *request, void *arg)
{
	(void)arg;
	edge.n_served++;
	admin_reply_json(request, json_object());
}

static void on_test_response(const struct api_response *response, void *arg)
{
	(void)arg;
	edge.response = *response;
	loop_stop(edge.loop);
}

/* Starts an edge's endpoint with the routes /open and /closed, and sends one POST. */
static int post_with_pin(const char *path, unsigned roles)
{
	const struct tls_member_conf tls_conf = { true, edge.key, edge.peer.member_cert,
						  edge.ca_public, NULL };
	const struct api_endpoint endpoint = { .admin = "cluster://127.0.0.1",
					       .ca_public = edge.ca_public,
					       .server_roles = roles };
	struct admin_section conf = { .set = true };
	struct sock_registry *socks;
	struct http_client *client;
	struct tls_context *tls;
	struct api_call *call;
	struct admin *admin;

	assert_true(addr_parse(SPAN_LIT("127.0.0.1:7948"), &conf.cluster_listen));
	assert_int_equal(loop_new("test", &edge.loop), 0);
	assert_int_equal(sock_registry_new(&socks), 0);
	assert_int_equal(tls_member_new(&tls_conf, &tls), 0);
	assert_int_equal(admin_open(edge.loop, socks, &conf, &admin), 0);
	admin_set_cluster(admin, &(struct admin_cluster){ .member_tls = get_test_tls, .arg = tls });
	admin_route_add(admin, "/open", ADMIN_POST, serve_counted, NULL, "");
	admin_route_add(admin, "/closed", ADMIN_POST, serve_counted, NULL, "");
	admin_route_allow_anonymous(admin, "/open");
	assert_int_equal(http_client_new(edge.loop, &client), 0);
	const struct api_request request = { .path = path,
					     .method = "POST",
					     .body = SPAN_LIT("token") };
	assert_int_equal(api_start(client, &endpoint, &request, on_test_response, NULL, &call), 0);
	assert_int_equal(loop_run(edge.loop), 0);
	http_client_free(client);
	admin_close(admin);
	tls_unref(tls);
	sock_registry_free(socks);
	loop_free(edge.loop);
	return edge.response.r;
}

static void a_pin_reaches_only_anonymous_routes_of_the_required_role(void **state)
{
	(void)state;
	assert_int_equal(post_with_pin("/open", ROLE_GTM), -EACCES);
	assert_non_null(strstr(edge.response.error, "edge-1 is not a GTM"));
	assert_int_equal(post_with_pin("/closed", ROLE_EDGE), -EACCES);
	assert_int_equal(edge.response.status, 403);
	assert_int_equal(edge.n_served, 0);
	assert_int_equal(post_with_pin("/open", ROLE_EDGE), 0);
	assert_int_equal(edge.n_served, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_port_is_optional),
		cmocka_unit_test(a_certificate_needs_its_key_and_its_time),
		cmocka_unit_test(a_pin_reaches_only_anonymous_routes_of_the_required_role),
	};

	(void)signal(SIGPIPE, SIG_IGN); /* as the daemons do */
	return cmocka_run_group_tests(tests, setup, teardown);
}
