/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/name_neighbours.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/base/rng.h"
#include "gtm/zone/zone_order.h"

enum { APEX = 5 };

static void names_beside_a_name_leave_no_room_for_others(void **state)
{
	(void)state;
	const struct {
		struct span name, next, behind, before;
	} rows[] = {
		{ SPAN_LIT("\1b"), SPAN_LIT("\1\0\1b"), SPAN_LIT("\2b\0"), SPAN_LIT("\2a\377") },
		{ SPAN_LIT("\1x\1b"), SPAN_LIT("\1\0\1x\1b"), SPAN_LIT("\2x\0\1b"),
		  SPAN_LIT("\2w\377\1b") },
		/* Capitals are small letters here: '[' comes behind '@'. */
		{ SPAN_LIT("\1["), SPAN_LIT("\1\0\1["), SPAN_LIT("\2[\0"), SPAN_LIT("\2@\377") },
		{ SPAN_LIT("\2a\0"), SPAN_LIT("\1\0\2a\0"), SPAN_LIT("\3a\0\0"),
		  SPAN_LIT("\2`\377") },
		{ SPAN_LIT("\1\0"), SPAN_LIT("\1\0\1\0"), SPAN_LIT("\2\0\0"), SPAN_LIT("") },
		{ SPAN_LIT(""), SPAN_LIT("\1\0"), SPAN_LIT(""), SPAN_LIT("") },
	};
	uint8_t made[ZONE_MAX_NAME];

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		size_t len = neighbour_next(rows[i].name, APEX, made);
		assert_true(span_eq(span_of(made, len), rows[i].next));
		len = neighbour_after(rows[i].name, APEX, made);
		assert_true(span_eq(span_of(made, len), rows[i].behind));
		len = neighbour_before(rows[i].name, APEX, made);
		assert_true(span_eq(span_of(made, len), rows[i].before));
	}
}

/* Labels of 63 bytes before one that fills the name. */
static struct span longest(uint8_t byte, size_t len, uint8_t name[ZONE_MAX_NAME])
{
	size_t at = 0;

	while (at < len) {
		size_t label = MIN(len - at - 1, (size_t)63);
		name[at] = (uint8_t)label;
		memset(name + at + 1, byte, label);
		at += label + 1;
	}
	return span_of(name, len);
}

static void names_that_are_full_have_others_behind_them(void **state)
{
	(void)state;
	uint8_t name[ZONE_MAX_NAME], made[ZONE_MAX_NAME];
	size_t most = ZONE_MAX_NAME - APEX;
	struct span labels = longest('z', most, name);

	assert_int_equal(neighbour_next(labels, APEX, made), most);
	assert_int_equal(made[63], '{');
	labels = longest('@', most, name);
	assert_int_equal(neighbour_after(labels, APEX, made), most);
	assert_int_equal(made[63], '[');
	labels = longest(255, most, name); /* labels that can be no greater fall away */
	size_t last = most % 64;
	assert_int_equal(neighbour_next(labels, APEX, made), last + 1);
	assert_int_equal(made[0], last);
	assert_int_equal(made[last], 0);
	labels = longest('a', most - 1, name);
	assert_int_equal(neighbour_next(labels, APEX, made), most - 1);
	assert_int_equal(neighbour_before(labels, APEX, made), most - 1);
	assert_int_equal(made[63], '`');
}

static size_t random_labels(struct rng *rng, uint8_t name[ZONE_MAX_NAME])
{
	static const uint8_t octets[] = { 0, 1, '@', '[', 'a', 'z', 254, 255 };
	size_t most = ZONE_MAX_NAME - APEX, len = 0;

	do {
		size_t label = 1 + rng_below(rng, rng_below(rng, 2) ? 3 : 63);
		if (len + label + 1 > most)
			break;
		name[len++] = (uint8_t)label;
		uint8_t octet = octets[rng_below(rng, sizeof(octets))];
		for (size_t i = 0; i < label; i++)
			name[len++] = octet;
		name[len - 1] = octets[rng_below(rng, sizeof(octets))];
	} while (rng_below(rng, 8));
	return len;
}

static int compare(struct span a, struct span b)
{
	uint8_t x[ZONE_KEY_MAX], y[ZONE_KEY_MAX];

	return zone_key_compare(span_of(x, zone_key_write(a, x)), span_of(y, zone_key_write(b, y)));
}

static void assert_name(struct span labels)
{
	assert_in_range(labels.len, 1, ZONE_MAX_NAME - APEX);
	while (labels.len) {
		assert_in_range(labels.at[0], 1, 63);
		assert_true(labels.at[0] < labels.len);
		labels = span_from(labels, (size_t)labels.at[0] + 1);
	}
}

static void names_of_any_bytes_keep_their_order(void **state)
{
	(void)state;
	uint8_t name[ZONE_MAX_NAME], next[ZONE_MAX_NAME], behind[ZONE_MAX_NAME],
		before[ZONE_MAX_NAME];
	struct rng rng;

	rng_seed(&rng, 7);
	for (unsigned i = 0; i < 20000; i++) {
		struct span labels = span_of(name, random_labels(&rng, name));
		struct span follows = span_of(next, neighbour_next(labels, APEX, next));
		struct span past = span_of(behind, neighbour_after(labels, APEX, behind));
		struct span precedes = span_of(before, neighbour_before(labels, APEX, before));
		if (follows.len) {
			assert_name(follows);
			assert_true(compare(labels, follows) < 0);
		}
		if (past.len) {
			assert_name(past);
			assert_true(compare(follows, past) <= 0 && !span_ends(past, labels));
		}
		if (precedes.len) {
			assert_name(precedes);
			assert_true(compare(precedes, labels) < 0);
		}
		struct span below = span_of(next, neighbour_below_stem(labels, APEX, next));
		if (below.len) {
			assert_name(below);
			assert_true(compare(precedes, below) < 0 && compare(below, labels) < 0);
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(names_of_any_bytes_keep_their_order),
		cmocka_unit_test(names_beside_a_name_leave_no_room_for_others),
		cmocka_unit_test(names_that_are_full_have_others_behind_them),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
