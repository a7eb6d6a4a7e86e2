/* SPDX-License-Identifier: Apache-2.0
 *
 * udp: reads with recvmmsg(). A loop iteration handles at most 64 packets or 2 ms of work; the
 * socket is level-triggered, so the next iteration gets the rest.
 */
#include "cluster/transport/udp.h"

#include "cluster/transport/envelope.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"

#define UDP_KIND OBJ_KIND('c', 'u', 'd', 'p')

enum {
	BATCH = 16,
	PACKETS_A_TURN = 64,
	TURN_US = 2000,
	SLOT_BYTES = SEAL_MAX_DATAGRAM_BYTES + 1, /* one more, to detect oversized packets */
};

struct udp {
	uint32_t kind;
	struct loop_io io;
	struct loop_task more; /* delivers the rest of a batch in the next iteration */
	int n_read, next;
	const struct udp_out *out;
	void *arg;
	struct mmsghdr messages[BATCH];
	struct iovec iov[BATCH];
	struct sockaddr_storage from[BATCH];
	_Alignas(struct cmsghdr) uint8_t stamps[BATCH][CMSG_SPACE(sizeof(struct timespec))];
	uint8_t bytes[BATCH][SLOT_BYTES];
};

static bool receive_batch(struct udp *udp)
{
	for (int i = 0; i < BATCH; i++) {
		udp->iov[i] = (struct iovec){ .iov_base = udp->bytes[i], .iov_len = SLOT_BYTES };
		udp->messages[i].msg_hdr =
			(struct msghdr){ .msg_name = &udp->from[i],
					 .msg_namelen = sizeof(udp->from[i]),
					 .msg_iov = &udp->iov[i],
					 .msg_iovlen = 1,
					 .msg_control = udp->stamps[i],
					 .msg_controllen = sizeof(udp->stamps[i]) };
	}
	int n = recvmmsg(udp->io.fd, udp->messages, BATCH, MSG_DONTWAIT, NULL);
	/* Errors such as ECONNREFUSED are ICMP replies to earlier sends; probes detect those
	 * failures. */
	if (n < 0 && (errno == EBADF || errno == ENOTSOCK || errno == ENOMEM))
		LOG_WARN("cluster.receive_failed", kv_err(-errno));
	udp->next = 0;
	udp->n_read = MAX(n, 0);
	return n > 0;
}

static int64_t waited_ms(const struct msghdr *message)
{
	const struct cmsghdr *stamp = CMSG_FIRSTHDR(message);
	struct timespec came, now;

	if (!stamp || stamp->cmsg_level != SOL_SOCKET || stamp->cmsg_type != SCM_TIMESTAMPNS)
		return 0;
	memcpy(&came, CMSG_DATA(stamp), sizeof(came));
	clock_gettime(CLOCK_REALTIME, &now);
	return (now.tv_sec - came.tv_sec) * MS_PER_S + (now.tv_nsec - came.tv_nsec) / NS_PER_MS;
}

static void hand_out(struct udp *udp)
{
	int i = udp->next++;
	struct addr from = addr_from_sockaddr((struct sockaddr *)&udp->from[i],
					      udp->messages[i].msg_hdr.msg_namelen);

	if (from.len != 0)
		udp->out->received(udp->arg, &from,
				   span_of(udp->bytes[i], udp->messages[i].msg_len),
				   waited_ms(&udp->messages[i].msg_hdr));
}

static void on_readable(void *arg)
{
	struct udp *udp = OBJ_CAST(struct udp, arg, UDP_KIND);
	mono_t begun = mono_read();

	for (int i = 0; i < PACKETS_A_TURN; i++) {
		if (udp->next == udp->n_read && !receive_batch(udp))
			return;
		hand_out(udp);
		if (mono_diff_us(mono_read(), begun) > TURN_US)
			break;
	}
	if (udp->next < udp->n_read)
		loop_defer(udp->io.loop, &udp->more);
}

int udp_new(struct loop *loop, int fd, const struct udp_out *out, void *arg, struct udp **ret_udp)
{
	const int on = 1;

	if (setsockopt(fd, SOL_SOCKET, SO_TIMESTAMPNS, &on, sizeof(on)) < 0)
		return err_new(-errno);
	struct udp *udp = OBJ_NEW(struct udp, UDP_KIND);
	if (!udp)
		return err_new(-ENOMEM);
	udp->out = out;
	udp->arg = arg;
	udp->more = (struct loop_task){ .fn = on_readable, .arg = udp };
	loop_io_init(&udp->io, loop, fd, on_readable, NULL, udp);
	int r = loop_io_want(&udp->io, true, false);
	if (r < 0) {
		OBJ_FREE(udp);
		return err_pass(r);
	}
	*ret_udp = udp;
	return 0;
}

void udp_free(struct udp *udp)
{
	if (!udp)
		return;
	MUST(udp->kind == UDP_KIND);
	loop_undefer(udp->io.loop, &udp->more);
	loop_io_stop(&udp->io);
	OBJ_FREE(udp);
}

int udp_send(struct udp *udp, const struct addr *to, struct span packet)
{
	MUST(udp->kind == UDP_KIND && packet.len <= SEAL_MAX_DATAGRAM_BYTES);
	ssize_t n = sendto(udp->io.fd, packet.at, packet.len, MSG_DONTWAIT | MSG_NOSIGNAL, &to->any,
			   to->len);

	return n < 0 ? err_new(-errno) : 0;
}
