/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_session_priv: the session's state, and the functions that its source files share.
 */
#pragma once

#include "edge/http2/h2_session.h"

/* clang-format off */
#define H2_SESSION_STATES(X) \
	X(PREFACE)  /* server only: waiting for the client's preface */ \
	X(SETTINGS) /* the first frame must be SETTINGS                     */ \
	X(OPEN)     /* streams are allowed */ \
	X(CLOSING)  /* the last bytes are being written */
/* clang-format on */

enum h2_session_state {
#define X(NAME) H2_SESSION_##NAME,
	H2_SESSION_STATES(X)
#undef X
};

/* The allowed transitions, drawn in docs/internals/fsm/h2_session.dot. */
extern const unsigned h2_session_transitions[];
extern const char *const h2_session_state_names[];

enum {
	/* Silence is counted in timer ticks, so that a local stall counts only once. After these
	 * numbers of ticks, the session sends a PING, stops opening streams, and fails. */
	TICKS_PING = 2,
	TICKS_SUSPECT = 4,
	TICKS_DEAD = 10,
	/* The connection's receive window. The stream windows already bound what a connection can
	 * buffer, and a smaller one would limit its throughput. */
	CONNECTION_WINDOW_BYTES = 1 << 30,
};

/* The frame that is being received. */
struct h2_incoming {
	struct h2_header header;
	uint32_t left;    /* of the payload, padding included */
	uint32_t pad;     /* bytes of padding */
	bool begun;       /* the frame header was read */
	bool prefix_read; /* the Pad Length and priority fields were read */
	bool skip;        /* the rest is discarded */
};

struct h2_slot {
	uint32_t id; /* beside the pointer, so that a search touches no stream */
	struct h2_stream *stream;
};

/* The header block that is being received. */
struct h2_incoming_block {
	uint32_t stream_id;       /* 0: none */
	struct h2_stream *stream; /* NULL: decoded and dropped */
	bool end_stream;
	bool refused; /* RST_STREAM(error) follows it */
	enum h2_error error;
	uint8_t n_continuations;
};

struct h2_session {
	uint32_t kind;
	enum h2_session_state state;
	const struct h2_role *role;
	struct h2_shared *shared;
	void *owner;
	struct h2_owner_ref owner_ref;
	struct conn *conn; /* owned */
	struct loop_task task;
	/* Input. */
	struct block *block; /* owned reference; NULL: nothing is held */
	uint32_t from;       /* offset of the first unread byte in the block */
	uint8_t *stash;      /* owned; a partial frame, held instead of a block */
	uint32_t n_stashed;
	struct h2_incoming frame;
	struct h2_incoming_block headers;
	struct h2_decoder decoder;
	uint32_t uncredited;       /* of the connection's window */
	uint32_t stream_window;    /* as announced in SETTINGS; a reload does not change it */
	uint32_t rtt_us;           /* from SETTINGS to its acknowledgement */
	uint32_t peak_extra_bytes; /* the most that a stream's window has grown */
	mono_t settings_at;        /* MONO_NEVER once they are acknowledged */
	/* Output. */
	struct send_queue out;
	int64_t send_window;
	struct h2_stream_queue held; /* streams whose header blocks wait for space */
	struct h2_stream_queue ready[H2_URGENCIES];
	struct h2_stream_queue sent; /* END_STREAM is queued but not yet written */
	struct h2_stream_queue due;
	uint32_t n_ready;
	/* The peer's settings. */
	uint32_t peer_window, peer_max_streams;
	bool has_settings;
	bool is_distant;
	bool peer_allows_connect;
	/* Streams. */
	struct h2_slot *slots; /* dense; owned */
	uint32_t n_streams, n_slots, n_closed;
	uint32_t last_peer_id, next_id;
	uint32_t reset_ids[H2_RESET_RING]; /* reset locally; late frames are ignored */
	uint8_t reset_at;
	uint8_t error;            /* the protocol error's kind, during the role's callback */
	uint32_t reset_forgotten; /* the highest ID that has left the ring */
	uint32_t goaway_id;       /* streams above it are not processed */
	bool goaway_sent, goaway_received, draining;
	bool eof;
	bool cannot_write;        /* output is discarded, but input may remain until `eof` */
	enum close_reason reason; /* CLOSING: why */
	struct h2_reset_budget resets;
	struct h2_budget controls;
	/* Deadlines. `write` is for the socket, `window` for the connection's send window, drain_at
	 * for the second GOAWAY, and wake_at is the earliest of all. */
	mono_t read_at; /* when to retry reading after no block was available */
	mono_t head_at, idle_at, drain_at, wake_at;
	struct progress_timer write, window;
	int64_t write_timeout_ms; /* of those two; 0: no stream has ever had its own */
	mono_t check_at;          /* the next check for a silent peer */
	unsigned n_silent;        /* since the peer's last bytes */
};
#define H2_SESSION_KIND OBJ_KIND('h', '2', 's', 'e')
#define H2_STREAM_KIND  OBJ_KIND('h', '2', 's', 't')

/* Both work on a copy, which outlives the session. */
static inline void h2_ref_owner(const struct h2_owner_ref *owner_ref)
{
	if (owner_ref->ref)
		owner_ref->ref(owner_ref->arg);
}

