/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/conf/no_effect_warnings.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "core/base/small_file.h"
#include "gtm/conf/compiled.h"

/* Each text is inserted into a configuration that has no warning. */
struct row {
	const char *expected; /* in the only message; NULL: there is none */
	bool is_error;
	const char *node, *name, *steer, *more_steer, *zone, *more_zones, *dns, *region, *top;
};

#define SIG(type, until) " RRSIG " type " 13 2 60 " until " 20200101000000 1 y.test. AAAA\n"

static char directory[] = "/tmp/test-warnings-XXXXXX";
static const char *const files[][2] = {
	{ "zone", "$TTL 60\n@ SOA ns h 1 1 1 1 1\n@ NS ns.example.net.\nsub NS ns.example.net.\n"
		  "_acme-challenge 1 TXT acme\nalias CNAME a\n" },
	{ "signed",
	  "$TTL 60\n@ SOA ns h 1 1 1 1 1\n" SIG(
		  "SOA", "20900101000000") "@ NS ns.example.net.\n" SIG("NS", "20200102000000")
		  SIG("NS",
		      "20900101000000") "sub NS ns.sub\nns.sub A 192.0.2.1\n$INCLUDE more\n" },
	{ "more", "" },
	{ "secret", "c2VjcmV0\n" },
	{ "bind.key", "key k { algorithm hmac-sha512; secret \"c2VjcmV0\"; };\n" },
};

static int write_files(void **state)
{
	char path[SMALL_FILE_PATH_MAX];

	(void)state;
	assert_non_null(mkdtemp(directory));
	for (size_t i = 0; i < ARRAY_LEN(files); i++) {
		assert_int_equal(small_file_path(directory, files[i][0], path), 0);
		assert_int_equal(small_file_write_nosync(path, span_str(files[i][1]), 0600), 0);
	}
	return 0;
}

static int remove_files(void **state)
{
	char path[SMALL_FILE_PATH_MAX];

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(files); i++) {
		assert_int_equal(small_file_path(directory, files[i][0], path), 0);
		unlink(path);
	}
	return rmdir(directory);
}

static const char *or_empty(const char *text)
{
	return text ? text : "";
}

static size_t count_lines(const char *text)
{
	size_t n = 0;

	for (; *text; text++)
		n += *text == '\n';
	return n;
}

static void check_row(const struct row *row)
{
	char text[2048], path[SMALL_FILE_PATH_MAX];
	struct gtm_config *plan = NULL;
	struct buf messages;
	struct conf *conf;
	void *root;

	snprintf(text, sizeof(text),
		 "node: {name: g, region: a, %s}\n"
		 "dns: {listen: ['127.0.0.1:53'], zones: [{name: x.test, file: zone,\n"
		 "  steer: [{name: %s, service: web, %s%s}, %s], %s}, %s], %s}\n"
		 "regions: [{name: a, static_addresses: [192.0.2.1]},\n"
		 "  {name: b, static_addresses: [192.0.2.2]}, %s]\n%s\n",
		 or_empty(row->node), row->name ? row->name : "www.x.test",
		 strstr(or_empty(row->steer), "policy") ? "" : "policy: failover, ",
		 or_empty(row->steer), or_empty(row->more_steer), or_empty(row->zone),
		 or_empty(row->more_zones), or_empty(row->dns), or_empty(row->region),
		 or_empty(row->top));
	assert_int_equal(small_file_path(directory, "gtm.yaml", path), 0);
	assert_int_equal(conf_read_text(span_str(text), path, &gtm_section, &conf, &root), 0);
	buf_init(&messages, 65536);
	int r = gtm_config_compile(conf_ref(conf), NULL, &messages, &plan);
	conf_print_warnings(conf, &messages);
	conf_print_errors(conf, &messages);
	conf_free(conf);
	const char *said = buf_text(&messages);
	bool has_count = strstr(said, "gtm.yaml: ") != NULL; /* not after errors in a zone */
	size_t n_lines = (row->expected != NULL) + has_count;

	if (r != row->is_error || count_lines(said) != n_lines ||
	    !strstr(said, or_empty(row->expected)))
		fail_msg("expected \"%s\" for\n%s\nfound\n%s", or_empty(row->expected), text, said);
	gtm_config_unref(plan);
	buf_fini(&messages);
}

#define KEYS(more)      "dnssec: {keys: ., policy: csk, " more "}"
#define OVERRIDES(list) "overrides: [" list "]"

