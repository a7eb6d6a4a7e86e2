/* SPDX-License-Identifier: Apache-2.0
 *
 * quic_memory: the allocator of one ngtcp2 connection. It counts the bytes, so that they can be
 * limited, and frees what ngtcp2 0.12 leaks when it retransmits. One thread.
 */
#pragma once

#include <bsd/sys/queue.h>

#include "edge/quic/ngtcp2_compat.h"

struct quic_memory {
	ngtcp2_mem allocator;
	size_t bytes;
	LIST_HEAD(, quic_allocation) allocations;
};

/* The struct must not move afterwards. */
void quic_memory_init(struct quic_memory *memory);
void quic_memory_fini(struct quic_memory *memory); /* after ngtcp2_conn_del() */
