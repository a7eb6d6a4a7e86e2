/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_conn: the handshake and framing of one connection between members. An outgoing connection
 * passes through CONNECTING, AWAIT_WELCOME and OPEN; an accepted one through AWAIT_HELLO,
 * AWAIT_DATA and OPEN. A HELLO may be a replay, so the peer is unauthenticated until its first data
 * frame. A closed connection is freed after the loop iteration, as a caller may still be reading
 * it.
 */
#include "cluster/transport/tcp_priv.h"
#include "core/base/cursor.h"
#include "core/base/error.h"

enum {
	FRAME_PREFIX_BYTES = 4,
	FRAME_MAX_BYTES = ENVELOPE_OVERHEAD_BYTES + TCP_MAX_PLAIN_BYTES,
	READ_BYTES = 16 * 1024,
	READ_BATCH = 16,
	OUT_MAX_BYTES = 2 * (FRAME_PREFIX_BYTES + FRAME_MAX_BYTES),
	CONFIRMATION_FRAME_BYTES =
		FRAME_PREFIX_BYTES + ENVELOPE_OVERHEAD_BYTES + SESSION_CONFIRMATION_BYTES,
	SMALL_BUF_BYTES = 64 * 1024, /* an idle connection frees a larger buffer */
	HANDSHAKE_MS = 3000,
	FRAME_MS = 10000,                     /* to receive the rest of a frame */
	UNUSED_MS = TCP_CONN_IDLE_MS - 10000, /* the peer's idle timer may fire first */
	HELLO_BATCH = 4,
	MAX_CONNS_PER_MEMBER = 8, /* accepted connections; two are usual */
	RECONNECT_FIRST_MS = 500,
	RECONNECT_MAX_MS = 5000,
};

/* Precedes a renewed certificate in a data frame. No protobuf message starts with a zero byte. */
static const uint8_t renewal_prefix[] = { 0, 'c', 'r', 't' };

/* ---- life cycle ---- */

struct tcp_conn *tcp_conn_new(struct cluster_tcp *tcp, const struct addr *addr)
{
	struct tcp_conn *conn = OBJ_NEW(struct tcp_conn, TCP_CONN_KIND);

	if (!conn)
		return NULL;
	conn->tcp = tcp;
	conn->addr = *addr;
	conn->presented_until_s = handshake_self_until_s(tcp->self);
	conn->sent_at = conn->received_at = conn->frame_at = loop_now(tcp->loop);
	buf_init(&conn->input, FRAME_PREFIX_BYTES + FRAME_MAX_BYTES + READ_BYTES);
	buf_init(&conn->output, CONFIRMATION_FRAME_BYTES + OUT_MAX_BYTES);
	buf_init(&conn->queued, OUT_MAX_BYTES);
	TAILQ_INSERT_TAIL(&tcp->conns, conn, entry);
	tcp->n_conns++;
	return conn;
}

void tcp_conn_free(struct tcp_conn *conn)
{
	buf_fini(&conn->input);
	buf_fini(&conn->output);
	buf_fini(&conn->queued);
	cluster_session_fini(&conn->session);
	handshake_wipe(&conn->handshake);
	free(conn->peer);
	OBJ_FREE(conn);
}

void tcp_conn_close(struct tcp_conn *conn)
{
	struct cluster_tcp *tcp = conn->tcp;

	MUST(conn->state != TCP_ENDED);
	conn->state = TCP_ENDED;
	conn_close(TAKE(conn->stream));
	TAILQ_REMOVE(&tcp->conns, conn, entry);
	tcp->n_conns--;
	TAILQ_INSERT_TAIL(&tcp->ended, conn, entry);
	loop_defer(tcp->loop, &tcp->reaper);
}

/* One end closes an idle connection first. If the other end reported that as a loss, it would probe
 * over TCP, and no connection would ever expire. */
static bool tcp_conn_is_idle(const struct tcp_conn *conn)
{
	mono_t used_at = mono_max(conn->sent_at, conn->received_at);

	return !conn->is_watched && mono_diff_ms(loop_now(conn->tcp->loop), used_at) > UNUSED_MS;
}