static void settings_without_effect_are_named(void **state)
{
	/* clang-format off */
	static const struct row rows[] = {
		{ .expected = NULL },
		{ "`node.capacity`", .node = "capacity: {cpu: 80}" },
		{ "`node.addresses`", .node = "addresses: [192.0.2.9]" },
		{ "1500 ms is rounded down to 1 s", .steer = "ttl: 1500ms" },
		{ NULL, .steer = "ttl: 5s" },
		{ "`failover_ttl`", .steer = "ttl: 5s, failover_ttl: 8s" },
		{ NULL, .steer = "policy: failover, explore: true" },
		{ "without `cluster`", .steer = "policy: latency" },
		{ "one protocol", .steer = "https: {alpn: ['h2,h3']}" },
		{ NULL, .steer = "policy: weighted, weights: {a: 99, b: 1}" },
		{ "\"b\" gets no clients", .steer = "policy: weighted, weights: {a: 1000000, b: 1}" },
		{ "no IPv4 address", .steer = "policy: failover", .region = "{name: c, static_addresses: ['fd00::1']}" },
		{ "`static_addresses`", .region = "{name: c, addresses: [192.0.2.0/24]}" },
		{ "steered twice", true, .more_steer = "{name: WWW.x.test., service: api, policy: all}" },
		{ "\"www.x.test\" answers for it", true, .more_zones = "{name: www.x.test, file: zone}" },
		{ "`geography.database`", .steer = OVERRIDES("{countries: [GB], regions: [b]}") },
		{ "never sends a client to \"b\"", .steer = "regions: [a], " OVERRIDES("{clients: [10.0.0.0/8], regions: [b, a]}") },
		{ "10.1.0.0/16 never matches", .steer = OVERRIDES("{clients: [10.0.0.0/8], regions: [a]}, {clients: [10.1.0.0/16], regions: [b]}") },
		{ NULL, .steer = OVERRIDES("{clients: [10.0.0.0/16], regions: [a]}, {clients: [10.0.0.0/8], regions: [b]}") },
		{ "override 1 covers an entry of this geofence", true, .steer = OVERRIDES("{clients: [10.0.0.0/8], regions: [a]}, {clients: [11.0.0.0/8, 10.1.0.0/16], regions: [b], strict: true}") },
		{ NULL, .steer = OVERRIDES("{clients: [10.1.0.0/16], regions: [a]}, {clients: [10.0.0.0/8], regions: [b], strict: true}") },
		{ "this list is empty", true, .steer = "regions: []" },
		{ "earlier pin", .steer = "policy: nearest", .top = "steering: {pins: [{clients: ['::/0'], regions: [a]}, {clients: ['fd00::/8'], regions: [b]}]}" },
		{ "pin has no effect", .steer = "policy: all", .top = "steering: {pins: [{clients: [10.0.0.0/8], regions: [a]}]}" },
		{ "while only such regions", .steer = "policy: all", .region = "{name: c, static_addresses: ['fd00::1']}" },
		{ NULL, .steer = "policy: weighted, weights: {a: 1, b: 0}" },
		{ "ALPN ID \"H2\"", .steer = "https: {alpn: [H2, h3]}" },
		{ "ALPN ID \"http2\"", .steer = "https: {alpn: [http2, http/1.1]}" },
		{ "0.0.0.0 is not a unicast", true, .region = "{name: c, static_addresses: [0.0.0.0]}" },
		{ "ff02::1 is not a unicast", true, .region = "{name: c, static_addresses: [192.0.2.3, 'ff02::1']}" },
		{ "224.0.0.1 is not a unicast", true, .top = "fallback: {www.x.test: [224.0.0.1]}" },
		{ "`depends_on`", true, .steer = "depends_on: [db]" },
		{ NULL, .steer = "depends_on: [db]", .more_steer = "{name: db.x.test, service: db, policy: all, probe: {}}" },
		{ "`verify`", .steer = "probe: {scheme: http, verify: false}" },
		{ NULL, .steer = "probe: {scheme: http}" },
		{ "`steering.spillover.high`", .top = "steering: {spillover: {high: 95}, health: {slow_start: 0s}}" },
		{ "`steering.errors.threshold`", .top = "steering: {errors: {threshold: 7}}" },
		{ "`steering.latency.margin`", .top = "steering: {latency: {margin: 5}}" },
		{ "without `geography.database`", .steer = "policy: nearest", .more_steer = "{name: b.x.test, service: web}" },
		{ NULL, .steer = "policy: nearest, regions: [a]" },
		{ "missing cannot be read: No such", .top = "geography: {database: missing}" },
		{ "is not a MaxMind DB", .top = "geography: {database: zone}" },
		{ "192.0.2.8 is used only", .zone = "secondaries: [192.0.2.53]", .top = "fallback: {www.x.test: [192.0.2.1]}",
		  .dns = "notify_source: [192.0.2.7, 'fd00::7', 192.0.2.8]" },
		{ NULL, .zone = KEYS("algorithm: 13") },
		{ "`country_path`", .top = "geography: {country_path: [cc]}" },
		{ NULL, .zone = KEYS("ksk_lifetime: 365d") },
		{ "no ZSK", .zone = KEYS("zsk_lifetime: 30d") },
		{ "rounded down", .zone = KEYS("dnskey_ttl: 2500ms") },
		{ "`dnssec.max_zone_ttl`", .steer = "ttl: 2h", .zone = KEYS("max_zone_ttl: 1h") },
		{ "`allow_unsigned`", .zone = "allow_unsigned: true, " KEYS("") },
		{ "`acme` has no effect", .zone = "acme: [{hosts: [X.Test.]}]" },
		{ "give an IP address", true, .zone = KEYS(""), .dns = "ds_resolvers: ['unix:/run/x']" },
		{ "`notify_source`", .dns = "notify_source: [192.0.2.53]" },
		{ "`signed_denials`", .dns = "signed_denials: 4000/s" },
		{ "key \"k\" is defined twice", true, .dns = "keys: [{name: k, secret: secret}, {name: K., secret: secret}]" },
		{ NULL, .dns = "keys: [{name: K., secret: bind.key, algorithm: hmac-sha512}]" },
		{ "is for hmac-sha512", true, .dns = "keys: [{name: k, secret: bind.key, algorithm: hmac-sha384}]" },
		{ "no key j. in the file, only k.", true, .dns = "keys: [{name: j, secret: bind.key}]" },
		{ "lets everybody", .more_zones = "{name: y.test, file: zone, allow_transfer: [{clients: ['::/0']}]}" },
		{ "rule is empty", true, .more_zones = "{name: y.test, file: zone, allow_transfer: [{}]}" },
		{ "`clients` is empty", true, .more_zones = "{name: y.test, file: zone, allow_transfer: [{clients: []}]}" },
		{ "no key \"k\"", true, .more_zones = "{name: y.test, file: zone, allow_transfer: [{key: k}]}" },
		{ "merge the lists", .top = "fallback: {www.x.test: [192.0.2.1], www.x.test.: [192.0.2.2]}" },
		{ NULL, .name = "WWW.x.test.", .zone = "secondaries: [{address: '192.0.2.53:53', key: k.}]",
		  .dns = "keys: [{name: K, secret: secret}]", .top = "fallback: {www.X.test: [192.0.2.1]}" },
	};
	/* clang-format on */

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		check_row(&rows[i]);
}

