/* SPDX-License-Identifier: Apache-2.0
 *
 * public_ports: which ports an edge publishes for which address.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "edge/conf/edge_conf.h"

#define TLS "tls: {certificates: [{acme: x}]}"

static void assert_ports(const char *listeners, const char *expected)
{
	CLEANUP(buf_fini) struct buf found;
	struct conf *conf;
	char text[2048];
	void *edge;

	buf_init(&found, 1024);
	snprintf(text, sizeof(text),
		 "node: {name: e, region: r, addresses: [192.0.2.1, '2001:db8::1']}\nlisteners: "
		 "[%s]\n",
		 listeners);
	assert_int_equal(conf_read_text(span_str(text), "edge.yaml", &edge_section, &conf, &edge),
			 0);
	const struct public_ports ports = edge_conf_public_ports(edge);
	for (size_t i = 0; i < (size_t)ports.n + ports.n_http3; i++) {
		const struct public_port *port =
			i < ports.n ? &ports.at[i] : &ports.http3[i - ports.n];

		buf_printf(&found, "%s%s%u:%s%s", i ? " " : "",
			   i < ports.n ? "" : "h3=", port->port, port->addresses & 1 ? "4" : "",
			   port->addresses & 2 ? "6" : "");
	}
	conf_free(conf);
	assert_true(ports.is_published);
	assert_string_equal(buf_text(&found), expected);
}

static void listeners_serve_their_address_or_family_and_tls_comes_first(void **state)
{
	(void)state;
	assert_ports("{name: a, address: '192.0.2.1:5432', tcp: {pool: p}},"
		     "{name: b, address: '0.0.0.0:80'}, {name: c, address: '0.0.0.0:443', " TLS "},"
		     "{name: d, address: '[::]:443', " TLS "}",
		     "443:46 80:4 5432:4");
	assert_ports("{name: a, address: '192.0.2.1:80'}", "80:4");
}

static void private_listeners_are_not_published(void **state)
{
	(void)state;
	assert_ports("{name: a, address: '0.0.0.0:80'}, {name: b, address: '[::]:80'},"
		     "{name: c, address: '10.0.0.1:81'}, {name: d, address: 'unix:/run/x'},"
		     "{name: e, address: '0.0.0.0:82', rescue: true},"
		     "{name: f, address: '0.0.0.0:83', probe: false}",
		     "80:46");
}

static void behind_nat_the_private_listeners_serve_the_public_addresses(void **state)
{
	(void)state;
	assert_ports("{name: a, address: '10.0.0.1:8443', public_port: 443},"
		     "{name: b, address: '10.0.0.1:80'}, {name: c, address: '127.0.0.1:81'}",
		     "443:46 80:46");
}

static void http3_ports_are_published_even_without_probes_or_addresses(void **state)
{
	(void)state;
	assert_ports("{name: a, address: '0.0.0.0:443', http3: true, " TLS "},"
		     "{name: b, address: '[::]:443', " TLS "},"
		     "{name: c, address: ':8443', public_port: 444, probe: false, http3: true, " TLS
		     "},"
		     "{name: d, address: '10.0.0.1:445', http3: true, " TLS "}",
		     "443:46 h3=443:4 h3=444:46 h3=445:");
}

static void a_wildcard_rescue_listener_is_published_at_the_gossip_address(void **state)
{
	static const char *const cases[][2] = {
		{ "listen: '10.0.0.1:7946'", "10.0.0.1:7947" },
		{ "listen: '10.0.0.1:7946', advertise: '192.0.2.9:7946'", "192.0.2.9:7947" },
		{ "listen: '[2001:db8::1]:7946'", "[2001:db8::1]:7947" },
	};
	struct conf *conf;
	char text[512];
	void *edge;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		snprintf(text, sizeof(text),
			 "node: {name: e, region: r, addresses: [192.0.2.1]}\n"
			 "cluster: {%s, keyring: k, identity: i}\n"
			 "listeners: [{name: r, address: ':7947', rescue: true}]\n",
			 cases[i][0]);
		assert_int_equal(
			conf_read_text(span_str(text), "edge.yaml", &edge_section, &conf, &edge),
			0);
		const struct addr published = edge_conf_rescue_addr(edge);
		conf_free(conf);
		assert_string_equal(addr_text(&published, text), cases[i][1]);
	}
}

static void an_address_without_a_listener_is_a_warning(void **state)
{
	static const struct {
		const char *listeners;
		bool warns;
	} cases[] = {
		{ "{name: a, address: '192.0.2.1:80'}", true },
		{ "{name: a, address: '192.0.2.1:80'}, {name: b, address: '127.0.0.1:80'}", true },
		{ "{name: a, address: '192.0.2.1:80'}, {name: b, address: 'unix:/run/x'}", true },
		{ "{name: a, address: '192.0.2.1:80'}, {name: b, address: ':81', rescue: true}",
		  true },
		{ "{name: a, address: '192.0.2.1:80'}, {name: b, address: '192.0.2.2:80'}", false },
		{ "{name: a, address: '0.0.0.0:80', probe: false}", false },
		{ "{name: a, address: '10.0.0.1:80'}", false },
		{ "{name: a, address: '127.0.0.1:8080', public_port: 80}", false },
		{ "", false },
	};
	struct conf *conf;
	char text[512];
	void *edge;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		CLEANUP(buf_fini) struct buf warnings;

		buf_init(&warnings, 4096);
		snprintf(text, sizeof(text),
			 "node: {name: e, region: r, addresses: [192.0.2.1, 192.0.2.2]}\n"
			 "cluster: {listen: '10.0.0.1:7946', keyring: k, identity: i}\n"
			 "listeners: [%s]\n",
			 cases[i].listeners);
		assert_int_equal(
			conf_read_text(span_str(text), "edge.yaml", &edge_section, &conf, &edge),
			0);
		edge_conf_check(conf, edge);
		conf_print_warnings(conf, &warnings);
		conf_free(conf);
		const char *found = buf_text(&warnings);
		if (strstr(found, "no listener serves 192.0.2.1") ||
		    (strstr(found, "no listener serves 192.0.2.2") != NULL) != cases[i].warns)
			fail_msg("%s: %s", cases[i].listeners, found);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(listeners_serve_their_address_or_family_and_tls_comes_first),
		cmocka_unit_test(private_listeners_are_not_published),
		cmocka_unit_test(behind_nat_the_private_listeners_serve_the_public_addresses),
		cmocka_unit_test(http3_ports_are_published_even_without_probes_or_addresses),
		cmocka_unit_test(a_wildcard_rescue_listener_is_published_at_the_gossip_address),
		cmocka_unit_test(an_address_without_a_listener_is_a_warning),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
