/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_relay: a packet is a purge in the format of a cluster event, and one byte confirms it. The
 * old process derives the cache keys itself, because its routes and stores may differ.
 */
#include "edge/purge/purge_relay.h"

#include <poll.h>
#include <sys/socket.h>

#include "core/base/obj.h"
#include "edge/purge/cluster_purge.h"

enum { CONFIRM_MS = 250, PACKET_BYTES = 2 * PURGE_MAX_BYTES };

static const struct edge_purge unknown_purge = { .kind = PURGE_ALL, .how = PURGE_MODE_REVALIDATE };

/* ---- the new process ---- */

static void purge_relay_read_confirmations(struct purge_relay *relay)
{
	uint8_t byte;

	while (recv(relay->old_fd, &byte, 1, 0) == 1)
		relay->n_unconfirmed -= relay->n_unconfirmed > 0;
}

/* It blocks, so that no purge is confirmed early. A frozen process causes only one wait. */
void purge_relay_send(struct purge_relay *relay, const struct edge_purge *purge, unsigned n_records)
{
	struct edge_purge event = purge ? *purge : unknown_purge;
	struct pollfd reply = { .fd = relay->old_fd, .events = POLLIN };
	CLEANUP(buf_fini) struct buf packet;

	buf_init(&packet, PACKET_BYTES);
	if (relay->old_fd < 0 || relay->env->daemon->phase == DAEMON_STARTING)
		return;
	purge_relay_read_confirmations(relay);
	/* The scopes cover the URL here. Its service may have another name there. */
	if (n_records && (event.kind == PURGE_URL || event.kind == PURGE_PREFIX))
		event.scopes = SPAN_NONE;
	purge_event_put(&packet, &event);
	relay->n_unconfirmed++;
	if (packet.failed || send(relay->old_fd, packet.at, packet.len, MSG_NOSIGNAL) < 0)
		fd_drop(&relay->old_fd);
	else if (relay->n_unconfirmed == 1)
		(void)poll(&reply, 1, CONFIRM_MS);
}

void purge_relay_adopt(struct purge_relay *relay, int fd)
{
	purge_relay_read_confirmations(relay);
	bool has_missed = relay->n_unconfirmed > 0;
	fd_drop(&relay->old_fd);
	relay->old_fd = fd;
	relay->n_unconfirmed = 0;
	if (has_missed)
		purge_relay_send(relay, NULL, 0);
}

/* ---- the old process ---- */

/* Later purges cannot reach this process, nor any older one. */
static void purge_relay_fail(struct purge_relay *relay)
{
	for (size_t i = 0; i < relay->env->config->edge->n_stores; i++)
		cache_disable(relay->env->config->caches[i]);
	if (relay->env->config->edge->n_stores)
		LOG_WARN("cache.disabled");
	purge_relay_close(relay);
}

static bool purge_relay_apply(struct purge_relay *relay, struct span packet)
{
	char reterr[EDGE_PURGE_ERROR_MAX];
	struct edge_purge purge;
	unsigned n;

	if (!purge_event_read(packet, &purge))
		purge = unknown_purge;
	int r = edge_purge(relay->env->config, &purge, &n, reterr);
	if (r == -EMSGSIZE)
		r = edge_purge(relay->env->config, &unknown_purge, &n, reterr);
	purge_relay_send(relay, &purge, n);
	return r == 0 || r == -EINVAL; /* its host is not served here */
}

static void purge_relay_on_readable(void *arg)
{
	struct purge_relay *relay = arg;
	uint8_t packet[PACKET_BYTES];
	ssize_t n = recv(relay->new_fd, packet, sizeof(packet), 0);

	if (n < 0 && errno == EAGAIN)
		return;
	if (n > 0 && purge_relay_apply(relay, span_of(packet, (size_t)n)))
		(void)send(relay->new_fd, "", 1, MSG_NOSIGNAL);
	else
		purge_relay_fail(relay);
}

void purge_relay_accept(struct purge_relay *relay, int fd)
{
	fd_drop(&relay->new_fd);
	relay->new_fd = fd;
}

void purge_relay_start(struct purge_relay *relay)
{
	if (relay->new_fd < 0) {
		purge_relay_fail(relay);
		return;
	}
	loop_io_init(&relay->io, relay->env->loop, relay->new_fd, purge_relay_on_readable, NULL,
		     relay);
	if (loop_io_want(&relay->io, true, false) < 0)
		purge_relay_fail(relay);
}

void purge_relay_close(struct purge_relay *relay)
{
	loop_io_stop(&relay->io);
	fd_drop(&relay->old_fd);
	fd_drop(&relay->new_fd);
}
