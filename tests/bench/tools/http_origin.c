/* SPDX-License-Identifier: Apache-2.0
 *
 * http_origin: the benchmarks' origin. It replies to every HTTP/1.1 request with the content of one
 * file, which holds the status line, the headers and the body. Requests must have no body.
 */
#include <err.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/base/span.h"
#include "tests/bench/tools/loopback.h"

enum { MAX_EVENTS = 256, READ_BYTES = 16 << 10, MAX_RESPONSE_BYTES = 1 << 20 };

struct client {
	size_t line_bytes; /* received since the last line feed */
	size_t n_pending;  /* requests without a complete response */
	size_t sent_bytes; /* of the current response */
	bool is_blocked;   /* waits for EPOLLOUT */
};

static struct client clients[LOOPBACK_MAX_FDS];

static struct span origin_read_response(const char *path)
{
	static uint8_t bytes[MAX_RESPONSE_BYTES];
	FILE *file = fopen(path, "rb");

	if (!file)
		err(EXIT_FAILURE, "cannot open %s", path);
	size_t len = fread(bytes, 1, sizeof(bytes), file);
	if (!feof(file))
		errx(EXIT_FAILURE, "%s must be a file of less than %zu bytes", path, sizeof(bytes));
	fclose(file);
	return span_of(bytes, len);
}

/* Counts a request for each empty line. Returns false if the connection has ended. */
static bool origin_receive(int fd, struct client *client)
{
	char input[READ_BYTES];
	ssize_t len = recv(fd, input, sizeof(input), MSG_DONTWAIT);

	for (ssize_t i = 0; i < len; i++) {
		client->line_bytes++;
		if (input[i] != '\n')
			continue;
		if (client->line_bytes == strlen("\r\n"))
			client->n_pending++;
		client->line_bytes = 0;
	}
	return len > 0 || (len < 0 && errno == EAGAIN);
}

/* Returns false if the connection has ended. */
static bool origin_send(int fd, struct client *client, struct span response)
{
	while (client->n_pending > 0) {
		struct span rest = span_from(response, client->sent_bytes);
		ssize_t len = send(fd, rest.at, rest.len, MSG_DONTWAIT | MSG_NOSIGNAL);

		if (len < 0)
			return errno == EAGAIN;
		client->sent_bytes += (size_t)len;
		if (client->sent_bytes == response.len) {
			client->sent_bytes = 0;
			client->n_pending--;
		}
	}
	return true;
}

static void origin_serve(int epoll_fd, int fd, struct span response)
{
	struct client *client = &clients[fd];

	if ((!client->is_blocked && !origin_receive(fd, client)) ||
	    !origin_send(fd, client, response)) {
		close(fd);
		*client = (struct client){ 0 };
		return;
	}
	bool is_blocked = client->n_pending > 0;
	if (is_blocked != client->is_blocked)
		loopback_watch(epoll_fd, EPOLL_CTL_MOD, fd, is_blocked ? EPOLLOUT : EPOLLIN);
	client->is_blocked = is_blocked;
}

int main(int argc, char **argv)
{
	if (argc != 3)
		errx(EXIT_FAILURE, "usage: http_origin PORT RESPONSE_FILE");
	struct span response = origin_read_response(argv[2]);
	int listener = loopback_listen(argv[1], SOCK_STREAM | SOCK_NONBLOCK);
	int epoll_fd = epoll_create1(0);

	loopback_watch(epoll_fd, EPOLL_CTL_ADD, listener, EPOLLIN);
	for (;;) {
		struct epoll_event events[MAX_EVENTS];
		int n_events = epoll_wait(epoll_fd, events, MAX_EVENTS, -1);

		for (int i = 0; i < n_events; i++) {
			if (events[i].data.fd != listener) {
				origin_serve(epoll_fd, events[i].data.fd, response);
				continue;
			}
			for (int fd; (fd = loopback_accept(listener)) >= 0;)
				loopback_watch(epoll_fd, EPOLL_CTL_ADD, fd, EPOLLIN);
		}
	}
}
