/* SPDX-License-Identifier: Apache-2.0
 *
 * conn_tls: TLS over one non-blocking socket, with OpenSSL. It is private to conn, returns
 * conn_outcome values, and runs on the loop's thread.
 */
#pragma once

#include <sys/uio.h>

#include "core/event/loop.h"
#include "core/tls/tls.h"

struct tls_pipe {
	struct ssl_st *ssl; /* owned; NULL after conn_tls_end() */
	struct loop *loop;
	int fd;       /* borrowed */
	bool starved; /* OpenSSL needs more input than the socket had */
	int ended;    /* how reading ended: CONN_EOF, CONN_BROKEN; 0: not yet */
	bool ended_is_told;
	const char *reason; /* static text */
	mono_t drained_at;  /* the loop iteration in which recv() returned a short read */
	/* Encrypted bytes that the socket did not accept: owned, [backlog_at, backlog_len). */
	uint8_t *left;
	size_t left_at, left_len, left_cap;
	bool held; /* the backlog is delayed on purpose, and goes out with the next write */
	uint32_t started_bytes; /* written since the start or the last pause; capped */
	mono_t wrote_at;
	struct tls_resume *resume; /* a reference; NULL: none */
	char *covered; /* owned; the last non-SNI host that the certificate covered, or NULL */
};

/* The struct must be zeroed. Errors: -ENOMEM. */
int tls_pipe_init(struct tls_pipe *pipe, struct loop *loop, int fd, struct tls_context *tls,
		  const char *server_name);
void tls_pipe_fini(struct tls_pipe *pipe);
/* Makes a client resume the session in `resume`, and store new sessions there. Takes a reference.
 * Call it before the handshake. */
void tls_pipe_resume(struct tls_pipe *pipe, struct tls_resume *resume);

/* Returns CONN_OK when complete, CONN_BLOCKED until the socket is readable, or CONN_BROKEN. */
int tls_pipe_handshake(struct tls_pipe *pipe);
int tls_pipe_read(struct tls_pipe *pipe, uint8_t *at, size_t len, size_t *ret_n);
/* Accepted data may partly wait in the backlog, and no more is accepted until that is empty. With
 * `last`, conn_tls_finish() follows, and its close_notify is sent with the data. */
int tls_pipe_writev(struct tls_pipe *pipe, const struct iovec *iov, int n_iov, bool last,
		    size_t *ret_n);
/* Sends the backlog. CONN_OK: it is empty. CONN_BLOCKED: call again when writable. */
int tls_pipe_flush(struct tls_pipe *pipe);
/* Sends close_notify; flush afterwards. */
void tls_pipe_finish(struct tls_pipe *pipe);
/* Finishes and frees OpenSSL's state. Only a flush may follow. */
void tls_pipe_end(struct tls_pipe *pipe);

static inline void tls_pipe_woken(struct tls_pipe *pipe)
{
	pipe->starved = false;
	pipe->drained_at = MONO_NEVER;
}
/* True if a read would return data, EOF or an error without a socket event. */
bool tls_pipe_pending(const struct tls_pipe *pipe);
static inline bool tls_pipe_has_left(const struct tls_pipe *pipe)
{
	return pipe->left_at < pipe->left_len && !pipe->held;
}
