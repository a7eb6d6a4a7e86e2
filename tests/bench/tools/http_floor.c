/* SPDX-License-Identifier: Apache-2.0
 *
 * http_floor: a TCP relay that parses nothing, with one origin connection per client. It shows what
 * the kernel costs a proxy that makes one recv() and one send() on each side.
 */
#include <err.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/bench/tools/loopback.h"

enum { MAX_EVENTS = 256, BUFFER_BYTES = 256 << 10 };

/* The other side's socket, or -1 after both were closed. */
static int other_side[LOOPBACK_MAX_FDS];

static void relay_accept(int epoll_fd, int listener, const char *origin_port)
{
	for (int client; (client = loopback_accept(listener)) >= 0;) {
		int origin = loopback_connect(origin_port, SOCK_STREAM);

		other_side[client] = origin;
		other_side[origin] = client;
		loopback_watch(epoll_fd, EPOLL_CTL_ADD, client, EPOLLIN);
		loopback_watch(epoll_fd, EPOLL_CTL_ADD, origin, EPOLLIN);
	}
}

static void relay_forward(int from)
{
	static char buffer[BUFFER_BYTES];
	int to = other_side[from];

	if (to < 0)
		return; /* closed earlier in this batch of events */
	ssize_t len = recv(from, buffer, sizeof(buffer), MSG_DONTWAIT);
	if (len < 0 && errno == EAGAIN)
		return;
	if (len > 0 && send(to, buffer, (size_t)len, MSG_NOSIGNAL) == len)
		return;
	close(from);
	close(to);
	other_side[from] = other_side[to] = -1;
}

int main(int argc, char **argv)
{
	if (argc != 3)
		errx(EXIT_FAILURE, "usage: http_floor PORT ORIGIN_PORT");
	int listener = loopback_listen(argv[1], SOCK_STREAM | SOCK_NONBLOCK);
	int epoll_fd = epoll_create1(0);

	loopback_watch(epoll_fd, EPOLL_CTL_ADD, listener, EPOLLIN);
	for (;;) {
		struct epoll_event events[MAX_EVENTS];
		int n_events = epoll_wait(epoll_fd, events, MAX_EVENTS, -1);

		for (int i = 0; i < n_events; i++) {
			if (events[i].data.fd == listener)
				relay_accept(epoll_fd, listener, argv[2]);
			else
				relay_forward(events[i].data.fd);
		}
	}
}