/* A failed attempt to rekey is no evidence against a peer that is still connected. */
static bool tcp_conn_is_spare(const struct tcp_conn *conn)
{
	return conn->state != TCP_OPEN && conn->queued.len == 0 && conn->knows_id &&
	       tcp_certificate(conn->tcp, &conn->id);
}

void tcp_conn_end(struct tcp_conn *conn, enum tcp_loss reason)
{
	struct cluster_tcp *tcp = conn->tcp;
	bool is_spare = tcp_conn_is_spare(conn);

	tcp_conn_close(conn);
	for (size_t i = 0; i < tcp->n_watched && conn->is_watched; i++) {
		struct tcp_watch_state *watch = &tcp->watched[i];

		if (!member_id_equal(&watch->peer.id, &conn->id))
			continue;
		watch->wait_ms = reason == TCP_CLOSED || reason == TCP_RESET
					 ? 0
					 : MIN(MAX(2 * watch->wait_ms, (int64_t)RECONNECT_FIRST_MS),
					       (int64_t)RECONNECT_MAX_MS);
		watch->next_at = mono_add_ms(loop_now(tcp->loop), watch->wait_ms);
	}
	if (conn->knows_id && !is_spare && !(reason == TCP_CLOSED && tcp_conn_is_idle(conn)))
		tcp->ops->lost(tcp->arg, &conn->id, &conn->addr, reason);
}

void tcp_conn_reject(struct tcp_conn *conn, enum reject reason)
{
	conn->tcp->ops->rejected(conn->tcp->arg, &conn->addr, reason);
	tcp_conn_end(conn, TCP_REJECTED);
}

/* ---- writing ---- */

static void shrink_idle_buf(struct buf *buf)
{
	size_t max_bytes = buf->max_bytes;

	if (buf->len > 0 || buf->cap <= SMALL_BUF_BYTES)
		return;
	buf_fini(buf);
	buf_init(buf, max_bytes);
}

static void tcp_conn_flush(struct tcp_conn *conn)
{
	while (conn->output.len > 0) {
		struct iovec iov = { .iov_base = conn->output.at, .iov_len = conn->output.len };
		size_t n = 0;
		int r = conn_writev(conn->stream, &iov, 1, &n);

		if (r == CONN_BLOCKED)
			break;
		if (r != CONN_OK) {
			tcp_conn_end(conn, conn_failure_cause(conn->stream) == CONN_CAUSE_RESET
						   ? TCP_RESET
						   : TCP_TIMED_OUT);
			return;
		}
		buf_drop_front(&conn->output, n);
	}
	shrink_idle_buf(&conn->output);
	conn_want(conn->stream, true, conn->output.len > 0);
}

static void add_tcp_frame(struct buf *buf, struct span frame)
{
	for (int shift = 24; shift >= 0; shift -= 8)
		buf_add_byte(buf, (uint8_t)(frame.len >> shift));
	buf_add(buf, frame);
}

/* The bytes stay in `out` until tcp_conn_flush(). */
static int add_encrypted_frame(struct tcp_conn *conn, struct span plain)
{
	size_t len = ENVELOPE_OVERHEAD_BYTES + plain.len;
	size_t before = conn->output.len;
	uint8_t prefix[FRAME_PREFIX_BYTES] = { (uint8_t)(len >> 24), (uint8_t)(len >> 16),
					       (uint8_t)(len >> 8), (uint8_t)len };

	MUST(conn->state == TCP_OPEN && plain.len <= TCP_MAX_PLAIN_BYTES);
	uint8_t *at = buf_reserve(&conn->output, sizeof(prefix) + len);
	if (!at) {
		conn->output.failed = false;
		return err_new(-EBUSY);
	}
	memcpy(at, prefix, sizeof(prefix));
	int r = session_encrypt(&conn->session, plain, at + sizeof(prefix));
	if (r < 0)
		return err_pass(r);
	buf_grew(&conn->output, sizeof(prefix) + len);
	MUST(conn->output.len == before + sizeof(prefix) + len);
	conn->sent_at = loop_now(conn->tcp->loop);
	return 0;
}

