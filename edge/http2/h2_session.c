/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_session: the life cycle of an HTTP/2 connection: start, I/O, errors, GOAWAY and close.
 */
#include "edge/http2/h2_session.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/http2/h2_session_priv.h"

enum {
	/* Per event and per loop iteration, so that a fast client does not starve others. */
	MAX_READS = 4,
	MAX_WRITES = 4,
	/* Reading pauses while this much output is queued. */
	MAX_BACKLOG_BYTES = 128 * 1024,
	/* An encoded head, with what the edge has added. Its frames must fit in the send queue. */
	SCRATCH_MAX_BYTES = 3 * HTTP_MAX_HEAD_BYTES,
	/* The round-trip time until the peer has acknowledged SETTINGS. */
	ASSUMED_RTT_US = 100 * 1000,
	/* The peer's limit until its SETTINGS arrive: the minimum that RFC 9113 6.5.2 recommends.
	 */
	ASSUMED_STREAMS = 100,
	/* Retry interval when no block was available. */
	BLOCK_RETRY_MS = 50,
};

const struct h2_limits h2_default_limits = {
	.max_streams = 100,
	.window_bytes = 128 * 1024,
	.max_line_bytes = 8192,
	.head = { .max_bytes = BLOCK_BYTES, .max_headers = HTTP_MAX_HEADERS },
	.head_timeout_ms = 10 * MS_PER_S,
	.body = { 30 * MS_PER_S, 0 },
	.idle_timeout_ms = 75 * MS_PER_S,
	.write = { 30 * MS_PER_S, 0 },
	.pressure_ms = 2 * MS_PER_S,
	.linger_ms = 2 * MS_PER_S,
	.drain_grace_ms = MS_PER_S,
	.resets = { .burst = 200, .per_s = 20 },
	.controls = { .burst = 2000, .per_s = 500 },
};

const unsigned h2_session_transitions[] = {
	[H2_SESSION_PREFACE] = 1 << H2_SESSION_SETTINGS | 1 << H2_SESSION_CLOSING,
	[H2_SESSION_SETTINGS] = 1 << H2_SESSION_OPEN | 1 << H2_SESSION_CLOSING,
	[H2_SESSION_OPEN] = 1 << H2_SESSION_CLOSING,
	[H2_SESSION_CLOSING] = 0,
};

const char *const h2_session_state_names[] = {
#define X(NAME) [H2_SESSION_##NAME] = #NAME,
	H2_SESSION_STATES(X)
#undef X
};

void h2_session_state_set(struct h2_session *session, enum h2_session_state next)
{
	MUST(h2_session_transitions[session->state] & 1u << next);
	session->state = next;
}

void *h2_session_owner(const struct h2_session *session)
{
	return session->owner;
}

struct conn *h2_session_conn(const struct h2_session *session)
{
	return session->conn;
}

mono_t h2_in_ms(const struct h2_session *session, int64_t ms)
{
	return mono_add_ms(loop_now(session->shared->loop), ms);
}

void h2_session_run_later(struct h2_session *session)
{
	loop_defer(session->shared->loop, &session->task);
}

/* ---- closing ---- */

void h2_session_fail(struct h2_session *session, enum h2_error error, enum close_reason reason)
{
	if (session->state == H2_SESSION_CLOSING)
		return;
	/* RFC 9113 6.8: the last stream ID must never increase. */
	h2_put_goaway(&session->out, MIN(session->last_peer_id, session->goaway_id), error);
	h2_session_state_set(session, H2_SESSION_CLOSING);
	session->reason = reason;
	session->head_at = session->idle_at = session->drain_at = session->window.until =
		MONO_NEVER;
	if (session->role->is_server)
		edge_metrics_ended(session->shared->metrics, reason);
	session->write.until = h2_in_ms(session, session->shared->limits.linger_ms);
	h2_session_arm(session, session->write.until);
	h2_streams_reset_all(session, reason, 0, false);
	h2_session_run_later(session);
}

