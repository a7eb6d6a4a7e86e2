/* SPDX-License-Identifier: Apache-2.0
 *
 * askers: remembers which client networks have been steered by their own address.
 *
 * An edge knows only a client's address. That predicts the client's answer if the client's resolver
 * sends its subnet, or is in the same network. A network that has sent a query with another
 * network's subnet is a resolver of others, and predicts nothing. A collision forgets the older
 * network. Any thread; no lock.
 */
#pragma once

#include <stdatomic.h>

#include "gtm/proximity/sent_clients.h"

enum { ASKERS_INDEX_BITS = 17 };
enum asker { ASKER_UNSEEN, ASKER_SELF, ASKER_FOR_OTHERS };

struct askers {                                         /* zero-initialized */
	_Atomic uint16_t cells[1 << ASKERS_INDEX_BITS]; /* 14 bits of hash, then an enum asker */
	struct sent_clients sent;
};

/* Of the /24 or /56, as steer_hash(). */
static inline uint32_t askers_hash(struct span ip)
{
	uint64_t net = 0;

	if (ip.len == 4)
		memcpy(&net, ip.at, 3);
	else if (ip.len == 16)
		memcpy(&net, ip.at, 7);
	return (uint32_t)((net + ip.len) * UINT64_C(0x9e3779b97f4a7c15) >> 32);
}

static inline enum asker askers_get(const struct askers *askers, uint32_t hash)
{
	uint16_t cell = atomic_load_explicit(&askers->cells[hash >> (32 - ASKERS_INDEX_BITS)],
					     memory_order_relaxed);

	return cell >> 2 == (hash & 0x3fff) ? cell & 3 : ASKER_UNSEEN;
}

static inline void askers_raise(struct askers *askers, uint32_t hash, enum asker asker)
{
	if (askers_get(askers, hash) < asker)
		atomic_store_explicit(&askers->cells[hash >> (32 - ASKERS_INDEX_BITS)],
				      (uint16_t)(hash << 2 | asker), memory_order_relaxed);
}

static inline void askers_add(struct askers *askers, const struct client_net *client,
			      const struct addr *resolver)
{
	uint32_t hash = askers_hash(client_net_ip(client));
	uint32_t source = client->from_ecs ? askers_hash(addr_ip(resolver)) : hash;

	askers_raise(askers, hash, ASKER_SELF);
	if (source != hash)
		askers_raise(askers, source, ASKER_FOR_OTHERS);
}
