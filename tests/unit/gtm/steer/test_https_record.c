/* SPDX-License-Identifier: Apache-2.0
 *
 * https_record: when the HTTPS record of a steered name lists h3.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/steer/table_rows.h"
#include "gtm/zone/wire.h"
#include "tests/unit/gtm/steer/world.h"

#define DUBLIN   "193.1.0.1"
#define VIRGINIA "128.8.0.1"

enum { EU, US, AP };

static struct steer_https_conf https;

static int world_make(void **state)
{
	struct world *w = *state = world_new();

	https = (struct steer_https_conf){ .alpn = SPAN_LIT("\2h3\2h2") };
	w->name.https = &https;
	return 0;
}

static int world_drop(void **state)
{
	world_free(*state);
	return 0;
}

/* `http3_port` 0: the edge serves no HTTP/3. */
static struct view_member *add_edge(struct world *w, size_t region, uint16_t http3_port)
{
	world_edges(w, w->regions[region].name, 1, HEALTH_UP);
	struct view_member *edge = &w->view->members[w->view->n_members - 1];

	edge->ports.n_http3 = http3_port != 0;
	edge->ports.http3[0] = (struct public_port){ http3_port, 1 };
	return edge;
}

static struct steer_answer ask(struct world *w, const char *ip, uint16_t type)
{
	const struct client_net client = world_client(ip);
	struct steer_answer answer;

	assert_int_equal(steer_choose(w->table, 0, type, &client, &answer), STEER_CHOSEN);
	assert_int_equal(answer.n_records, 1);
	return answer;
}

/* The record's ALPN IDs, each with a comma after it; "none" if it has no such parameter. */
static const char *alpn_of(struct world *w, const char *ip)
{
	static char text[STEER_MAX_ALPN + 1];
	const uint8_t *param = ask(w, ip, DNS_TYPE_HTTPS).records[0]->bytes + WIRE_RECORD_HEAD + 3;

	if (param[1] != 1)
		return "none";
	text[0] = '\0';
	for (size_t at = 0; at < param[3]; at += 1U + param[4 + at])
		snprintf(text + at, sizeof(text) - at, "%.*s,", param[4 + at], param + 5 + at);
	return text;
}

static void assert_explained(struct world *w, const char *ip, const char *expected)
{
	const struct client_net client = world_client(ip);
	CLEANUP(json_drop) json_t *json = steer_explain(w->table, 0, &client, NULL, MONO_ZERO);
	CLEANUP(free_drop) char *text = json_dumps(json, JSON_COMPACT);

	if (!strstr(text, expected))
		fail_msg("\"%s\" is not in %s", expected, text);
}

static void one_edge_without_http3_removes_h3_for_its_whole_region(void **state)
{
	struct world *w = *state;
	char ip[32];

	add_edge(w, US, 443);
	add_edge(w, EU, 443);
	struct view_member *plain = add_edge(w, EU, 0);
	world_build(w);
	for (unsigned i = 0; i < 64; i++) {
		snprintf(ip, sizeof(ip), "193.1.%u.1", i);
		assert_string_equal(alpn_of(w, ip), "h2,");
	}
	assert_explained(w, DUBLIN, "omits h3, because 203.0.113.3 (edge-2) in eu-west");
	assert_string_equal(alpn_of(w, VIRGINIA), "h3,h2,");
	assert_explained(w, VIRGINIA, "lists h3 on port 443");

	w->name.policy = STEER_ALL;
	world_build(w);
	assert_string_equal(alpn_of(w, VIRGINIA), "h2,");
	plain->draining = true;
	world_build(w);
	assert_string_equal(alpn_of(w, VIRGINIA), "h3,h2,");
}

static void the_port_and_every_address_must_match(void **state)
{
	struct world *w = *state;
	struct view_member *edge = add_edge(w, EU, 8443);

	world_build(w);
	assert_string_equal(alpn_of(w, DUBLIN), "h2,");
	https.port = 8443;
	world_build(w);
	assert_string_equal(alpn_of(w, DUBLIN), "h3,h2,");
	edge->addresses[edge->n_addresses++] = world_ip("203.0.113.20");
	world_build(w);
	assert_string_equal(alpn_of(w, DUBLIN), "h2,");
	edge->ports.http3[0].addresses = 3;
	world_build(w);
	assert_string_equal(alpn_of(w, DUBLIN), "h3,h2,");
}

static void h3_is_never_added_and_an_empty_list_is_omitted(void **state)
{
	struct world *w = *state;

	add_edge(w, EU, 443);
	add_edge(w, US, 0);
	https.alpn = SPAN_LIT("\2h2");
	world_build(w);
	assert_string_equal(alpn_of(w, DUBLIN), "h2,");
	https.alpn = SPAN_LIT("\5h3-29\2h3");
	world_build(w);
	assert_string_equal(alpn_of(w, VIRGINIA), "none");
}

