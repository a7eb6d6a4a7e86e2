/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_quic_receive: datagrams from clients that never complete a handshake. The first byte has the
 * server's SETUP flags. Each step is then an operation with its FLAGs, a 16-bit length and data.
 * No address gets more than three times the bytes that it sent (RFC 9000 8.1), unless it has shown
 * a Retry token.
 */
#include "core/base/cursor.h"
#include "tests/fuzz/quic_fixture.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SETUP_RETRY = 0x01, SETUP_DENY = 0x02, SETUP_FULL = 0x04 };
enum {
	OP_DATAGRAM,
	OP_INITIAL,       /* the data is plaintext frames */
	OP_INITIAL_TOKEN, /* likewise, with a Retry token that was issued at the start */
	OP_SHORT,         /* the data follows a short header with a well-formed connection ID */
	OP_WAIT,          /* for the length, in milliseconds; no data follows */
	OP_BATCH,         /* for quic_batch_next() */
	OP_TOKEN,         /* for quic_retry_token_check() */
	OP_STOP,          /* stop accepting, or evict */
	OP_MASK = 0x07,
};
enum { FLAG_VARIANT = 0x10, FLAG_FORWARDED = 0x20, FLAG_SECOND_CLIENT = 0x40, FLAG_MORE = 0x80 };
enum { MAX_STEPS = 32 };

static struct run {
	size_t n_received[2], n_sent[2]; /* by client */
	bool is_verified;                /* the first client, for which the token is */
	uint32_t next_number;
	struct quic_retry_scope scope;
	uint8_t token[QUIC_MAX_RETRY_TOKEN_BYTES];
	size_t token_len;
} run;
static struct fixture_key initial_key;
static uint8_t foreign_id[QUIC_ID_BYTES]; /* of a server that no longer exists */

static void on_sent(struct span datagram, uint8_t client)
{
	MUST(client < ARRAY_LEN(run.n_sent));
	run.n_sent[client] += datagram.len;
	MUST(run.n_sent[client] <= 3 * run.n_received[client] || (client == 0 && run.is_verified));
}

static void receive(uint8_t op, struct span bytes)
{
	bool client = op & FLAG_SECOND_CLIENT;

	bytes = span_first(bytes, QUIC_MAX_RECEIVED_BYTES);
	run.n_received[client] += bytes.len;
	fixture_receive(bytes, client, op & FLAG_FORWARDED);
}

static void receive_initial(uint8_t op, struct span frames, size_t token_len)
{
	const struct fixture_packet packet = { TLS_QUIC_INITIAL,
					       &initial_key,
					       run.next_number++,
					       FIXTURE_FIRST_ID,
					       span_of(run.token, token_len),
					       span_first(frames, FIXTURE_MAX_FRAMES_BYTES) };

	run.is_verified |= token_len && !(op & FLAG_SECOND_CLIENT);
	receive(op, fixture_protect(&packet));
}

/* To the connection if there is one, otherwise to this server; or to another server. */
static void receive_short(uint8_t op, struct span rest)
{
	uint8_t bytes[QUIC_MAX_RECEIVED_BYTES] = { 0x40 }, *id = bytes + 1;

	if (op & FLAG_VARIANT)
		memcpy(id, foreign_id, QUIC_ID_BYTES);
	else if (fixture_conn())
		memcpy(id, LIST_FIRST(&fixture_conn()->ids)->id.data, QUIC_ID_BYTES);
	else
		MUST(quic_router_new_id(fixture.server->router, id) == 0);
	rest = span_first(rest, sizeof(bytes) - 1 - QUIC_ID_BYTES);
	if (rest.len)
		memcpy(id + QUIC_ID_BYTES, rest.at, rest.len);
	receive(op, span_of(bytes, 1 + QUIC_ID_BYTES + rest.len));
}

static void receive_batch(uint8_t op, struct span batch)
{
	struct quic_datagram datagram;

	while (quic_batch_next(&batch, AF_INET, &datagram)) {
		MUST(datagram.bytes.len <= QUIC_MAX_RECEIVED_BYTES);
		MUST(quic_client_addr(&datagram.path).any.sa_family == AF_INET);
		receive(op | FLAG_FORWARDED, datagram.bytes);
	}
}

/* The variant uses the data as a mask on the issued token. No other token is valid. */
static void token_check(uint8_t op, struct span token)
{
	const struct span issued = span_of(run.token, run.token_len);
	uint8_t changed[QUIC_MAX_RETRY_TOKEN_BYTES];
	struct span first_id;

	if (op & FLAG_VARIANT) {
		memcpy(changed, run.token, sizeof(changed));
		token = span_first(token, sizeof(changed));
		for (size_t i = 0; i < token.len; i++)
			changed[i] ^= token.at[i];
		token.at = changed;
	}
	MUST((quic_retry_token_check(&fixture.server->keys, &run.scope, token, &first_id) ==
	      QUIC_TOKEN_VALID) == span_eq(token, issued));
}

static void step(struct cursor *c)
{
	uint8_t op = cursor_u8(c);
	uint16_t len = cursor_u16(c);

	if ((op & OP_MASK) == OP_WAIT) {
		fixture_turn(len);
		return;
	}
	struct span data = cursor_bytes(c, MIN((size_t)len, c->rest.len));

	switch (op & OP_MASK) {
	case OP_DATAGRAM:
		receive(op, data);
		break;
	case OP_INITIAL:
	case OP_INITIAL_TOKEN:
		receive_initial(op, data, (op & OP_MASK) == OP_INITIAL ? 0 : run.token_len);
		break;
	case OP_SHORT:
		receive_short(op, data);
		break;
	case OP_BATCH:
		receive_batch(op, data);
		break;
	case OP_TOKEN:
		token_check(op, data);
		break;
	default:
		if (op & FLAG_VARIANT)
			quic_server_evict_one(fixture.server, 1);
		else
			quic_server_stop_accepting(fixture.server, false);
	}
	if (!(op & FLAG_MORE))
		fixture_turn(1);
}

static void once(void)
{
	struct quic_router *router;

	if (fixture.loop)
		return;
	fixture_init();
	fixture.on_sent = on_sent;
	fixture_key_init(&initial_key, FIXTURE_INITIAL_SECRET);
	MUST(quic_router_new(fixture.loop, &fixture.addr, fixture.metrics, NULL, NULL, &router) ==
	     0);
	MUST(quic_router_new_id(router, foreign_id) == 0);
	quic_router_free(router);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct quic_protocol unreachable; /* it needs the client's Finished */
	struct cursor c = cursor_over(span_of(data, size));
	uint8_t setup = cursor_u8(&c);
	const struct quic_limits limits = { .max_streams = 4,
					    .window_bytes = 4096,
					    .retry_threshold = setup & SETUP_RETRY ? 0 : 2,
					    .handshake_timeout_ms = 10000 };

	once();
	fixture.denies = setup & SETUP_DENY;
	fixture.is_full = setup & SETUP_FULL;
	fixture_open(&unreachable, NULL, &limits);
	run = (struct run){ .scope = { .retry_id = FIXTURE_FIRST_ID,
				       .now = loop_now(fixture.loop) } };
	MUST(addr_parse_ip(SPAN_LIT("198.51.100.0"), &run.scope.client));
	run.token_len = quic_retry_token_write(&fixture.server->keys, &run.scope,
					       SPAN_LIT("first id"), run.token);
	for (int i = 0; i < MAX_STEPS && c.rest.len && !c.failed; i++)
		step(&c);
	fixture_close();
	return 0;
}