void h2_session_log_limit(const struct h2_session *session, enum http_error_kind kind)
{
	const struct addr client = conn_remote_addr(session->conn);
	const struct h2_limits *limits = &session->shared->limits;
	const struct http_request_limits values = { limits->max_line_bytes, limits->head.max_bytes,
						    limits->head.max_headers };

	http_error_log_request(&client, kind, values);
}

void h2_session_reject(struct h2_session *session, enum h2_error error, enum http_error_kind kind)
{
	const struct h2_role *role = session->role;

	session->error = (uint8_t)kind;
	if (role->is_server)
		h2_session_log_limit(session, kind);
	h2_session_fail(session, error,
			error == H2_ENHANCE_YOUR_CALM ? role->abuse : role->malformed);
}

void h2_stream_reject(struct h2_stream *stream, enum h2_error error, enum http_error_kind kind)
{
	struct h2_session *session = stream->session;

	h2_stream_refuse(stream, error);
	session->error = (uint8_t)kind;
	session->role->on_reset(stream, session->role->malformed, false);
	session->error = HTTP_ERROR_NONE;
}

struct http_error h2_session_last_error(const struct h2_session *session)
{
	const struct h2_decoder *decoder = &session->decoder;
	struct http_error error = { .kind = session->error ? session->error : HTTP_ERROR_H2_FRAME };

	if (session->error && session->error == decoder->error)
		error.header = decoder->error_name;
	return error;
}

static void h2_session_free(struct h2_session *session)
{
	loop_undefer(session->shared->loop, &session->task);
	h2_streams_reap(session);
	MUST(session->n_streams == 0);
	if (session->block)
		block_unref(session->block);
	free(session->stash);
	sendq_fini(&session->out);
	h2_decoder_fini(&session->decoder);
	free(session->slots);
	session->role->on_closed(session);
	OBJ_FREE(session);
}

void h2_session_end(struct h2_session *session, enum close_reason reason)
{
	MUST(session->kind == H2_SESSION_KIND);
	if (session->state != H2_SESSION_CLOSING)
		h2_session_state_set(session, H2_SESSION_CLOSING);
	if (session->reason == REASON_DONE)
		session->reason = reason;
	h2_streams_reset_all(session, reason, 0, false);
	conn_close(session->conn);
	h2_session_free(session);
}

void h2_session_set_owner_ref(struct h2_session *session, struct h2_owner_ref owner_ref)
{
	session->owner_ref = owner_ref;
}

static void h2_close_lingering(struct h2_session *session)
{
	if (session->cannot_write)
		conn_close(session->conn);
	else
		conn_close_lingering(session->conn, session->shared->limits.linger_ms);
	h2_session_free(session);
}

/* ---- the end of a loop iteration ---- */

static bool h2_can_read(const struct h2_session *session)
{
	return session->state != H2_SESSION_CLOSING && !session->eof &&
	       session->read_at.ns == MONO_NEVER.ns &&
	       sendq_bytes(&session->out) < MAX_BACKLOG_BYTES;
}

static void h2_notify_writable(struct h2_session *session)
{
	for (size_t i = 0; i < session->n_streams; i++) {
		struct h2_stream *stream = session->slots[i].stream;
		if (!stream->blocked || stream->closed || !chain_empty(&stream->out))
			continue;
		stream->blocked = false;
		session->role->on_writable(stream);
	}
}

/* The peer has closed the connection; HTTP/2 has no half-close. Returns false if the session has
 * ended. An origin may close while a slow client is still reading a response that has arrived
 * completely. The session then stays, without I/O, until such responses are delivered. */
static bool h2_on_peer_closed(struct h2_session *session, enum close_reason reason)
{
	session->eof = session->cannot_write = true;
	if (session->role->is_server || session->state == H2_SESSION_CLOSING ||
	    h2_session_n_streams(session) == 0) {
		h2_session_end(session, reason);
		return false;
	}
	session->head_at = MONO_NEVER;
	for (size_t i = 0; i < session->n_streams; i++) {
		struct h2_stream *stream = session->slots[i].stream;

		if (stream->closed)
			continue;
		if (stream->in_ended)
			h2_stream_discard_output(stream);
		else
			h2_stream_reset(stream, reason, false);
	}
	h2_session_run_later(session);
	return true;
}

