/* SPDX-License-Identifier: Apache-2.0 */
#include "edge/follow/follow.h"

#include "core/base/hash.h"
#include "core/base/obj.h"

enum {
	MIN_AGE_MS = 1000, /* no TTL is shorter */
	N_PROBES = 8,
	ANSWER_WAIT_MS = 3000,
	DRAIN_TTL_S = 30, /* if no GTM gives one: the default of a steered name */
	V4_BYTES = 3,
	V6_BYTES = 7,
};

uint64_t follow_service_key(const char *name)
{
	return hash_fixed(span_str(name), 0);
}

int follow_move_compare(const void *a, const void *b)
{
	const struct follow_move *x = a, *y = b;

	return (x->service > y->service) - (x->service < y->service);
}

const struct follow_move *follow_find(const struct follow_moves *moves, uint64_t service)
{
	const struct follow_move wanted = { .service = service };

	return moves ? bsearch(&wanted, moves->all, moves->n, sizeof(wanted), follow_move_compare)
		     : NULL;
}

/* The prefix, and in the last byte the length of the address. */
static uint64_t pack_net(struct span ip)
{
	uint8_t bytes[8] = { [7] = (uint8_t)ip.len };
	uint64_t net;

	memcpy(bytes, ip.at, ip.len == 4 ? V4_BYTES : V6_BYTES);
	memcpy(&net, bytes, sizeof(net));
	return net;
}

struct addr follow_slot_addr(const struct follow_slot *slot)
{
	const uint64_t net = slot->net;
	uint8_t ip[16] = { 0 };

	memcpy(ip, &net, sizeof(net));
	size_t len = ip[7] == 4 ? 4 : 16;
	ip[7] = 0;
	return addr_from_ip(span_of(ip, len), 0);
}

/* Finds or asks the question. NULL: the table is full. */
static const struct follow_slot *ask_place(struct follow_slot *slots, uint64_t service,
					   uint64_t net, mono_t now)
{
	const uint64_t hash = hash_fixed(span_of(&net, sizeof(net)), service), key = hash | 1;
	const uint32_t now_s = (uint32_t)(now.ns / NS_PER_MS / MS_PER_S) + 1;
	struct follow_slot *vacant = NULL;
	uint64_t none = 0;

	for (size_t i = 0; i < N_PROBES; i++) {
		struct follow_slot *slot = &slots[((hash >> 32) + i) % FOLLOW_SLOTS];
		uint64_t its = slot->key;

		if (its == key) {
			if (slot->used_s && slot->used_s != now_s)
				slot->used_s = now_s;
			return slot;
		}
		vacant = its || vacant ? vacant : slot;
	}
	if (!vacant || !atomic_compare_exchange_strong(&vacant->key, &none, key))
		return none == key ? vacant : NULL;
	vacant->service = service;
	vacant->net = net;
	vacant->since_ns = now.ns;
	vacant->used_s = now_s;
	return vacant;
}

bool follow_should_close(const struct follow_moves *moves, const char *service,
			 const struct addr *client, mono_t opened, mono_t now)
{
	if (mono_diff_ms(now, opened) < MIN_AGE_MS)
		return false;
	const struct follow_move *its = follow_find(moves, follow_service_key(service));
	struct dns_move move = its ? its->move : (struct dns_move){ .ttl_s = DRAIN_TTL_S };
	struct dns_move_client conn = {
		.place = DNS_PLACE_ELSEWHERE,
		.since = mono_min(moves->drained_since, move.is_out ? its->out_since : MONO_NEVER),
		.opened = opened,
	};
	const struct span ip = addr_ip(client);

	move.is_out = conn.since.ns != MONO_NEVER.ns;
	if (!move.is_out && (!its || mono_before(opened, move.from)))
		return false;
	if (!move.is_out) {
		const struct follow_slot *slot =
			ip.len ? ask_place(moves->slots, its->service, pack_net(ip), now) : NULL;

		conn.place = slot && slot->place ? slot->place : DNS_PLACE_UNKNOWN;
		conn.since.ns = slot ? slot->since_ns : 0;
		if (slot && !slot->place &&
		    (!slot->used_s || mono_diff_ms(now, conn.since) < ANSWER_WAIT_MS))
			return false;
	}
	conn.jitter =
		(double)(hash_fixed(ip, (uint64_t)opened.ns + addr_port(client)) >> 48) / 65536;
	return !mono_before(now, dns_move_close_at(&move, &conn));
}
