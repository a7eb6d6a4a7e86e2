/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/resign.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/zone/wire.h"
#include "tests/unit/gtm/dnssec/sign_stage.h"

enum { NOW_S = 1000000000, VALIDITY_S = 80000, TXT = 16 };

static const char zone_text[] = "$TTL 60\n@ SOA ns h 1 1 1 1 30\n@ NS ns\nns A 192.0.2.1\n"
				"www TXT \"words\"\n";

static const struct zone_record fallback = {
	.name = SPAN_LIT("\3www\7example\3com\0"),
	.type = DNS_TYPE_A,
	.ttl_s = 30,
	.rdata = SPAN_LIT("\300\0\2\120"),
};

static void on_fault(struct zone_pos place, const char *why, void *arg)
{
	(void)place;
	(void)arg;
	fail_msg("%s", why);
}

/* The maps of types that the name's NSEC has. */
static struct span types_of(const struct zone *zone)
{
	const struct zone_node *node = zone_exact(zone, fallback.name);
	const struct rrset_wire *nsec = zone_node_rrset(node, DNS_TYPE_NSEC);
	struct span rdata =
		span_of(nsec->bytes + WIRE_RECORD_HEAD, (size_t)nsec->len - WIRE_RECORD_HEAD);

	while (rdata.at[0])
		rdata = span_from(rdata, (size_t)rdata.at[0] + 1);
	return span_from(rdata, 1);
}

static void others_have_what_a_steered_name_falls_back_to_and_all_of_it_is_signed(void **state)
{
	(void)state;
	struct key_folder *folder = key_folder_ready();
	struct zone_signer signer = { .keys = &folder->keys,
				      .denial_type = DNS_TYPE_NSEC,
				      .now_s = NOW_S,
				      .validity_s = VALIDITY_S };
	struct zone *zone = key_folder_sign(folder, zone_text, &signer), *fresh;
	const struct zone_static_source source = { &fallback, 1,    zone_sign, &signer,
						   on_fault,  NULL, false };

	assert_ptr_equal(zone_static(zone), zone);
	assert_int_equal(zone_build_static(zone, &source), 0);
	const struct zone *plain = zone_static(zone);
	const struct zone_node *node = zone_exact(plain, fallback.name);
	const struct rrset_wire *address = zone_node_rrset(node, DNS_TYPE_A);
	assert_non_null(address);
	assert_non_null(zone_node_signatures(node, address));
	assert_non_null(zone_node_rrset(node, TXT));
	assert_null(zone_node_rrset(zone_exact(zone, fallback.name), DNS_TYPE_A));
	/* A, TXT, RRSIG and NSEC there; here AAAA as well, which it may have one day. */
	assert_true(span_eq(types_of(plain), SPAN_LIT("\0\6\100\0\200\0\0\3")));
	assert_true(span_eq(types_of(zone), SPAN_LIT("\0\6\100\0\200\10\0\3")));

	signer.now_s += VALIDITY_S / 2;
	signer.bumps_serial = true;
	assert_int_equal(zone_resign(zone, &signer, INT64_MAX, &fresh), 0);
	assert_int_equal(zone_serial(zone_static(fresh)), zone_serial(fresh));
	assert_true(zone_static(fresh) != fresh && !zone_is_same(zone_static(fresh), plain));
	assert_true(zone_signed_until(fresh, signer.now_s) > NOW_S + VALIDITY_S);
	zone_free(zone);
	zone_free(fresh);
	key_folder_free(folder);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(
		others_have_what_a_steered_name_falls_back_to_and_all_of_it_is_signed) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
