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
	FRAME_MAX_BYTES = SEAL_OVERHEAD_BYTES + TCP_MAX_PLAIN_BYTES,
	READ_BYTES = 16 * 1024,
	READS_A_TURN = 16,
	OUT_MAX_BYTES = 2 * (FRAME_PREFIX_BYTES + FRAME_MAX_BYTES),
	SMALL_BUF_BYTES = 64 * 1024, /* an idle connection frees a larger buffer */
	HANDSHAKE_MS = 3000,
	FRAME_MS = 10000,                 /* to receive the rest of a frame */
	UNUSED_MS = LINE_IDLE_MS - 10000, /* the peer's idle timer may fire first */
	ANSWERS_A_TURN = 4,
	MAX_OF_A_MEMBER = 8, /* accepted connections; two are usual */
	REDIAL_FIRST_MS = 500,
	REDIAL_MOST_MS = 5000,
};

/* ---- life cycle ---- */

struct tcp_line *line_new(struct tcp *tcp, const struct addr *addr)
{
	struct tcp_line *line = OBJ_NEW(struct tcp_line, LINE_KIND);

	if (!line)
		return NULL;
	line->tcp = tcp;
	line->addr = *addr;
	line->said_at = line->heard_at = line->frame_at = loop_now(tcp->loop);
	buf_init(&line->in, FRAME_PREFIX_BYTES + FRAME_MAX_BYTES + READ_BYTES);
	buf_init(&line->out, OUT_MAX_BYTES);
	buf_init(&line->waiting, OUT_MAX_BYTES);
	TAILQ_INSERT_TAIL(&tcp->lines, line, entry);
	tcp->n_lines++;
	return line;
}

void line_free(struct tcp_line *line)
{
	buf_fini(&line->in);
	buf_fini(&line->out);
	buf_fini(&line->waiting);
	session_fini(&line->session);
	handshake_wipe(&line->handshake);
	free(line->other);
	OBJ_FREE(line);
}

void line_close(struct tcp_line *line)
{
	struct tcp *tcp = line->tcp;

	MUST(line->state != LINE_ENDED);
	line->state = LINE_ENDED;
	conn_close(TAKE(line->conn));
	TAILQ_REMOVE(&tcp->lines, line, entry);
	tcp->n_lines--;
	TAILQ_INSERT_TAIL(&tcp->ended, line, entry);
	loop_defer(tcp->loop, &tcp->reaper);
}

/* One end closes an idle connection first. If the other end reported that as a loss, it would probe
 * over TCP, and no connection would ever expire. */
static bool is_unused(const struct tcp_line *line)
{
	mono_t used_at = mono_max(line->said_at, line->heard_at);

	return !line->kept && mono_diff_ms(loop_now(line->tcp->loop), used_at) > UNUSED_MS;
}

void line_end(struct tcp_line *line, enum tcp_loss why)
{
	struct tcp *tcp = line->tcp;

	line_close(line);
	for (size_t i = 0; i < tcp->n_kept && line->kept; i++) {
		struct kept *kept = &tcp->kept[i];

		if (!member_id_equal(&kept->what.id, &line->id))
			continue;
		kept->wait_ms = why == TCP_CLOSED || why == TCP_RESET
					? 0
					: MIN(MAX(2 * kept->wait_ms, (int64_t)REDIAL_FIRST_MS),
					      (int64_t)REDIAL_MOST_MS);
		kept->next_at = mono_add_ms(loop_now(tcp->loop), kept->wait_ms);
	}
	if (line->knows_id && !(why == TCP_CLOSED && is_unused(line)))
		tcp->out->lost(tcp->arg, &line->id, &line->addr, why);
}

void line_reject(struct tcp_line *line, enum reject why)
{
	line->tcp->out->rejected(line->tcp->arg, &line->addr, why);
	line_end(line, TCP_REJECTED);
}

/* ---- writing ---- */

static void shrink(struct buf *buf)
{
	size_t max_bytes = buf->max_bytes;

	if (buf->len > 0 || buf->cap <= SMALL_BUF_BYTES)
		return;
	buf_fini(buf);
	buf_init(buf, max_bytes);
}

static void line_flush(struct tcp_line *line)
{
	while (line->out.len > 0) {
		struct iovec iov = { .iov_base = line->out.at, .iov_len = line->out.len };
		size_t n = 0;
		int r = conn_writev(line->conn, &iov, 1, &n);

		if (r == CONN_BLOCKED)
			break;
		if (r != CONN_OK) {
			line_end(line, strcmp(conn_reason(line->conn), "reset") == 0
					       ? TCP_RESET
					       : TCP_TIMED_OUT);
			return;
		}
		buf_drop_front(&line->out, n);
	}
	shrink(&line->out);
	conn_want(line->conn, true, line->out.len > 0);
}

