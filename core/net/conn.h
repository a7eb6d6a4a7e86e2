/* SPDX-License-Identifier: Apache-2.0
 *
 * conn: a duplex of bytes, TCP or TLS over TCP, on one worker's loop. It hides which.
 *
 * Non-blocking throughout. The owner reads until CONN_BLOCKED or a short read, writes at once, and
 * asks to be told only when blocked. All callbacks run on the loop's thread, never from inside a
 * call of the owner's; from inside a callback the owner may close the conn. One deadline a conn:
 * the nearest of the owner's worries.
 */
#pragma once

#include <sys/uio.h>

#include "core/event/loop.h"
#include "core/net/conn_info.h"
#include "core/net/conn_limit.h"
#include "core/net/splice.h"
#include "core/tls/tls.h"
#include "core/tls/tls_resume.h"

struct conn;

enum conn_outcome {
	CONN_OK = 0,
	CONN_BLOCKED = 1, /* nothing moved: ask with conn_want() */
	CONN_EOF = 2,     /* reading: the other side has finished (FIN, or close_notify) */
	CONN_BROKEN = 3,  /* reset, TLS failure, truncated TLS: conn_reason() says what; close it */
};

/* How easily a conn can do without itself when its place is wanted. */
enum conn_ease {
	CONN_STAYS,  /* it is at work */
	CONN_BEGINS, /* it has said a part of something, and would have to say it again */
	CONN_IDLE,   /* it waits for something to do */
};

struct conn_events {
	/* TCP stands and TLS's handshake is done. Called once, also for accepted conns (at once for
	 * plain ones, but never inside conn_accept). */
	void (*on_open)(struct conn *conn, void *arg);
	void (*on_readable)(struct conn *conn, void *arg);
	void (*on_writable)(struct conn *conn, void *arg);
	void (*on_deadline)(struct conn *conn, void *arg);
	/* Connecting or the handshake failed, before on_open. The owner closes the conn. */
	void (*on_failed)(struct conn *conn, void *arg);
	/* Its place is wanted by another (core/net/conn_limit.h). `leave`: the owner, who has just
	 * said that it could, closes the conn. NULL: it stays. */
	enum conn_ease (*on_crowded)(struct conn *conn, void *arg, bool leave);
	/* Sends something that means nothing, so that the kernel times a round trip; it does not
	 * close the conn. False, or NULL: it cannot. */
	bool (*on_nudge)(struct conn *conn, void *arg);
};

/* fd is moved, also on failure. `tls` is NULL for plain; a reference is taken. `events` is borrowed
 * for the conn's life. Errors: -ENOMEM. */
int conn_accept(struct loop *loop, int fd, const struct addr *from, struct tls_context *tls,
		const struct conn_events *events, void *arg, struct conn **ret_conn);

/* Part of a crowd (NULL: of none) until the owner closes it. `count` has counted it, and has one
 * less then; NULL: nobody counts. Errors: -ENOMEM (the count is as it was). */
int conn_join(struct conn *conn, struct crowd *crowd, _Atomic uint32_t *count);
/* For core/net/conn_limit.c, and who walks through a crowd. */
struct crowd_member *conn_crowd_member(struct conn *conn);
enum conn_ease conn_ask_to_leave(struct conn *conn, bool leave);
uint32_t conn_n_alike(const struct conn *conn); /* what its count says */

enum { CONN_PREAMBLE_BYTES = 107 };

struct conn_target {
	struct addr addr;
	struct tls_context *tls;   /* NULL: plain */
	const char *server_name;   /* SNI and the name to verify; NULL with plain */
	struct tls_resume *resume; /* NULL: none; a reference is taken */
	struct span preamble;      /* sent before all else, before TLS, too; copied; at most
				    * CONN_PREAMBLE_BYTES. Empty: none */
	_Atomic uint32_t *count;   /* has one more until the owner closes; NULL: nobody counts */
	int max_fd;                /* -EMFILE for a descriptor past it; 0: any will do */
};
/* Errors: -ENOMEM, and those of connect() that come at once (-ENETUNREACH…). */
int conn_connect(struct loop *loop, const struct conn_target *target,
		 const struct conn_events *events, void *arg, struct conn **ret_conn);
/* Closes at once (TLS: close_notify is tried) and frees; what conn_writev() took is still delivered
 * as far as the other side reads within a few seconds. NULL is fine. */
void conn_close(struct conn *conn);
/* Closes with a reset (TLS: without close_notify), for when the other side must not take our end
 * for a good one. What it has not read may be lost. NULL is fine. */
