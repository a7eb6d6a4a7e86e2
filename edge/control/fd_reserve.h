/* SPDX-License-Identifier: Apache-2.0
 *
 * fd_reserve: keeps file descriptors available for gossip, health checks and the admin API.
 * Control thread only.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>

enum { FD_RESERVE_SPARES = 12 };

struct fd_reserve {
	int client_max_fd, origin_max_fd; /* the highest descriptors for each use */
	int spares[FD_RESERVE_SPARES];
	size_t n_spares;
	bool is_spent; /* no descriptor was left, so the spares were closed */
};

void fd_reserve_init(struct fd_reserve *reserve);
void fd_reserve_fini(struct fd_reserve *reserve);
/* Call once a second. Updates `is_spent`. */
void fd_reserve_check(struct fd_reserve *reserve);
/* Estimates the share of the clients' descriptors that is in use. */
unsigned fd_reserve_used_pct(const struct fd_reserve *reserve);