/* Responses that an origin sent before it closed may still be in the socket. A TLS connection is
 * unreadable after an error. Returns false if the session has ended. */
static bool h2_on_write_error(struct h2_session *session)
{
	if (session->role->is_server || session->state == H2_SESSION_CLOSING ||
	    conn_has_tls(session->conn))
		return h2_on_peer_closed(session, session->role->gone);
	session->cannot_write = true;
	sendq_clear(&session->out);
	return true;
}

/* Only for other edges, whose backpressure is per stream. A client that slowed down would need too
 * long for the unsent data, and its priorities would take effect late. */
static void h2_adapt_unsent(struct h2_session *session, uint64_t n_written)
{
	if (session->out.n_written % CONN_UNSENT_CHECK_BYTES >= n_written ||
	    !session->role->is_server || !conn_info_member(conn_get_info(session->conn)))
		return;
	conn_limit_unsent(session->conn, conn_unsent_needed(session->conn) ?: H2_UNSENT_BYTES);
}

/* Writes, and lets the role refill the queue. Returns false if the session has ended. */
static bool h2_flush(struct h2_session *session)
{
	int r = CONN_OK;

	for (int i = 0; r == CONN_OK; i++) {
		if (i == MAX_WRITES) { /* continue in the next iteration */
			h2_session_run_later(session);
			break;
		}
		h2_pump(session);
		if (session->out.failed) {
			h2_session_end(session, REASON_MEMORY);
			return false;
		}
		if (session->cannot_write)
			sendq_clear(&session->out);
		if (sendq_empty(&session->out))
			break;
		uint64_t before = session->out.n_written;
		r = sendq_flush(&session->out, session->conn);
		if (r == CONN_BROKEN)
			return h2_on_write_error(session);
		h2_write_progress(session, session->out.n_written - before);
		h2_adapt_unsent(session, session->out.n_written - before);
		h2_notify_sent(session);
		h2_notify_writable(session);
	}
	return true;
}

/* Whether no new streams can start. */
static bool h2_is_ending(const struct h2_session *session)
{
	if (session->state == H2_SESSION_CLOSING || session->cannot_write)
		return true;
	if (session->role->is_server)
		return session->goaway_sent && session->goaway_id != H2_STREAM_MAX;
	return session->goaway_received || session->draining;
}

/* Returns false if the session has ended. */
static bool h2_after_flush(struct h2_session *session)
{
	bool empty = sendq_empty(&session->out);

	h2_streams_reap(session);
	if (session->n_streams == 0 && session->idle_at.ns == MONO_NEVER.ns) {
		session->idle_at = h2_in_ms(session, session->shared->limits.idle_timeout_ms);
		h2_session_arm(session, session->idle_at);
	}
	if (empty && session->n_streams == 0 && h2_is_ending(session)) {
		h2_close_lingering(session);
		return false;
	}
	h2_arm_stall_timers(session);
	return true;
}

static void h2_update_interest(struct h2_session *session)
{
	conn_want(session->conn, h2_can_read(session), !sendq_empty(&session->out));
}

static void h2_session_run(void *arg)
{
	struct h2_session *session = OBJ_CAST(struct h2_session, arg, H2_SESSION_KIND);
	CLEANUP(h2_unref_owner) struct h2_owner_ref owner_ref = session->owner_ref;

	h2_ref_owner(&owner_ref);
	h2_streams_run_deferred(session);
	if (h2_flush(session) && h2_after_flush(session))
		h2_update_interest(session);
}

/* ---- connection events ---- */

/* Input yields scarce blocks to output. A client that only downloads is read for longer, because
 * its WINDOW_UPDATE frames free blocks. */
