/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_relay: after a binary upgrade, only the new process gets purges, but the old one still
 * answers its open connections. The new process therefore passes each purge on. Control thread.
 */
#pragma once

#include "edge/conf/edge_env.h"

struct edge_purge;

struct purge_relay {
	const struct edge_env *env;
	int old_fd, new_fd;   /* to the previous and the next process; -1: none */
	size_t n_unconfirmed; /* by the previous process */
	struct loop_io io;    /* of `new_fd` */
};

/* These take ownership of the socket to the old and to the new process, which may be -1. */
void purge_relay_adopt(struct purge_relay *relay, int fd);
void purge_relay_accept(struct purge_relay *relay, int fd);
void purge_relay_start(struct purge_relay *relay); /* in the old process, once the new serves */
/* Call it before a purge is confirmed, with the count from edge_purge(). If `purge` is NULL, any
 * object may have been purged. */
void purge_relay_send(struct purge_relay *relay, const struct edge_purge *purge,
		      unsigned n_records);
void purge_relay_close(struct purge_relay *relay);
