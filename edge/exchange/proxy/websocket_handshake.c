/* SPDX-License-Identifier: Apache-2.0
 *
 * websocket_handshake: only the handshakes. request_body.c and relay.c move the bytes that follow.
 */
#include "edge/exchange/proxy/websocket_handshake.h"

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"

enum {
	KEY_BYTES = 16,    /* RFC 6455 4.1 */
	MAX_KEY_TEXT = 64, /* a valid key has 24 */
};

static const struct span websocket = { (const uint8_t *)"websocket", 9 };
static const struct span key_name = { (const uint8_t *)"Sec-WebSocket-Key", 17 };
static const struct span accept_name = { (const uint8_t *)"Sec-WebSocket-Accept", 20 };

static struct span websocket_header(const struct http_head *head, struct span name)
{
	const struct http_header *header = http_head_find_other(head, name);

	return header ? header->value : SPAN_NONE;
}

static bool upgrade_is_allowed(const struct route_proxy_conf *proxy, struct span protocol)
{
	if (!proxy->upgrade_set)
		return span_ieq(protocol, websocket);
	return span_in_nocase(protocol, proxy->upgrade, proxy->n_upgrade);
}

struct span tunnel_select_protocol(const struct route_proxy_conf *proxy,
				   const struct http_head *request)
{
	struct span rest = request->upgrade, part;

	/* Some origins read the body of a declined upgrade as another request. A WebSocket needs
	 * no body, so only a route that lists its protocols takes that risk. */
	if (!proxy->upgrade_set && request->body != HTTP_BODY_NONE)
		return SPAN_NONE;
	while (span_cut(&rest, ',', &part)) {
		struct span protocol = span_trim(part);
		if (protocol.len && protocol.len <= TUNNEL_MAX_PROTOCOL &&
		    upgrade_is_allowed(proxy, protocol))
			return protocol;
	}
	return SPAN_NONE;
}

static int websocket_add_key(struct http_head *upstream, struct arena *arena)
{
	char text[CRYPTO_BASE64_BYTES(KEY_BYTES)];
	uint8_t key[KEY_BYTES];

	int r = crypto_random(key, sizeof(key));
	if (r < 0)
		return err_pass(r);
	crypto_base64(span_of(key, sizeof(key)), text);
	struct span value = arena_copy(arena, span_str(text));
	return value.at ? err_pass(http_head_add_other(upstream, key_name, value))
			: err_new(-ENOBUFS);
}

int tunnel_request_upgrade(struct http_head *upstream, struct span protocol, struct arena *arena)
{
	upstream->upgrade = protocol;
	if (!span_ieq(protocol, websocket) || websocket_header(upstream, key_name).len)
		return 0;
	return err_pass(websocket_add_key(upstream, arena));
}

/* RFC 6455 4.2.2. Returns false without a key, or if OpenSSL fails. */
static bool websocket_make_accept(struct span key,
				  char ret_text[CRYPTO_BASE64_BYTES(CRYPTO_SHA1_BYTES)])
{
	static const char guid[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
	uint8_t bytes[MAX_KEY_TEXT + sizeof(guid)], hash[CRYPTO_SHA1_BYTES];

	if (key.len == 0 || key.len > MAX_KEY_TEXT)
		return false;
	memcpy(bytes, key.at, key.len);
	memcpy(bytes + key.len, guid, sizeof(guid) - 1);
	if (crypto_sha1(span_of(bytes, key.len + sizeof(guid) - 1), hash) < 0)
		return false;
	crypto_base64(span_of(hash, sizeof(hash)), ret_text);
	return true;
}

/* HTTP/2 has no key to check. */
static bool websocket_is_accepted(const struct http_head *upstream,
				  const struct http_head *response)
{
	char expected[CRYPTO_BASE64_BYTES(CRYPTO_SHA1_BYTES)];

	if (response->version_major > 1)
		return true;
	return websocket_make_accept(websocket_header(upstream, key_name), expected) &&
	       span_eq(websocket_header(response, accept_name), span_str(expected));
}

/* Replaces the origin's Sec-WebSocket-Accept with one for the client's key, if it sent one. */
static int websocket_set_accept(const struct http_head *request, struct http_head *response,
				struct arena *arena)
{
	char text[CRYPTO_BASE64_BYTES(CRYPTO_SHA1_BYTES)];

	http_head_remove_other(response, accept_name);
	if (!websocket_make_accept(websocket_header(request, key_name), text))
		return 0;
	struct span value = arena_copy(arena, span_str(text));
	return value.at ? err_pass(http_head_add_other(response, accept_name, value))
			: err_new(-ENOBUFS);
}

int tunnel_check_response(const struct http_head *request, const struct http_head *upstream,
			  struct http_head *response, struct arena *arena)
{
	if (response->body != HTTP_BODY_TUNNEL) {
		/* A client of extended CONNECT would take any 2xx for an open tunnel. */
		bool misleads = request->version_major > 1 && request->upgrade.len &&
				response->status < 300;
		return misleads ? TUNNEL_BROKEN : TUNNEL_NONE;
	}
	if (!upstream->upgrade.len)
		return TUNNEL_BROKEN;
	response->upgrade = upstream->upgrade;
	if (!span_ieq(upstream->upgrade, websocket))
		return TUNNEL_OPEN;
	if (!websocket_is_accepted(upstream, response))
		return TUNNEL_BROKEN;
	int r = websocket_set_accept(request, response, arena);
	return r < 0 ? err_pass(r) : TUNNEL_OPEN;
}
