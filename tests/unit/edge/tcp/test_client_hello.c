/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/tcp/tls_hello: what is asked for, however it is cut; and what is no ClientHello.
 */
#include "tests/unit/edge/edge_test.h"

#include <openssl/ssl.h>

#include "tests/unit/edge/tcp/hello_make.h"

static int parse(const struct hello_bytes *bytes, struct tls_hello *hello)
{
	return tls_hello_parse(span_of(bytes->at, bytes->len), hello);
}

static void name_and_protocols_are_read(void **state)
{
	struct hello_bytes bytes;
	struct tls_hello hello;
	struct span protocol;

	(void)state;
	hello_ask(&bytes, "db.Example.com", "\x02h2\x08http/1.1");
	assert_int_equal(parse(&bytes, &hello), TLS_HELLO_PARSED);
	assert_true(span_eq(hello.server_name, SPAN_LIT("db.Example.com")));
	assert_true(tls_alpn_next(&hello.alpn, &protocol));
	assert_true(span_eq(protocol, SPAN_LIT("h2")));
	assert_true(tls_alpn_next(&hello.alpn, &protocol));
	assert_true(span_eq(protocol, SPAN_LIT("http/1.1")));
	assert_false(tls_alpn_next(&hello.alpn, &protocol));
	hello_ask(&bytes, NULL, NULL);
	assert_int_equal(parse(&bytes, &hello), TLS_HELLO_PARSED);
	assert_int_equal(hello.server_name.len + hello.alpn.len, 0);
}

static void one_without_extensions_asks_for_nothing(void **state)
{
	struct hello_bytes message, bytes;
	struct tls_hello hello;

	(void)state;
	hello_message(&message, NULL, 0);
	hello_records(&bytes, &message, TLS_HELLO_MAX_BYTES);
	assert_int_equal(parse(&bytes, &hello), TLS_HELLO_PARSED);
	assert_int_equal(hello.server_name.len, 0);
}

/* What OpenSSL's own client sends. */
static void openssl_client(struct hello_bytes *out, const char *name)
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
	SSL *ssl = ctx ? SSL_new(ctx) : NULL;
	BIO *in = BIO_new(BIO_s_mem()), *sent = BIO_new(BIO_s_mem());

	char asked[256]; /* OpenSSL's macro takes away what is const */

	assert_true(ssl && in && sent);
	SSL_set_bio(ssl, in, sent);
	snprintf(asked, sizeof(asked), "%s", name);
	assert_int_equal(SSL_set_tlsext_host_name(ssl, asked), 1);
	assert_int_equal(SSL_set_alpn_protos(ssl, (const uint8_t *)"\x02h2", 3), 0);
	assert_int_equal(SSL_connect(ssl), -1);
	out->len = (size_t)BIO_read(sent, out->at, sizeof(out->at));
	SSL_free(ssl);
	SSL_CTX_free(ctx);
}

static void each_beginning_of_it_asks_for_more(void **state)
{
	struct hello_bytes bytes;
	struct tls_hello hello;

	(void)state;
	openssl_client(&bytes, "a.example");
	for (size_t len = 0; len < bytes.len; len++)
		assert_int_equal(tls_hello_parse(span_of(bytes.at, len), &hello),
				 TLS_HELLO_NEED_MORE);
	hello_add(&bytes, "what follows", 12);
	assert_int_equal(parse(&bytes, &hello), TLS_HELLO_PARSED);
	assert_true(span_eq(hello.server_name, SPAN_LIT("a.example")));
	assert_true(span_eq(hello.alpn, SPAN_LIT("\x02h2")));
}

static void records_may_cut_it_anywhere(void **state)
{
	struct hello_bytes whole, message = { 0 }, bytes;
	struct tls_hello hello;

	(void)state;
	openssl_client(&whole, "a.example");
	hello_add(&message, whole.at + 5, whole.len - 5);
	for (size_t record = 1; record <= message.len; record += 7) {
		hello_records(&bytes, &message, record);
		assert_int_equal(parse(&bytes, &hello), TLS_HELLO_PARSED);
		assert_true(span_eq(hello.server_name, SPAN_LIT("a.example")));
		bytes.len--;
		assert_int_equal(parse(&bytes, &hello), TLS_HELLO_NEED_MORE);
	}
}

static void what_is_no_tls_is_told_by_its_first_bytes(void **state)
{
	struct tls_hello hello;

	(void)state;
	assert_int_equal(tls_hello_parse(SPAN_LIT("G"), &hello), TLS_HELLO_NONE);
	assert_int_equal(tls_hello_parse(SPAN_LIT("*1\r\n"), &hello), TLS_HELLO_NONE);
	assert_int_equal(tls_hello_parse(SPAN_LIT("\x16\x05"), &hello), TLS_HELLO_NONE);
	assert_int_equal(tls_hello_parse(SPAN_LIT("\x16"), &hello), TLS_HELLO_NEED_MORE);
}

