/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/zone/zone_order.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"

static void keys_are_in_canonical_order_and_lead_back(void **state)
{
	(void)state; /* RFC 4034 6.1 */
	static const struct span names[] = {
		SPAN_LIT(""),        SPAN_LIT("\1a"),    SPAN_LIT("\1\0\1a"), SPAN_LIT("\2\0\0\1a"),
		SPAN_LIT("\1\1\1a"), SPAN_LIT("\1b\1a"), SPAN_LIT("\2a\0"),   SPAN_LIT("\2a\1"),
		SPAN_LIT("\2aa"),    SPAN_LIT("\1\377"),
	};
	uint8_t keys[ARRAY_LEN(names)][ZONE_KEY_MAX];
	size_t lens[ARRAY_LEN(names)];

	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		uint8_t labels[255];
		lens[i] = zone_key_write(names[i], keys[i]);
		struct span key = span_of(keys[i], lens[i]);
		assert_true(span_eq(span_of(labels, zone_key_read(key, labels)), names[i]));
		if (i == 0)
			continue;
		struct span last = span_of(keys[i - 1], lens[i - 1]);
		int order = memcmp(last.at, key.at, MIN(last.len, key.len));
		assert_true(order < 0 || (order == 0 && last.len < key.len));
		assert_true(zone_key_first(last) <= zone_key_first(key));
	}
	assert_true(zone_key_is_below(span_of(keys[5], lens[5]), span_of(keys[1], lens[1])));
	assert_false(zone_key_is_below(span_of(keys[8], lens[8]), span_of(keys[1], lens[1])));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(keys_are_in_canonical_order_and_lead_back),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