/* The record stands for its own signature. */
static int sign(const void *arg, size_t name, const struct rrset_wire *const *records, size_t n,
		const struct rrset_wire **ret_signatures)
{
	(void)arg, (void)name, (void)n;
	*ret_signatures = records[0];
	return 0;
}

static int deny(const void *arg, size_t name, bool lacks_a, bool lacks_aaaa,
		const struct zone_node **ret_denier)
{
	(void)arg, (void)name, (void)lacks_a, (void)lacks_aaaa;
	*ret_denier = NULL;
	return 0;
}

static void the_region_of_the_aaaa_answer_counts_too(void **state)
{
	struct world *w = *state;
	const struct steer_signer signer = { sign, deny, NULL, &w->view->snapshot };
	struct prefix allowed[2] = { w->allowed[US] };

	assert_true(prefix_parse(SPAN_LIT("2001:db8::/32"), &allowed[1]));
	w->regions[US].addresses = allowed;
	w->regions[US].n_addresses = 2;
	add_edge(w, EU, 443);
	struct view_member *dual = add_edge(w, US, 443);
	dual->addresses[dual->n_addresses++] = world_ip("2001:db8::1");
	world_build(w);
	assert_int_equal(steer_table_sign(w->table, &signer), 0);
	assert_int_equal(ask(w, DUBLIN, DNS_TYPE_AAAA).region, US);
	assert_string_equal(alpn_of(w, DUBLIN), "h2,");
	assert_explained(w, DUBLIN, "omits h3, because 2001:db8::1 (edge-1) in us-east");
	const struct steer_answer answer = ask(w, DUBLIN, DNS_TYPE_HTTPS);
	assert_int_equal(answer.region, EU);
	assert_ptr_equal(answer.signatures, answer.records[0]);

	w->name.policy = STEER_FAILOVER; /* AAAA gets NODATA from eu-west */
	world_build(w);
	assert_string_equal(alpn_of(w, DUBLIN), "h3,h2,");
	w->name.policy = STEER_NEAREST;
	dual->ports.http3[0].addresses = 3;
	world_build(w);
	assert_string_equal(alpn_of(w, DUBLIN), "h3,h2,");
}

static void static_addresses_follow_the_edges_behind_them(void **state)
{
	struct world *w = *state;
	struct addr balancer = world_ip("192.0.2.1");

	w->regions[EU].static_addresses = &balancer;
	w->regions[EU].n_static_addresses = 1;
	world_build(w);
	assert_string_equal(alpn_of(w, DUBLIN), "h3,h2,"); /* no edge serves the name */
	add_edge(w, EU, 443);
	world_build(w);
	assert_string_equal(alpn_of(w, DUBLIN), "h2,");
	assert_explained(w, DUBLIN, "omits h3, because 192.0.2.1 (static)");
	add_edge(w, EU, 443)->n_addresses = 0;
	world_build(w);
	assert_string_equal(alpn_of(w, DUBLIN), "h3,h2,");
	add_edge(w, EU, 0)->n_addresses = 0;
	world_build(w);
	assert_string_equal(alpn_of(w, DUBLIN), "h2,");
}

static void the_fallback_has_no_h3(void **state)
{
	struct world *w = *state;
	const struct addr fallback = world_ip("192.0.2.1");

	w->name.fallback = &fallback;
	w->name.n_fallback = 1;
	world_build(w);
	assert_string_equal(alpn_of(w, DUBLIN), "h2,");
	assert_explained(w, DUBLIN, "h3 is not advertised");
}

static void the_record_has_the_ttl_of_the_addresses(void **state)
{
	struct world *w = *state;
	struct steer_table *before;

	add_edge(w, EU, 443);
	world_build(w);
	assert_int_equal(rrset_ttl_s(ask(w, DUBLIN, DNS_TYPE_HTTPS).records[0]), 30);
	before = w->table;
	before->decision->statuses[EU].errors.is_on_trial = true;
	assert_int_equal(steer_table_for_zones(before->decision, NULL, NULL, &w->table), 0);
	snapshot_unref(&before->snapshot);
	assert_int_equal(rrset_ttl_s(ask(w, DUBLIN, DNS_TYPE_HTTPS).records[0]), ERROR_TRIAL_TTL_S);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_make, world_drop)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(one_edge_without_http3_removes_h3_for_its_whole_region),
		TEST(the_port_and_every_address_must_match),
		TEST(h3_is_never_added_and_an_empty_list_is_omitted),
		TEST(the_region_of_the_aaaa_answer_counts_too),
		TEST(static_addresses_follow_the_edges_behind_them),
		TEST(the_fallback_has_no_h3),
		TEST(the_record_has_the_ttl_of_the_addresses),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
