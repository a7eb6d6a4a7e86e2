/* SPDX-License-Identifier: Apache-2.0 */
#include "edge/follow/follow.h"

#include "core/base/hash.h"
#include "core/base/json_fields.h"
#include "core/base/obj.h"

enum {
	MIN_AGE_MS = 1000, /* no TTL is shorter */
	N_PROBES = 8,
	ANSWER_WAIT_MS = 3000,
	DRAIN_TTL_S = 30,      /* if no GTM gives one: the default of a steered name */
	FROM_MARGIN_MS = 1000, /* for the delay of the response, and of the other GTMs */
	V4_BYTES = 3,
	V6_BYTES = 7,
};

/* ---- the moves ---- */

static int follow_move_compare(const void *a, const void *b)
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

static void follow_moves_free(struct snapshot *snapshot)
{
	free(CONTAINER_OF(snapshot, struct follow_moves, snapshot));
}

static mono_t time_at(const json_t *entry, const char *key, mono_t now)
{
	return mono_add_ms(now, -MIN(MAX(number_at(entry, key), 0), DNS_MOVE_MAX_AGE_MS));
}

static void read_entry(struct follow_moves *moves, const json_t *entry, mono_t now)
{
	const struct dns_move move = {
		mono_add_ms(time_at(entry, "from_age_ms", now), -FROM_MARGIN_MS),
		time_at(entry, "first_age_ms", now),
		time_at(entry, "last_age_ms", now),
		(uint32_t)MIN(MAX(number_at(entry, "ttl_s"), 1), DNS_MOVE_MAX_TTL_S),
		flag_at(entry, "out"),
	};

	JSON_EACH (key, json_object_get(entry, "services"))
		moves->all[moves->n++] =
			(struct follow_move){ (uint64_t)json_integer_value(key), move, now, now };
}

/* The latest move counts, because a GTM that has restarted knows none from before. */
static void merge_move(struct follow_move *into, const struct follow_move *other)
{
	bool was_out = into->move.is_out;

	if (other->move.is_out) {
		into->out_since =
			mono_min(was_out ? into->out_since : MONO_NEVER, other->out_since);
		into->out_until = mono_max(was_out ? into->out_until : MONO_ZERO, other->out_until);
	}
	if (mono_before(into->move.last, other->move.last))
		into->move = other->move;
	into->move.is_out = was_out || other->move.is_out;
}

struct follow_moves *follow_merge(const struct follow_moves *old, const json_t *list,
				  mono_t outs_from, mono_t now)
{
	size_t n = old ? old->n : 0;

	JSON_EACH (entry, list)
		n += json_array_size(json_object_get(entry, "services"));
	struct follow_moves *moves = calloc(1, sizeof(*moves) + n * sizeof(*moves->all));
	if (!moves)
		return NULL;
	snapshot_init(&moves->snapshot, follow_moves_free);
	for (; old && moves->n < old->n; moves->n++)
		moves->all[moves->n] = old->all[moves->n];
	JSON_EACH (entry, list)
		read_entry(moves, entry, now);
	qsort(moves->all, n, sizeof(*moves->all), follow_move_compare);
	moves->n = 0;
	for (size_t i = 0; i < n; i++) {
		struct follow_move its = moves->all[i];

		its.move.is_out &= !mono_before(its.out_until, outs_from);
		if (moves->n && moves->all[moves->n - 1].service == its.service)
			merge_move(&moves->all[moves->n - 1], &its);
		else if (its.move.is_out || !dns_move_has_expired(&its.move, now))
			moves->all[moves->n++] = its;
	}
	return moves;
}

/* ---- the questions ---- */

void follow_answer_add(struct follow_answer *answer, uint8_t place, uint8_t asker)
{
	answer->is_here |= place == DNS_PLACE_HERE;
	answer->is_elsewhere |= place == DNS_PLACE_ELSEWHERE;
	answer->is_unknown |= place != DNS_PLACE_HERE && place != DNS_PLACE_ELSEWHERE;
	answer->is_identified |= asker == 'y';
	answer->is_resolver |= asker == 'n';
	answer->depends_on_client |= asker != 'a' && place != DNS_PLACE_UNKNOWN;
}

/* A client may stay while any GTM sends it here. The slot remembers that it was identified, because
 * a GTM forgets that when it restarts, and a connected client sends no query. */
void follow_answer_apply(const struct follow_answer *answer, const struct follow_move *its,
			 struct follow_slot *slot)
{
	uint8_t place = DNS_PLACE_UNKNOWN;

	slot->is_identified =
		(slot->is_identified || answer->is_identified) && !answer->is_resolver;
	if (answer->is_here)
		place = DNS_PLACE_HERE;
	else if (answer->is_elsewhere && !answer->is_unknown)
		place = DNS_PLACE_ELSEWHERE;
	if (answer->depends_on_client && !slot->is_identified)
		place = place == DNS_PLACE_ELSEWHERE ? DNS_PLACE_LIKELY_ELSEWHERE
						     : DNS_PLACE_UNKNOWN;
	if (place == slot->place || (slot->place && its->move.is_out))
		return;
	slot->since_ns = (its->move.is_out ? its->out_since : its->move.last).ns;
	slot->place = place;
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
			uint32_t used_s = slot->used_s; /* 0 stays: the slot is being freed */

			if (used_s && used_s != now_s)
				atomic_compare_exchange_strong(&slot->used_s, &used_s, now_s);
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

/* ---- one connection ---- */

static bool has_moved(struct follow_slot *slots, const struct follow_move *its, struct span ip,
		      struct dns_move_client conn, mono_t now)
{
	struct dns_move move = its->move;

	if (mono_before(conn.opened, move.from) || dns_move_has_expired(&move, now))
		return false;
	const struct follow_slot *slot =
		ip.len ? ask_place(slots, its->service, pack_net(ip), now) : NULL;
	const uint8_t place = slot ? slot->place : DNS_PLACE_UNKNOWN;

	move.is_out = false;
	conn.place = place ? place : DNS_PLACE_UNKNOWN;
	conn.since.ns = slot ? slot->since_ns : 0;
	if (!place && (!slot->used_s || mono_diff_ms(now, conn.since) < ANSWER_WAIT_MS))
		return false;
	return !mono_before(now, dns_move_close_at(&move, &conn));
}

bool follow_should_close(const struct follow_moves *moves, const char *service,
			 const struct addr *client, mono_t opened, mono_t now)
{
	if (mono_diff_ms(now, opened) < MIN_AGE_MS)
		return false;
	const struct follow_move *its = follow_find(moves, dns_move_service_key(service));
	const struct dns_move out = { .ttl_s = its ? its->move.ttl_s : DRAIN_TTL_S,
				      .is_out = true };
	const struct span ip = addr_ip(client);
	const struct dns_move_client conn = {
		.place = DNS_PLACE_ELSEWHERE,
		.since = mono_min(moves->drained_since,
				  its && its->move.is_out ? its->out_since : MONO_NEVER),
		.opened = opened,
		.jitter = (double)(hash_fixed(ip, (uint64_t)opened.ns + addr_port(client)) >> 48) /
			  65536,
	};

	if (conn.since.ns != MONO_NEVER.ns) {
		if (!mono_before(now, dns_move_close_at(&out, &conn)))
			return true;
		/* The end of a ramp does not postpone the clients that it has moved earlier. */
		if (!mono_before(opened, conn.since))
			return false;
	}
	return its && has_moved(moves->slots, its, ip, conn, now);
}