static void add_frame(struct buf *buf, struct span frame)
{
	for (int shift = 24; shift >= 0; shift -= 8)
		buf_add_byte(buf, (uint8_t)(frame.len >> shift));
	buf_add(buf, frame);
}

/* The bytes stay in `out` until tcp_conn_flush(). */
static int add_sealed(struct tcp_line *line, struct span plain)
{
	size_t len = SEAL_OVERHEAD_BYTES + plain.len;
	size_t before = line->out.len;
	uint8_t prefix[FRAME_PREFIX_BYTES] = { (uint8_t)(len >> 24), (uint8_t)(len >> 16),
					       (uint8_t)(len >> 8), (uint8_t)len };

	MUST(line->state == LINE_OPEN && plain.len <= TCP_MAX_PLAIN_BYTES);
	uint8_t *at = buf_room(&line->out, sizeof(prefix) + len);
	if (!at) {
		line->out.failed = false;
		return err_new(-EBUSY);
	}
	memcpy(at, prefix, sizeof(prefix));
	int r = session_seal(&line->session, plain, at + sizeof(prefix));
	if (r < 0)
		return err_pass(r);
	buf_grew(&line->out, sizeof(prefix) + len);
	MUST(line->out.len == before + sizeof(prefix) + len);
	line->said_at = loop_now(line->tcp->loop);
	return 0;
}

int line_say(struct tcp_line *line, struct span plain)
{
	int r = 0;

	if (line->state == LINE_OPEN) {
		r = add_sealed(line, plain);
	} else {
		add_frame(&line->waiting, plain);
		if (line->waiting.failed)
			r = err_new(-EBUSY);
		line->waiting.failed = false;
	}
	if (r == 0 && line->state == LINE_OPEN)
		line_flush(line);
	return r < 0 ? err_pass(r) : 0;
}

/* Closes a member's oldest connection beyond its limit, so that it cannot take all slots. */
static void thin_out(const struct tcp_line *newest)
{
	struct tcp_line *line, *oldest = NULL;
	unsigned n = 0;

	TAILQ_FOREACH (line, &newest->tcp->lines, entry) {
		if (line->dialled || line->state != LINE_OPEN ||
		    !member_id_equal(&line->id, &newest->id))
			continue;
		if (!oldest)
			oldest = line;
		n++;
	}
	if (n > MAX_OF_A_MEMBER)
		line_close(oldest);
}

/* Encrypts the queued messages. If there are none, the initiator sends an empty frame, because the
 * responder waits for one to authenticate it. */
static void line_opened(struct tcp_line *line, const struct proven_member *other)
{
	struct cursor cursor = cursor_over(buf_span(&line->waiting));
	struct tcp *tcp = line->tcp;

	if (line->dialled && cursor.rest.len == 0)
		add_frame(&line->waiting, SPAN_NONE);
	cursor = cursor_over(buf_span(&line->waiting));
	line->state = LINE_OPEN;
	line->id = other->certificate.id;
	line->knows_id = true;
	line->certificate = other->certificate;
	tcp->out->met(tcp->arg, other, &line->addr);
	if (!line->dialled)
		thin_out(line);
	while (cursor.rest.len > 0) {
		struct span plain = cursor_bytes(&cursor, cursor_u32(&cursor));

		if (add_sealed(line, plain) < 0)
			break;
	}
	buf_empty(&line->waiting);
	shrink(&line->waiting);
}

/* ---- reading ---- */

static void refuse(struct tcp_line *line, const struct seal_header *header, int outcome)
{
	enum reject why = reject_of_handshake(outcome);
	int hint = reject_hint(why);

	if (hint != 0 && header->kind == SEAL_HELLO) {
		uint8_t packet[SEAL_HEADER_BYTES];

		handshake_write_hint(line->tcp->self, header, (enum seal_hint)hint, packet);
		add_frame(&line->out, span_of(packet, sizeof(packet)));
		line_flush(line);
	}
	if (line->state != LINE_ENDED)
		line_reject(line, why);
}

