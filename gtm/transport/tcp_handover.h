/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_handover: the way by which clients' TCP connections go from a GTM to its successor. DNS
 * cannot tell every client to move, and a close loses the queries that are on their way; but
 * between two queries a connection without TLS is nothing but its descriptor.
 *
 * It is a unix datagram socket that is connected to itself: a queue that those alone can use who
 * have it, and that is taken over with all other sockets. Any thread; nothing here waits.
 */
#pragma once

#include "core/base/addr.h"

enum { HANDOVER_NONE = -1 };

/* Makes a queue of the socket that is bound to `addr`, unless it is one. Errors: the kernel's. */
int handover_open(int queue_fd, const struct addr *addr);
/* `fd` stays the caller's, who must do nothing more with it than close it. False: the queue is
 * full, and the connection is still his. */
bool handover_give(int queue_fd, int fd);

struct handed {
	int fd; /* owned */
	struct addr from, local;
};
/* False: nothing waits, or a connection that has ended meanwhile. */
bool handover_take(int queue_fd, struct handed *ret_handed);