static inline void h2_unref_owner(const struct h2_owner_ref *owner_ref)
{
	if (owner_ref->ref)
		owner_ref->unref(owner_ref->arg);
}

static inline size_t h2_session_n_streams(const struct h2_session *session)
{
	return session->n_streams - session->n_closed;
}

/* h2_session.c */
void h2_session_state_set(struct h2_session *session, enum h2_session_state next);
mono_t h2_in_ms(const struct h2_session *session, int64_t ms);
/* Sends GOAWAY, resets all streams, and then closes. */
void h2_session_fail(struct h2_session *session, enum h2_error error, enum close_reason reason);
/* As h2_session_fail(), for a violation by the peer, whose cause the role can log. */
void h2_session_reject(struct h2_session *session, enum h2_error error, enum http_error_kind kind);
/* A violation that ends only this stream. */
void h2_stream_reject(struct h2_stream *stream, enum h2_error error, enum http_error_kind kind);

/* h2_flood_limit.c */
/* Count a control frame, or a reset that the peer caused or sent. False: the session has failed. */
bool h2_session_spend(struct h2_session *session);
bool h2_session_spend_reset(struct h2_session *session);
bool h2_session_spend_cancel(struct h2_session *session, mono_t opened_at);

/* h2_timeouts.c */
/* `timeout_ms` is the write_timeout_ms of the session or of one of its streams. */
static inline struct progress_limit h2_write_limit(const struct h2_session *session,
						   int64_t timeout_ms)
{
	return progress_limit_with(session->shared->limits.write, timeout_ms);
}
void h2_session_arm(struct h2_session *session, mono_t at);
/* Arms the timer for a write deadline, or sooner, to check whether blocks are scarce. */
void h2_session_arm_write(struct h2_session *session, mono_t until);
/* Arms the deadlines for unsent bytes, and for streams blocked by the connection's window. */
void h2_arm_stall_timers(struct h2_session *session);
/* Counts n bytes of the incoming body as progress against the stream's write timeout. */
void h2_stream_input_progress(struct h2_stream *stream, size_t n);
void h2_write_progress(struct h2_session *session, uint64_t n);
void h2_arm_silence_timer(struct h2_session *session);
void h2_send_ping(struct h2_session *session);
void h2_on_deadline(struct conn *conn, void *arg);

/* h2_read.c */
/* Handles all buffered input. */
void h2_read_frames(struct h2_session *session);
void h2_conn_error(struct h2_session *session, enum h2_error error);
void h2_stream_error(struct h2_stream *stream, enum h2_error error);

/* h2_flow_control.c */
void charge_conn_window(struct h2_session *session, uint32_t n);
void padding_credit(struct h2_session *session, const struct h2_incoming *frame);
void on_window_update(struct h2_session *session, struct span payload);
/* Adds n bytes to the stream's receive window. */
void h2_stream_credit(struct h2_stream *stream, size_t n);
/* Applies the peer's new initial window size. Returns false if a window overflows. */
bool h2_streams_set_window(struct h2_session *session, uint32_t window);

/* h2_priority.c */
void on_priority_frame(struct h2_session *session, struct span payload);
void on_priority_update(struct h2_session *session, struct span payload);

/* h2_header_frames.c: the parts of a HEADERS or CONTINUATION frame. */
void h2_headers_begin(struct h2_session *session, const struct h2_header *header);
void h2_headers_priority(struct h2_session *session, uint32_t depends_on);
void h2_headers_piece(struct h2_session *session, struct span piece, bool last_of_frame);

/* h2_stream_limit.c */
bool h2_peer_can_open(const struct h2_session *session);

/* h2_streams.c */
struct h2_stream *h2_streams_find(const struct h2_session *session, uint32_t id);
int h2_streams_add(struct h2_session *session, struct h2_stream *stream); /* -ENOMEM */
void h2_streams_run_deferred(struct h2_session *session);
/* Releases the closed streams. */
void h2_streams_reap(struct h2_session *session);
/* Whether frames for this stream are ignored, because it was reset or is above the GOAWAY ID. */
bool h2_streams_is_ignored(const struct h2_session *session, uint32_t id);
void h2_streams_record_reset(struct h2_session *session, uint32_t id);
/* Whether the stream was never opened. */
bool h2_streams_is_idle(const struct h2_session *session, uint32_t id);
/* Closes a stream that the peer is done with, and calls on_reset. */
void h2_stream_reset(struct h2_stream *stream, enum close_reason reason, bool refused);
void h2_streams_reset_all(struct h2_session *session, enum close_reason reason, uint32_t above,
			  bool refused);

/* h2_write.c */
void h2_ready_add(struct h2_stream *stream); /* if it has something to send */
void h2_ready_remove(struct h2_stream *stream);
/* Discards queued and future output, which the peer no longer wants. */
void h2_stream_discard_output(struct h2_stream *stream);
/* Moves held header blocks and ready bodies to the send queue while it has space. */
void h2_pump(struct h2_session *session);
void h2_held_remove(struct h2_stream *stream);
/* Calls on_sent for the streams whose last frame has been written. */
void h2_notify_sent(struct h2_session *session);
