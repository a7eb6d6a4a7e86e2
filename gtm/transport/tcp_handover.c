/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_handover: a message is one descriptor and no data; the kernel knows the addresses.
 */
#include "gtm/transport/tcp_handover.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/listen/sock.h"

int handover_open(int queue_fd, const struct addr *addr)
{
	struct sockaddr_storage peer;
	socklen_t len = sizeof(peer);

	if (getpeername(queue_fd, (struct sockaddr *)&peer, &len) == 0)
		return 0;
	return connect(queue_fd, &addr->any, addr->len) == 0 ? 0 : err_new(-errno);
}

bool handover_send(int queue_fd, int fd)
{
	return sock_send_fds(queue_fd, (struct iovec){ 0 }, &fd, 1);
}

bool handover_receive(int queue_fd, struct handover_conn *ret_conn)
{
	struct sockaddr_storage from;
	socklen_t from_len = sizeof(from);
	struct addr local;
	CLEANUP(fd_drop) int fd = -1;
	unsigned n_fds = 1;

	if (sock_receive_fds(queue_fd, (struct iovec){ 0 }, &fd, &n_fds) < 0 || n_fds == 0 ||
	    getpeername(fd, (struct sockaddr *)&from, &from_len) != 0 ||
	    sock_bound_read(fd, &local) < 0)
		return false;
	*ret_conn = (struct handover_conn){
		.fd = TAKE_FD(fd),
		.from = addr_from_sockaddr((struct sockaddr *)&from, from_len),
		.local = local,
	};
	return true;
}
