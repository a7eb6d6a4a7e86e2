/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/zone/zone_rdata.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/obj.h"
#include "core/small_file.h"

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
	{ "RFC 8078 4",      "CDS",   "0 0 0 0", 59, "0000000000" },
	{ "RFC 1035 3.3.9",  "MX",    "-1 mail", 15, NULL },
	{ "RFC 1035 3.3.13", "SOA",   ". . 20260101001 1 1 1 1", 6, NULL },
	{ "RFC 1035 3.3.13", "SOA",   ". . 4294967295 1m 1 1 1", 6, "0000ffffffff0000003c000000010000000100000001" },
	{ "RFC 2782",        "SRV",   "0 0 80800 www", 33, NULL },
	{ "RFC 9460 7.2",    "HTTPS", "1 . alpn=h2 port=65536", 65, NULL },
	{ "RFC 9460 7.2",    "HTTPS", "1 . port=\"53\"", 65, "000100000300020035" },
	{ "RFC 3597 5",      "TYPE65537", "\\# 4 0a000001", 1, NULL },
	{ "RFC 4398 2.2",    "CERT",  "PGP 0 0 YQ==", 37, "000300000061" },
	{ "RFC 4398 2.2",    "CERT",  "65280 0 0 YQ==", 37, "ff0000000061" },
	{ "RFC 4398 2.1",    "cert",  "0 0 0 YQ==", 37, NULL },
	{ "RFC 4398 2.1",    "TYPE37", "65536 0 0 YQ==", 37, NULL },
	{ "RFC 4398 2.1",    "CERT",  "65537 0 0 YQ==", 37, NULL },
	{ "RFC 3597 5",      "CERT",  "\\# 6 000000000061", 37, "000000000061" },
	{ "RFC 4025 3.1",    "IPSECKEY", "10 1 2 192.0.2.1 YWJj", 45, "0a0102c0000201616263" },
	{ "RFC 4025 3.1",    "IPSECKEY", "10 1 2 192.0.2.1 Y!", 45, NULL },
	{ "RFC 4025 3.1",    "IPSECKEY", "10 0 2 . YWJj !", 45, NULL },
	{ "RFC 1876 2",      "LOC",   "0 0 0 N 0 0 0 E 0m", 29, "00121613800000008000000000989680" },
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
		assert_int_equal(r, row->hex ? ZONE_RDATA_READ : ZONE_RDATA_WRONG);
		if (r == ZONE_RDATA_WRONG) {
			print_message("    %s\n", zone_rdata_why(reader));
			continue;
		}
		assert_int_equal(zone_rdata_type(reader), row->number);
		hex_write(zone_rdata_bytes(reader), hex);
		assert_string_equal(hex, row->hex);
	}
	zone_rdata_free(reader);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(text_of_every_type_becomes_data),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