static bool h2_input_must_wait(const struct h2_session *session)
{
	bool has_output = false;

	if (!slab_is_scarce(session->shared->slab))
		return false;
	for (size_t i = 0; i < session->n_streams; i++) {
		const struct h2_stream *stream = session->slots[i].stream;
		if (!stream->closed && !stream->in_ended)
			return true;
		has_output |= !chain_empty(&stream->out);
	}
	return !has_output || slab_is_spent(session->shared->slab);
}

/* Makes space to read; a partial frame moves to a new block. False: no block is available. */
static bool h2_reserve_input(struct h2_session *session)
{
	struct block *old = session->block, *block;

	if (old && old->len < BLOCK_BYTES && session->from < old->len)
		return true;
	if (old && session->from == old->len && old->owner.n_refs == 1) {
		old->len = 0; /* no slice refers to it */
		session->from = 0;
		return true;
	}
	block = !old && h2_input_must_wait(session) ? NULL : slab_take(session->shared->slab);
	if (!block)
		return false;
	if (old) {
		block->len = old->len - session->from;
		memcpy(block->bytes, old->bytes + session->from, block->len);
		block_unref(old);
	}
	session->block = block;
	session->from = 0;
	return true;
}

/* An idle connection holds no block: a partial frame is short, and moves to the heap. */
static void h2_stash_input(struct h2_session *session)
{
	struct block *block = session->block;
	uint32_t left;

	if (!block)
		return;
	left = session->state == H2_SESSION_CLOSING ? 0 : block->len - session->from;
	if (left) {
		session->stash = malloc(left);
		if (!session->stash)
			return; /* the bytes stay in the block */
		memcpy(session->stash, block->bytes + session->from, left);
		session->n_stashed = left;
	}
	block_unref(block);
	session->block = NULL;
	session->from = 0;
}

static void h2_unstash_input(struct h2_session *session)
{
	MUST(!session->stash || session->block->len == 0);
	if (session->stash)
		memcpy(session->block->bytes, session->stash, session->n_stashed);
	session->block->len += session->n_stashed;
	free(session->stash);
	session->stash = NULL;
	session->n_stashed = 0;
}

/* As conn_read(). */
static int h2_read_input(struct h2_session *session, bool *ret_more)
{
	size_t n, space;

	if (!h2_reserve_input(session))
		return err_new(-ENOMEM);
	h2_unstash_input(session);
	space = BLOCK_BYTES - session->block->len;
	int r = conn_read(session->conn, session->block->bytes + session->block->len, space, &n);
	if (r != CONN_OK)
		return r;
	session->block->len += (uint32_t)n;
	session->n_silent = 0;
	*ret_more = n == space;
	return CONN_OK;
}

/* Returns false if the session has ended. */
static bool h2_on_input_end(struct h2_session *session, int r)
{
	bool idle = h2_session_n_streams(session) == 0 && sendq_empty(&session->out);

	if (r == CONN_BLOCKED)
		return true;
	if (r < 0) {                   /* no block; the current timeouts keep running */
		session->n_silent = 0; /* the silence is not the peer's */
		session->read_at = h2_in_ms(session, BLOCK_RETRY_MS);
		h2_session_arm(session, session->read_at);
		return true;
	}
	return h2_on_peer_closed(session, idle ? REASON_DONE : session->role->gone);
}

static void h2_on_readable(struct conn *conn, void *arg)
{
	struct h2_session *session = OBJ_CAST(struct h2_session, arg, H2_SESSION_KIND);
	CLEANUP(h2_unref_owner) struct h2_owner_ref owner_ref = session->owner_ref;
	bool more = true;

	h2_ref_owner(&owner_ref);
	MUST(session->conn == conn);
	for (int i = 0; i < MAX_READS && more && h2_can_read(session); i++) {
		int r = h2_read_input(session, &more);
		if (r != CONN_OK) {
			if (!h2_on_input_end(session, r))
				return;
			break;
		}
		h2_read_frames(session);
	}
	h2_stash_input(session);
	h2_streams_run_deferred(session);
	if (session->n_closed || !h2_can_read(session))
		h2_session_run_later(session);
}

