/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/resign.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/dnssec/keygen.h"
#include "tests/unit/gtm/dnssec/sign_stage.h"

static const char zone_text[] =
	"$TTL 60\n"
	"@ SOA Ns1 Host.Master 1 1 1 1 30\n@ NS Ns1\n@ NS NS.example.net.\n@ MX 10 Mail\n"
	"@ 5 DNSKEY 256 3 15 l03Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=\n"
	"ns1 A 192.0.2.1\nmail A 192.0.2.2\nmail 30 TXT \"x\"\na.b.c A 192.0.2.3\n"
	"safe NS ns.safe\nsafe DS 1 13 2 aa\nns.safe A 192.0.2.9\n"
	"*.w TXT \"Text\"\nold DNAME New\nsvc HTTPS 1 Mail\nwww TXT \"steered\"\n";

/* Ed25519 makes the same signature of the same data. */
static void assert_same(const struct zone *a, const struct zone *b)
{
	const struct zone_node *x = zone_first(a), *y = zone_first(b);

	assert_int_equal(zone_n_nodes(a), zone_n_nodes(b));
	for (; x; x = zone_next(a, x), y = zone_next(b, y)) {
		const struct rrset_wire *one = zone_first_rrset(x), *other = zone_first_rrset(y);
		assert_int_equal(x->n_rrsets, y->n_rrsets);
		assert_int_equal(x->steer, y->steer);
		for (unsigned i = 0; i < x->n_rrsets; i++) {
			print_message("%.*s %u\n", x->name_len, x->name, one->type);
			assert_int_equal(one->len, other->len);
			assert_memory_equal(one->bytes, other->bytes, one->len);
			one = rrset_next(one);
			other = rrset_next(other);
		}
	}
}

/* As if its file had been read again, with another key beside the first. */
static void other_keys_sign_the_same_zone(void **state)
{
	(void)state;
	static const uint16_t denials[] = { DNS_TYPE_NSEC, DNS_TYPE_NSEC3 };
	const struct zone_steer_name steered = { "www.example.com",
						 { .has_a = true, .has_aaaa = true } };

	for (size_t i = 0; i < ARRAY_LEN(denials); i++) {
		struct key_folder *folder = key_folder_ready();
		struct dnskey both[2] = { folder->keys.keys[0] };
		struct dnskeys keys = { .keys = both, .n = 2 };
		struct zone *rekeyed;
		struct zone_signer signer = { .keys = &folder->keys,
					      .key_ttl_s = 5,
					      .denial_type = denials[i],
					      .now_s = KEY_NOW_S,
					      .validity_s = 80000 };
		struct zone *old = key_folder_sign(folder, zone_text, &signer);
		assert_int_equal(dnskey_generate(DNSKEY_ED25519, 256, SPAN_LIT("\7example\3com\0"),
						 &both[1]),
				 0);
		both[0].signs_data = both[0].is_for_parent = false;
		both[1].signs_data = both[1].is_published = true;
		signer.keys = &keys;
		struct zone *expected = key_folder_sign(folder, zone_text, &signer);
		assert_int_equal(zone_rekey(old,
					    &(struct rekey_source){ &folder->keys, &steered, 1 },
					    &signer, &rekeyed),
				 0);
		assert_same(rekeyed, expected);
		dnskey_drop(&both[1]);
		zone_free(old);
		zone_free(expected);
		zone_free(rekeyed);
		key_folder_free(folder);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(other_keys_sign_the_same_zone),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
