/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/zone/nsec3_hash.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "gtm/zone/zone.h"

static void names_have_the_hashes_of_the_rfc(void **state)
{
	(void)state; /* RFC 5155 appendix A */
	static const struct {
		const char *name, *label;
	} rows[] = {
		{ "example", "0p9mhaveqvm6t7vbl5lop2u3t2rp3tom" },
		{ "ns1.example", "2t7b4g4vsa5smi47k61mv5bv1a22bojr" },
		{ "*.w.example", "r53bq7cc2uvmubfu5ocmm6pers9tk9en" },
	};
	struct nsec3_params params;

	assert_true(nsec3_params_read(SPAN_LIT("\1\0\0\x0c\4\xaa\xbb\xcc\xdd"), &params));
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		uint8_t name[ZONE_MAX_NAME], hash[NSEC3_HASH], label[NSEC3_LABEL];
		size_t len = zone_name_from_text(rows[i].name, name);
		assert_int_equal(nsec3_hash(&params, span_of(name, len), hash), 0);
		nsec3_label(hash, label);
		assert_int_equal(label[0], 32);
		assert_memory_equal(label + 1, rows[i].label, 32);
	}
}

static void parameters_that_cost_too_much_are_refused(void **state)
{
	(void)state; /* RFC 9276 3.2 */
	struct nsec3_params params;

	assert_true(nsec3_params_read(SPAN_LIT("\1\0\0\x64\0"), &params));
	assert_false(nsec3_params_read(SPAN_LIT("\1\0\0\x65\0"), &params));
	assert_false(nsec3_params_read(SPAN_LIT("\2\0\0\0\0"), &params));
	assert_false(nsec3_params_read(SPAN_LIT("\1\0\0\0\1"), &params));
	assert_false(nsec3_params_read(SPAN_LIT("\1\0\0\0"), &params));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(names_have_the_hashes_of_the_rfc),
		cmocka_unit_test(parameters_that_cost_too_much_are_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
