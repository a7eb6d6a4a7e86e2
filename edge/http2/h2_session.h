/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_session: one HTTP/2 connection (RFC 9113), client or server: frames, streams, flow control,
 * settings and rate limits. It reports stream events to a role (h2_server.c, h2_origin_client.c).
 *
 * The session handles a whole read, then runs the role's deferred work, and writes once at the end
 * of the loop iteration. A role's callbacks may call any function here: h2_stream_close() stops a
 * stream's events at once, but releases it only when no caller is on the stack. Worker thread only.
 */
#pragma once

#include <bsd/sys/queue.h>

#include "core/metrics/metrics.h"
#include "edge/http/close_reasons.h"
#include "edge/http/progress_timeout.h"
#include "edge/http/receive_buffer.h"
#include "edge/http/send_queue.h"
#include "edge/http2/h2_flood_limit.h"
#include "edge/http2/h2_frame.h"
#include "edge/http2/h2_header_decode.h"
#include "edge/http2/h2_priority.h"

enum { H2_MAX_STREAMS = 256, H2_RESET_RING = 64 };

struct h2_limits {
	uint32_t max_streams;  /* concurrent streams of the peer; at most H2_MAX_STREAMS */
	uint32_t window_bytes; /* the initial receive window of a stream */
	size_t max_line_bytes; /* method and :path: 414 */
	struct h2_decode_limits head;
	int64_t head_timeout_ms;     /* preface, settings, and each header block */
	int64_t idle_timeout_ms;     /* without a stream */
	struct progress_limit body;  /* minimum progress of a body that is being read */
	struct progress_limit write; /* minimum progress of pending output */
	int64_t pressure_ms;         /* the write timeout while blocks are scarce */
	int64_t linger_ms;
	int64_t drain_grace_ms;         /* between the two GOAWAYs of a drain */
	struct h2_budget_conf resets;   /* see struct h2_reset_budget */
	struct h2_budget_conf controls; /* frames that carry no message data */
	/* Client only: a silent peer with open streams gets a PING, and fails after this. 0: never.
	 */
	int64_t silence_ms;
};

extern const struct h2_limits h2_default_limits;

struct h2_session;
struct h2_stream;

/* A reference to the session's owner. The session holds it while it runs, because a stream's
 * callback may drop all other references. */
struct h2_owner_ref {
	void (*ref)(void *arg); /* NULL: no reference is needed */
	void (*unref)(void *arg);
	void *arg;
};

/* The usual limit on a client socket's unsent data. Priorities can reorder only the bytes that the
 * kernel does not have yet (RFC 9218 10). */
enum { H2_UNSENT_BYTES = 128 * 1024 };

struct h2_role {
	bool is_server;
	enum close_reason malformed, gone, abuse, idle, write_timeout; /* for this role */
	/* Server only: returns a stream for a new request, or NULL to refuse it. */
	struct h2_stream *(*open)(struct h2_session *session);
	/* A final or interim head is in stream->head; `outcome` is from h2_decode_end(). */
	void (*on_head)(struct h2_stream *stream, enum h2_decoded outcome);
	/* stream->in has grown, or stream->in_ended became true (stream->trailers is then final).
	 */
	void (*on_data)(struct h2_stream *stream);
	/* Follows h2_stream_defer(), at the end of a read or of the loop iteration. */
	void (*on_deferred)(struct h2_stream *stream);
	/* stream->out has space again. */
	void (*on_writable)(struct h2_stream *stream);
	/* The local side of the stream has been written completely. */
	void (*on_sent)(struct h2_stream *stream);
	/* The stream was closed early by the peer, a protocol error or the session's end.
	 * `refused`: the peer did not and will not process the request. */
	void (*on_reset)(struct h2_stream *stream, enum close_reason reason, bool refused);
	/* The role's deadline (stream->wake_at) has passed. */
	void (*on_timeout)(struct h2_stream *stream);
	/* The closed stream has left its session, and may be freed. */
	void (*release)(struct h2_stream *stream);
	/* The peer sent SETTINGS or GOAWAY. */
	void (*on_change)(struct h2_session *session);
	/* With `silence_ms` only: the peer is late to answer a PING. */
	void (*on_suspect)(struct h2_session *session);
	/* The session has ended and is freed when this returns; all streams are released. */
	void (*on_closed)(struct h2_session *session);
};

struct h2_stream {
	uint32_t kind;
	uint32_t id;
	uint32_t slot; /* index in session->slots */
	struct h2_session *session;
	/* Input. */
	struct http_head head;      /* initialised by the role; trailers also use its arena */
	struct http_head *trailers; /* NULL: none */
	struct receive_buffer in;   /* received but not yet delivered */
	uint64_t length_left;       /* of a Content-Length */
	int64_t receive_window;
	uint32_t uncredited; /* delivered, but not yet in a WINDOW_UPDATE */
	/* Output. */
	struct chain out;
	const struct http_head *out_trailers; /* borrowed; NULL: none */
	int64_t send_window;
	uint64_t sent_at;            /* session->out.n_queued after the stream's last frame */
	TAILQ_ENTRY(h2_stream) link; /* in a queue of the session: held, ready, or sent */
	TAILQ_ENTRY(h2_stream) due_link;
	struct h2_priority priority;
	struct h2_held_block *held; /* header blocks that wait for space; in the head's arena */
	mono_t wake_at;             /* when on_timeout is due */
	int64_t timeout_ms;         /* of wake_at */
	mono_t opened_at;
	struct progress_timer body;  /* of the incoming body, while it is wanted */
	struct progress_timer stall; /* deadline for the peer to open the window, or MONO_NEVER */
	int64_t write_timeout_ms;    /* 0: that of h2_limits */
	bool head_read, in_ended;    /* a final head, and END_STREAM, have arrived */
	bool head_sent, out_closing; /* the head is queued; END_STREAM follows `out` */
	bool out_discarded;          /* the origin has finished, and reads no more */
	bool out_ended;              /* END_STREAM is queued */
	bool blocked;                /* on_writable is due */
	bool queued_ready, queued_sent, queued_due, queued_held;
	bool wants_body, body_done; /* the sink has space; it has received the end */
	bool closed;
	uint8_t n_interims;
};
TAILQ_HEAD(h2_stream_queue, h2_stream);

