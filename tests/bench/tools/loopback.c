/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/bench/tools/loopback.h"

#include <err.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "core/base/span.h"

enum { BACKLOG = 4096, UDP_BUFFER_BYTES = 4 << 20 };

static struct sockaddr_in loopback_address(const char *port)
{
	uint64_t number;

	if (!span_to_u64(span_str(port), UINT16_MAX, &number))
		errx(EXIT_FAILURE, "'%s' is not a port number", port);
	return (struct sockaddr_in){
		.sin_family = AF_INET,
		.sin_port = htons((uint16_t)number),
		.sin_addr.s_addr = htonl(INADDR_LOOPBACK),
	};
}

static bool loopback_is_tcp(int type)
{
	return (type & ~SOCK_NONBLOCK) == SOCK_STREAM;
}

/* Checks the result of socket() or accept(), and sets the socket's options. */
static int loopback_set_up(int fd, int type)
{
	const int on = 1, size = UDP_BUFFER_BYTES;

	if (fd < 0)
		err(EXIT_FAILURE, "cannot open a socket");
	if (fd >= LOOPBACK_MAX_FDS)
		errx(EXIT_FAILURE, "more than %d sockets are open", LOOPBACK_MAX_FDS);
	int r = loopback_is_tcp(type) ? setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on))
				      : setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof(size));
	if (r < 0)
		err(EXIT_FAILURE, "cannot set a socket option");
	return fd;
}

int loopback_listen(const char *port, int type)
{
	struct sockaddr_in address = loopback_address(port);
	int fd = loopback_set_up(socket(AF_INET, type, 0), type);

	if (bind(fd, (struct sockaddr *)&address, sizeof(address)) < 0 ||
	    (loopback_is_tcp(type) && listen(fd, BACKLOG) < 0))
		err(EXIT_FAILURE, "cannot listen on port %s", port);
	return fd;
}

int loopback_connect(const char *port, int type)
{
	struct sockaddr_in address = loopback_address(port);
	int fd = loopback_set_up(socket(AF_INET, type, 0), type);

	if (connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
		err(EXIT_FAILURE, "cannot connect to port %s", port);
	return fd;
}

int loopback_accept(int listener)
{
	int fd = accept(listener, NULL, NULL);

	if (fd < 0 && (errno == EAGAIN || errno == ECONNABORTED))
		return -1;
	return loopback_set_up(fd, SOCK_STREAM);
}

void loopback_watch(int epoll_fd, int operation, int fd, uint32_t events)
{
	struct epoll_event event = { .events = events, .data.fd = fd };

	if (epoll_ctl(epoll_fd, operation, fd, &event) < 0)
		err(EXIT_FAILURE, "cannot watch a socket");
}
