/* SPDX-License-Identifier: Apache-2.0
 *
 * sent_clients: when DNS last sent a client network (/24 or /48) to a region. Anyone can forge a
 * query, so this alone proves nothing. A collision forgets the older entry. Any thread; no lock.
 */
#pragma once

#include <endian.h>
#include <stdatomic.h>

#include "cluster/latency/rtt_digest_codec.h"
#include "gtm/proximity/client_net.h"

enum { SENT_INDEX_BITS = 18, SENT_LONG_AGO_S = UINT16_MAX };

/* A query without ECS, or with a shorter subnet, may stand for clients in other networks. */
enum sent_as { SENT_AS_SUBNET, SENT_AS_RESOLVER };

struct sent_clients {                                 /* zero-initialized */
	_Atomic uint16_t now_s;                       /* set by the control thread */
	_Atomic uint32_t cells[1 << SENT_INDEX_BITS]; /* 16 bits of hash, then the time */
};

struct sent_cell {
	uint32_t index, tag;
};

/* `number` counts the networks of its family. Those of a /20 or /40 have adjacent cells. */
static inline struct sent_cell sent_cell_of(uint64_t number, bool is_v4, unsigned region,
					    enum sent_as as)
{
	uint64_t hash =
		(number >> 4 << 10 | region << 2 | as << 1 | is_v4) * UINT64_C(0x9e3779b97f4a7c15);

	return (struct sent_cell){ (uint32_t)(hash >> (64 - SENT_INDEX_BITS)) ^ (number & 15),
				   (uint32_t)(hash >> 14) & 0xffff0000 };
}

static inline void sent_clients_add(struct sent_clients *sent, const struct client_net *client,
				    uint8_t region)
{
	uint64_t word;

	memcpy(&word, client->key + (client->is_v4 ? 8 : 0), sizeof(word));
	uint64_t number = client->is_v4 ? be64toh(word) >> 8 & 0xffffff : be64toh(word) >> 16;
	bool is_subnet = client->from_ecs && client->source_bits >= (client->is_v4 ? 24 : 48);
	const struct sent_cell cell = sent_cell_of(number, client->is_v4, region,
						   is_subnet ? SENT_AS_SUBNET : SENT_AS_RESOLVER);
	uint32_t value = cell.tag | atomic_load_explicit(&sent->now_s, memory_order_relaxed);

	if (atomic_load_explicit(&sent->cells[cell.index], memory_order_relaxed) != value)
		atomic_store_explicit(&sent->cells[cell.index], value, memory_order_relaxed);
}

/* The seconds since any /24 or /48 in `net` was sent to the region, or SENT_LONG_AGO_S. */
static inline int32_t sent_clients_age_s(const struct sent_clients *sent, net_key net,
					 uint8_t region, enum sent_as as)
{
	unsigned bits = net_bits(net_widen(net, NET_NARROW));
	uint32_t now_s = atomic_load_explicit(&sent->now_s, memory_order_relaxed);
	uint16_t age_s = SENT_LONG_AGO_S;

	for (uint64_t i = 0; i < UINT64_C(1) << (bits - net_bits(net)); i++) {
		const struct sent_cell cell =
			sent_cell_of((net >> (64 - bits)) + i, net_is_v4(net), region, as);
		uint32_t value =
			atomic_load_explicit(&sent->cells[cell.index], memory_order_relaxed);

		if (value && (value & 0xffff0000) == cell.tag && (uint16_t)(now_s - value) < age_s)
			age_s = (uint16_t)(now_s - value);
	}
	return age_s;
}