int tcp_conn_send(struct tcp_conn *conn, struct span plain)
{
	int r = 0;

	if (conn->state == TCP_OPEN) {
		r = add_encrypted_frame(conn, plain);
	} else {
		add_tcp_frame(&conn->queued, plain);
		if (conn->queued.failed)
			r = err_new(-EBUSY);
		conn->queued.failed = false;
	}
	if (r == 0 && conn->state == TCP_OPEN)
		tcp_conn_flush(conn);
	return r < 0 ? err_pass(r) : 0;
}

void tcp_conn_present_renewal(struct tcp_conn *conn)
{
	const struct handshake_self *self = conn->tcp->self;
	const struct span certificate = identity_certificate(self->identity);
	uint8_t plain[sizeof(renewal_prefix) + CERTIFICATE_MAX_BYTES];

	if (conn->presented_until_s == handshake_self_until_s(self))
		return;
	memcpy(plain, renewal_prefix, sizeof(renewal_prefix));
	memcpy(plain + sizeof(renewal_prefix), certificate.at, certificate.len);
	if (tcp_conn_send(conn, span_of(plain, sizeof(renewal_prefix) + certificate.len)) == 0)
		conn->presented_until_s = handshake_self_until_s(self);
}

/* Closes a member's oldest connection beyond its limit, so that it cannot take all slots. */
static void limit_member_conns(const struct tcp_conn *newest)
{
	struct tcp_conn *conn, *oldest = NULL;
	unsigned n = 0;

	TAILQ_FOREACH (conn, &newest->tcp->conns, entry) {
		if (conn->is_outgoing || conn->state != TCP_OPEN ||
		    !member_id_equal(&conn->id, &newest->id))
			continue;
		if (!oldest)
			oldest = conn;
		n++;
	}
	if (n > MAX_CONNS_PER_MEMBER)
		tcp_conn_close(oldest);
}

/* Encrypts the initiator's confirmation, and then the queued messages. */
static void tcp_conn_established(struct tcp_conn *conn, const struct verified_member *peer)
{
	struct cursor cursor = cursor_over(buf_span(&conn->queued));
	struct cluster_tcp *tcp = conn->tcp;

	conn->state = TCP_OPEN;
	conn->session.started_at = loop_now(tcp->loop);
	if (conn->is_outgoing)
		(void)add_encrypted_frame(conn, handshake_confirmation(&conn->session));
	conn->id = peer->certificate.id;
	conn->knows_id = true;
	conn->certificate = peer->certificate;
	tcp->ops->established(tcp->arg, peer, &conn->addr);
	if (!conn->is_outgoing)
		limit_member_conns(conn);
	while (cursor.rest.len > 0) {
		struct span plain = cursor_bytes(&cursor, cursor_u32(&cursor));

		if (add_encrypted_frame(conn, plain) < 0)
			break;
	}
	buf_reset(&conn->queued);
	shrink_idle_buf(&conn->queued);
}

/* ---- reading ---- */

static void refuse_tcp_handshake(struct tcp_conn *conn, const struct envelope_header *header,
				 int outcome)
{
	enum reject reason = reject_of_handshake(outcome);
	int hint = reject_hint(reason);

	if (hint != 0 && header->kind == ENVELOPE_HELLO) {
		uint8_t packet[ENVELOPE_HEADER_BYTES];

		handshake_write_hint(conn->tcp->self, header, (enum envelope_hint)hint, packet);
		add_tcp_frame(&conn->output, span_of(packet, sizeof(packet)));
		tcp_conn_flush(conn);
	}
	if (conn->state != TCP_ENDED)
		tcp_conn_reject(conn, reason);
}

static void on_tcp_hello(struct tcp_conn *conn, const struct envelope_header *header,
			 struct span packet)
{
	struct cluster_tcp *tcp = conn->tcp;
	uint8_t welcome[HANDSHAKE_BYTES];
	int r = handshake_precheck(tcp->self, packet);

