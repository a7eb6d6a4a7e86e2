/* SPDX-License-Identifier: Apache-2.0
 *
 * loopback: sockets on 127.0.0.1, for the single-threaded benchmark tools. `port` is a command-line
 * argument, and `type` is that of socket(). An error prints a message and exits the program.
 */
#pragma once

#include <stdint.h>

/* Every descriptor that loopback_accept() and loopback_connect() return is below this. */
enum { LOOPBACK_MAX_FDS = 4096 };

int loopback_listen(const char *port, int type);
int loopback_connect(const char *port, int type);
/* Returns a blocking socket, or -1 if no connection is waiting. */
int loopback_accept(int listener);
/* epoll_ctl(), with `fd` as the event's data. */
void loopback_watch(int epoll_fd, int operation, int fd, uint32_t events);
