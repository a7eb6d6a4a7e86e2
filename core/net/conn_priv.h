/* SPDX-License-Identifier: Apache-2.0
 *
 * conn_priv: what conn.c (the life of a conn) and conn_tcp_info.c (what it can tell) share.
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

/* What goes before all else. */
struct preamble {
	size_t len;
	uint8_t bytes[CONN_PREAMBLE_BYTES];
};

struct conn {
	uint32_t kind;
	enum conn_state state;
	int fd; /* owned */
	bool want_read, want_write;
	bool write_failed; /* of a plain conn: what has come can still be read */
	bool finish_asked; /* FIN when all that is left has gone */
	bool established;
	struct loop *loop;
	struct tls_pipe *pipe; /* behind us in memory; NULL: plain */
	const struct conn_events *events;
	void *arg;
	const char *reason;        /* static text */
	struct addr *local;        /* owned; NULL: not asked yet */
	struct preamble *preamble; /* owned; NULL: none, or it was sent */
	_Atomic uint32_t *count;   /* borrowed; NULL: we are not counted */
	struct crowd_member member;
	LIST_ENTRY(conn) lingerers;
	struct loop_io io;
	struct loop_timer deadline;
	struct loop_task task; /* on_open of an accepted conn; pending bytes of TLS */
	struct conn_info info;
};

extern const struct conn_info_ops conn_tcp_info_ops;
