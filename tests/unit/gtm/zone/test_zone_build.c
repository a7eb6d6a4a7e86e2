/* SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

#define APEX SPAN_LIT("\4test\0")
#define WWW  SPAN_LIT("\3www\4test\0")

static const uint8_t soa[22] = {
	0, 0, 0, 0, 0, 5, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 60
};

static int add(struct zone_builder *builder, struct span name, uint16_t type, uint32_t ttl_s,
	       struct span rdata)
{
	const struct zone_record record = { name, type, ttl_s, rdata, { .line = type } };

	return zone_builder_add(builder, &record);
}

static struct zone_builder *begin(void)
{
	struct zone_builder *builder;

	assert_int_equal(zone_builder_new(APEX, &builder), 0);
	assert_int_equal(add(builder, APEX, 6, 300, span_of(soa, 22)), 0);
	assert_int_equal(add(builder, APEX, 2, 300, WWW), 0);
	return builder;
}

/* Keeps the first fault. */
static void on_fault(struct zone_pos place, const char *why, void *arg)
{
	const char **first = arg;

	print_message("%u: %s\n", place.line, why);
	if (!*first)
		*first = why;
}

static void equal_records_are_one_with_the_least_ttl(void **state)
{
	(void)state; /* RFC 2181 5, 5.2; RFC 2308 5 */
	struct zone_builder *builder = begin();
	struct zone *zone;
	const char *why = NULL;

	add(builder, WWW, 1, 90, SPAN_LIT("\1\2\3\4"));
	add(builder, WWW, 1, 30, SPAN_LIT("\1\2\3\4"));
	add(builder, WWW, 1, 60, SPAN_LIT("\1\2\3\5"));
	assert_int_equal(zone_builder_finish(builder, on_fault, &why, &zone), 0);
	const struct rrset_wire *set = zone_node_rrset(zone_exact(zone, WWW), 1);
	assert_int_equal(set->n_records, 2);
	assert_int_equal(rrset_ttl_s(set), 30);
	assert_int_equal(zone_serial(zone), 5);
	assert_int_equal(rrset_ttl_s(zone_first_rrset(zone_negative_soa(zone))), 60);
	zone_free(zone);
}

/* So many that their tables have large pages. */
static void many_names_are_all_found_and_in_a_copy(void **state)
{
	enum { N_NAMES = 70000 };
	(void)state;
	struct zone_builder *builder = begin();
	uint8_t name[] = "\3"
			 "000\4test";
	struct zone *zone, *copy;
	const char *why = NULL;

	for (unsigned round = 0; round < 2; round++) {
		for (unsigned i = 0; i < N_NAMES; i++) {
			name[1] = (uint8_t)(i >> 16);
			name[2] = (uint8_t)(i >> 8);
			name[3] = (uint8_t)i;
			if (round == 0) {
				add(builder, span_of(name, 10), 1, 1, SPAN_LIT("abcd"));
				continue;
			}
			assert_non_null(zone_exact(zone, span_of(name, 10)));
			assert_non_null(zone_exact(copy, span_of(name, 10)));
		}
		if (round == 0) {
			assert_int_equal(zone_builder_finish(builder, on_fault, &why, &zone), 0);
			assert_int_equal(zone_copy(zone, &copy), 0);
		}
	}
	assert_int_equal(zone_n_nodes(zone), N_NAMES + 1);
	zone_free(zone);
	zone_free(copy);
}

static void what_may_not_stand_together_is_refused(void **state)
{
	(void)state; /* RFC 1034 3.6.2, RFC 2181 10.1 */
	for (unsigned i = 0; i < 3; i++) {
		struct zone_builder *builder = begin();
		struct zone *zone = NULL;
		const char *why = NULL;
		if (i < 2)
			add(builder, WWW, 5, 1, APEX);
		if (i == 0)
			add(builder, WWW, 5, 1, WWW);
		else
			add(builder, WWW, 1, 1, SPAN_LIT("abcd"));
		if (i == 2)
			zone_builder_steer(builder, WWW, &(struct zone_steered){ .index = 0 });
		assert_int_equal(zone_builder_finish(builder, on_fault, &why, &zone), -EINVAL);
		assert_non_null(why);
	}
}