static void on_hello(struct tcp_line *line, const struct seal_header *header, struct span packet)
{
	struct tcp *tcp = line->tcp;
	uint8_t welcome[HANDSHAKE_BYTES];
	int r = handshake_look(tcp->self, packet);

	if (r == HANDSHAKE_OK && greeted_has(&tcp->greeted, header->session)) {
		line_reject(line, REJECT_REPLAYED);
		return;
	}
	if (r == HANDSHAKE_OK &&
	    !limit_rate_take(&handshake_rate, loop_now(tcp->loop), &tcp->answers_ns).passes) {
		line_reject(line, REJECT_BUSY);
		return;
	}
	line->other = malloc(sizeof(*line->other));
	if (!line->other) {
		line_close(line);
		return;
	}
	if (r == HANDSHAKE_OK)
		r = handshake_answer(tcp->self, packet, loop_wall_s(tcp->loop), welcome,
				     &line->session, line->other);
	if (r != HANDSHAKE_OK) {
		refuse(line, header, r);
		return;
	}
	greeted_add(&tcp->greeted, header->session);
	line->state = LINE_PROVE;
	line->id = line->other->certificate.id;
	add_frame(&line->out, span_of(welcome, sizeof(welcome)));
	line_flush(line);
}

static void on_welcome(struct tcp_line *line, const struct seal_header *header, struct span packet)
{
	struct proven_member other;
	int r = handshake_finish(line->tcp->self, &line->handshake, packet,
				 loop_wall_s(line->tcp->loop), &line->session, &other);

	if (r != HANDSHAKE_OK) {
		refuse(line, header, r);
		return;
	}
	handshake_wipe(&line->handshake);
	if (line->knows_id && !member_id_equal(&line->id, &other.certificate.id)) {
		line_end(line, TCP_REJECTED); /* another member has that address now */
		return;
	}
	line_opened(line, &other);
	line_flush(line);
}

/* Reconnects with the next secret, which the peer may have, and moves the queued messages over. */
static bool dial_otherwise(struct tcp_line *line)
{
	struct tcp_line *next;

	if (!keyring_nth(line->tcp->self->keyring, line->nth_secret + 1) ||
	    tcp_dial(line->tcp, line->knows_id ? &line->id : NULL, &line->addr, &next) < 0)
		return false;
	struct buf waiting = next->waiting;
	next->waiting = line->waiting;
	line->waiting = waiting;
	next->nth_secret = line->nth_secret + 1;
	next->kept = line->kept;
	line_close(line);
	return true;
}

static void on_hint(struct tcp_line *line, const struct seal_header *header)
{
	struct tcp *tcp = line->tcp;

	if (memcmp(header->session, line->handshake.session, SEAL_SESSION_BYTES) != 0 ||
	    header->key_id < SEAL_HINT_GROUP || header->key_id > SEAL_HINT_LAST) {
		line_reject(line, REJECT_UNASKED);
		return;
	}
	if (header->key_id == SEAL_HINT_SECRET && dial_otherwise(line))
		return;
	tcp->out->refused(tcp->arg, &line->addr, (enum seal_hint)header->key_id);
	line_end(line, TCP_REJECTED);
}

static void on_data(struct tcp_line *line, const struct seal_header *header, struct span packet)
{
	struct tcp *tcp = line->tcp;
	size_t len = packet.len - SEAL_OVERHEAD_BYTES;

	if (!member_id_equal(&header->sender, &line->id) ||
	    memcmp(header->session, line->session.id, SEAL_SESSION_BYTES) != 0) {
		line_reject(line, REJECT_NO_SESSION);
		return;
	}
	uint8_t *plain = malloc(MAX(len, (size_t)1));
	if (!plain) {
		line_end(line, TCP_TIMED_OUT);
		return;
	}
	int r = session_open(&line->session, header, packet, plain);
	if (r == SEAL_OK && line->state == LINE_PROVE)
		line_opened(line, line->other);
	if (r != SEAL_OK)
		line_reject(line, reject_of_seal(r));
	else if (len > 0) /* an empty frame is a keep-alive */
		tcp->out->deliver(tcp->arg, &line->id, &line->addr, span_of(plain, len));
	free(plain);
}

static void on_frame(struct tcp_line *line, struct span packet)
{
	struct seal_header header;
	int r = seal_read_header(packet, &header);

	line->heard_at = loop_now(line->tcp->loop);
	if (r != SEAL_OK)
		line_reject(line, reject_of_seal(r));
	else if (line->state == LINE_AWAIT && header.kind == SEAL_HELLO)
		on_hello(line, &header, packet);
	else if (line->state == LINE_GREET && header.kind == SEAL_WELCOME)
		on_welcome(line, &header, packet);
	else if (line->state == LINE_GREET && header.kind == SEAL_HINT)
		on_hint(line, &header);
	else if (line->state >= LINE_PROVE && header.kind == SEAL_DATA)
		on_data(line, &header, packet);
	else
		line_reject(line, REJECT_MALFORMED);
}

