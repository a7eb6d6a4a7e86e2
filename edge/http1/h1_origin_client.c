/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_origin_client: the request (`out`) and the response (`state`) progress independently. The
 * connection is reused only if both ended cleanly and no bytes follow the response.
 *
 * The fetch may cancel inside any callback and free this struct, so a flag on the stack is checked
 * after each one. Functions that can end the client return false if they did.
 */
#include "edge/http1/h1_origin_client.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http1/h1_invalid_response.h"
#include "edge/http1/h1_parse.h"
#include "edge/http1/h1_read_buffer.h"
#include "edge/http1/h1_serialize.h"
#include "edge/http1/h1_trailers.h"

enum {
	MAX_READS = 4,
	MAX_LAG_US = 5000,
	SHORT_BODY_BLOCKS = 16,
	MAX_WRITES = 4,
	MAX_INTERIMS = 16,
	FAR_MS = 3600 * 1000,
	BLOCK_RETRY_MS = 20, /* retry interval when no block was available */
	/* Smallest remaining body that is spliced; measured in docs/internals/proxy.md. */
	PIPE_MIN_BYTES = 512 * 1024,
};

/* clang-format off */
#define H1_CLIENT_STATES(X) \
	X(HEAD)    /* reading interim and final response heads */ \
	X(SWITCH)  /* a 101 has arrived early, and the request is being written */ \
	X(BODY)    /* reading the response body */ \
	X(TAIL)    /* the response has ended, the request is being written   */
/* clang-format on */

enum h1_client_state {
#define X(NAME) STATE_##NAME,
	H1_CLIENT_STATES(X)
#undef X
};

struct h1_client {
	uint32_t kind;
	enum h1_client_state state;
	struct requester requester;
	struct requester_setup setup;
	struct conn *conn; /* owned */
	struct loop_task task;
	bool *destroyed; /* a flag on the callback caller's stack, set when the client ends */
	enum http_method method;
	struct span upgrade; /* the requested protocol; empty: none */
	struct http_head head;
	struct h1_scan scan;
	struct splice_pool *pipes; /* borrowed; NULL: do not splice */
	struct splice_pipe *pipe;  /* owned; filled but not yet delivered; NULL: none */
	bool bulk;                 /* the last read returned at least a full block */
	bool piped;                /* part of this body was spliced */
	uint8_t n_full_reads;      /* saturates at SHORT_BODY_BLOCKS */
	uint8_t n_interims;
	bool got_bytes;  /* of a response */
	bool keep_alive; /* the origin allows keep-alive */
	bool tolerated;  /* an invalid response was accepted: the connection is not reused */
	bool eof;
	bool wants_body;
	bool blocked;  /* send_body() did not take everything */
	bool no_block; /* reading or the request body waits for a free block */
	bool head_sent;
	bool write_failed; /* the origin stopped reading, but may still respond */
	bool request_sent; /* completely */
	bool tunnel;       /* after a 101, both directions carry raw bytes */
	bool fin_sent;     /* the tunnel was half-closed towards the origin */
	mono_t send_at, read_at;
	mono_t drained_at; /* when a read last emptied the socket, or MONO_NEVER */
	/* Last, because they are large, and are not zeroed with the rest. */
	struct h1_in in;
	struct h1_out out;
};
#define H1_CLIENT_KIND OBJ_KIND('h', '1', 'c', 'l')

static mono_t h1c_in_ms(const struct h1_client *client, int64_t ms)
{
	return mono_add_ms(loop_now(client->setup.loop), ms);
}

static void h1c_run_later(struct h1_client *client)
{
	loop_defer_batched(client->setup.loop, &client->task);
}

