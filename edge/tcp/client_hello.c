/* SPDX-License-Identifier: Apache-2.0
 *
 * client_hello: reassembles the message, which records may split anywhere, and then parses it.
 * Ambiguous input is rejected, so that routing never uses a name that the origin reads differently.
 */
#include "edge/tcp/client_hello.h"

#include "core/base/cursor.h"

enum {
	RECORD_HANDSHAKE = 22,
	RECORD_MAJOR = 3,
	RECORD_MAX_BYTES = 1 << 14,
	MESSAGE_CLIENT_HELLO = 1,
	MESSAGE_HEAD_BYTES = 4,
	RANDOM_BYTES = 32,
	SESSION_MAX_BYTES = 32,
	EXTENSION_SERVER_NAME = 0,
	EXTENSION_ALPN = 16,
	NAME_IS_HOST = 0,
	NAME_MAX_BYTES = 255,
};

/* ---- records ---- */

static enum tls_hello_outcome check_tls_prefix(struct span bytes)
{
	if (bytes.len && bytes.at[0] != RECORD_HANDSHAKE)
		return TLS_HELLO_NONE;
	if (bytes.len > 1 && bytes.at[1] != RECORD_MAJOR)
		return TLS_HELLO_NONE;
	return TLS_HELLO_PARSED;
}

/* The message's total length, or 0 until its header has arrived. */
static size_t hello_message_len(const uint8_t *message, size_t got)
{
	if (got < MESSAGE_HEAD_BYTES)
		return 0;
	return MESSAGE_HEAD_BYTES +
	       ((size_t)message[1] << 16 | (size_t)message[2] << 8 | (size_t)message[3]);
}

/* Appends one record's payload to the message. */
static enum tls_hello_outcome read_tls_record(struct cursor *c, uint8_t *message, size_t *got)
{
	uint8_t type = cursor_u8(c);
	uint8_t major = cursor_u8(c);

	cursor_skip(c, 1); /* the minor version is ignored (RFC 8446 5.1) */
	uint16_t len = cursor_u16(c);
	if (c->failed)
		return TLS_HELLO_NEED_MORE;
	if (type != RECORD_HANDSHAKE || major != RECORD_MAJOR || len == 0 || len > RECORD_MAX_BYTES)
		return TLS_HELLO_MALFORMED;
	struct span part = cursor_bytes(c, len < c->rest.len ? len : c->rest.len);
	if (part.len)
		memcpy(message + *got, part.at, part.len);
	*got += part.len;
	return part.len < len ? TLS_HELLO_NEED_MORE : TLS_HELLO_PARSED;
}

/* Sets *ret_len if the message is complete. Bytes after it are ignored. */
static enum tls_hello_outcome reassemble_hello(struct span bytes, uint8_t *message, size_t *ret_len)
{
	struct cursor c = cursor_over(bytes);
	enum tls_hello_outcome outcome;
	size_t got = 0;

	do {
		outcome = read_tls_record(&c, message, &got);
		size_t len = hello_message_len(message, got);
		if (outcome == TLS_HELLO_MALFORMED || (got && message[0] != MESSAGE_CLIENT_HELLO) ||
		    len > TLS_HELLO_MAX_BYTES)
			return TLS_HELLO_MALFORMED;
		if (len && got >= len) {
			*ret_len = len;
			return TLS_HELLO_PARSED;
		}
	} while (outcome == TLS_HELLO_PARSED);
	return bytes.len < TLS_HELLO_MAX_BYTES ? TLS_HELLO_NEED_MORE : TLS_HELLO_MALFORMED;
}

/* ---- the message ---- */

/* RFC 6066 3: the list must hold exactly one host name. */
static bool parse_sni_extension(struct span body, struct span *ret_name)
{
	struct cursor c = cursor_over(body);
	uint16_t list_len = cursor_u16(&c);
	bool fills = list_len == c.rest.len;
	uint8_t type = cursor_u8(&c);
	uint16_t len = cursor_u16(&c);

	*ret_name = cursor_bytes(&c, len);
	return !c.failed && fills && c.rest.len == 0 && type == NAME_IS_HOST && len > 0 &&
	       len <= NAME_MAX_BYTES && span_find(*ret_name, 0) == len;
}

bool tls_alpn_next(struct span *rest, struct span *ret_protocol)
{
	struct cursor c = cursor_over(*rest);
	uint8_t len = cursor_u8(&c);

	*ret_protocol = cursor_bytes(&c, len);
	*rest = c.rest;
	return !c.failed && len > 0;
}

/* RFC 7301 3.1. */
static bool parse_alpn_extension(struct span body, struct span *ret_list)
{
	struct cursor c = cursor_over(body);
	uint16_t len = cursor_u16(&c);
	struct span rest = c.rest, protocol;

	*ret_list = c.rest;
	while (rest.len) {
		if (!tls_alpn_next(&rest, &protocol))
			return false;
	}
	return !c.failed && len > 0 && len == ret_list->len;
}

/* An extension may appear only once (RFC 8446 4.2). */
static bool parse_hello_extension(struct cursor *c, struct tls_hello *hello)
{
	uint16_t type = cursor_u16(c);
	uint16_t len = cursor_u16(c);
	struct span body = cursor_bytes(c, len);

	if (c->failed)
		return false;
	if (type == EXTENSION_SERVER_NAME)
		return !hello->server_name.len && parse_sni_extension(body, &hello->server_name);
	if (type == EXTENSION_ALPN)
		return !hello->alpn.len && parse_alpn_extension(body, &hello->alpn);
	return true;
}

static bool parse_hello_message(struct span message, struct tls_hello *hello)
{
	struct cursor c = cursor_over(message);

	cursor_skip(&c, MESSAGE_HEAD_BYTES + 2 + RANDOM_BYTES);
	uint8_t session_len = cursor_u8(&c);
	cursor_skip(&c, session_len);
	uint16_t ciphers_len = cursor_u16(&c);
	cursor_skip(&c, ciphers_len);
	uint8_t compressions_len = cursor_u8(&c);
	cursor_skip(&c, compressions_len);
	if (c.failed || session_len > SESSION_MAX_BYTES || ciphers_len == 0 || ciphers_len % 2 ||
	    compressions_len == 0)
		return false;
	if (c.rest.len == 0)
		return true; /* old TLS versions may omit extensions */
	uint16_t extensions_len = cursor_u16(&c);
	if (extensions_len != c.rest.len)
		return false;
	while (c.rest.len) {
		if (!parse_hello_extension(&c, hello))
			return false;
	}
	return !c.failed;
}

int tls_hello_parse(struct span bytes, struct tls_hello *hello)
{
	size_t len = 0;

	bytes = span_first(bytes, TLS_HELLO_MAX_BYTES);
	enum tls_hello_outcome outcome = check_tls_prefix(bytes);
	if (outcome == TLS_HELLO_PARSED)
		outcome = reassemble_hello(bytes, hello->message, &len);
	if (outcome != TLS_HELLO_PARSED)
		return (int)outcome;
	hello->server_name = hello->alpn = SPAN_NONE;
	return parse_hello_message(span_of(hello->message, len), hello) ? TLS_HELLO_PARSED
									: TLS_HELLO_MALFORMED;
}
