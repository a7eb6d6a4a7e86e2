/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/resign.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/dnssec/soa_serial.h"
#include "gtm/zone/wire.h"
#include "tests/unit/gtm/dnssec/sign_stage.h"

enum { NOW_S = 1000000000, VALIDITY_S = 80000 };

/* Names in the data that are compressed, mixed in case, in the zone and out of it. */
static const char zone_text[] =
	"$TTL 60\n"
	"@ SOA Ns1 Host.Master 1 1 1 1 30\n@ NS Ns1\n@ NS ns2.Sub\n@ NS NS.example.net.\n"
	"@ MX 10 Mail\n@ MX 20 mail.example.net.\n@ MX 30 a.Mail\n"
	"ns1 A 192.0.2.1\nmail A 192.0.2.2\nmail A 192.0.2.3\n"
	"alias CNAME Mail\n_sip._tcp SRV 0 0 5060 Mail\nsvc HTTPS 1 Mail\nold DNAME New\n"
	"safe NS ns1\nsafe DS 1 13 2 aa\n*.w TXT \"Text\"\n1 PTR Mail.Example.COM.\n";

/* Ed25519 makes the same signature of the same data. */
static void assert_same(const struct zone *a, const struct zone *b)
{
	const struct zone_node *x = zone_first(a), *y = zone_first(b);

	assert_int_equal(zone_n_nodes(a), zone_n_nodes(b));
	for (; x; x = zone_next(a, x), y = zone_next(b, y)) {
		const struct rrset_wire *one = zone_first_rrset(x), *other = zone_first_rrset(y);
		for (unsigned i = 0; i < x->n_rrsets; i++) {
			print_message("%.*s %u\n", x->name_len, x->name, one->type);
			assert_int_equal(one->len, other->len);
			assert_memory_equal(one->bytes, other->bytes, one->len);
			one = rrset_next(one);
			other = rrset_next(other);
		}
	}
	const struct rrset_wire *one = rrset_next(zone_first_rrset(zone_negative_soa(a)));
	assert_memory_equal(one->bytes, rrset_next(zone_first_rrset(zone_negative_soa(b)))->bytes,
			    one->len);
}

static struct zone_signer signer_of(const struct key_folder *folder, uint16_t denial_type)
{
	return (struct zone_signer){ .keys = &folder->keys,
				     .denial_type = denial_type,
				     .now_s = NOW_S,
				     .validity_s = VALIDITY_S };
}

static void a_zone_signed_anew_is_as_if_signed_today(void **state)
{
	(void)state;
	static const uint16_t denials[] = { DNS_TYPE_NSEC, DNS_TYPE_NSEC3 };
	struct key_folder *folder = key_folder_ready();

	for (size_t i = 0; i < ARRAY_LEN(denials); i++) {
		struct zone_signer signer = signer_of(folder, denials[i]);
		struct zone *old = key_folder_sign(folder, zone_text, &signer), *fresh;
		signer.now_s += 50000;
		struct zone *expected = key_folder_sign(folder, zone_text, &signer);
		assert_int_equal(zone_resign(old, &signer, INT64_MAX, &fresh), 0);
		assert_same(fresh, expected);
		assert_int_equal(zone_signed_until(fresh, signer.now_s),
				 zone_signed_until(old, NOW_S) + 50000);
		zone_free(old);
		zone_free(fresh);
		zone_free(expected);
	}
	key_folder_free(folder);
}

static void what_is_not_due_stays(void **state)
{
	(void)state;
	struct key_folder *folder = key_folder_ready();
	struct zone_signer signer = signer_of(folder, DNS_TYPE_NSEC);
	struct zone *old = key_folder_sign(folder, zone_text, &signer), *same, *fresh;
	int64_t first_s = zone_signed_until(old, NOW_S);

	signer.now_s += 5;
	assert_int_equal(zone_resign(old, &signer, first_s, &same), 0);
	assert_same(old, same);
	assert_int_equal(zone_resign(old, &signer, first_s + 1, &fresh), 0);
	assert_true(zone_signed_until(fresh, NOW_S) > first_s);
	zone_free(old);
	zone_free(same);
	zone_free(fresh);
	key_folder_free(folder);
}

