/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/answer/xfr_out.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "tests/unit/gtm/answer/dns_stage.h"

static int set_up(void **state)
{
	*state = stage_new();
	return 0;
}

static int tear_down(void **state)
{
	stage_free(*state);
	return 0;
}

static int begin(const struct stage *stage, const char *zone, uint8_t *packet,
		 struct xfr_out **ret_transfer)
{
	static struct dns_request question;
	size_t len = stage_query(&(struct ask){ .name = zone, .type = DNS_TYPE_AXFR }, packet, 512);

	answer_read(&stage->serving, span_of(packet, len), &question);
	return xfr_out_new(&stage->serving, &question, &stage->resolver, ret_transfer);
}

static void a_zone_comes_between_two_soas_and_steered_names_with_their_fallback(void **state)
{
	static uint8_t out[ANSWER_MAX], packet[512];
	struct stage *stage = *state; /* RFC 5936 2.2 */
	struct xfr_out *transfer;
	unsigned n_soa = 0, n_steered = 0;
	static const char address[2][16] = { "203.0.113.1", "2001:db8::1" };
	struct addr fallback[2];
	struct zone_record records[2];

	for (size_t i = 0; i < 2; i++) {
		assert_true(addr_parse_ip(span_str(address[i]), &fallback[i]));
		records[i] = (struct zone_record){
			.name = SPAN_LIT("\3www\3geo\7example\4test\0"),
			.type = i ? DNS_TYPE_AAAA : DNS_TYPE_A,
			.rdata = addr_ip(&fallback[i]),
		};
	}
	assert_int_equal(
		zone_build_static(stage->zone, &(struct zone_static_source){ .records = records,
									     .n_records = 2 }),
		0);
	assert_int_equal(begin(stage, "example.test", packet, &transfer), 0);
	int len = xfr_out_write(transfer, out);
	assert_in_range(len, 500, ANSWER_MAX);
	assert_int_equal(xfr_out_write(transfer, out + len), 0);
	xfr_out_free(transfer);

	static struct reply reply;
	assert_true(reply_parse(span_of(out, (size_t)len), &reply));
	assert_true(reply.aa);
	assert_in_range(reply.n_records, 50, ARRAY_LEN(reply.records) - 1);
	assert_int_equal(reply.records[0].type, DNS_TYPE_SOA);
	assert_int_equal(reply.records[reply.n_records - 1].type, DNS_TYPE_SOA);
	for (size_t i = 0; i < reply.n_records; i++) {
		const struct record *record = &reply.records[i];
		n_soa += record->type == DNS_TYPE_SOA;
		if (strcmp(record->owner, "www.geo.example.test") == 0)
			assert_string_equal(record->data, address[n_steered++]);
	}
	assert_int_equal(n_soa, 2);
	assert_int_equal(n_steered, 2);
}

static void only_peers_may_and_only_what_is_theirs(void **state)
{
	static uint8_t packet[512];
	struct stage *stage = *state;
	struct xfr_out *transfer;

	assert_int_equal(begin(stage, "www.example.test", packet, &transfer), -EPERM);
	assert_int_equal(begin(stage, "example.net", packet, &transfer), -EPERM);
	stage->peer.key = &stage->key;
	assert_int_equal(begin(stage, "example.test", packet, &transfer), -EPERM);
	stage->peer.key = NULL;
	assert_true(addr_parse_ip(SPAN_LIT("127.0.0.2"), &stage->peer.address));
	assert_int_equal(begin(stage, "example.test", packet, &transfer), -EPERM);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_zone_comes_between_two_soas_and_steered_names_with_their_fallback, set_up,
			tear_down),
		cmocka_unit_test_setup_teardown(only_peers_may_and_only_what_is_theirs, set_up,
						tear_down),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