/* Runs a callback. Yields false if the callback cancelled the client. */
#define CALL_BACK(client, event, ...)                                                              \
	({                                                                                         \
		bool gone_ = false;                                                                \
		bool *outer_ = (client)->destroyed;                                                \
		(client)->destroyed = &gone_;                                                      \
		(client)->setup.events->event((client)->setup.fetch, ##__VA_ARGS__);               \
		if (!gone_)                                                                        \
			(client)->destroyed = outer_;                                              \
		else if (outer_)                                                                   \
			*outer_ = true;                                                            \
		!gone_;                                                                            \
	})

static void h1c_set_deadline(struct h1_client *client)
{
	mono_t at = h1c_in_ms(client, FAR_MS);

	if (!h1_out_empty(&client->out))
		at = mono_min(at, client->send_at);
	if ((client->state == STATE_HEAD && (client->request_sent || client->write_failed)) ||
	    (client->state == STATE_BODY && client->wants_body && !client->tunnel))
		at = mono_min(at, client->read_at);
	if (client->no_block)
		at = mono_min(at, h1c_in_ms(client, BLOCK_RETRY_MS));
	conn_set_deadline(client->conn, at);
}

static void h1c_update_interest(struct h1_client *client)
{
	bool read = client->state == STATE_HEAD ||
		    (client->state == STATE_BODY && client->wants_body && !client->eof);

	conn_want(client->conn, read, !h1_out_empty(&client->out));
}

/* Releases everything except the connection and the struct's own memory. */
static void h1c_fini(struct h1_client *client)
{
	loop_undefer(client->setup.loop, &client->task);
	h1_in_fini(&client->in);
	h1_out_fini(&client->out);
	splice_release(client->pipe);
	client->kind = 0;
	if (client->destroyed)
		*client->destroyed = true;
}

static void h1c_fail(struct h1_client *client, enum close_reason reason)
{
	const struct response_events *events = client->setup.events;
	void *fetch = client->setup.fetch;
	/* The origin closed a keep-alive connection before it saw the request. An origin that read
	 * it and crashed looks the same, so a sent request must be idempotent (RFC 9110 9.2.2). */
	bool stale = client->setup.reused && !client->got_bytes && reason == REASON_ORIGIN_CLOSED &&
		     !client->setup.is_write &&
		     (!client->request_sent || http_method_is_idempotent(client->method));
	bool untouched = stale || client->out.queue.n_written == 0;

	/* A FIN acknowledges all that the origin has read. */
	if (stale && client->out.queue.n_written && events->on_dropped &&
	    !(client->eof && conn_unacked_bytes(client->conn)))
		events->on_dropped(fetch);
	conn_close(client->conn);
	h1c_fini(client);
	events->on_failed(fetch, reason, untouched);
}

static bool h1c_reject(struct h1_client *client, struct http_error error)
{
	h1c_fail(client, http_error_log_refused(&client->setup, client->conn, error));
	return false;
}

static bool h1c_reject_as(struct h1_client *client, enum http_error_kind kind)
{
	return h1c_reject(client, (struct http_error){ .kind = kind });
}

/* The origin may disagree about where this response ends. Closing the connection afterwards keeps
 * its bytes from becoming the response to another request. */
static void h1c_tolerate(struct h1_client *client, struct http_error error)
{
	client->tolerated = true;
	http_error_log_tolerated(&client->setup, client->conn, error);
}

/* Has the origin sent more than its response? The next request may take the connection in this
 * turn, before the loop polls it, and would get those bytes as its response. Usually a short read
 * has just shown that there are none, and no system call is needed. */
static bool h1c_has_surplus(struct h1_client *client)
{
	uint8_t byte;
	size_t n;

	if (client->in.block)
		return true;
	return client->drained_at.ns != loop_now(client->setup.loop).ns &&
	       conn_read(client->conn, &byte, 1, &n) != CONN_BLOCKED;
}

/* Both directions have ended, or the response has and the rest of the request is not needed. */
static void h1c_finish(struct h1_client *client)
{
	const struct response_events *events = client->setup.events;
	void *fetch = client->setup.fetch;

	if (client->keep_alive && !client->tolerated && client->request_sent && !client->tunnel &&
	    !h1c_has_surplus(client))
		client->setup.keep(client->conn, client->setup.keep_arg);
	else
		conn_close(client->conn);
	h1c_fini(client);
	events->on_done(fetch);
}

/* ---- the response ---- */

/* The fetch has received the end of the response. */
static bool h1c_end_response(struct h1_client *client)
{
	client->state = STATE_TAIL;
	client->wants_body = false;
	if (client->tunnel && !client->fin_sent)
		return true; /* the other direction continues */
	if (client->out.ended && client->head_sent && !client->request_sent &&
	    !client->write_failed)
		return true; /* the request's last bytes are still queued */
	h1c_finish(client);
	return false;
}

/* Runs before the end of the body is delivered. */
static bool h1c_deliver_trailers(struct h1_client *client)
{
	const struct http_head *trailers;
	int r = h1_trailers_parse(&client->in, client->setup.arena, &trailers);

	if (r < 0) {
		h1c_fail(client, REASON_MEMORY);
		return false;
	}
	if (r != H1_PARSED)
		return h1c_reject_as(client, HTTP_ERROR_TRAILER);
	return !trailers || CALL_BACK(client, on_trailers, trailers);
}

/* As h1_in_decode(), but returns -1 if the response failed and the client has ended. */
static int h1c_decode_body(struct h1_client *client)
{
	enum http_error_kind before = client->in.decoder.error;
	int r = h1_in_decode(&client->in);
	enum http_error_kind error = client->in.decoder.error;

	if (r < 0) {
		h1c_fail(client, REASON_MEMORY);
		return -1;
	}
	if (r == H1_BODY_MALFORMED) {
		h1c_reject_as(client, error);
		return -1;
	}
	if (error != before)
		h1c_tolerate(client, (struct http_error){ .kind = error });
	return r;
}

static bool h1c_deliver_body(struct h1_client *client)
{
	if (client->pipe) {
		client->wants_body = false;
		client->read_at = h1c_in_ms(client, client->setup.limits.read_timeout_ms);
		if (!CALL_BACK(client, on_pipe, TAKE(client->pipe)))
			return false;
	}
	while (client->state == STATE_BODY && client->wants_body) {
		int r = h1c_decode_body(client);
		if (r < 0)
			return false;
		bool end = r == H1_BODY_END ||
			   (client->eof && h1_body_ends_at_close(&client->in.decoder) &&
			    h1_in_unread(&client->in).len == 0);
		if (chain_empty(&client->in.body) && !end)
			return true;
		if (client->in.trailers && end && !h1c_deliver_trailers(client))
			return false;
		client->wants_body = false;
		if (!CALL_BACK(client, on_body, &client->in.body, end))
			return false;
		client->read_at = h1c_in_ms(client, client->setup.limits.read_timeout_ms);
		if (!chain_empty(&client->in.body))
			return true; /* until want_body() */
		if (end)
			return h1c_end_response(client);
		client->wants_body = true;
	}
	return true;
}

static bool h1c_deliver_interim(struct h1_client *client)
{
	if (client->n_interims++ == MAX_INTERIMS)
		return h1c_reject_as(client, HTTP_ERROR_INTERIMS);
	client->scan = (struct h1_scan){ 0 };
	client->read_at = h1c_in_ms(client, client->setup.limits.first_byte_timeout_ms);
	return CALL_BACK(client, on_interim, &client->head);
}

static bool h1c_deliver_head(struct h1_client *client)
{
	bool end = client->head.body == HTTP_BODY_NONE;

	client->state = STATE_BODY;
	h1_body_init(&client->in.decoder, client->head.body, client->head.body_length);
	client->in.decoder.lenient = client->setup.limits.accept_invalid;
	if (!CALL_BACK(client, on_head, &client->head, end))
		return false;
	return !end || h1c_end_response(client);
}

static bool h1c_start_tunnel(struct h1_client *client)
{
	client->tunnel = true;
	client->head.body = HTTP_BODY_TUNNEL;
	client->out.framing = HTTP_BODY_TUNNEL;
	client->out.ended = false;
	return h1c_deliver_head(client);
}

/* A 101 must name the protocol that was requested (RFC 9110 15.2.2). That protocol begins after the
 * request's body (RFC 9110 7.8), even if the origin responds before it. */
static bool h1c_on_switch(struct h1_client *client)
{
	if (client->write_failed || !client->upgrade.len ||
	    !span_ieq(client->upgrade, client->head.upgrade))
		return h1c_reject_as(client, HTTP_ERROR_UPGRADE);
	client->state = STATE_SWITCH;
	return !client->request_sent || h1c_start_tunnel(client);
}

/* The parser has rejected `bytes`, the head as it arrived. */
static bool h1c_reject_head(struct h1_client *client, struct span bytes, int r,
			    const struct h1_parsed *parsed)
{
	if (r < 0 && client->n_interims == 0) {
		h1c_fail(client, REASON_MEMORY);
		return false;
	}
	if (r < 0) /* the interim responses have filled the arena */
		return h1c_reject_as(client, HTTP_ERROR_INTERIMS);
	struct http_error error = h1_diagnose(bytes);
	/* The parser's framing error is more exact, unless it stopped at a repairable error. */
	bool is_repairable = !client->setup.limits.accept_invalid && error.kind &&
			     parsed->error != HTTP_ERROR_LENGTH_AND_CODING;
	if (r == H1_HEAD_LARGE || (parsed->error && !is_repairable))
		return h1c_reject_as(client, parsed->error);
	return h1c_reject(client, error);
}

static bool h1c_parse_head(struct h1_client *client, size_t len, const struct h1_limits *limits)
{
	struct arena *arena = client->setup.arena;
	struct span raw = span_first(h1_in_unread(&client->in), len);
	struct h1_parsed parsed = { .keep_alive = false };
	struct http_error error = { .kind = HTTP_ERROR_NONE };

	if (client->setup.limits.accept_invalid)
		error = h1_diagnose(raw);
	if (error.kind && !http_error_is_tolerable(error.kind))
		return h1c_reject(client, error);
	struct span bytes = error.kind ? h1_repair(raw, arena) : arena_copy(arena, raw);
	int r = bytes.at ? h1_parse_response(bytes, client->method, limits, arena, &client->head,
					     &parsed)
			 : err_new(-ENOBUFS);
	if (r != H1_PARSED)
		return h1c_reject_head(client, raw, r, &parsed);
	if (error.kind)
		h1c_tolerate(client, error);
	h1_in_consume(&client->in, len);
	if (client->head.status == 101)
		return h1c_on_switch(client);
	if (client->head.status < 200)
		return h1c_deliver_interim(client);
	/* An origin may ignore the framing of an upgrade's body, and read it as another request. */
	client->keep_alive = parsed.keep_alive &&
			     (!client->upgrade.len || client->out.framing == HTTP_BODY_NONE);
	return h1c_deliver_head(client);
}

static bool h1c_find_heads(struct h1_client *client)
{
	const struct requester_limits *allowed = &client->setup.limits;
	const struct h1_limits limits = { allowed->max_head_bytes, allowed->max_head_bytes,
					  requester_max_headers(allowed) };
	size_t len;

	while (client->state == STATE_HEAD) {
		struct span left = h1_in_unread(&client->in);
		int r = allowed->accept_invalid
				? h1_repair_find_end(&client->scan, left, &limits, &len)
				: h1_find_end(&client->scan, left, &limits, &len);
		if (r == H1_NEED_MORE)
			return true;
		if (r == H1_MALFORMED || client->scan.start) /* no empty line may precede it */
			return h1c_reject(client, h1_diagnose(left));
		if (r != H1_PARSED)
			return h1c_reject_as(client, HTTP_ERROR_HEAD_BYTES);
		if (!h1c_parse_head(client, len, &limits))
			return false;
	}
	return true;
}

/* ---- reading ---- */

/* How many of the next bytes may be spliced. */
static size_t h1c_splice_max(const struct h1_client *client)
{
	if (!client->pipes || !client->bulk || client->state != STATE_BODY || client->in.block ||
	    !chain_empty(&client->in.body))
		return 0;
	uint64_t unseen = h1_body_spliceable(&client->in.decoder);
	return client->piped || unseen >= PIPE_MIN_BYTES ? MIN(unseen, SPLICE_PIPE_BYTES) : 0;
}

/* As h1_in_read(), but the bytes may be in client->pipe. */
static int h1c_read(struct h1_client *client, bool *ret_more)
{
	size_t max = h1c_splice_max(client), n;
	int r;

	client->pipe = max ? splice_acquire(client->pipes) : NULL;
	if (!client->pipe) {
		r = h1_in_read(&client->in, client->conn, client->state == STATE_HEAD, ret_more);
		client->bulk = *ret_more;
		if (*ret_more && client->n_full_reads < SHORT_BODY_BLOCKS)
			client->n_full_reads++;
		return r;
	}
	*ret_more = false;
	r = conn_splice_in(client->conn, client->pipe, max, &n);
	if (r != CONN_OK) {
		splice_release(TAKE(client->pipe));
		return r;
	}
	h1_body_skip(&client->in.decoder, n);
	client->piped = true;
	client->bulk = n >= BLOCK_BYTES;
	return CONN_OK;
}

/* ---- connection events and deferred work ---- */

static void h1c_on_input_end(struct h1_client *client, int r)
{
	if (r == CONN_EOF && client->state == STATE_BODY &&
	    h1_body_ends_at_close(&client->in.decoder)) {
		client->eof = true;
		if (h1c_deliver_body(client))
			h1c_update_interest(client);
		return;
	}
	if (r < 0) { /* no block to read into */
		client->no_block = true;
		conn_want(client->conn, false, !h1_out_empty(&client->out));
		h1c_set_deadline(client);
		return;
	}
	client->eof = r == CONN_EOF;
	h1c_fail(client, REASON_ORIGIN_CLOSED);
}

/* While the loop lags, a long download gets one read per iteration, so that it does not delay other
 * responses. Doing so for short bodies too would multiply the writes, and so prolong the lag. */
static bool h1c_must_yield(const struct h1_client *client)
{
	bool is_long = client->n_full_reads == SHORT_BODY_BLOCKS ||
		       client->head.body_length > (uint64_t)SHORT_BODY_BLOCKS * BLOCK_BYTES;

	return is_long && loop_lag_us(client->setup.loop) > MAX_LAG_US;
}

/* The headers grow in transit, so MAX_READS full blocks would no longer fit in one write. A body
 * that may end in the last block gets all reads, which saves it a loop iteration. */
static int h1c_max_reads(const struct h1_client *client, bool with_head)
{
	bool is_longer = client->head.body_length >= (uint64_t)MAX_READS * BLOCK_BYTES;

	return with_head && is_longer ? MAX_READS - 1 : MAX_READS;
}

static void h1c_on_readable(struct conn *conn, void *arg)
{
	struct h1_client *client = OBJ_CAST(struct h1_client, arg, H1_CLIENT_KIND);
	bool more = true, has_read = false, with_head = client->state == STATE_HEAD;

	MUST(client->conn == conn);
	for (int i = 0; i < h1c_max_reads(client, with_head) && more; i++) {
		if (client->state != STATE_HEAD && !client->wants_body)
			break;
		int r = h1c_read(client, &more);
		if (r == CONN_BLOCKED)
			break;
		if (r != CONN_OK) {
			h1c_on_input_end(client, r);
			return;
		}
		if (client->out.queue.n_written == 0) { /* no request was sent yet */
			h1c_reject_as(client, HTTP_ERROR_UNSOLICITED);
			return;
		}
		client->got_bytes = true;
		has_read = true;
		/* An origin may postpone reading the request while it sends the response. */
		if (client->state == STATE_BODY && !client->tunnel)
			client->send_at = h1c_in_ms(client, client->setup.limits.send_timeout_ms);
		client->drained_at =
			more || client->pipe ? MONO_NEVER : loop_now(client->setup.loop);
		if (!h1c_find_heads(client) || !h1c_deliver_body(client))
			return;
		more = more && !h1c_must_yield(client);
	}
	/* A full pipe or queue is usually empty by the end of the loop iteration, and reading then
	 * resumes. Leaving read interest on until the next event saves two system calls. */
	if (!has_read)
		h1c_update_interest(client);
	h1c_set_deadline(client);
}

/* An origin that rejects early (413) may close before it has read the request. Its response arrived
 * before the reset that the write hit, and can still be read. */
static bool h1c_on_write_error(struct h1_client *client)
{
	if (client->out.queue.n_written == 0 || client->tunnel || client->state == STATE_SWITCH) {
		h1c_fail(client, REASON_ORIGIN_CLOSED);
		return false;
	}
	client->write_failed = true;
	client->read_at = h1c_in_ms(client, client->setup.limits.first_byte_timeout_ms);
	sendq_clear(&client->out.queue);
	if (client->state != STATE_TAIL)
		return true;
	h1c_finish(client);
	return false;
}

/* Writes, and lets the fetch refill the queue. */
static bool h1c_flush(struct h1_client *client)
{
	int r = CONN_OK;

	for (int i = 0; i < MAX_WRITES && r == CONN_OK; i++) {
		bool empty = h1_out_empty(&client->out);
		if (empty && !client->blocked)
			break;
		uint64_t before = client->out.queue.n_written;
		if (!empty)
			r = h1_out_flush(&client->out, client->conn, false);
		if (empty || before != client->out.queue.n_written ||
		    client->send_at.ns == MONO_NEVER.ns)
			client->send_at = h1c_in_ms(client, client->setup.limits.send_timeout_ms);
		/* A stream with data in either direction is not idle. */
		if (client->state == STATE_BODY && before != client->out.queue.n_written)
			client->read_at = h1c_in_ms(client, client->setup.limits.read_timeout_ms);
		if (r == CONN_BROKEN)
			return h1c_on_write_error(client);
		if (client->blocked && h1_out_has_space(&client->out)) {
			client->blocked = false;
			if (!CALL_BACK(client, on_writable))
				return false;
		}
	}
	/* Nothing was queued although there is space: no block was available. */
	client->no_block |= client->blocked && h1_out_empty(&client->out);
	return true;
}

static bool h1c_tunnel_flushed(struct h1_client *client)
{
	if (!client->out.ended || !h1_out_empty(&client->out))
		return true;
	if (!client->fin_sent)
		conn_finish(client->conn);
	client->fin_sent = true;
	if (client->state != STATE_TAIL)
		return true;
	h1c_finish(client);
	return false;
}

/* Starts the first-byte timeout once the request is fully sent. */
static bool h1c_after_flush(struct h1_client *client)
{
	if (client->out.queue.failed) {
		h1c_fail(client, REASON_MEMORY);
		return false;
	}
	if (client->tunnel)
		return h1c_tunnel_flushed(client);
	if (client->request_sent || client->write_failed || !client->head_sent ||
	    !client->out.ended || !h1_out_empty(&client->out))
		return true;
	client->request_sent = true;
	if (client->state == STATE_SWITCH)
		return h1c_start_tunnel(client);
	if (client->state == STATE_HEAD)
		client->read_at = h1c_in_ms(client, client->setup.limits.first_byte_timeout_ms);
	if (client->state != STATE_TAIL)
		return true;
	h1c_finish(client);
	return false;
}

static void h1c_run(void *arg)
{
	struct h1_client *client = OBJ_CAST(struct h1_client, arg, H1_CLIENT_KIND);

	if (!h1c_flush(client) || !h1c_after_flush(client) || !h1c_deliver_body(client))
		return;
	h1c_update_interest(client);
	h1c_set_deadline(client);
}

static void h1c_on_writable(struct conn *conn, void *arg)
{
	(void)conn;
	h1c_run(arg);
}

static void h1c_on_deadline(struct conn *conn, void *arg)
{
	struct h1_client *client = OBJ_CAST(struct h1_client, arg, H1_CLIENT_KIND);
	mono_t now = loop_now(client->setup.loop);

	MUST(client->conn == conn);
	if (client->no_block) {
		client->no_block = false;
		h1c_run_later(client);
		return;
	}
	if (!h1_out_empty(&client->out) && !mono_before(now, client->send_at))
		h1c_fail(client, REASON_ORIGIN_SEND_TIMEOUT);
	else if (client->state == STATE_HEAD && (client->request_sent || client->write_failed) &&
		 !mono_before(now, client->read_at))
		h1c_fail(client, REASON_ORIGIN_FIRST_BYTE);
	else if (client->state == STATE_BODY && client->wants_body && !client->tunnel &&
		 !mono_before(now, client->read_at))
		h1c_fail(client, REASON_ORIGIN_READ_TIMEOUT);
	else
		h1c_set_deadline(client);
}

static const struct conn_events client_events = {
	.on_readable = h1c_on_readable,
	.on_writable = h1c_on_writable,
	.on_deadline = h1c_on_deadline,
};

/* ---- the requester ---- */

static struct h1_client *h1c_of(struct requester *requester)
{
	struct h1_client *client = CONTAINER_OF(requester, struct h1_client, requester);

	MUST(client->kind == H1_CLIENT_KIND);
	return client;
}

static int h1c_send_head(struct requester *requester, const struct http_head *head, bool end)
{
	struct h1_client *client = h1c_of(requester);

	MUST(!client->head_sent);
	client->head_sent = true;
	client->method = head->method;
	if (head->upgrade.len)
		client->upgrade = arena_copy(client->setup.arena, head->upgrade);
	h1_write_request(&client->out, head, end);
	h1c_run_later(client);
	return h1_out_check(&client->out);
}

static int h1c_send_body(struct requester *requester, struct chain *body, bool end)
{
	struct h1_client *client = h1c_of(requester);

	MUST(client->head_sent);
	if (client->write_failed || (client->state == STATE_TAIL &&
				     !client->tunnel)) { /* the origin no longer wants the body */
		chain_clear(body);
		return 0;
	}
	int r = h1_out_body(&client->out, body, end);
	client->blocked = !chain_empty(body);
	h1c_run_later(client);
	return r < 0 ? err_pass(r) : 0;
}

static void h1c_set_trailers(struct requester *requester, const struct http_head *trailers)
{
	h1c_of(requester)->out.trailers = trailers;
}

static void h1c_want_body(struct requester *requester)
{
	struct h1_client *client = h1c_of(requester);

	if (client->wants_body || client->state == STATE_TAIL)
		return;
	client->wants_body = true;
	client->read_at = client->state == STATE_BODY
				  ? h1c_in_ms(client, client->setup.limits.read_timeout_ms)
				  : client->read_at;
	h1c_run_later(client);
}

static void h1c_use_pipes(struct requester *requester, struct splice_pool *pool)
{
	struct h1_client *client = h1c_of(requester);

	if (!conn_has_tls(client->conn) && !client->tunnel)
		client->pipes = pool;
}

static void h1c_cancel(struct requester *requester)
{
	struct h1_client *client = h1c_of(requester);

	conn_close(client->conn);
	h1c_fini(client);
}

static const struct requester_ops client_ops = {
	.send_head = h1c_send_head,
	.send_body = h1c_send_body,
	.set_trailers = h1c_set_trailers,
	.want_body = h1c_want_body,
	.use_pipes = h1c_use_pipes,
	.cancel = h1c_cancel,
};

int h1_client_begin(const struct requester_setup *setup, struct requester **ret_requester)
{
	struct h1_client *client = arena_take(setup->arena, sizeof(*client));

	if (!client) {
		conn_close(setup->conn);
		return err_new(-ENOBUFS);
	}
	memset(client, 0, offsetof(struct h1_client, in));
	client->kind = H1_CLIENT_KIND;
	client->state = STATE_HEAD;
	client->requester.ops = &client_ops;
	client->setup = *setup;
	client->conn = setup->conn;
	client->task = (struct loop_task){ .fn = h1c_run, .arg = client };
	client->send_at = client->read_at = client->drained_at = MONO_NEVER;
	h1_in_init(&client->in, setup->slab);
	h1_out_init(&client->out, setup->slab);
	conn_set_events(client->conn, &client_events, client);
	h1c_update_interest(client);
	h1c_set_deadline(client);
	*ret_requester = &client->requester;
	return 0;
}
