/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_probe: with TCP_QUICKACK off, Linux holds back the handshake's last ACK for 200 ms. Closing
 * the socket with a zero linger time before that sends RST in its place.
 */
#include "daemon/probe/tcp_probe.h"

#include <netinet/tcp.h>
#include <poll.h>

#include "core/base/error.h"
#include "core/base/obj.h"

bool host_has_route(const struct addr *addr)
{
	CLEANUP(fd_drop) int fd = socket(addr->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	return fd >= 0 && connect(fd, &addr->any, addr->len) == 0;
}

static int connect_outcome(int error)
{
	switch (error) {
	case 0:
	case ECONNRESET: /* accepted, then reset */
		return REACH_OK;
	case ETIMEDOUT:
		return REACH_TIMEOUT;
	case ECONNREFUSED:
		return REACH_REFUSED;
	case ENETUNREACH:
	case EHOSTUNREACH:
	case EHOSTDOWN:
	case EACCES: /* a prohibit route, or ICMPv6 "administratively prohibited" */
	case EPERM:
	case EINVAL: /* a blackhole route */
		return REACH_NO_ROUTE;
	default:
		return -error;
	}
}

/* Reads the result from the socket. Returns false if it is still connecting. */
static bool read_connect_result(struct tcp_probe *probe)
{
	struct pollfd ready = { .fd = probe->io.fd, .events = POLLOUT };
	int error = 0;
	socklen_t len = sizeof(error);

	if (poll(&ready, 1, 0) != 1)
		return false;
	if (getsockopt(probe->io.fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0)
		error = errno;
	probe->result = connect_outcome(error);
	return true;
}

void tcp_probe_stop(struct tcp_probe *probe)
{
	loop_timer_stop(&probe->timer);
	if (!probe->has_socket)
		return;
	loop_io_stop(&probe->io);
	close(probe->io.fd);
	probe->has_socket = false;
}

/* The socket is read at the timeout too, so that a stall of this process is not a failure. */
static void on_tcp_probe_done(void *arg)
{
	struct tcp_probe *probe = arg;

	if (probe->has_socket)
		(void)read_connect_result(probe);
	tcp_probe_stop(probe);
	probe->fn(probe->result, probe->arg);
}

/* Returns true if the result is still to come. */
static bool tcp_probe_connect(struct tcp_probe *probe, struct loop *loop, const struct addr *addr)
{
	static const struct linger reset = { .l_onoff = 1, .l_linger = 0 };
	static const int off = 0;
	int fd = socket(addr->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0) {
		probe->result = -errno;
		return false;
	}
	loop_io_init(&probe->io, loop, fd, NULL, on_tcp_probe_done, probe);
	probe->has_socket = true;
	if (setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &off, sizeof(off)) != 0 ||
	    setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)) != 0) {
		probe->result = -errno;
		return false;
	}
	if (connect(fd, &addr->any, addr->len) != 0 && errno != EINPROGRESS) {
		probe->result = connect_outcome(errno);
		return false;
	}
	if (read_connect_result(probe))
		return false;
	int r = loop_io_want(&probe->io, false, true);
	probe->result = r < 0 ? r : REACH_TIMEOUT;
	return r == 0;
}

void tcp_probe_start(struct tcp_probe *probe, struct loop *loop, const struct addr *addr,
		     int64_t timeout_ms, tcp_probe_fn fn, void *arg)
{
	*probe = (struct tcp_probe){ .fn = fn, .arg = arg };
	loop_timer_init(&probe->timer, loop, on_tcp_probe_done, probe);
	bool is_pending = tcp_probe_connect(probe, loop, addr);
	if (!is_pending)
		tcp_probe_stop(probe);
	loop_timer_set(&probe->timer, mono_add_ms(loop_now(loop), is_pending ? timeout_ms : 0));
}
