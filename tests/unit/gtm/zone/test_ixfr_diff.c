/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/zone/ixfr_diff.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "tests/unit/gtm/answer/dns_stage.h"

#define HEAD(serial) "$TTL 60\n@ SOA ns h " serial " 1 1 1 1\n@ NS ns\nns A 192.0.2.1\n"

/* "name type" of each, with its TTL and bytes. */
static const char *text_of(struct span packed, char *text, size_t room)
{
	struct packed_record record;
	size_t used = 0;

	text[0] = '\0';
	while (packed_record_next(&packed, &record)) {
		int label_len = record.labels.len ? record.labels.at[0] : 0;
		used += (size_t)snprintf(text + used, room - used, "%s%.*s %u %u %zu",
					 used ? "; " : "", label_len,
					 (const char *)record.labels.at + 1, record.type,
					 record.ttl_s, record.rdata.len);
	}
	return text;
}

static void what_differs_is_told_and_nothing_else(void **state)
{
	struct zone *before = stage_zone("z.test",
					 HEAD("1") "same A 192.0.2.2\n"
						   "gone A 192.0.2.3\ngone TXT \"x\"\n"
						   "more A 192.0.2.4\nttl 60 A 192.0.2.5\n",
					 NULL, 0);
	struct zone *after = stage_zone("z.test",
					HEAD("2") "same A 192.0.2.2\n"
						  "more A 192.0.2.4\nmore A 192.0.2.44\n"
						  "ttl 90 A 192.0.2.5\nnew AAAA 2001:db8::1\n",
					NULL, 0);
	struct zone_diff *diff;
	char text[512];

	(void)state;
	assert_int_equal(zone_diff_new(before, after, 65536, &diff), 0);
	assert_int_equal(diff->from, 1);
	assert_int_equal(diff->to, 2);
	assert_string_equal(text_of(buf_span(&diff->removed), text, sizeof(text)),
			    " 6 60 41; gone 1 60 4; gone 16 60 2; more 1 60 4; ttl 1 60 4");
	assert_string_equal(text_of(buf_span(&diff->added), text, sizeof(text)),
			    " 6 60 41; more 1 60 4; more 1 60 4; new 28 60 16; ttl 1 90 4");
	zone_diff_unref(diff);
	assert_int_equal(zone_diff_new(before, after, 100, &diff), -E2BIG);
	zone_free(before);
	zone_free(after);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(
		what_differs_is_told_and_nothing_else) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
