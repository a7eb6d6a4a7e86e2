/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_handover: passes clients' TCP connections to the new process in a binary upgrade. DNS cannot
 * ask every client to reconnect, and a close loses queries in flight. Between two queries, a
 * connection without TLS has no state except its descriptor.
 *
 * The queue is a Unix datagram socket connected to itself, so only its holders can use it. It is
 * inherited with the other sockets. Any thread; nothing blocks.
 */
#pragma once

#include "core/base/addr.h"

enum { HANDOVER_NONE = -1 };

/* Connects the socket bound to `addr` to itself, if it is not yet. Errors: the kernel's. */
int handover_open(int queue_fd, const struct addr *addr);
/* The caller must then only close `fd`. If the queue is full (false), it keeps the connection. */
bool handover_send(int queue_fd, int fd);

struct handover_conn {
	int fd; /* owned */
	struct addr from, local;
};
/* Returns false if the queue is empty, or the connection has closed meanwhile. */
bool handover_receive(int queue_fd, struct handover_conn *ret_conn);
