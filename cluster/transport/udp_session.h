/* SPDX-License-Identifier: Apache-2.0
 *
 * udp_session: encrypted sessions with other members over UDP. Sending to a member without a
 * session starts a handshake and queues the message. Received messages are delivered with their
 * authenticated sender. The caller supplies packets, time and a send callback. One thread.
 */
#pragma once

#include "cluster/transport/reject.h"
#include "core/base/addr.h"
#include "core/base/clock.h"

enum {
	LINKS_MAX = 16384,         /* members */
	LINKS_MAX_GREETINGS = 256, /* outgoing, in progress */
	LINKS_MAX_PENDING = 256,   /* incoming, not yet authenticated */
	LINKS_MAX_QUEUED = 8,      /* messages per handshake */
	LINKS_QUEUED_MS = 1000,    /* older ones are dropped */
	LINKS_TICK_MS = 50,
};

struct links;

/* No callback may free the sessions. */
struct links_out {
	void (*send)(void *arg, const struct addr *to, struct span packet);
	/* `plain` is valid during the call. */
	void (*deliver)(void *arg, const struct member_id *from, const struct addr *addr,
			struct span plain);
	/* A session is established, and the peer is authenticated. */
	void (*met)(void *arg, const struct proven_member *other, const struct addr *addr);
	/* The peer refused a HELLO. The hint is unauthenticated, so only log it. */
	void (*refused)(void *arg, const struct addr *by, enum seal_hint why);
	void (*rejected)(void *arg, const struct addr *from, enum reject why);
};

/* `self` and `ops` must outlive the sessions. Errors: -ENOMEM, -EIO. */
int links_new(const struct handshake_self *self, const struct links_out *out, void *arg,
	      struct links **ret_links);
void links_free(struct links *links); /* NULL is fine */

enum links_outcome {
	LINKS_SENT = 0,
	LINKS_WAITING = 1, /* sent if the handshake ends within UDP_QUEUE_TIMEOUT_MS */
	LINKS_DROPPED = 2, /* too many messages or handshakes are waiting */
};
/* Sends at most ENVELOPE_MAX_PLAIN_BYTES. If `to` is NULL, any member at `addr` may receive it.
 * Errors: -ENOMEM, -EIO. */
int links_send(struct links *links, mono_t now, const struct member_id *to, const struct addr *addr,
	       struct span plain);
/* True for a HELLO that waited too long in the socket. A backlogged member that answered each in
 * order would always answer after the sender gave up, and would never catch up. */
bool links_is_overdue(struct span packet, int64_t waited_ms);
void links_receive(struct links *links, mono_t now, int64_t wall_s, const struct addr *from,
		   struct span packet);
/* Retransmits HELLOs and expires state. Call about every UDP_SESSION_TICK_MS. */
void links_tick(struct links *links, mono_t now);
/* Ends the sessions with a member that died or left. */
void links_forget(struct links *links, const struct member_id *member);
