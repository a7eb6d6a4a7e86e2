/* SPDX-License-Identifier: Apache-2.0
 *
 * xdp_socket: the first half of the UMEM receives and the second half transmits, so a stalled
 * transmit queue cannot starve reception. Each ring can hold all buffers of its half.
 */
#include "gtm/transport/xdp_socket.h"

#include <bpf/bpf.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <xdp/xsk.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/pages.h"

enum { BUFFER_BYTES = 2048, COPY_MODE_BATCH = 32 };

struct xdp_socket {
	struct xdp_socket_conf conf;
	uint8_t *buffers;
	struct xsk_umem *umem;
	struct xsk_socket *xsk; /* NULL: not bound */
	int fd;                 /* owned by `umem` */
	bool is_zero_copy;
	_Atomic bool is_enabled;
	struct xsk_ring_prod fill, tx;
	struct xsk_ring_cons rx, completion;
	uint32_t n_queued; /* in `tx`, but not submitted */
	uint32_t n_free;
	uint32_t free[]; /* offsets of transmit buffers; a stack, so that they stay in the cache */
};

static size_t umem_bytes(const struct xdp_socket_conf *conf)
{
	return (size_t)conf->ring_size * 2 * BUFFER_BYTES;
}

static int register_umem(struct xdp_socket *socket)
{
	/* The kernel frees the slots of the fill ring only after it has delivered their buffers, so
	 * that ring needs spare slots. */
	const struct xsk_umem_config config = { .fill_size = 2 * socket->conf.ring_size,
						.comp_size = socket->conf.ring_size,
						.frame_size = BUFFER_BYTES };
	const size_t bytes = umem_bytes(&socket->conf);
	void *buffers = pages_new(bytes);

	if (!buffers)
		return err_new(-errno);
	socket->buffers = buffers;
	(void)madvise(buffers, bytes, MADV_HUGEPAGE);
	int r = xsk_umem__create(&socket->umem, buffers, bytes, &socket->fill, &socket->completion,
				 &config);
	if (r < 0)
		return err_new(r);
	socket->fd = xsk_umem__fd(socket->umem);
	/* In copy mode, the send buffer also limits the frames in flight. */
	setsockopt(socket->fd, SOL_SOCKET, SO_SNDBUFFORCE, &(int){ (int)(bytes / 2) }, sizeof(int));
	return 0;
}

int xdp_socket_new(const struct xdp_socket_conf *conf, struct xdp_socket **ret_socket)
{
	const uint32_t n = conf->ring_size;
	struct xdp_socket *socket = calloc(1, sizeof(*socket) + n * sizeof(*socket->free));
	uint32_t at = 0;

	if (!socket)
		return err_new(-ENOMEM);
	socket->conf = *conf;
	int r = register_umem(socket);
	if (r < 0) {
		xdp_socket_free(socket);
		return err_pass(r);
	}
	MUST(xsk_ring_prod__reserve(&socket->fill, n, &at) == n);
	for (uint32_t i = 0; i < n; i++) {
		*xsk_ring_prod__fill_addr(&socket->fill, at + i) = (uint64_t)i * BUFFER_BYTES;
		socket->free[socket->n_free++] = (n + i) * BUFFER_BYTES;
	}
	xsk_ring_prod__submit(&socket->fill, n);
	*ret_socket = socket;
	return 0;
}

int xdp_socket_bind(struct xdp_socket *socket)
{
	const struct xdp_socket_conf *conf = &socket->conf;
	const struct xsk_socket_config config = {
		.rx_size = conf->ring_size,
		.tx_size = conf->ring_size,
		.libxdp_flags = XSK_LIBXDP_FLAGS__INHIBIT_PROG_LOAD,
		.bind_flags = XDP_USE_NEED_WAKEUP | (conf->zero_copy ? 0 : XDP_COPY),
	};
	struct xdp_options options = { 0 };
	int r = xsk_socket__create(&socket->xsk, conf->interface, conf->queue, socket->umem,
				   &socket->rx, &socket->tx, &config);

	if (r < 0)
		return err_new(r);
	getsockopt(socket->fd, SOL_XDP, XDP_OPTIONS, &options, &(socklen_t){ sizeof(options) });
	socket->is_zero_copy = options.flags & XDP_OPTIONS_ZEROCOPY;
	return 0;
}

void xdp_socket_free(struct xdp_socket *socket)
{
	if (!socket)
		return;
	xsk_socket__delete(socket->xsk);
	xsk_umem__delete(socket->umem);
	pages_free(socket->buffers, umem_bytes(&socket->conf));
	free(socket);
}

int xdp_socket_fd(const struct xdp_socket *socket)
{
	return socket->fd;
}

bool xdp_socket_is_enabled(const struct xdp_socket *socket)
{
	return atomic_load(&socket->is_enabled);
}