/* What the sessions of a listener (or of a pool's origins) share. */
struct h2_shared {
	struct loop *loop;
	struct slab *slab;
	struct metric_block *metrics;
	struct h2_limits limits;
	struct buf scratch; /* header blocks are encoded here */
};
void h2_shared_init(struct h2_shared *shared, struct loop *loop, struct slab *slab,
		    struct metric_block *metrics, const struct h2_limits *limits);
void h2_shared_fini(struct h2_shared *shared);

/* Logs that a client's request exceeds this limit. */
void h2_session_log_limit(const struct h2_session *session, enum http_error_kind kind);

/* conn is moved, also on failure. Nothing happens before h2_session_start(). Errors: -ENOMEM. */
int h2_session_new(const struct h2_role *role, struct h2_shared *shared, void *owner,
		   struct conn *conn, struct h2_session **ret_session);
/* `first` is the input that was already read from the connection. */
void h2_session_start(struct h2_session *session, struct span first);
void h2_session_set_owner_ref(struct h2_session *session, struct h2_owner_ref owner_ref);
/* Closes now. Streams get on_reset(reason), and then on_closed follows. */
void h2_session_end(struct h2_session *session, enum close_reason reason);
/* Schedules deferred work and output for the end of this loop iteration. */
void h2_session_run_later(struct h2_session *session);
/* Stops new streams (a server sends GOAWAY), and closes after the last one. Returns false if
 * the session was already draining or closing. */
bool h2_session_drain(struct h2_session *session);

void *h2_session_owner(const struct h2_session *session);
struct conn *h2_session_conn(const struct h2_session *session);
/* The cause, in on_head with an outcome other than H2_DECODED or on_reset with role->malformed. */
struct http_error h2_session_last_error(const struct h2_session *session);

/* ---- client only ---- */

bool h2_session_can_open(const struct h2_session *session);
bool h2_session_has_settings(const struct h2_session *session);   /* the peer's first SETTINGS */
bool h2_session_allows_connect(const struct h2_session *session); /* RFC 8441 */
/* Whether the measured round trip is so long that a client would notice one more. */
bool h2_session_is_distant(const struct h2_session *session);
/* When the idle timeout closes the connection. MONO_NEVER: it has streams. */
mono_t h2_session_idle_at(const struct h2_session *session);
/* Starts the check of h2_limits.silence_ms, even without a stream. */
void h2_session_check_peer(struct h2_session *session);
/* Assigns the stream ID. Requires h2_session_can_open(). Errors: -ENOMEM. */
int h2_session_open(struct h2_session *session, struct h2_stream *stream);
/* May enlarge the response's window. Call it once, after the request's head. */
void h2_stream_advance_window(struct h2_stream *stream);

/* ---- streams ---- */

void h2_stream_init(struct h2_stream *stream, struct h2_session *session);
/* Queues an encoded header block, or holds it in the arena of the stream's head until there is
 * space. `end` sets END_STREAM. Errors: -ENOMEM, -ENOBUFS. */
int h2_stream_send_block(struct h2_stream *stream, struct span block, bool end);
/* As responder_ops.send_body. */
void h2_stream_send_body(struct h2_stream *stream, struct chain *body, bool end);
/* Schedules one on_deferred call. */
void h2_stream_defer(struct h2_stream *stream);

/* The receiver of an incoming body, with callbacks from request_events or response_events. */
struct h2_body_sink {
	void (*on_trailers)(void *arg, const struct http_head *trailers);
	void (*on_body)(void *arg, struct chain *body, bool end);
	void *arg;
	struct progress_limit span; /* on_timeout follows a stall; a timeout of 0 disables it */
};
/* The sink has space. Buffered data schedules on_deferred, which calls h2_stream_deliver(). */
void h2_stream_want_body(struct h2_stream *stream, struct progress_limit span);
/* Delivers the buffered body, if it is wanted. The sink may close the stream. */
void h2_stream_deliver(struct h2_stream *stream, const struct h2_body_sink *sink);
/* Calls on_timeout after this time; 0 cancels it. Like the timeout of the incoming body, it
 * restarts when the stream's output makes progress. */
void h2_stream_set_timer(struct h2_stream *stream, int64_t timeout_ms);
void h2_stream_restart_timer(struct h2_stream *stream);
/* Stops all events. Unless both directions have ended, sends RST_STREAM with `error`. */
void h2_stream_close(struct h2_stream *stream, enum h2_error error);
/* As h2_stream_close(), for an error by the peer: it counts against the reset rate limit. */
void h2_stream_refuse(struct h2_stream *stream, enum h2_error error);
/* Replaces the write timeout of h2_limits for this stream; 0 keeps it. A connection that accepts no
 * data is closed after the longest timeout of its streams. */
void h2_stream_set_write_timeout(struct h2_stream *stream, int64_t timeout_ms);