static void a_zone_that_others_have_is_another_version_each_time(void **state)
{
	(void)state;
	struct key_folder *folder = key_folder_ready();
	struct zone_signer signer = signer_of(folder, DNS_TYPE_NSEC);
	struct zone *old = key_folder_sign(folder, zone_text, &signer), *first, *second;

	signer.bumps_serial = true;
	/* The seconds since 2026 are negative here, so the sum wraps (RFC 1982). */
	signer.first_serial = zone_serial(old) + 100 - (uint32_t)(signer.now_s - 1767225600);
	assert_int_equal(zone_resign(old, &signer, 0, &first), 0);
	signer.now_s += 7;
	assert_int_equal(zone_resign(first, &signer, 0, &second), 0);
	assert_int_equal((uint32_t)(zone_serial(second) - zone_serial(first)), 7);
	signer.now_s -= 7; /* updates have raised the serial, or the clock was set back */
	assert_int_equal(zone_signer_next_serial(&signer, second), zone_serial(second) + 1);
	const struct rrset_wire *soa = zone_node_rrset(zone_first(second), DNS_TYPE_SOA);
	assert_int_equal(wire_get_u32(soa->bytes + soa->len - 20), zone_serial(second));
	assert_true(zone_signed_until(second, NOW_S) >= zone_signed_until(old, NOW_S));
	zone_free(old);
	zone_free(first);
	zone_free(second);
	key_folder_free(folder);
}

static const struct rrset_wire *signatures_of(const struct zone *zone, struct span name,
					      uint16_t type)
{
	const struct zone_node *node = zone_exact(zone, name);

	return zone_node_signatures(node, zone_node_rrset(node, type));
}

static void a_reload_signs_what_has_changed(void **state)
{
	(void)state;
	static const uint16_t denials[] = { DNS_TYPE_NSEC, DNS_TYPE_NSEC3 };
	static const struct span mail = { (const uint8_t *)"\4mail\7example\3com", 18 };
	static const struct span ns1 = { (const uint8_t *)"\3ns1\7example\3com", 17 };
	struct key_folder *folder = key_folder_ready();
	char text[2048];

	snprintf(text, sizeof(text), "%sns1 A 192.0.2.9\n", zone_text);
	for (size_t i = 0; i < ARRAY_LEN(denials); i++) {
		struct zone_signer signer = signer_of(folder, denials[i]);
		struct zone *old = key_folder_sign(folder, zone_text, &signer);
		signer.now_s += 100;
		signer.old = old;
		struct zone *same = key_folder_sign(folder, zone_text, &signer);
		struct zone *changed = key_folder_sign(folder, text, &signer);
		assert_same(old, same);
		const struct rrset_wire *before = signatures_of(old, ns1, 1);
		assert_memory_not_equal(before->bytes, signatures_of(changed, ns1, 1)->bytes,
					before->len);
		before = signatures_of(old, mail, 1);
		assert_memory_equal(before->bytes, signatures_of(changed, mail, 1)->bytes,
				    before->len);
		signer.now_s = NOW_S + VALIDITY_S / 2; /* then it is time for all */
		struct zone *late = key_folder_sign(folder, zone_text, &signer);
		signer.old = NULL;
		struct zone *expected = key_folder_sign(folder, zone_text, &signer);
		assert_same(late, expected);
		zone_free(old);
		zone_free(same);
		zone_free(changed);
		zone_free(late);
		zone_free(expected);
	}
	key_folder_free(folder);
}

static void what_a_clock_that_was_ahead_has_signed_is_made_anew(void **state)
{
	(void)state;
	struct key_folder *folder = key_folder_ready();
	struct zone_signer signer = signer_of(folder, DNS_TYPE_NSEC);
	struct zone *expected = key_folder_sign(folder, zone_text, &signer), *fresh;

	signer.now_s += VALIDITY_S;
	struct zone *early = key_folder_sign(folder, zone_text, &signer);
	signer.now_s = NOW_S;
	assert_int_equal(zone_signed_until(early, NOW_S), 0);
	assert_int_equal(zone_resign(early, &signer, NOW_S, &fresh), 0);
	assert_same(fresh, expected);
	signer.old = early;
	struct zone *reloaded = key_folder_sign(folder, zone_text, &signer);
	assert_same(reloaded, expected);
	zone_free(expected);
	zone_free(early);
	zone_free(fresh);
	zone_free(reloaded);
	key_folder_free(folder);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_zone_signed_anew_is_as_if_signed_today),
		cmocka_unit_test(what_is_not_due_stays),
		cmocka_unit_test(a_zone_that_others_have_is_another_version_each_time),
		cmocka_unit_test(a_reload_signs_what_has_changed),
		cmocka_unit_test(what_a_clock_that_was_ahead_has_signed_is_made_anew),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