static void h2_on_writable(struct conn *conn, void *arg)
{
	(void)conn;
	h2_session_run(arg);
}

/* The GOAWAY tells the client that a request in transit was not processed. */
static enum conn_evictability h2_on_evict(struct conn *conn, void *arg, bool evict)
{
	struct h2_session *session = OBJ_CAST(struct h2_session, arg, H2_SESSION_KIND);
	bool begins = session->last_peer_id == 0;

	MUST(session->conn == conn);
	if (!session->role->is_server || session->n_streams || session->state == H2_SESSION_CLOSING)
		return CONN_BUSY;
	if (evict) {
		edge_metrics_ended(session->shared->metrics, REASON_CLIENT_EVICTED);
		h2_put_goaway(&session->out, MIN(session->last_peer_id, session->goaway_id),
			      H2_NO_ERROR);
		sendq_flush(&session->out, conn);
		h2_session_end(session, REASON_CLIENT_EVICTED);
	}
	return begins ? CONN_PARTIAL : CONN_IDLE;
}

static bool h2_on_ping_request(struct conn *conn, void *arg)
{
	struct h2_session *session = OBJ_CAST(struct h2_session, arg, H2_SESSION_KIND);

	MUST(session->conn == conn);
	if (session->state != H2_SESSION_OPEN || !sendq_empty(&session->out))
		return false;
	h2_send_ping(session);
	return true;
}

static const struct conn_events session_events = {
	.on_readable = h2_on_readable,
	.on_writable = h2_on_writable,
	.on_deadline = h2_on_deadline,
	.on_evict = h2_on_evict,
	.on_ping = h2_on_ping_request,
};

/* ---- setup ---- */

void h2_shared_init(struct h2_shared *shared, struct loop *loop, struct slab *slab,
		    struct metric_block *metrics, const struct h2_limits *limits)
{
	MUST(limits->max_streams <= H2_MAX_STREAMS);
	*shared = (struct h2_shared){
		.loop = loop, .slab = slab, .metrics = metrics, .limits = *limits
	};
	buf_init(&shared->scratch, SCRATCH_MAX_BYTES);
}

void h2_shared_fini(struct h2_shared *shared)
{
	buf_fini(&shared->scratch);
}

/* RFC 9113 3.4. */
static void h2_send_preface(struct h2_session *session)
{
	const struct h2_limits *limits = &session->shared->limits;
	const uint32_t server[][2] = {
		{ H2_SETTING_MAX_CONCURRENT_STREAMS, limits->max_streams },
		{ H2_SETTING_INITIAL_WINDOW_SIZE, limits->window_bytes },
		{ H2_SETTING_MAX_HEADER_LIST_SIZE, (uint32_t)h2_decode_list_size(&limits->head) },
		{ H2_SETTING_ENABLE_CONNECT_PROTOCOL, 1 },
		{ H2_SETTING_NO_RFC7540_PRIORITIES, 1 },
	};
	const uint32_t client[][2] = {
		{ H2_SETTING_ENABLE_PUSH, 0 },
		{ H2_SETTING_INITIAL_WINDOW_SIZE, limits->window_bytes },
		{ H2_SETTING_MAX_HEADER_LIST_SIZE, (uint32_t)h2_decode_list_size(&limits->head) },
	};

	if (session->role->is_server) {
		h2_put_settings(&session->out, server, ARRAY_LEN(server));
	} else {
		sendq_text(&session->out, H2_PREFACE);
		h2_put_settings(&session->out, client, ARRAY_LEN(client));
	}
	h2_put_window_update(&session->out, 0, CONNECTION_WINDOW_BYTES - H2_WINDOW_DEFAULT);
}

