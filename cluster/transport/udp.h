/* SPDX-License-Identifier: Apache-2.0
 *
 * udp: the gossip socket. It reads a few batches per loop iteration, so a flood cannot starve the
 * cluster thread's timers. It drops what the kernel cannot send at once, since gossip repeats.
 */
#pragma once

#include "core/base/addr.h"
#include "core/event/loop.h"

struct cluster_udp;

struct udp_ops {
	/* `packet` is valid during the call. An oversized one has a length above
	 * ENVELOPE_MAX_DATAGRAM_BYTES. `waited_ms` is the time since its arrival by the wall clock,
	 * so it is wrong if the clock was stepped meanwhile. */
	void (*received)(void *arg, const struct addr *from, struct span packet, int64_t waited_ms);
};

/* The socket registry owns `fd`, which is non-blocking and bound. Errors: -ENOMEM, setsockopt()'s.
 */
int cluster_udp_new(struct loop *loop, int fd, const struct udp_ops *ops, void *arg,
		    struct cluster_udp **ret_udp);
void cluster_udp_free(struct cluster_udp *udp); /* NULL is fine */
/* Errors: -EAGAIN, -ENOBUFS, -ENETUNREACH, … */
int cluster_udp_send(struct cluster_udp *udp, const struct addr *to, struct span packet);
