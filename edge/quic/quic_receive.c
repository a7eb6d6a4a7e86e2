/* SPDX-License-Identifier: Apache-2.0
 *
 * quic_receive: the packet entry point. It finds a datagram's connection, forwards the datagram to
 * another server, accepts a connection, or answers without keeping state. No such answer is longer
 * than the datagram that caused it.
 */
#include "core/base/cursor.h"
#include "edge/quic/quic_priv.h"

enum {
	LONG_HEADER_BIT = 0x80,
	MIN_INITIAL_BYTES = 1200, /* RFC 9000 14.1 */
	/* RFC 9000 10.3. */
	MIN_RESET_BYTES = 21,
	MAX_RESET_BYTES = 48,
	/* Handshakes may use half of the worker's time. When they are this far ahead of that share,
	 * new clients get a Retry, and then no answer. */
	HANDSHAKE_COST_FACTOR = 2,
	RETRY_DEBT_MS = 50,
	DROP_DEBT_MS = 200,
};

/* For stateless resets, refusals and version negotiation. */
static const struct gcra_rate stateless_rate = { .interval_ns = NS_PER_MS, .burst = 1000 };

/* The part of a packet's header that all versions share (RFC 8999). */
struct invariant_header {
	bool is_long;
	uint32_t version;
	struct span destination, source;
};

static bool invariant_header_parse(struct span bytes, struct invariant_header *ret_header)
{
	struct cursor c = cursor_over(bytes);

	*ret_header = (struct invariant_header){ .is_long = cursor_u8(&c) & LONG_HEADER_BIT };
	if (ret_header->is_long) {
		ret_header->version = cursor_u32(&c);
		ret_header->destination = cursor_bytes(&c, cursor_u8(&c));
		ret_header->source = cursor_bytes(&c, cursor_u8(&c));
	} else {
		ret_header->destination = cursor_bytes(&c, QUIC_ID_BYTES);
	}
	return !c.failed;
}

/* ---- answers without a connection ---- */

static bool stateless_answer_allowed(struct quic_server *server)
{
	if (gcra_take(&stateless_rate, quic_now(server), &server->stateless_full_at_ns).passes)
		return true;
	quic_count(server, EDGE_METRIC_QUIC_DROPPED_OVERLOAD);
	return false;
}

/* Queues the answer that was written into the socket's reserved space. */
static void stateless_commit(struct quic_server *server, const struct quic_datagram *cause,
			     ngtcp2_ssize len)
{
	if (len > 0 && (size_t)len < cause->bytes.len)
		quic_socket_commit(server->socket, &cause->path, (size_t)len, false);
}

static void send_version_negotiation(struct quic_server *server,
				     const struct quic_datagram *datagram,
				     const struct invariant_header *header)
{
	static const uint32_t versions[] = { NGTCP2_PROTO_VER_V1 };

	quic_count(server, EDGE_METRIC_QUIC_DROPPED_INVALID);
	if (header->version == 0 || datagram->bytes.len < MIN_INITIAL_BYTES ||
	    !stateless_answer_allowed(server))
		return;
	stateless_commit(server, datagram,
			 ngtcp2_pkt_write_version_negotiation(
				 quic_socket_reserve(server->socket), QUIC_MAX_SENT_BYTES,
				 (uint8_t)quic_timestamp(server), header->source.at,
				 header->source.len, header->destination.at,
				 header->destination.len, versions, ARRAY_LEN(versions)));
}

static void send_refusal(struct quic_server *server, const struct quic_initial *initial,
			 uint64_t error)
{
	if (stateless_answer_allowed(server))
		stateless_commit(server, initial->datagram,
				 (ngtcp2_ssize)quic_crypto_write_close(
					 quic_socket_reserve(server->socket), QUIC_MAX_SENT_BYTES,
					 &initial->header, error));
}