void conn_reset(struct conn *conn);
/* Closes so that the kernel sends what it holds, then reads and drops what still comes, for at most
 * linger_ms, so that the last response is not lost to a reset (RFC 9112 9.6), nor the alert that
 * says why a handshake failed. Moved. */
void conn_close_lingering(struct conn *conn, int64_t linger_ms);
/* Does any linger on this thread? */
bool conn_any_lingers(void);
/* Ends all that still lingers on this thread's loop: before loop_free(). */
void conn_end_lingering(struct loop *loop);
/* Changes owner: a kept origin connection goes to its next user. */
void conn_set_events(struct conn *conn, const struct conn_events *events, void *arg);

/* All three: CONN_OK with at least one byte, or another outcome with none. */
int conn_read(struct conn *conn, uint8_t *at, size_t len, size_t *ret_n);
int conn_readv(struct conn *conn, const struct iovec *iov, int n_iov, size_t *ret_n);
/* After CONN_BROKEN on a plain conn what had come before can still be read. */
int conn_writev(struct conn *conn, const struct iovec *iov, int n_iov, size_t *ret_n);
/* The same for the last bytes of all: conn_finish() or a close follows in this turn, and leaves
 * with them. */
int conn_writev_last(struct conn *conn, const struct iovec *iov, int n_iov, size_t *ret_n);
/* Plain conns alone: what has come goes into the pipe as far as that has room, but at most `max`
 * bytes; what is in the pipe leaves. The pipe's `bytes` follow. Outcomes as above; CONN_BLOCKED
 * also says that the pipe is full, or empty. */
int conn_splice_in(struct conn *conn, struct splice_pipe *pipe, size_t max, size_t *ret_n);
int conn_splice_out(struct conn *conn, struct splice_pipe *pipe, size_t *ret_n);
/* How much of what conn_writev() took may wait in the kernel, unsent: what is urgent later is
 * behind no more than that. */
void conn_limit_unsent(struct conn *conn, unsigned bytes);
/* An other side that is silent for so long is asked by TCP whether it is there, and then as often
 * as the kernel is set to; one that does not answer is CONN_BROKEN. At least a second. */
void conn_keep_alive(struct conn *conn, int64_t after_ms);
/* After all is written: FIN, and close_notify before it. Reading goes on. */
void conn_finish(struct conn *conn);
/* What is of interest from now on; on_readable also runs for bytes that TLS has decrypted. */
void conn_want(struct conn *conn, bool read, bool write);
/* MONO_NEVER: none. Cheap to push out. */
void conn_set_deadline(struct conn *conn, mono_t at);

/* Returns what request processing may know of the conn. Valid until the owner closes the conn. */
struct conn_info *conn_get_info(struct conn *conn);
const struct addr *conn_remote_addr(const struct conn *conn);
const struct addr *conn_local_addr(struct conn *conn); /* calls getsockname() once */
/* Another address of ours, that a proxy in front has told. Errors: -ENOMEM. */
int conn_set_local(struct conn *conn, const struct addr *local);
bool conn_has_tls(const struct conn *conn);
struct span conn_alpn(const struct conn *conn); /* empty: none agreed */
/* Until when its certificate holds; 0: there is none. */
int64_t conn_peer_until_s(const struct conn *conn);
const char *conn_reason(const struct conn *conn); /* of CONN_BROKEN and on_failed: "reset", … */
/* In on_failed: TCP had come to stand, so it is the handshake that failed. */
bool conn_is_established(const struct conn *conn);
/* CONN_EOF if the other side has sent a FIN, even behind bytes that were not read; CONN_BROKEN if
 * it has sent a reset; else CONN_OK. A system call. Not after conn_finish(). */
enum conn_outcome conn_peer_state(const struct conn *conn);
/* Bytes written that the other side has not confirmed: what a conn_reset() may lose. */
size_t conn_unconfirmed(const struct conn *conn);

/* The kernel's TCP_INFO. */
struct conn_rtt {
	uint32_t least_us; /* of the last five minutes in which something was sent */
	uint32_t smooth_us, deviation_us;
	uint32_t n_segments; /* sent, with data */
	uint32_t quiet_ms;   /* since the last of them */
};
/* Errors: -ENODATA (it has timed none yet), those of getsockopt(2). */
int conn_rtt(const struct conn *conn, struct conn_rtt *ret_rtt);
bool conn_nudge(struct conn *conn); /* as on_nudge */