	if (r == HANDSHAKE_OK && hello_cache_has(&tcp->hello_cache, header->session)) {
		tcp_conn_reject(conn, REJECT_REPLAYED);
		return;
	}
	if (r == HANDSHAKE_OK &&
	    !gcra_take(&handshake_rate, loop_now(tcp->loop), &tcp->answers_ns).passes) {
		tcp_conn_reject(conn, REJECT_BUSY);
		return;
	}
	conn->peer = malloc(sizeof(*conn->peer));
	if (!conn->peer) {
		tcp_conn_close(conn);
		return;
	}
	if (r == HANDSHAKE_OK)
		r = handshake_answer(tcp->self, packet, loop_wall_s(tcp->loop), welcome,
				     &conn->session, conn->peer);
	if (r != HANDSHAKE_OK) {
		refuse_tcp_handshake(conn, header, r);
		return;
	}
	hello_cache_add(&tcp->hello_cache, header->session);
	conn->state = TCP_AWAIT_DATA;
	conn->id = conn->peer->certificate.id;
	conn->certificate = conn->peer->certificate;
	add_tcp_frame(&conn->output, span_of(welcome, sizeof(welcome)));
	tcp_conn_flush(conn);
}

static void on_tcp_welcome(struct tcp_conn *conn, const struct envelope_header *header,
			   struct span packet)
{
	struct verified_member peer;
	int r = handshake_finish(conn->tcp->self, &conn->handshake, packet,
				 loop_wall_s(conn->tcp->loop), &conn->session, &peer);

	if (r != HANDSHAKE_OK) {
		refuse_tcp_handshake(conn, header, r);
		return;
	}
	handshake_wipe(&conn->handshake);
	if (conn->knows_id && !member_id_equal(&conn->id, &peer.certificate.id)) {
		tcp_conn_end(conn, TCP_REJECTED); /* another member has that address now */
		return;
	}
	tcp_conn_established(conn, &peer);
	tcp_conn_flush(conn);
}

/* Reconnects with the next secret, which the peer may have, and moves the queued messages over. */
static bool reconnect_next_secret(struct tcp_conn *conn)
{
	struct tcp_conn *next;

	if (!keyring_nth(conn->tcp->self->keyring, conn->nth_secret + 1) ||
	    tcp_conn_connect(conn->tcp, conn->knows_id ? &conn->id : NULL, &conn->addr, &next) < 0)
		return false;
	struct buf queued = next->queued;
	next->queued = conn->queued;
	conn->queued = queued;
	next->nth_secret = conn->nth_secret + 1;
	next->is_watched = conn->is_watched;
	tcp_conn_close(conn);
	return true;
}

static void on_tcp_hint(struct tcp_conn *conn, const struct envelope_header *header)
{
	struct cluster_tcp *tcp = conn->tcp;

	if (memcmp(header->session, conn->handshake.session, ENVELOPE_SESSION_BYTES) != 0 ||
	    header->key_id < ENVELOPE_HINT_GROUP || header->key_id > ENVELOPE_HINT_LAST) {
		tcp_conn_reject(conn, REJECT_UNSOLICITED);
		return;
	}
	if (header->key_id == ENVELOPE_HINT_SECRET && reconnect_next_secret(conn))
		return;
	tcp->ops->refused(tcp->arg, &conn->addr, (enum envelope_hint)header->key_id);
	tcp_conn_end(conn, TCP_REJECTED);
}

/* The session has already proved that the peer holds the key, which a renewal keeps. The handshake
 * may have carried the same certificate. */
static void on_tcp_renewal(struct tcp_conn *conn, struct span bytes)
{
	struct cluster_tcp *tcp = conn->tcp;
	const struct evictions *evictions = tcp->self->evictions;
	struct certificate renewed;

	if (!gcra_take(&handshake_rate, loop_now(tcp->loop), &tcp->answers_ns).passes)
		tcp_conn_reject(conn, REJECT_BUSY);
	else if (certificate_check(tcp->self->identity->ca, bytes, loop_wall_s(tcp->loop),
				   &renewed) != CERTIFICATE_OK ||
		 (evictions && evictions_reject(evictions, &renewed)))
		tcp_conn_reject(conn, REJECT_CERTIFICATE);
	else if (certificate_renews(&renewed, &conn->certificate))
		conn->certificate = renewed;
}

