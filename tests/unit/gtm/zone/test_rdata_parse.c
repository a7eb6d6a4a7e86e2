/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/zone/rdata_parse.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "core/base/small_file.h"

/* clang-format off */
static const struct row {
	const char *clause, *type, *text;
	uint16_t number;
	const char *hex; /* NULL: wrong */
} rows[] = {
	{ "RFC 1035 3.4.1",  "a",     "192.0.2.1 ", 1, "c0000201" },
	{ "RFC 3596 2.4",    "AAAA",  "2001:db8::1", 28, "20010db8000000000000000000000001" },
	{ "RFC 1035 3.4.1",  "A",     "192.0.2", 1, NULL },
	{ "RFC 1035 3.4.1",  "A",     "2001:db8::1", 1, NULL },
	{ "RFC 1035 3.4.1",  "A",     "192.0.2.1 x", 1, NULL },
	{ "RFC 1035 3.3.9",  "MX",    "10 Mail", 15, "000a044d61696c047465737400" },
	{ "RFC 1035 3.3.14", "TXT",   "\"a b\" c\\;d \"\"", 16, "0361206203633b6400" },
	{ "RFC 3597 5",      "TYPE731", "\\# 6 abcd ef01 2345", 731, "abcdef012345" },
	{ "RFC 3597 5",      "TYPE731", "\\# 0", 731, "" },
	{ "RFC 3597 5",      "A",     "\\# 4 0A000001", 1, "0a000001" },
	{ "RFC 3597 5",      "A",     "\\# 3 0A0000", 1, NULL },
	{ "RFC 3597 5",      "TYPE731", "\\# 6 abcd", 731, NULL },
	{ "RFC 8659 4.1",    "CAA",   "0 issue \"ca.test\"", 257, "0005697373756563612e74657374" },
	{ "RFC 1035 5.1",    "CAA",   "0 issue \"a  b\" \t", 257, "0005697373756561202062" },
	{ "RFC 1035 5.1",    "TXT",   "a\\  \r", 16, "026120" },
	{ "RFC 9460 2.1",    "HTTPS", "1 . alpn=h2 port=8443", 65, "000100000100030268320003000220fb" },
	{ "RFC 6698 2.2",    "TLSA",  "3 1 1 ab cd", 52, "030101abcd" },
	{ "RFC 6698 2.2",    "TLSA",  "3 1 1 ab c", 52, NULL },
	{ "RFC 6698 2.2",    "TLSA",  "256 1 1 ab", 52, NULL },
	{ "RFC 4034 5.3",    "DS",    "65535 ED25519 2 a bcd", 43, "ffff0f02abcd" },
	{ "RFC 8078 4",      "CDS",   "0 0 0 00", 59, "0000000000" },
	{ "RFC 1035 3.3.9",  "MX",    "-1 mail", 15, NULL },
	{ "RFC 1035 3.3.13", "SOA",   ". . 20260101001 1 1 1 1", 6, NULL },
	{ "RFC 1035 3.3.13", "SOA",   ". . 4294967295 1m 1 1 1", 6, "0000ffffffff0000003c000000010000000100000001" },
	{ "RFC 2782",        "SRV",   "0 0 80800 www", 33, NULL },
	{ "RFC 9460 7.2",    "HTTPS", "1 . alpn=h2 port=65536", 65, NULL },
	{ "RFC 9460 7.2",    "HTTPS", "1 . port=\"53\"", 65, "000100000300020035" },
	{ "RFC 3597 5",      "TYPE65537", "\\# 4 0a000001", 1, NULL },
	{ "RFC 4398 2.2",    "CERT",  "PGP 0 0 YQ==", 37, "000300000061" },
	{ "RFC 4398 2.2",    "CERT",  "65280 0 0 YQ==", 37, "ff0000000061" },
	{ "RFC 4398 2.1",    "cert",  "0 0 0 YQ==", 37, "000000000061" },
	{ "RFC 4398 2.1",    "TYPE37", "65536 0 0 YQ==", 37, NULL },
	{ "RFC 4398 2.1",    "CERT",  "65537 0 0 YQ==", 37, NULL },
	{ "RFC 3597 5",      "CERT",  "\\# 6 000000000061", 37, "000000000061" },
	{ "RFC 4025 3.1",    "IPSECKEY", "10 1 2 192.0.2.1 YWJj", 45, "0a0102c0000201616263" },
	{ "RFC 4025 3.1",    "IPSECKEY", "10 1 2 192.0.2.1 Y!", 45, NULL },
	{ "RFC 4025 3.1",    "IPSECKEY", "10 0 2 . YWJj !", 45, NULL },
	{ "RFC 1876 2",      "LOC",   "0 0 0 N 0 0 0 E 0m", 29, "00121613800000008000000000989680" },
	{ "RFC 1876 3",      "LOC",   "52 22 23 N 4 53 E 0m", 29, "001216138b3cf018810c3fe000989680" },
	{ "RFC 4025 3.1",    "IPSECKEY", "10 3 2 gw AQ ID", 45, "0a0302026777047465737400010203" },
	{ "RFC 4025 3.1",    "IPSECKEY", "10 0 0 .", 45, "0a0000" },
	{ "RFC 8659 4.1.1",  "CAA",   "0 issue ca", 257, "000569737375656361" },
	{ "RFC 7477 2.1.2",  "CSYNC", "7 1", 62, "000000070001" },
	{ "RFC 9460 A.1",    "SVCB",  "1 . alpn=a\\\\,b,c", 64, "0001000001000603612c620163" },
	{ "RFC 9460 2.1",    "SVCB",  "1 . key3=\\001\\187", 64, "0001000003000201bb" },
	{ "RFC 9540 4",      "SVCB",  "1 . ohttp", 64, "00010000080000" },
	{ "RFC 4034 3.2",    "RRSIG", "A 8 1 2 4294967295 19700101000003 4 . YQ==", 46, "0001080100000002ffffffff0000000300040061" },
	{ "RFC 1035 5.1",    "CNAME", "\\@.a.", 5, "0140016100" },
	{ "RFC 6895 3.1",    "OPT",   "\\# 0", 41, NULL },
	{ "RFC 6895 3.1",    "TYPE0", "\\# 0", 0, NULL },
	{ "RFC 6895 3.1",    "ANY",   "\\# 0", 255, NULL },
	{ "RFC 1035 5.1",    "NOSUCH", "x", 0, NULL },
	{ "RFC 1035 5.1",    "MX",    "", 0, NULL },
};
/* clang-format on */