static bool h2_copy_first_input(struct h2_session *session, struct span first)
{
	MUST(first.len <= BLOCK_BYTES);
	if (first.len == 0)
		return true;
	session->block = slab_take(session->shared->slab);
	if (!session->block)
		return false;
	memcpy(session->block->bytes, first.at, first.len);
	session->block->len = (uint32_t)first.len;
	return true;
}

static void h2_session_init(struct h2_session *session, const struct h2_role *role,
			    struct h2_shared *shared)
{
	session->role = role;
	session->shared = shared;
	session->state = role->is_server ? H2_SESSION_PREFACE : H2_SESSION_SETTINGS;
	session->task = (struct loop_task){ .fn = h2_session_run, .arg = session };
	sendq_init(&session->out, shared->slab);
	session->stream_window = shared->limits.window_bytes;
	session->rtt_us = ASSUMED_RTT_US;
	session->settings_at = loop_now(shared->loop);
	session->send_window = H2_WINDOW_DEFAULT;
	session->peer_window = H2_WINDOW_DEFAULT;
	session->peer_max_streams = role->is_server ? 0 : ASSUMED_STREAMS;
	session->next_id = role->is_server ? 2 : 1;
	session->goaway_id = H2_STREAM_MAX;
	session->idle_at = session->write.until = session->window.until = MONO_NEVER;
	session->drain_at = session->wake_at = session->read_at = session->check_at = MONO_NEVER;
	session->head_at = h2_in_ms(session, shared->limits.head_timeout_ms);
	for (size_t i = 0; i < H2_URGENCIES; i++)
		TAILQ_INIT(&session->ready[i]);
	TAILQ_INIT(&session->held);
	TAILQ_INIT(&session->sent);
	TAILQ_INIT(&session->due);
}

int h2_session_new(const struct h2_role *role, struct h2_shared *shared, void *owner,
		   struct conn *conn, struct h2_session **ret_session)
{
	struct h2_session *session = OBJ_NEW(struct h2_session, H2_SESSION_KIND);
	int r = session ? h2_decoder_init(&session->decoder, &shared->limits.head)
			: err_new(-ENOMEM);

	if (r < 0) {
		free(session);
		conn_close(conn);
		return err_pass(r);
	}
	h2_session_init(session, role, shared);
	session->owner = owner;
	session->conn = conn;
	conn_set_events(conn, &session_events, session);
	conn_set_deadline(conn, MONO_NEVER);
	*ret_session = session;
	return 0;
}

void h2_session_start(struct h2_session *session, struct span first)
{
	h2_session_arm(session, session->head_at);
	h2_send_preface(session);
	h2_session_run_later(session);
	if (!h2_copy_first_input(session, first)) {
		session->out.failed = true; /* the flush ends the session */
		return;
	}
	h2_read_frames(session);
	h2_stash_input(session);
	conn_want(session->conn, true, false);
}

bool h2_session_drain(struct h2_session *session)
{
	const struct h2_limits *limits = &session->shared->limits;

	MUST(session->kind == H2_SESSION_KIND);
	if (session->draining || session->state == H2_SESSION_CLOSING)
		return false;
	session->draining = true;
	h2_session_run_later(session);
	if (!session->role->is_server)
		return true; /* a client just stops opening streams */
	session->goaway_sent = true;
	/* RFC 9113 6.8: the first GOAWAY stops new streams. The second, after the client has had
	 * time to receive it, names the last stream that was accepted. */
	h2_put_goaway(&session->out, H2_STREAM_MAX, H2_NO_ERROR);
	session->drain_at = h2_in_ms(session, limits->drain_grace_ms);
	h2_session_arm(session, session->drain_at);
	return true;
}

bool h2_session_has_settings(const struct h2_session *session)
{
	return session->has_settings;
}

bool h2_session_is_distant(const struct h2_session *session)
{
	return session->is_distant;
}

mono_t h2_session_idle_at(const struct h2_session *session)
{
	return session->idle_at;
}

bool h2_session_allows_connect(const struct h2_session *session)
{
	return session->peer_allows_connect;
}