static void a_zone_needs_soa_and_ns_and_its_own_names(void **state)
{
	(void)state; /* RFC 1035 5.2 */
	struct zone_builder *builder;
	struct zone *zone = NULL;
	const char *why = NULL;

	assert_int_equal(zone_builder_new(APEX, &builder), 0);
	assert_int_equal(add(builder, SPAN_LIT("\3net\0"), 1, 1, APEX), -ERANGE);
	assert_int_equal(zone_builder_finish(builder, on_fault, &why, &zone), -EINVAL);
	assert_int_equal(zone_builder_new(APEX, &builder), 0);
	assert_int_equal(add(builder, APEX, 6, 1, span_of(soa, 22)), 0);
	assert_int_equal(zone_builder_finish(builder, on_fault, &why, &zone), -EINVAL);
}

static void nodes_lie_in_canonical_order_with_those_between(void **state)
{
	(void)state; /* RFC 4034 6.1 */
	static const char *const names[] = { "",        "\1a",       "\5yljkj\1a",
					     "\1Z\1a",  "\4zABC\1a", "\1z",
					     "\1\1\1z", "\1*\1z",    "\1\200\1z" };
	struct zone_builder *builder = begin();
	struct zone *zone;
	const char *why = NULL;
	size_t n = 0;

	for (size_t i = ARRAY_LEN(names) - 1; i > 1; i--) { /* "a" and "z" come by themselves */
		uint8_t name[32];
		size_t len = strlen(names[i]);
		if (i == 5)
			continue;
		for (size_t k = 0; k < len; k++)
			name[k] = wire_lower((uint8_t)names[i][k]);
		memcpy(name + len, APEX.at, APEX.len);
		assert_int_equal(
			add(builder, span_of(name, len + APEX.len), 1, 1, SPAN_LIT("abcd")), 0);
	}
	assert_int_equal(zone_builder_finish(builder, on_fault, &why, &zone), 0);
	for (const struct zone_node *node = zone_first(zone); node; node = zone_next(zone, node)) {
		assert_true(n < ARRAY_LEN(names));
		assert_true(span_ieq(span_of(node->name, node->name_len), span_str(names[n])));
		assert_int_equal(node->n_rrsets == 0, n == 1 || n == 5);
		assert_int_equal((node->flags & ZONE_WILDCARD) != 0, n == 5);
		n++;
	}
	assert_int_equal(n, ARRAY_LEN(names));
	assert_int_equal(zone_n_nodes(zone), n);
	zone_free(zone);
}

static void signatures_lie_behind_what_they_sign(void **state)
{
	(void)state; /* RFC 4034 3.1.1: the first field is the type covered */
	struct zone_builder *builder = begin();
	struct zone *zone;
	const char *why = NULL;

	add(builder, WWW, 1, 60, SPAN_LIT("abcd"));
	add(builder, WWW, 46, 60, SPAN_LIT("\0\x1c of AAAA"));
	add(builder, WWW, 46, 60, SPAN_LIT("\0\1 of A"));
	add(builder, WWW, 28, 60, SPAN_LIT("0123456789abcdef"));
	add(builder, APEX, 46, 300, SPAN_LIT("\0\6 of SOA"));
	assert_int_equal(zone_builder_finish(builder, on_fault, &why, &zone), 0);
	const struct zone_node *node = zone_exact(zone, WWW);
	assert_int_equal(node->n_rrsets, 4);
	for (uint16_t type = 1; type <= 28; type += 27) {
		const struct rrset_wire *signatures =
			zone_node_signatures(node, zone_node_rrset(node, type));
		assert_non_null(signatures);
		assert_int_equal(signatures->bytes[13], type);
	}
	node = zone_negative_soa(zone);
	assert_int_equal(node->n_rrsets, 2);
	assert_int_equal(rrset_ttl_s(zone_node_signatures(node, zone_first_rrset(node))), 60);
	zone_free(zone);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(equal_records_are_one_with_the_least_ttl),
		cmocka_unit_test(many_names_are_all_found_and_in_a_copy),
		cmocka_unit_test(what_may_not_stand_together_is_refused),
		cmocka_unit_test(nodes_lie_in_canonical_order_with_those_between),
		cmocka_unit_test(signatures_lie_behind_what_they_sign),
		cmocka_unit_test(a_zone_needs_soa_and_ns_and_its_own_names),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