/* The new ID names no server, so whichever receives the next Initial may accept it. */
static void send_retry(struct quic_server *server, const struct quic_initial *initial)
{
	ngtcp2_cid id = { .datalen = QUIC_ID_BYTES - 1 };
	const struct quic_retry_scope scope = { quic_client_addr(&initial->datagram->path),
						quic_id_span(&id), quic_now(server) };
	uint8_t token[QUIC_MAX_RETRY_TOKEN_BYTES];

	if (crypto_random(id.data, id.datalen) < 0)
		return;
	size_t len = quic_retry_token_write(&server->keys, &scope,
					    quic_id_span(&initial->header.dcid), token);
	if (len == 0)
		return;
	quic_count(server, EDGE_METRIC_QUIC_RETRIES);
	stateless_commit(server, initial->datagram,
			 (ngtcp2_ssize)quic_crypto_write_retry(
				 quic_socket_reserve(server->socket), QUIC_MAX_SENT_BYTES,
				 &initial->header, &id, span_of(token, len)));
}

/* A reset is shorter than its cause, so two endpoints cannot exchange resets forever. */
void quic_receive_orphan(struct quic_server *server, const struct quic_datagram *datagram)
{
	uint8_t token[QUIC_RESET_TOKEN_BYTES], padding[MAX_RESET_BYTES];
	struct invariant_header header;

	if (!invariant_header_parse(datagram->bytes, &header) || header.is_long ||
	    datagram->bytes.len <= MIN_RESET_BYTES) {
		quic_count(server, EDGE_METRIC_QUIC_DROPPED_INVALID);
		return;
	}
	size_t len = MIN(datagram->bytes.len - 1, (size_t)MAX_RESET_BYTES);
	if (!stateless_answer_allowed(server) || crypto_random(padding, sizeof(padding)) < 0 ||
	    quic_reset_token(&server->keys, header.destination, token) < 0)
		return;
	quic_count(server, EDGE_METRIC_QUIC_STATELESS_RESETS);
	stateless_commit(server, datagram,
			 ngtcp2_pkt_write_stateless_reset(quic_socket_reserve(server->socket), len,
							  token, padding, len - sizeof(token)));
}

/* ---- new connections ---- */

static void handshake_charge(struct quic_server *server, int64_t cpu_before_ns)
{
	server->handshakes_paid_at = mono_max(server->handshakes_paid_at, quic_now(server));
	server->handshakes_paid_at.ns += HANDSHAKE_COST_FACTOR * (thread_cpu_ns() - cpu_before_ns);
}

/* Returns false if the Initial has a Retry token that is not valid. */
static bool initial_check_token(struct quic_server *server, struct quic_initial *initial)
{
	const struct quic_retry_scope scope = { quic_client_addr(&initial->datagram->path),
						quic_id_span(&initial->header.dcid),
						quic_now(server) };
	struct span first_id = scope.retry_id;
	enum quic_token_outcome outcome = quic_retry_token_check(
		&server->keys, &scope, QUIC_TOKEN(&initial->header), &first_id);

	initial->is_verified = outcome == QUIC_TOKEN_VALID;
	ngtcp2_cid_init(&initial->first_id, first_id.at, first_id.len);
	return outcome != QUIC_TOKEN_INVALID;
}

static void initial_start_conn(struct quic_server *server, const struct quic_initial *initial)
{
	int64_t cpu_before_ns = thread_cpu_ns();
	struct quic_conn *conn = quic_conn_new(server, initial);

	if (!conn) {
		quic_count(server, EDGE_METRIC_CONNECTIONS_REFUSED);
	} else if (initial->is_verified && !quic_conn_admit(conn)) {
		quic_conn_free(conn);
		send_refusal(server, initial, NGTCP2_CONNECTION_REFUSED);
	} else if (!quic_conn_read(conn, initial->datagram)) {
		quic_conn_free(conn);
		send_retry(server, initial);
	} else if (conn->state == QUIC_DEAD) {
		quic_conn_free(conn); /* at once, so that garbage does not count as a handshake */
	}
	handshake_charge(server, cpu_before_ns);
}