static void extensions_that_can_be_read_in_two_ways_are_refused(void **state)
{
	static const struct {
		const char *what;
		const char *bytes;
		size_t len;
		int outcome;
	} rows[] = {
#define ROW(what, bytes, outcome) { what, bytes, sizeof(bytes) - 1, outcome }
		ROW("one name", "\0\0\0\6\0\4\0\0\1a", TLS_HELLO_PARSED),
		ROW("two extensions of names", "\0\0\0\6\0\4\0\0\1a\0\0\0\6\0\4\0\0\1b",
		    TLS_HELLO_MALFORMED),
		ROW("two names in a list", "\0\0\0\12\0\10\0\0\1a\0\0\1b", TLS_HELLO_MALFORMED),
		ROW("an empty name", "\0\0\0\5\0\3\0\0\0", TLS_HELLO_MALFORMED),
		ROW("no list", "\0\0\0\0", TLS_HELLO_MALFORMED),
		ROW("a name of another type", "\0\0\0\6\0\4\1\0\1a", TLS_HELLO_MALFORMED),
		ROW("a name with a NUL", "\0\0\0\10\0\6\0\0\3a\0b", TLS_HELLO_MALFORMED),
		ROW("a name longer than its list", "\0\0\0\6\0\4\0\0\2a", TLS_HELLO_MALFORMED),
		ROW("bytes behind the list", "\0\0\0\7\0\4\0\0\1ab", TLS_HELLO_MALFORMED),
		ROW("an extension longer than all", "\0\0\0\7\0\4\0\0\1a", TLS_HELLO_MALFORMED),
		ROW("half an extension", "\0\0\0", TLS_HELLO_MALFORMED),
		ROW("one protocol", "\0\20\0\4\0\2\1x", TLS_HELLO_PARSED),
		ROW("an empty list of protocols", "\0\20\0\2\0\0", TLS_HELLO_MALFORMED),
		ROW("an empty protocol", "\0\20\0\5\0\3\0\1x", TLS_HELLO_MALFORMED),
		ROW("a protocol longer than its list", "\0\20\0\4\0\2\2x", TLS_HELLO_MALFORMED),
#undef ROW
	};
	struct hello_bytes message, bytes;
	struct tls_hello hello;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		hello_message(&message, rows[i].bytes, rows[i].len);
		hello_records(&bytes, &message, TLS_HELLO_MAX_BYTES);
		if (parse(&bytes, &hello) != rows[i].outcome)
			fail_msg("%s: %d", rows[i].what, parse(&bytes, &hello));
	}
}

static void records_that_are_no_handshake_are_refused(void **state)
{
	static const struct {
		size_t at;
		uint8_t byte;
	} rows[] = {
		{ 3, 0x41 }, /* longer than a record may be */
		{ 5, 2 },    /* a ServerHello */
		{ 6, 1 },    /* longer than we read */
		{ 43, 33 },  /* a session longer than there can be */
		{ 45, 3 },   /* half a cipher suite */
	};
	struct hello_bytes bytes;
	struct tls_hello hello;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		hello_ask(&bytes, "a.example", NULL);
		bytes.at[rows[i].at] = rows[i].byte;
		if (parse(&bytes, &hello) != TLS_HELLO_MALFORMED)
			fail_msg("row %zu: %d", i, parse(&bytes, &hello));
	}
	/* An empty record brings nothing, for ever. */
	assert_int_equal(tls_hello_parse(SPAN_LIT("\x16\x03\x01\0\0"), &hello),
			 TLS_HELLO_MALFORMED);
}

static void no_more_than_so_much_is_awaited(void **state)
{
	static uint8_t extensions[TLS_HELLO_MAX_BYTES] = { 0x1a, 0x1a, 0x3f, 0x00 };
	struct hello_bytes message, bytes;
	struct tls_hello hello;

	(void)state;
	/* In records of a byte each it takes six times as much. */
	hello_message(&message, extensions, 4 + 0x3f00);
	hello_records(&bytes, &message, TLS_HELLO_MAX_BYTES);
	assert_int_equal(parse(&bytes, &hello), TLS_HELLO_PARSED);
	hello_message(&message, extensions, 4000);
	hello_records(&bytes, &message, 1);
	assert_int_equal(tls_hello_parse(span_of(bytes.at, TLS_HELLO_MAX_BYTES - 1), &hello),
			 TLS_HELLO_NEED_MORE);
	assert_int_equal(tls_hello_parse(span_of(bytes.at, TLS_HELLO_MAX_BYTES), &hello),
			 TLS_HELLO_MALFORMED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(name_and_protocols_are_read),
		cmocka_unit_test(one_without_extensions_asks_for_nothing),
		cmocka_unit_test(each_beginning_of_it_asks_for_more),
		cmocka_unit_test(records_may_cut_it_anywhere),
		cmocka_unit_test(what_is_no_tls_is_told_by_its_first_bytes),
		cmocka_unit_test(extensions_that_can_be_read_in_two_ways_are_refused),
		cmocka_unit_test(records_that_are_no_handshake_are_refused),
		cmocka_unit_test(no_more_than_so_much_is_awaited),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
