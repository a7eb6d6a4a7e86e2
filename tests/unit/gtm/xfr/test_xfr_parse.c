/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/xfr/xfr_parse.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>
#include <ldns/ldns.h>

#include "core/base/obj.h"

#define SOA(serial) "z. 60 SOA ns.z. h.z. " serial " 1 1 1 1\n"
#define NS          "z. 60 NS ns.z.\n"
#define A           "a.z. 60 A 192.0.2.1\n"
#define B           "b.z. 60 A 192.0.2.2\n"

enum { ALL = SIZE_MAX };

/* A message with the n-th record alone, or with ALL; 0 bytes: there is none. */
static size_t message_of(const char *lines, size_t n, uint8_t *message)
{
	ldns_pkt *packet = ldns_pkt_new();
	struct span rest = span_str(lines), line;
	char text[256];
	uint8_t *wire = NULL;
	size_t len = 0;

	for (size_t i = 0; span_cut(&rest, '\n', &line) && line.len; i++) {
		ldns_rr *rr = NULL;
		if (n != ALL && n != i)
			continue;
		snprintf(text, sizeof(text), "%.*s", SPAN_FMT(line));
		assert_int_equal(ldns_rr_new_frm_str(&rr, text, 0, NULL, NULL), LDNS_STATUS_OK);
		ldns_pkt_push_rr(packet, LDNS_SECTION_ANSWER, rr);
	}
	if (ldns_pkt_ancount(packet)) {
		assert_int_equal(ldns_pkt2wire(&wire, packet, &len), LDNS_STATUS_OK);
		memcpy(message, wire, len);
	}
	free(wire);
	ldns_pkt_free(packet);
	return len;
}

struct fact {
	const char *records, *text;
	bool is_difference;
};

/* In one message, or each record in one of its own. */
static void take(struct xfr_parser *incoming, const struct fact *fact, bool in_one)
{
	static const uint32_t ours = 1;
	uint8_t message[4096];
	const char *why = NULL;
	size_t len;

	xfr_parse_begin(incoming, &ours);
	if (in_one)
		why = xfr_parse_message(incoming,
					span_of(message, message_of(fact->records, ALL, message)));
	for (size_t i = 0; !in_one && !why && (len = message_of(fact->records, i, message)); i++)
		why = xfr_parse_message(incoming, span_of(message, len));
	if (!fact->text) {
		assert_non_null(why);
		return;
	}
	assert_null(why);
	assert_int_equal(incoming->part, XFR_PARSE_END);
	assert_int_equal(incoming->is_diff, fact->is_difference);
	assert_string_equal(buf_text(&incoming->text), fact->text);
}

static void zones_and_differences_become_lines(void **state)
{
	static const struct fact facts[] = {
		/* RFC 5936 2.2, and so answered when the difference is not known (RFC 1995 4). */
		{ SOA("3") NS A SOA("3"), SOA("3") NS A, false },
		{ SOA("3") NS "$q\\\".Z. 60 TXT \"a;b\"\n" SOA("3"),
		  SOA("3") NS "\\036q\\034.z. 60 TXT \"a;b\"\n", false },
		/* RFC 1995 4: from version to version. */
		{ SOA("3") SOA("1") A SOA("3") B SOA("3"), SOA("3") SOA("1") "-" A "+" B, true },
		{ SOA("3") SOA("1") A SOA("2") B SOA("2") B SOA("3") A SOA("3"),
		  SOA("3") SOA("1") "-" A "+" B "-" B "+" A, true },
		{ SOA("3") SOA("1") SOA("3") SOA("3"), SOA("3") SOA("1"), true },
		/* Neither. */
		{ NS, NULL, false },
		{ SOA("3") SOA("3"), NULL, false },
		{ SOA("3") SOA("2") A SOA("3") B SOA("3"), NULL, false }, /* not from ours */
		{ SOA("3") NS SOA("4"), NULL, false },                    /* it has changed */
		{ SOA("3") NS SOA("3") A, NULL, false },                  /* and more */
		{ SOA("3") SOA("1") A SOA("1") B SOA("3"), NULL, false }, /* leads nowhere */
		{ SOA("4") SOA("1") A SOA("2") B SOA("3") A SOA("4"), NULL, false }, /* a gap */
	};
	struct xfr_parser incoming;

	(void)state;
	assert_int_equal(xfr_parse_init(&incoming, 65536), 0);
	for (size_t i = 0; i < 2 * ARRAY_LEN(facts); i++)
		take(&incoming, &facts[i / 2], i % 2);
	xfr_parse_fini(&incoming);
}

static void a_message_says_which_version_there_is(void **state)
{
	static const uint8_t without_data[] = { 0, 0, 0x84, 0, 0, 0, 0, 1, 0, 0, 0, 0,
						0, 0, 6,    0, 1, 0, 0, 0, 0, 0, 0 };
	uint8_t message[512];
	uint32_t serial = 0;

	(void)state;
	assert_true(
		xfr_parse_serial(span_of(message, message_of(SOA("7"), ALL, message)), &serial));
	assert_int_equal(serial, 7);
	assert_false(xfr_parse_serial(span_of(message, message_of(NS, ALL, message)), &serial));
	assert_false(xfr_parse_serial(span_of(without_data, sizeof(without_data)), &serial));
	assert_false(xfr_parse_serial(SPAN_LIT("none"), &serial));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(zones_and_differences_become_lines),
		cmocka_unit_test(a_message_says_which_version_there_is),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
