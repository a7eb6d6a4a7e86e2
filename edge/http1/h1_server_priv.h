/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_server_priv: shared by the files that serve an HTTP/1.1 client connection.
 */
#pragma once

#include "edge/http1/h1_parse.h"
#include "edge/http1/h1_read_buffer.h"
#include "edge/http1/h1_server.h"
#include "edge/http1/h1_unsent.h"
#include "edge/http1/h1_write_queue.h"

/* clang-format off */
#define H1_SERVER_STATES(X) \
	X(IDLE)     /* no byte of a request yet; holds no struct h1_request            */ \
	X(HEAD)     /* part of a head has arrived */ \
	X(EXCHANGE) /* from a complete head until the response is sent */ \
	X(DRAIN)    /* the response is sent; the rest of the request's body is dropped */ \
	X(CLOSING)  /* the last bytes are being written */
/* clang-format on */

enum h1_server_state {
#define X(NAME) H1_SERVER_##NAME,
	H1_SERVER_STATES(X)
#undef X
};

/* The allowed transitions, drawn in docs/internals/fsm/h1_server.dot. */
extern const unsigned h1_server_transitions[];
extern const char *const h1_server_state_names[];

struct h1_server {
	uint32_t kind;
	uint8_t state; /* enum h1_server_state */
	bool used;     /* has received a complete head */
	bool eof;
	bool reading;             /* the read interest last passed to conn_want() */
	bool no_block : 1;        /* reading or the response body waits for a free block */
	bool aborted : 1;         /* CLOSING: the response was aborted, so do not linger */
	uint8_t n_responses_left; /* at most, after retire(); 0: not retired */
	struct h1_unsent unsent;
	struct h1_servers *servers; /* borrowed */
	struct conn *conn;          /* owned */
	struct h1_request *request; /* owned; NULL while IDLE */
	LIST_ENTRY(h1_server) link;
};
#define H1_SERVER_KIND OBJ_KIND('h', '1', 's', 'v')

/* The state of a connection that has a request; taken from the free list of struct h1_servers. */
struct h1_request {
	uint32_t kind;
	SLIST_ENTRY(h1_request) spare;
	struct h1_server *server;
	struct responder responder;
	struct loop_task task; /* delivers bodies and writes, after the callback has returned */
	struct arena arena;
	struct http_head head;
	struct h1_scan scan;
	const struct request_events *events;
	void *exchange;  /* NULL: not started, or ended */
	bool keep_alive; /* the connection is reused afterwards */
	bool is_final;   /* the client announced that this is its last request */
	bool broken;     /* after a client error, no more input is read */
	bool pipelined;  /* follows another request in this loop iteration, so it yields */
	bool head_sent;
	bool tunnel;   /* after a 101, both directions carry raw bytes */
	bool fin_sent; /* the tunnel was half-closed towards the client */
	bool wants_body;
	bool body_done;         /* the exchange has received the whole body and its end */
	bool continue_due;      /* the client waits for a 100 */
	bool blocked;           /* send_body() did not take everything: on_writable is due */
	uint32_t dropped_bytes; /* DRAIN */
	bool has_fin;           /* the client's FIN was seen during this request */
	bool awaits_reset;      /* after that FIN, a reset cancels the exchange */
	bool is_socket_full;    /* a pipe waits for on_writable; an earlier write would fail */
	bool is_spliced;        /* part of the response went through a pipe */
	unsigned needed_unsent_bytes; /* the latest conn_unsent_needed() */
	mono_t received_at;           /* of the request's latest bytes */
	mono_t reset_check_at;
	struct progress_timer read, write;
	int64_t body_timeout_ms, write_timeout_ms; /* 0: the listener's */
	mono_t check_at;        /* while output is queued: the next check for a stalled client */
	uint64_t checked_bytes; /* n_written at the previous check */
	size_t unacked_bytes;   /* in the socket at the previous check; 0: none since the last write
				 */
	/* Last, because they are large, and are not zeroed with the rest. */
	struct h1_in in;
	struct h1_out out;
};
#define H1_REQUEST_KIND OBJ_KIND('h', '1', 'r', 'q')

static inline struct loop *h1s_loop(const struct h1_server *server)
{
	return server->servers->factory->loop;
}

static inline mono_t h1s_in_ms(const struct h1_server *server, int64_t ms)
{
	return mono_add_ms(loop_now(h1s_loop(server)), ms);
}

extern const struct responder_ops h1_responder_ops;

struct h1_request *h1_request_new(struct h1_server *server); /* NULL: out of memory */
void h1_request_free(struct h1_request *request);
struct span h1_servers_date(struct h1_servers *servers);
bool h1_retire(struct responder *responder);
/* Whether a retired connection closes after this response. Call it once for each response. */
bool h1s_retires_with(struct h1_server *server, const struct http_head *response);
/* Maps a parser outcome to a reason, and logs an exceeded limit (`limit`, for H1_HEAD_LARGE). */
enum close_reason h1_server_rejection(const struct h1_server *server, int outcome,
				      enum http_error_kind limit);

/* h1_half_close.c, during an exchange. True: the client has disconnected. `is_reading`: a FIN would
 * be read. */
bool h1_disconnect_on_fin(struct h1_request *request);
bool h1_disconnect_check(struct h1_request *request, bool is_reading);
/* When h1_disconnect_check() is due, or MONO_NEVER. */
mono_t h1_disconnect_check_at(const struct h1_request *request, bool is_reading);

void h1_server_run(void *arg); /* the deferred task */
void h1_server_run_later(struct h1_request *request);
/* Closes the connection. An active exchange gets on_gone. With `notify`, on_closed is called. */
void h1_server_end(struct h1_server *server, enum close_reason reason, bool notify);

/* h1_server.c */
bool h1s_can_read(const struct h1_server *server);
void h1s_update_interest(struct h1_server *server, bool read);
void h1s_reject(struct h1_server *server, enum close_reason reason);
bool h1s_fail_exchange(struct h1_server *server, enum close_reason reason); /* false: freed */
void h1s_close_lingering(struct h1_server *server);

/* h1_timeouts.c */
void h1s_set_deadline(struct h1_server *server);
void h1s_body_progress(struct h1_request *request, size_t n);
/* Updates the write deadline after n bytes were sent. `was_empty`: no output was queued before. */
void h1_request_wrote(struct h1_request *request, bool was_empty, uint64_t n);
void h1s_arm_stall_check(struct h1_server *server);
void h1s_on_deadline(struct conn *conn, void *arg);
void h1_server_stop_idle(struct h1_server *server); /* in a drain */
