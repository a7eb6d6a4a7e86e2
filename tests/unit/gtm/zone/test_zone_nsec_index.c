/* SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/zone/zone.h"
#include "tests/unit/gtm/answer/dns_stage.h"

#define HEAD "$TTL 60\n@ SOA ns h 1 1 1 1 1\n@ NS ns.example.net.\n"

static struct span labels(const char *text, uint8_t *name)
{
	size_t len = zone_name_from_text(text, name);

	return span_of(name, len - 1);
}

static void a_name_is_denied_by_the_one_before_it(void **state)
{
	(void)state; /* RFC 4034 6.1; the first bytes of many names are the same */
	static const char text[] = HEAD "@ NSEC same-head-1 NS SOA NSEC\n"
					"same-head-1 NSEC x.same-head-1 TXT NSEC\n"
					"x.same-head-1 NSEC same-head-2 TXT NSEC\n"
					"same-head-2 NSEC @ TXT NSEC\n";
	static const struct {
		const char *name, *denier;
		bool own;
	} rows[] = {
		{ "a", "", false },
		{ "same-head-1", "same-head-1", true },
		{ "b.same-head-1", "same-head-1", false },
		{ "y.same-head-1", "x.same-head-1", false },
		{ "same-head-10", "x.same-head-1", false },
		{ "same-head-2", "same-head-2", true },
		{ "z", "same-head-2", false },
	};
	struct zone *zone = stage_zone("example.test", text, NULL, 0);
	uint8_t name[ZONE_MAX_NAME], denier[ZONE_MAX_NAME];

	assert_int_equal(zone_denial_type(zone), DNS_TYPE_NSEC);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		bool own;
		const struct zone_node *node =
			zone_nsec_node(zone, labels(rows[i].name, name), &own);
		struct span expected =
			rows[i].denier[0] ? labels(rows[i].denier, denier) : SPAN_NONE;
		print_message("%s\n", rows[i].name);
		assert_int_equal(own, rows[i].own);
		assert_true(span_eq(span_of(node->name, node->name_len), expected));
	}
	zone_free(zone);
}

static void hashes_are_a_ring_and_no_names(void **state)
{
	(void)state; /* RFC 5155 7.2.8 */
	static const char low[] = "00000000000000000000000000000000",
			  high[] = "11111111111111111111111111111111";
	char text[512], hashed[64];
	uint8_t name[ZONE_MAX_NAME];
	const struct zone_node *node;
	bool own;

	snprintf(text, sizeof(text),
		 HEAD "@ NSEC3PARAM 1 0 0 -\n%s NSEC3 1 0 0 - %s\n%s NSEC3 1 0 0 - %s NS SOA\n",
		 low, high, high, low);
	struct zone *zone = stage_zone("example.test", text, NULL, 0);
	assert_int_equal(zone_denial_type(zone), DNS_TYPE_NSEC3);
	node = zone_nsec_node(zone, labels("www", name), &own);
	assert_false(own);
	assert_memory_equal(node->name + 1, high, 32);
	snprintf(hashed, sizeof(hashed), "%s.example.test", high);
	struct zone_seek seek = zone_seek(zone, span_of(name, zone_name_from_text(hashed, name)));
	assert_int_equal(zone_lookup(&seek, &node), ZONE_NXDOMAIN);
	zone_free(zone);
}

static void an_unsigned_zone_proves_nothing(void **state)
{
	(void)state;
	struct zone *zone = stage_zone("example.test", HEAD, NULL, 0);
	bool own;

	assert_int_equal(zone_denial_type(zone), 0);
	assert_null(zone_nsec_node(zone, SPAN_NONE, &own));
	zone_free(zone);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_name_is_denied_by_the_one_before_it),
		cmocka_unit_test(hashes_are_a_ring_and_no_names),
		cmocka_unit_test(an_unsigned_zone_proves_nothing),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