static void initial_accept(struct quic_server *server, const struct quic_datagram *datagram)
{
	const struct quic_server_setup *setup = &server->setup;
	const struct addr client = quic_client_addr(&datagram->path);
	struct quic_initial initial = { .datagram = datagram };

	if (ngtcp2_accept(&initial.header, datagram->bytes.at, datagram->bytes.len) != 0 ||
	    initial.header.dcid.datalen < NGTCP2_MIN_INITIAL_DCIDLEN) {
		quic_count(server, EDGE_METRIC_QUIC_DROPPED_INVALID);
		return;
	}
	if (server->has_successor) { /* which may get the retransmission */
		quic_count(server, EDGE_METRIC_QUIC_DROPPED_OVERLOAD);
		return;
	}
	int64_t debt_ms = mono_diff_ms(server->handshakes_paid_at, mono_read());

	if (!server->is_accepting || !setup->owner->permits(setup->owner_arg, &client)) {
		send_refusal(server, &initial, NGTCP2_CONNECTION_REFUSED);
	} else if (!initial_check_token(server, &initial)) {
		quic_count(server, EDGE_METRIC_QUIC_DROPPED_INVALID);
		send_refusal(server, &initial, NGTCP2_INVALID_TOKEN);
	} else if (!initial.is_verified &&
		   (debt_ms > RETRY_DEBT_MS ||
		    server->n_unverified >= server->limits.retry_threshold)) {
		send_retry(server, &initial);
	} else if (debt_ms > DROP_DEBT_MS) {
		quic_count(server, EDGE_METRIC_QUIC_DROPPED_OVERLOAD);
	} else {
		initial_start_conn(server, &initial);
	}
}

/* ---- the entry point ---- */

static struct quic_conn *quic_conn_find(const struct quic_server *server, struct span id)
{
	struct quic_id *entry;

	TABLE_FIND(server->ids, id, entry);
	return entry ? entry->conn : NULL;
}

static void datagram_deliver(struct quic_conn *conn, const struct quic_datagram *datagram)
{
	if (conn->state != QUIC_HANDSHAKE) {
		quic_conn_read(conn, datagram);
		return;
	}
	int64_t cpu_before_ns = thread_cpu_ns();
	quic_conn_read(conn, datagram);
	handshake_charge(conn->server, cpu_before_ns);
}

void quic_receive(struct quic_server *server, const struct quic_datagram *datagram,
		  bool is_forwarded)
{
	struct invariant_header header;

	if (!invariant_header_parse(datagram->bytes, &header)) {
		quic_count(server, EDGE_METRIC_QUIC_DROPPED_INVALID);
		return;
	}
	if (header.is_long && header.version != NGTCP2_PROTO_VER_V1) {
		send_version_negotiation(server, datagram, &header);
		return;
	}
	struct quic_conn *conn = quic_conn_find(server, header.destination);
	if (conn) {
		datagram_deliver(conn, datagram);
		return;
	}
	enum quic_id_origin origin = quic_router_classify(server->router, header.destination);
	if (origin == QUIC_ID_LOCAL)
		quic_receive_orphan(server, datagram);
	else if (origin == QUIC_ID_FOREIGN && !is_forwarded)
		quic_router_forward(server->router, header.destination, datagram);
	else if (header.is_long && server->has_redirect && !is_forwarded)
		quic_router_forward(server->router, span_of(server->redirect_id, QUIC_ID_BYTES),
				    datagram);
	else if (header.is_long && origin == QUIC_ID_UNKNOWN)
		initial_accept(server, datagram);
	else
		quic_count(server, EDGE_METRIC_QUIC_DROPPED_INVALID);
}

/* The flush is queued after the work that the requests defer, so that a response from the cache
 * shares a packet with the acknowledgement of its request. */
void quic_receive_end(struct quic_server *server)
{
	struct quic_conn *conn;

	quic_router_flush(server->router);
	TAILQ_FOREACH (conn, &server->pending, pending_link)
		quic_conn_run(conn);
	loop_undefer(server->setup.loop, &server->flush);
	loop_defer(server->setup.loop, &server->flush);
}
