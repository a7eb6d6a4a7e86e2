/* SPDX-License-Identifier: Apache-2.0
 *
 * conn_priv: struct conn, for the files that implement conn.h.
 */
#pragma once

#include <stdatomic.h>

#include "core/base/obj.h"
#include "core/net/conn.h"
#include "core/net/conn_tls.h"

#define CONN_KIND OBJ_KIND('c', 'o', 'n', 'n')

/* clang-format off */
#define CONN_STATES(X) \
	X(CONNECTING) /* TCP is being set up                                   */ \
	X(CONNECTED)  /* TCP stands; what follows is in the deferred task      */ \
	X(HANDSHAKE)  /* TLS                                                   */ \
	X(OPEN)       /* the owner reads and writes                            */ \
	X(FAILED)     /* before OPEN; the owner has been told                  */ \
	X(LINGERING)  /* the owner has gone                                    */
/* clang-format on */

enum conn_state {
#define X(NAME) STATE_##NAME,
	CONN_STATES(X)
#undef X
};

/* Bytes to send first: a PROXY header. */
struct preamble {
	size_t len;
	uint8_t bytes[CONN_PREAMBLE_BYTES];
};

/* Most of an idle connection's memory. */
struct conn {
	uint32_t kind;
	enum conn_state state : 8;
	uint8_t remote_len;
	bool want_read : 1, want_write : 1;
	bool write_failed : 1;  /* without TLS: received data can still be read */
	bool fin_requested : 1; /* send FIN once the backlog is flushed */
	bool established : 1;
	struct conn_tls *tls; /* follows the conn in memory; NULL: no TLS */
	const struct conn_events *events;
	void *arg;
	const char *reason;        /* static text */
	struct addr *local;        /* owned; NULL: not looked up yet */
	struct preamble *preamble; /* owned; NULL: none, or already sent */
	_Atomic uint32_t *count;   /* borrowed; NULL: not counted */
	union {
		struct conn_set_entry set_entry;
		LIST_ENTRY(conn) linger_link; /* while LINGERING */
	};
	struct loop_io io; /* its fd is owned */
	struct loop_timer deadline;
	struct loop_task task; /* on_open of an accepted conn; buffered TLS data */
	struct conn_info info;
	uint8_t remote[]; /* the peer's sockaddr; a struct addr is seven times an IPv4 one */
};

extern const struct conn_info_ops conn_tcp_info_ops;