static void presigned_zones_need_valid_signatures(void **state)
{
	static const char *const rows[][2] = {
		{ "", NULL },
		{ "a TXT a\nb TXT b\n", "no RRSIG for the RRset a.y.test. TXT and 1 more" },
		{ "sub DS 1 13 9 abcd\n", "no RRSIG for the RRset sub.y.test. DS," },
		{ "a TXT a\n" SIG("TXT", "20200102000000"),
		  "expired signatures for the RRset a.y.test. TXT," },
		{ "a TXT a\n RRSIG TXT 13 3 60 20900102000000 20900101000000 1 y.test. AAAA\n",
		  "not yet valid" },
	};
	char path[SMALL_FILE_PATH_MAX];

	(void)state;
	assert_int_equal(small_file_path(directory, "more", path), 0);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		assert_int_equal(small_file_write_nosync(path, span_str(rows[i][0]), 0600), 0);
		check_row(&(struct row){ rows[i][1],
					 strstr(or_empty(rows[i][1]), "no RRSIG") != NULL,
					 .more_zones = "{name: y.test, file: signed}" });
	}
}

static void one_mistake_is_one_error(void **state)
{
	/* clang-format off */
	static const struct row rows[] = {
		{ "such as \"www.x.test\"", true, .name = "www", .top = "fallback: {www.x.test: [192.0.2.1]}" },
		{ "is delegated", true, .name = "sub.x.test" },
		{ "a.sub.x.test. is below a delegation", true, .name = "a.sub.x.test" },
		{ "alias.x.test. is steered and cannot have a CNAME", true, .name = "alias.x.test" },
		{ "is GB", true, .steer = OVERRIDES("{countries: [UK], regions: [b]}") },
		{ "`continents: [EU]`", true, .steer = OVERRIDES("{countries: [EU], regions: [b]}") },
		{ "ISO 3166", true, .steer = OVERRIDES("{countries: [QQ], regions: [b]}") },
		{ "found \"Europe\"", true, .steer = OVERRIDES("{continents: [Europe], regions: [b]}") },
		{ "name's `regions`", true, .steer = "regions: [a], " OVERRIDES("{clients: [10.0.0.0/8], regions: [b]}") },
		{ "no region \"c\"", true, .steer = "regions: [b], " OVERRIDES("{clients: [10.0.0.0/8], regions: [c]}") },
		{ "no region \"c\"", true, .steer = "regions: [c], " OVERRIDES("{clients: [10.0.0.0/8], regions: [b]}") },
		{ "domain name", true, .more_zones = "{name: a..b, file: zone, secondaries: [{address: '192.0.2.53:53'}]}" },
	};
	/* clang-format on */

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		check_row(&rows[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(settings_without_effect_are_named),
		cmocka_unit_test(presigned_zones_need_valid_signatures),
		cmocka_unit_test(one_mistake_is_one_error),
	};
	return cmocka_run_group_tests(tests, write_files, remove_files);
}
