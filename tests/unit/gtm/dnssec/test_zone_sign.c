/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/zone_sign.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/zone/wire.h"
#include "tests/unit/gtm/dnssec/sign_stage.h"

enum { NOW_S = 1000000000, VALIDITY_S = 80000, ENDS_AT = WIRE_RECORD_HEAD + 8 };

static const char zone_text[] = "$TTL 60\n"
				"@ SOA ns h 1 1 1 1 30\n@ NS ns\nns A 192.0.2.1\n"
				"a.ent A 192.0.2.2\n"
				"cut NS ns.cut\nns.cut A 192.0.2.3\nsafe NS ns\nsafe DS 1 13 2 aa\n"
				"old DNAME new\n";

static struct zone *sign(struct key_folder *folder, uint16_t denial_type)
{
	const struct zone_signer signer = { .keys = &folder->keys,
					    .denial_type = denial_type,
					    .now_s = NOW_S,
					    .validity_s = VALIDITY_S };

	return key_folder_sign(folder, zone_text, &signer);
}

/* Which sets of a name are there, and which of them are signed: "1+" is a signed A. */
static const char *sets_of(const struct zone *zone, const char *name, char text[256])
{
	uint8_t wire[ZONE_MAX_NAME];
	const struct zone_node *node =
		zone_exact(zone, span_of(wire, zone_name_from_text(name, wire)));
	const struct rrset_wire *image = zone_first_rrset(node);

	size_t used = 0;

	text[0] = '\0';
	for (unsigned i = 0; i < node->n_rrsets; i++, image = rrset_next(image)) {
		if (image->type != DNS_TYPE_RRSIG)
			used += (size_t)snprintf(text + used, 256 - used, "%u%s ", image->type,
						 zone_node_signatures(node, image) ? "+" : "");
	}
	return text;
}

static void what_the_zone_says_is_signed_and_glue_is_not(void **state)
{
	/* RFC 4035 2.2, 2.3 */
	static const struct {
		const char *name, *nsec, *nsec3;
	} rows[] = {
		{ "example.com", "2+ 6+ 47+ 48+ 59+ 60+ ", "2+ 6+ 48+ 51+ 59+ 60+ " },
		{ "ns.example.com", "1+ 47+ ", "1+ " },
		{ "ent.example.com", "", "" },
		{ "cut.example.com", "2 47+ ", "2 " },
		{ "ns.cut.example.com", "1 ", "1 " },
		{ "safe.example.com", "2 43+ 47+ ", "2 43+ " },
		{ "old.example.com", "39+ 47+ ", "39+ " },
		{ "www.example.com", "47+ ", "" },
	};
	struct key_folder *folder = *state;
	struct zone *nsec = sign(folder, DNS_TYPE_NSEC), *nsec3 = sign(folder, DNS_TYPE_NSEC3);
	char text[256];

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		print_message("%s\n", rows[i].name);
		assert_string_equal(sets_of(nsec, rows[i].name, text), rows[i].nsec);
		assert_string_equal(sets_of(nsec3, rows[i].name, text), rows[i].nsec3);
	}
	zone_free(nsec);
	zone_free(nsec3);
}

static void the_chain_names_types_and_the_next(void **state)
{
	/* RFC 4034 4.1; a steered name has the types that it may have */
	static const char expected[] = "\7example\3com\0"
				       "\0\6\x40\0\0\x08\0\3";
	struct zone *zone = sign(*state, DNS_TYPE_NSEC);
	bool own;

	const struct zone_node *last = zone_nsec_node(zone, SPAN_LIT("\3www"), &own);
	const struct rrset_wire *nsec = zone_node_rrset(last, DNS_TYPE_NSEC);
	assert_true(own);
	assert_int_equal(rrset_ttl_s(nsec), 30); /* RFC 9077 */
	assert_int_equal(nsec->len, WIRE_RECORD_HEAD + sizeof(expected) - 1);
	assert_memory_equal(nsec->bytes + WIRE_RECORD_HEAD, expected, sizeof(expected) - 1);
	zone_free(zone);
}

static void signatures_do_not_all_end_at_once(void **state)
{
	uint32_t first = UINT32_MAX, last = 0;
	struct zone *zone = sign(*state, DNS_TYPE_NSEC);

	for (const struct zone_node *node = zone_first(zone); node; node = zone_next(zone, node)) {
		const struct rrset_wire *signatures = zone_node_rrset(node, DNS_TYPE_RRSIG);
		if (!signatures)
			continue;
		uint32_t ends_s = wire_get_u32(signatures->bytes + ENDS_AT);
		first = MIN(first, ends_s);
		last = MAX(last, ends_s);
	}
	assert_true(first < last);
	assert_in_range(first, NOW_S + VALIDITY_S / 8 * 7 - 1, NOW_S + VALIDITY_S);
	assert_in_range(last, first, NOW_S + VALIDITY_S);
	zone_free(zone);
}

static void a_zone_that_cannot_be_signed_says_why(void **state)
{
	static const struct {
		const char *text, *why;
	} rows[] = {
		{ "@ 60 SOA ns h 1 1 1 1 1\n@ 60 NS ns\n@ 60 NSEC @ NS SOA\n",
		  "zone:3: the zone is signed already" },
		{ "@ 60 NS ns\n", "there is no SOA" },
	};
	struct key_folder *folder = *state;
	const struct zone_signer signer = { .keys = &folder->keys,
					    .denial_type = DNS_TYPE_NSEC,
					    .now_s = NOW_S,
					    .validity_s = VALIDITY_S };

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct zone *zone;
		assert_int_equal(key_folder_try(folder, rows[i].text, &signer, &zone), -EINVAL);
		print_message("%s", buf_text(&folder->errors));
		assert_non_null(strstr(buf_text(&folder->errors), rows[i].why));
	}
}

static int set_up(void **state)
{
	*state = key_folder_ready();
	return 0;
}

static int tear_down(void **state)
{
	key_folder_free(*state);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_the_zone_says_is_signed_and_glue_is_not),
		cmocka_unit_test(the_chain_names_types_and_the_next),
		cmocka_unit_test(signatures_do_not_all_end_at_once),
		cmocka_unit_test(a_zone_that_cannot_be_signed_says_why),
	};
	return cmocka_run_group_tests(tests, set_up, tear_down);
}
