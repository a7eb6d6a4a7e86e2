/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_priv: state shared by tcp.c (the set of connections) and tcp_conn.c (one connection).
 */
#pragma once

#include "cluster/transport/tcp.h"
#include "core/base/obj.h"
#include "core/net/conn.h"

#define TCP_KIND  OBJ_KIND('c', 't', 'c', 'p')
#define LINE_KIND OBJ_KIND('l', 'i', 'n', 'e')

enum { LINE_IDLE_MS = 180000 }; /* an idle connection is closed after this */

enum line_state { LINE_DIAL, LINE_AWAIT, LINE_GREET, LINE_PROVE, LINE_OPEN, LINE_ENDED };

struct tcp_line {
	uint32_t kind;
	TAILQ_ENTRY(tcp_line) entry;
	struct tcp *tcp;
	enum line_state state;
	struct conn *conn; /* NULL once it has ended */
	struct addr addr;
	bool dialled;
	bool knows_id; /* `id` is authenticated or expected */
	bool kept;
	struct member_id id;            /* zeros: unknown */
	struct certificate certificate; /* the peer's, once open */
	struct handshake handshake;     /* outgoing only, until open */
	size_t nth_secret;              /* the secret that the HELLO uses */
	struct session session;
	struct proven_member *other; /* owned; the peer, not trusted before its first data frame */
	struct buf in, out;
	struct buf waiting; /* length-prefixed messages, until open */
	mono_t said_at, heard_at, frame_at;
};

struct kept {
	struct tcp_keep what;
	mono_t next_at;
	int64_t wait_ms;
};

struct tcp {
	uint32_t kind;
	struct loop *loop;
	const struct handshake_self *self;
	const struct tcp_out *out;
	void *arg;
	struct loop_io listener;
	bool has_hung_up;
	struct loop_task reaper;
	TAILQ_HEAD(line_list, tcp_line) lines, ended;
	size_t n_lines;
	struct kept kept[TCP_MAX_KEPT];
	size_t n_kept;
	mono_t answered_at; /* the loop iteration that n_answered counts */
	unsigned n_answered;
	struct greeted greeted;
	int64_t answers_ns; /* state of limit_rate_take() */
};

/* True for an accepted connection that is not yet authenticated. */
static inline bool line_is_strange(const struct tcp_line *line)
{
	return line->state == LINE_AWAIT || line->state == LINE_PROVE;
}

/* Starts connecting; `to` NULL accepts any member. Errors: -EBUSY, -ENOMEM, connect errors. */
int tcp_dial(struct tcp *tcp, const struct member_id *to, const struct addr *addr,
	     struct tcp_line **ret_line);
/* Adds a connection in state TCP_CONNECTING; the caller sets `stream`. NULL: out of memory. */
struct tcp_line *line_new(struct tcp *tcp, const struct addr *addr);
void line_free(struct tcp_line *line);
/* The struct stays readable until the end of the loop iteration. */
void line_close(struct tcp_line *line);
/* Closes because of invalid input, and calls `rejected` and `lost`. */
void line_reject(struct tcp_line *line, enum reject why);
/* Closes, and calls `lost` if the peer is known. */
void line_end(struct tcp_line *line, enum tcp_loss why);
/* Sends, or queues until the connection is open. Errors: -EBUSY, -EIO. */
int line_say(struct tcp_line *line, struct span plain);
void line_watch(struct tcp_line *line);
extern const struct conn_events line_events;