static void on_tcp_plaintext(struct tcp_conn *conn, struct span plain)
{
	const struct span prefix = span_of(renewal_prefix, sizeof(renewal_prefix));

	if (conn->state == TCP_AWAIT_DATA) {
		if (handshake_confirms(conn->tcp->self, &conn->session, &conn->certificate, plain))
			tcp_conn_established(conn, conn->peer);
		else
			tcp_conn_reject(conn, REJECT_FORGED);
		return;
	}
	if (span_starts(plain, prefix))
		on_tcp_renewal(conn, span_from(plain, prefix.len));
	else if (plain.len > 0) /* an empty frame is a keep-alive */
		conn->tcp->ops->deliver(conn->tcp->arg, &conn->id, &conn->addr, plain);
}

static void on_tcp_data(struct tcp_conn *conn, const struct envelope_header *header,
			struct span packet)
{
	size_t len = packet.len - ENVELOPE_OVERHEAD_BYTES;

	if (!member_id_equal(&header->sender, &conn->id) ||
	    memcmp(header->session, conn->session.id, ENVELOPE_SESSION_BYTES) != 0) {
		tcp_conn_reject(conn, REJECT_NO_SESSION);
		return;
	}
	if (header->counter != conn->session.window.next) {
		tcp_conn_reject(conn, REJECT_REPLAYED);
		return;
	}
	uint8_t *plain = malloc(MAX(len, (size_t)1));
	if (!plain) {
		tcp_conn_end(conn, TCP_TIMED_OUT);
		return;
	}
	int r = session_decrypt(&conn->session, header, packet, plain);
	if (r != ENVELOPE_OK)
		tcp_conn_reject(conn, reject_of_envelope(r));
	else
		on_tcp_plaintext(conn, span_of(plain, len));
	free(plain);
}

static void on_tcp_frame(struct tcp_conn *conn, struct span packet)
{
	struct envelope_header header;
	int r = envelope_read_header(packet, &header);

	conn->received_at = loop_now(conn->tcp->loop);
	if (r != ENVELOPE_OK)
		tcp_conn_reject(conn, reject_of_envelope(r));
	else if (conn->state == TCP_AWAIT_HELLO && header.kind == ENVELOPE_HELLO)
		on_tcp_hello(conn, &header, packet);
	else if (conn->state == TCP_AWAIT_WELCOME && header.kind == ENVELOPE_WELCOME)
		on_tcp_welcome(conn, &header, packet);
	else if (conn->state == TCP_AWAIT_WELCOME && header.kind == ENVELOPE_HINT)
		on_tcp_hint(conn, &header);
	else if (conn->state >= TCP_AWAIT_DATA && header.kind == ENVELOPE_DATA)
		on_tcp_data(conn, &header, packet);
	else
		tcp_conn_reject(conn, REJECT_MALFORMED);
}

static void parse_tcp_frames(struct tcp_conn *conn)
{
	while (conn->state != TCP_ENDED) {
		struct cursor cursor = cursor_over(buf_span(&conn->input));
		size_t len = cursor_u32(&cursor);
		size_t max = conn->state >= TCP_AWAIT_DATA ? (size_t)FRAME_MAX_BYTES
							   : (size_t)HANDSHAKE_BYTES;

		if (cursor.failed)
			break;
		if (len > max || len < ENVELOPE_HEADER_BYTES) {
			tcp_conn_reject(conn, REJECT_MALFORMED);
			break;
		}
		struct span packet = cursor_bytes(&cursor, len);
		if (cursor.failed)
			break;
		on_tcp_frame(conn, packet);
		conn->frame_at = loop_now(conn->tcp->loop);
		buf_drop_front(&conn->input, FRAME_PREFIX_BYTES + len);
	}
	shrink_idle_buf(&conn->input);
}

void tcp_conn_set_deadline(struct tcp_conn *conn)
{
	int64_t ms = conn->state < TCP_AWAIT_DATA ? HANDSHAKE_MS : FRAME_MS;
	bool waits = conn->state != TCP_OPEN || conn->input.len > 0;

	conn_set_deadline(conn->stream, waits ? mono_add_ms(conn->frame_at, ms) : MONO_NEVER);
}