static void text_of_every_type_becomes_data(void **state)
{
	(void)state;
	struct zone_rdata *reader;

	assert_int_equal(zone_rdata_new(&reader), 0);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		const struct row *row = &rows[i];
		char hex[512];
		print_message("%s: %s %s\n", row->clause, row->type, row->text);
		int r = zone_rdata_read(reader, span_str(row->type), span_str(row->text),
					SPAN_LIT("\4test\0"));
		assert_int_equal(r, row->hex ? ZONE_RDATA_READ : ZONE_RDATA_INVALID);
		if (r == ZONE_RDATA_INVALID) {
			print_message("    %s\n", zone_rdata_message(reader));
			continue;
		}
		assert_int_equal(zone_rdata_type(reader), row->number);
		hex_write(zone_rdata_bytes(reader), hex);
		assert_string_equal(hex, row->hex);
	}
	zone_rdata_free(reader);
}

static void messages_name_the_field_the_value_and_the_remedy(void **state)
{
	(void)state;
	/* clang-format off */
	static const struct {
		const char *type, *text, *message;
		const char *hex; /* NULL: an error; otherwise a warning, and the data that is loaded */
	} cases[] = {
		{ "CNMAE", "www", "no such type; check the spelling", NULL },
		{ "A", "192.0.2", "address: expected an IPv4 address such as 192.0.2.1, found \"192.0.2\"", NULL },
		{ "A", "192.0.2.1\xc2\xa0", "found \"192.0.2.1\\194\\160\"", NULL },
		{ "A", "192.0.2.1 # old", "unexpected \"#\" after the address; remove it", NULL },
		{ "MX", "mail", "preference: expected a number from 0 to 65535, found \"mail\"", NULL },
		{ "SRV", "0 0 80", "target: expected a domain name, found the end of the record", NULL },
		{ "NS", "a..b", "name server: expected a name without an empty label", NULL },
		{ "TXT", "\"\\256\"", "text: expected a string whose escapes", NULL },
		{ "DS", "1 8 2 abc", "digest: expected an even number of hexadecimal digits", NULL },
		{ "DNSKEY", "256 3 8 AQ", "public key: expected base64", NULL },
		{ "HTTPS", "1 . ipv4hint=192.0.2.1,x", "ipv4hint: expected an IPv4 address such as 192.0.2.1, found \"x\"", NULL },
		{ "HTTPS", "1 . prot=1", "parameter: expected a key such as alpn", NULL },
		{ "TYPE999", "\\# 2 00", "is 2, but the data has 1 bytes", NULL },
		{ "MX", "10 @.a.", "mail server: \"@.a.\" has \"@\" as a literal label", "000a0140016100" },
		{ "HTTPS", "1 . mandatory=port", "key 3 makes clients ignore the record", "000100000000020003" },
		/* Release 0.1.0 loaded these. */
		{ "CDS", "0 0 0 0", "the record is loaded", "0000000000" },
		{ "TLSA", "DANE-EE SPKI SHA2-256 ab", "usage: expected a number", "030101ab" },
		{ "HTTPS", "1 . key3=443", "write port= instead", "0001000003000201bb" },
		{ "MX", "\\# 4 00010000", "do not match the fields", "000100" },
	};
	/* clang-format on */
	struct zone_rdata *reader;
	char text[512];

	assert_int_equal(zone_rdata_new(&reader), 0);
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		int r = zone_rdata_read(reader, span_str(cases[i].type), span_str(cases[i].text),
					SPAN_LIT("\4test\0"));
		print_message("%s %s: %s\n", cases[i].type, cases[i].text,
			      zone_rdata_message(reader));
		assert_int_equal(r, cases[i].hex ? ZONE_RDATA_WARNING : ZONE_RDATA_INVALID);
		assert_non_null(strstr(zone_rdata_message(reader), cases[i].message));
		if (cases[i].hex) {
			hex_write(zone_rdata_bytes(reader), text);
			assert_string_equal(text, cases[i].hex);
		}
	}
	memset(text, 'A', sizeof(text));
	assert_int_equal(
		zone_rdata_read(reader, SPAN_LIT("TXT"), span_of(text, 256), SPAN_LIT("\0")),
		ZONE_RDATA_INVALID);
	assert_non_null(strstr(zone_rdata_message(reader), "a string has at most 255 bytes"));
	assert_non_null(strstr(zone_rdata_message(reader), "has 256; split it"));
	zone_rdata_free(reader);
}

static void stored_text_must_mean_the_same_to_release_0_1_0(void **state)
{
	(void)state;
	struct zone_rdata *reader;

	assert_int_equal(zone_rdata_new(&reader), 0);
	assert_true(zone_rdata_reads_as(reader, SPAN_LIT("NS"), SPAN_LIT("a."), SPAN_LIT("\1a\0")));
	assert_false(
		zone_rdata_reads_as(reader, SPAN_LIT("NS"), SPAN_LIT("b."), SPAN_LIT("\1a\0")));
	assert_false(zone_rdata_reads_as(reader, SPAN_LIT("NS"), SPAN_LIT("\\064.a."),
					 SPAN_LIT("\1@\1a\0")));
	zone_rdata_free(reader);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(text_of_every_type_becomes_data),
		cmocka_unit_test(messages_name_the_field_the_value_and_the_remedy),
		cmocka_unit_test(stored_text_must_mean_the_same_to_release_0_1_0),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
