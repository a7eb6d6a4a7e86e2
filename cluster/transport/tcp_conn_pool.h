/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_conn_pool: TCP connections between members. They carry messages too large for a datagram,
 * reach members that UDP does not, and detect a dead process at once. Each has its own handshake
 * and session. A frame is a 4-byte length and an envelope.
 *
 * A few *watched* connections stay open only to detect a crash: the kernel closes them when the
 * peer is killed, and then refuses the reconnect. Cluster thread only.
 */
#pragma once

#include "cluster/swim/message.h"
#include "cluster/transport/reject_reasons.h"
#include "core/event/loop.h"

enum {
	TCP_MAX_PLAIN_BYTES = SWIM_MAX_STREAM_BYTES, /* decrypts in well under 1 ms */
	TCP_MAX_CONNS = 1024,
	TCP_MAX_UNVERIFIED = 64, /* accepted, but not yet authenticated */
	TCP_MAX_WATCHED = 16,
};

enum tcp_loss {
	TCP_REFUSED = 1, /* nothing listens there: the process is gone */
	TCP_RESET = 2,
	TCP_CLOSED = 3,
	TCP_TIMED_OUT = 4, /* or unreachable */
	TCP_REJECTED = 5,  /* one side rejected the other's handshake or data */
};

/* The callbacks, as in struct udp_sessions_ops. None may free the transport. */
struct tcp_ops {
	void (*deliver)(void *arg, const struct member_id *from, const struct addr *addr,
			struct span plain);
	void (*established)(void *arg, const struct verified_member *peer, const struct addr *addr);
	/* A connection to a known or expected member has ended. */
	void (*lost)(void *arg, const struct member_id *id, const struct addr *addr,
		     enum tcp_loss reason);
	void (*refused)(void *arg, const struct addr *by, enum envelope_hint reason);
	void (*rejected)(void *arg, const struct addr *from, enum reject reason);
};

struct cluster_tcp;

/* The socket registry owns `listen_fd`. `self` and `ops` are borrowed. Errors: -ENOMEM. */
int cluster_tcp_new(struct loop *loop, const struct handshake_self *self, int listen_fd,
		    const struct tcp_ops *ops, void *arg, struct cluster_tcp **ret_tcp);
void cluster_tcp_free(
	struct cluster_tcp *tcp); /* closes all connections without callbacks; NULL is fine */

/* Sends over a connection to the member, or opens one to `addr`. If `to` is NULL, any member at
 * `addr` will do, and an outgoing connection there is reused. Undeliverable data is dropped and
 * `lost` is called. Errors: -ENOMEM, -EMSGSIZE, -EBUSY (too many connections, or too much queued
 * data), and connect errors. */
int tcp_send(struct cluster_tcp *tcp, const struct member_id *to, const struct addr *addr,
	     struct span plain);

/* Returns the member's certificate from an open connection, whatever its group, or NULL. */
const struct certificate *tcp_certificate(const struct cluster_tcp *tcp,
					  const struct member_id *member);

struct tcp_watch {
	struct member_id id;
	struct addr addr;
};
/* Replaces the set of watched members (at most TCP_MAX_WATCHED). */
void tcp_set_watched(struct cluster_tcp *tcp, const struct tcp_watch *peers, size_t n);
/* Closes all connections to the member, or to all members of that issuer, without callbacks. */
void tcp_forget(struct cluster_tcp *tcp, const struct member_id *member);
/* True closes all connections without callbacks, and watches none until a call with false. */
void tcp_set_offline(struct cluster_tcp *tcp, bool is_offline);
/* Connects to watched members, rekeys, and closes idle connections. Call every 50 ms. */
void tcp_tick(struct cluster_tcp *tcp);