static void take_frames(struct tcp_line *line)
{
	while (line->state != LINE_ENDED) {
		struct cursor cursor = cursor_over(buf_span(&line->in));
		size_t len = cursor_u32(&cursor);
		size_t max = line->state >= LINE_PROVE ? (size_t)FRAME_MAX_BYTES
						       : (size_t)HANDSHAKE_BYTES;

		if (cursor.failed)
			break;
		if (len > max || len < SEAL_HEADER_BYTES) {
			line_reject(line, REJECT_MALFORMED);
			break;
		}
		struct span packet = cursor_bytes(&cursor, len);
		if (cursor.failed)
			break;
		on_frame(line, packet);
		line->frame_at = loop_now(line->tcp->loop);
		buf_drop_front(&line->in, FRAME_PREFIX_BYTES + len);
	}
	shrink(&line->in);
}

void line_watch(struct tcp_line *line)
{
	int64_t ms = line->state < LINE_PROVE ? HANDSHAKE_MS : FRAME_MS;
	bool waits = line->state != LINE_OPEN || line->in.len > 0;

	conn_set_deadline(line->conn, waits ? mono_add_ms(line->frame_at, ms) : MONO_NEVER);
}

static enum tcp_loss loss_of(const struct conn *conn)
{
	const char *reason = conn_reason(conn);

	if (strcmp(reason, "refused") == 0)
		return TCP_REFUSED;
	return strcmp(reason, "reset") == 0 ? TCP_RESET : TCP_TIMED_OUT;
}

/* A HELLO costs several curve operations, so each loop iteration answers only a few. */
static bool may_answer(struct tcp *tcp)
{
	mono_t now = loop_now(tcp->loop);

	if (tcp->answered_at.ns != now.ns)
		tcp->n_answered = 0;
	tcp->answered_at = now;
	return tcp->n_answered++ < ANSWERS_A_TURN;
}

static void on_readable(struct conn *conn, void *arg)
{
	struct tcp_line *line = OBJ_CAST(struct tcp_line, arg, LINE_KIND);

	if (line->state == LINE_AWAIT && !may_answer(line->tcp))
		return;
	for (int i = 0; i < READS_A_TURN && line->state != LINE_ENDED; i++) {
		uint8_t *at = buf_room(&line->in, READ_BYTES);
		size_t n = 0;

		if (!at) {
			line_end(line, TCP_TIMED_OUT);
			return;
		}
		int r = conn_read(conn, at, READ_BYTES, &n);
		if (r == CONN_BLOCKED)
			break;
		if (r != CONN_OK) {
			line_end(line, r == CONN_EOF ? TCP_CLOSED : loss_of(conn));
			return;
		}
		if (line->in.len == 0)
			line->frame_at = loop_now(line->tcp->loop);
		buf_grew(&line->in, n);
		take_frames(line);
	}
	if (line->state != LINE_ENDED)
		line_watch(line);
}

static void on_writable(struct conn *conn, void *arg)
{
	struct tcp_line *line = OBJ_CAST(struct tcp_line, arg, LINE_KIND);

	MUST(conn == line->conn);
	line_flush(line);
}

static void on_deadline(struct conn *conn, void *arg)
{
	struct tcp_line *line = OBJ_CAST(struct tcp_line, arg, LINE_KIND);

	MUST(conn == line->conn);
	line_end(line, TCP_TIMED_OUT);
}

static void on_failed(struct conn *conn, void *arg)
{
	struct tcp_line *line = OBJ_CAST(struct tcp_line, arg, LINE_KIND);

	line_end(line, loss_of(conn));
}

static void on_open(struct conn *conn, void *arg)
{
	struct tcp_line *line = OBJ_CAST(struct tcp_line, arg, LINE_KIND);

	MUST(conn == line->conn);
	line->frame_at = loop_now(line->tcp->loop);
	if (line->dialled) {
		MUST(line->state == LINE_DIAL);
		if (handshake_begin(line->tcp->self, line->nth_secret, &line->handshake) < 0) {
			line_end(line, TCP_TIMED_OUT);
			return;
		}
		line->state = LINE_GREET;
		add_frame(&line->out, span_of(line->handshake.hello, HANDSHAKE_BYTES));
	}
	line_watch(line);
	line_flush(line);
}

const struct conn_events line_events = {
	.on_open = on_open,
	.on_readable = on_readable,
	.on_writable = on_writable,
	.on_deadline = on_deadline,
	.on_failed = on_failed,
};