bool xdp_socket_is_zero_copy(const struct xdp_socket *socket)
{
	return socket->is_zero_copy;
}

void xdp_socket_add_overload(const struct xdp_socket *socket, struct xdp_overload *sum)
{
	struct xdp_statistics counts = { 0 };

	getsockopt(socket->fd, SOL_XDP, XDP_STATISTICS, &counts, &(socklen_t){ sizeof(counts) });
	sum->n_dropped += counts.rx_dropped + counts.rx_ring_full;
	sum->n_fill_ring_empty += counts.rx_fill_ring_empty_descs;
}

int xdp_socket_enable(struct xdp_socket *socket, bool is_enabled)
{
	const struct xdp_socket_conf *conf = &socket->conf;
	int r = is_enabled ? bpf_map_update_elem(conf->map_fd, &conf->queue, &socket->fd, BPF_ANY)
			   : bpf_map_delete_elem(conf->map_fd, &conf->queue);

	if (r < 0)
		return err_new(r);
	atomic_store(&socket->is_enabled, is_enabled);
	return 0;
}

/* ---- receiving ---- */

unsigned xdp_socket_receive(struct xdp_socket *socket, struct span *ret_frames, unsigned max)
{
	uint32_t at = 0, n = xsk_ring_cons__peek(&socket->rx, max, &at);

	for (uint32_t i = 0; i < n; i++) {
		const struct xdp_desc *desc = xsk_ring_cons__rx_desc(&socket->rx, at + i);

		ret_frames[i] = span_of(socket->buffers + desc->addr, desc->len);
		__builtin_prefetch(ret_frames[i].at);
		__builtin_prefetch(ret_frames[i].at + desc->len - 1);
	}
	xsk_ring_cons__release(&socket->rx, n);
	return n;
}

void xdp_socket_release(struct xdp_socket *socket, const struct span *frames, unsigned n)
{
	uint32_t at = 0;

	MUST(xsk_ring_prod__reserve(&socket->fill, n, &at) == n);
	for (unsigned i = 0; i < n; i++) /* the kernel rounds down to the start of the buffer */
		*xsk_ring_prod__fill_addr(&socket->fill, at + i) =
			(uint64_t)(frames[i].at - socket->buffers);
	xsk_ring_prod__submit(&socket->fill, n);
	if (xsk_ring_prod__needs_wakeup(&socket->fill))
		recv(socket->fd, NULL, 0, MSG_DONTWAIT);
}

/* ---- transmitting ---- */

static void reclaim_sent_buffers(struct xdp_socket *socket)
{
	uint32_t at = 0, n_in_flight = socket->conf.ring_size - socket->n_free;
	uint32_t n = xsk_ring_cons__peek(&socket->completion, n_in_flight, &at);

	for (uint32_t i = 0; i < n; i++)
		socket->free[socket->n_free++] =
			(uint32_t)*xsk_ring_cons__comp_addr(&socket->completion, at + i);
	xsk_ring_cons__release(&socket->completion, n);
}

uint8_t *xdp_socket_send_buffer(struct xdp_socket *socket)
{
	if (socket->n_queued == 0)
		reclaim_sent_buffers(socket);
	if (socket->n_free == 0 || xsk_prod_nb_free(&socket->tx, 1) == 0)
		return NULL;
	return socket->buffers + socket->free[socket->n_free - 1];
}

void xdp_socket_send(struct xdp_socket *socket, size_t len)
{
	uint32_t at = 0;

	MUST(socket->n_free && xsk_ring_prod__reserve(&socket->tx, 1, &at) == 1);
	*xsk_ring_prod__tx_desc(&socket->tx, at) =
		(struct xdp_desc){ .addr = socket->free[--socket->n_free], .len = (uint32_t)len };
	socket->n_queued++;
}

static uint32_t count_unsent_frames(struct xdp_socket *socket)
{
	return socket->conf.ring_size - xsk_prod_nb_free(&socket->tx, socket->conf.ring_size);
}

/* In copy mode, a call sends one batch (EAGAIN), and ends early at a dropped frame (EBUSY). */
bool xdp_socket_flush(struct xdp_socket *socket, unsigned *ret_n_dropped)
{
	uint32_t n_batches = count_unsent_frames(socket) / COPY_MODE_BATCH + 1;

	*ret_n_dropped = 0;
	xsk_ring_prod__submit(&socket->tx, socket->n_queued);
	socket->n_queued = 0;
	while (n_batches && count_unsent_frames(socket) &&
	       xsk_ring_prod__needs_wakeup(&socket->tx) &&
	       send(socket->fd, NULL, 0, MSG_DONTWAIT) < 0) {
		if (errno == EBUSY && !socket->is_zero_copy)
			++*ret_n_dropped;
		else if (errno == EAGAIN)
			n_batches--;
		else /* the interface is down or gone */
			return true;
	}
	return count_unsent_frames(socket) == 0;
}
