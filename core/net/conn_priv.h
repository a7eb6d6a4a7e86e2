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

/* Most of an idle connection's memory. */
struct conn {
	uint32_t kind;
	enum conn_state state : 3;
	bool want_read : 1, want_write : 1;
	bool write_failed : 1;  /* without TLS: received data can still be read */
	bool fin_requested : 1; /* send FIN once the backlog is flushed */
	bool established : 1;
	uint8_t cause;      /* enum conn_cause, if `reason` is set */
	uint8_t remote_len; /* addr.len */
	uint8_t n_remote_bytes, n_preamble_bytes;
	struct conn_tls *tls; /* follows the conn in memory; NULL: no TLS */
	const struct conn_events *events;
	void *arg;
	const char *reason;      /* static text */
	struct addr *local;      /* owned; NULL: not looked up yet */
	_Atomic uint32_t *count; /* borrowed; NULL: not counted */
	union {
		struct conn_set_entry set_entry;
		LIST_ENTRY(conn) linger_link; /* while LINGERING */
	};
	struct loop_io io; /* its fd is owned */
	struct loop_timer deadline;
	struct loop_task task; /* on_open of an accepted conn; buffered TLS data */
	struct conn_info info;
	/* The peer's sockaddr without its trailing zeros, then the PROXY header to send first. */
	uint8_t bytes[];
};

extern const struct conn_info_ops conn_tcp_info_ops;