static enum tcp_loss tcp_loss_of(const struct conn *stream)
{
	enum conn_cause cause = conn_failure_cause(stream);

	if (cause == CONN_CAUSE_REFUSED)
		return TCP_REFUSED;
	return cause == CONN_CAUSE_RESET ? TCP_RESET : TCP_TIMED_OUT;
}

/* A HELLO costs several curve operations, so each loop iteration answers only a few. */
static bool take_hello_budget(struct cluster_tcp *tcp)
{
	mono_t now = loop_now(tcp->loop);

	if (tcp->answered_at.ns != now.ns)
		tcp->n_answered = 0;
	tcp->answered_at = now;
	return tcp->n_answered++ < HELLO_BATCH;
}

static void on_tcp_conn_readable(struct conn *stream, void *arg)
{
	struct tcp_conn *conn = OBJ_CAST(struct tcp_conn, arg, TCP_CONN_KIND);

	if (conn->state == TCP_AWAIT_HELLO && !take_hello_budget(conn->tcp))
		return;
	for (int i = 0; i < READ_BATCH && conn->state != TCP_ENDED; i++) {
		uint8_t *at = buf_reserve(&conn->input, READ_BYTES);
		size_t n = 0;

		if (!at) {
			tcp_conn_end(conn, TCP_TIMED_OUT);
			return;
		}
		int r = conn_read(stream, at, READ_BYTES, &n);
		if (r == CONN_BLOCKED)
			break;
		if (r != CONN_OK) {
			tcp_conn_end(conn, r == CONN_EOF ? TCP_CLOSED : tcp_loss_of(stream));
			return;
		}
		if (conn->input.len == 0)
			conn->frame_at = loop_now(conn->tcp->loop);
		buf_grew(&conn->input, n);
		parse_tcp_frames(conn);
	}
	if (conn->state != TCP_ENDED)
		tcp_conn_set_deadline(conn);
}

static void on_tcp_conn_writable(struct conn *stream, void *arg)
{
	struct tcp_conn *conn = OBJ_CAST(struct tcp_conn, arg, TCP_CONN_KIND);

	MUST(stream == conn->stream);
	tcp_conn_flush(conn);
}

static void on_tcp_conn_deadline(struct conn *stream, void *arg)
{
	struct tcp_conn *conn = OBJ_CAST(struct tcp_conn, arg, TCP_CONN_KIND);

	MUST(stream == conn->stream);
	tcp_conn_end(conn, TCP_TIMED_OUT);
}

static void on_tcp_conn_failed(struct conn *stream, void *arg)
{
	struct tcp_conn *conn = OBJ_CAST(struct tcp_conn, arg, TCP_CONN_KIND);

	tcp_conn_end(conn, tcp_loss_of(stream));
}

static void on_tcp_conn_open(struct conn *stream, void *arg)
{
	struct tcp_conn *conn = OBJ_CAST(struct tcp_conn, arg, TCP_CONN_KIND);

	MUST(stream == conn->stream);
	conn->frame_at = loop_now(conn->tcp->loop);
	if (conn->is_outgoing) {
		MUST(conn->state == TCP_CONNECTING);
		if (handshake_begin(conn->tcp->self, conn->nth_secret, &conn->handshake) < 0) {
			tcp_conn_end(conn, TCP_TIMED_OUT);
			return;
		}
		conn->state = TCP_AWAIT_WELCOME;
		add_tcp_frame(&conn->output, span_of(conn->handshake.hello, HANDSHAKE_BYTES));
	}
	tcp_conn_set_deadline(conn);
	tcp_conn_flush(conn);
}

const struct conn_events tcp_conn_events = {
	.on_open = on_tcp_conn_open,
	.on_readable = on_tcp_conn_readable,
	.on_writable = on_tcp_conn_writable,
	.on_deadline = on_tcp_conn_deadline,
	.on_failed = on_tcp_conn_failed,
};
