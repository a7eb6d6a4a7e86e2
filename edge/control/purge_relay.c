/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_relay: a packet is a purge in the format of a cluster event, and one byte confirms it. The
 * old process derives the cache keys itself, because its routes and stores may differ.
 */
#include "edge/control/purge_relay.h"

#include <poll.h>
#include <sys/socket.h>

#include "core/base/obj.h"
#include "edge/control/cluster_purge.h"
#include "edge/control/control_priv.h"

enum { CONFIRM_MS = 250, PACKET_BYTES = 2 * PURGE_MAX_BYTES };

static const struct edge_purge unknown_purge = { .kind = PURGE_ALL, .how = PURGE_MODE_REVALIDATE };

/* ---- the new process ---- */

/* It blocks, so that no purge is confirmed early. A frozen process causes only one wait. */
void purge_relay_send(struct edge_control *control, const struct edge_purge *purge,
		      unsigned n_records)
{
	struct purge_relay *relay = &control->purge_relay;
	struct edge_purge event = purge ? *purge : unknown_purge;
	struct pollfd reply = { .fd = relay->old_fd, .events = POLLIN };
	CLEANUP(buf_fini) struct buf packet;
	uint8_t byte;

	buf_init(&packet, PACKET_BYTES);
	if (relay->old_fd < 0 || control->daemon.phase == DAEMON_STARTING)
		return;
	while (recv(relay->old_fd, &byte, 1, 0) == 1)
		relay->n_unconfirmed--;
	/* The scopes cover the URL here. Its service may have another name there. */
	if (n_records && (event.kind == PURGE_URL || event.kind == PURGE_PREFIX))
		event.scopes = SPAN_NONE;
	purge_event_put(&packet, &event);
	if (packet.failed || send(relay->old_fd, packet.at, packet.len, MSG_NOSIGNAL) < 0)
		fd_drop(&relay->old_fd);
	else if (++relay->n_unconfirmed == 1)
		(void)poll(&reply, 1, CONFIRM_MS);
}

void purge_relay_connect(struct edge_control *control, int channel)
{
	uint8_t byte = 0;
	int pair[2];

	if (channel < 0 ||
	    socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0)
		return;
	if (sock_send_fds(channel, (struct iovec){ &byte, 1 }, &pair[1], 1))
		control->purge_relay.old_fd = TAKE_FD(pair[0]);
	fd_drop(&pair[0]);
	fd_drop(&pair[1]);
}

/* ---- the old process ---- */

/* Later purges cannot reach this process, nor any older one. */
static void purge_relay_fail(struct edge_control *control)
{
	for (size_t i = 0; i < control->config->edge->n_stores; i++)
		cache_disable(control->config->caches[i]);
	if (control->config->edge->n_stores)
		LOG_WARN("cache.disabled");
	purge_relay_close(&control->purge_relay);
}

static bool purge_relay_apply(struct edge_control *control, struct span packet)
{
	char reterr[EDGE_PURGE_ERROR_MAX];
	struct edge_purge purge;
	unsigned n;

	if (!purge_event_read(packet, &purge))
		purge = unknown_purge;
	int r = edge_purge(control->config, &purge, &n, reterr);
	if (r == -EMSGSIZE)
		r = edge_purge(control->config, &unknown_purge, &n, reterr);
	purge_relay_send(control, &purge, n);
	return r == 0 || r == -EINVAL; /* its host is not served here */
}

static void purge_relay_on_readable(void *arg)
{
	struct edge_control *control = OBJ_CAST(struct edge_control, arg, CONTROL_KIND);
	struct purge_relay *relay = &control->purge_relay;
	uint8_t packet[PACKET_BYTES];
	ssize_t n = recv(relay->new_fd, packet, sizeof(packet), 0);

	if (n < 0 && errno == EAGAIN)
		return;
	if (n > 0 && purge_relay_apply(control, span_of(packet, (size_t)n)))
		(void)send(relay->new_fd, "", 1, MSG_NOSIGNAL);
	else
		purge_relay_fail(control);
}

void purge_relay_accept(struct edge_control *control, int channel)
{
	struct purge_relay *relay = &control->purge_relay;
	unsigned n_fds = 1;
	uint8_t byte;

	if (channel < 0 ||
	    sock_receive_fds(channel, (struct iovec){ &byte, 1 }, &relay->new_fd, &n_fds) <= 0 ||
	    !n_fds) {
		purge_relay_fail(control);
		return;
	}
	loop_io_init(&relay->io, control->loop, relay->new_fd, purge_relay_on_readable, NULL,
		     control);
	if (loop_io_want(&relay->io, true, false) < 0)
		purge_relay_fail(control);
}

void purge_relay_close(struct purge_relay *relay)
{
	loop_io_stop(&relay->io);
	fd_drop(&relay->old_fd);
	fd_drop(&relay->new_fd);
}
