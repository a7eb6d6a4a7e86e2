/* SPDX-License-Identifier: Apache-2.0
 *
 * links: a network model for bulk transfers, with host bandwidth and TCP congestion control. While
 * world->links is set, it also carries all gossip. See docs/internals/cluster-simulation.md.
 */
#pragma once

#include "sim.h"

/* Only the connections that watch for crashes are open at first. */
void links_open(struct world *world);
void links_close(struct world *world);
/* How long a packet waits for the network interfaces of both hosts. */
int64_t links_queue_us(struct world *world, size_t from, size_t to, size_t n_bytes);
/* When a TCP message arrives. MONO_NEVER: the connection could not be opened. */
mono_t links_stream(struct world *world, size_t from, size_t to, size_t n_bytes);
