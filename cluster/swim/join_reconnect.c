/* SPDX-License-Identifier: Apache-2.0
 *
 * join_reconnect: retries absent seeds, and dead members until their tombstones expire. Nothing
 * else heals a partition, so it never gives up. The live members share the work: each dead member
 * is pinged about every redial_ms, whatever the size of the group.
 */
#include "cluster/swim/swim_priv.h"

#include "core/base/obj.h"

void reconnect_set_seeds(struct swim *swim, const struct addr *seeds, size_t n)
{
	swim->n_seeds = 0;
	for (size_t i = 0; i < MIN(n, (size_t)SWIM_MAX_SEEDS); i++) {
		if (addr_eq(&seeds[i], &swim->me->alive.addr))
			continue;
		swim->seeds[swim->n_seeds++] = (struct swim_seed){
			.addr = seeds[i],
			.redial_at = swim->now,
		};
	}
}

static size_t count_dead_members(const struct swim *swim)
{
	const struct member *member;
	size_t n = 0;

	LIST_FOREACH (member, &swim->members.gone, by_state)
		n += member->state == MEMBER_DEAD;
	return n;
}

/* This member's share of the attempts, with 50% jitter to spread them out. */
static mono_t next_reconnect_at(struct swim *swim, size_t n)
{
	double share_ms = (double)swim->conf->redial_ms * (double)swim_n_live(swim) / (double)n;
	double wait_ms = share_ms * (0.5 + rng_unit(&swim->rng));

	return mono_add_ms(swim->now, (int64_t)MAX(wait_ms, swim->conf->redial_spacing_ms));
}

void reconnect_sooner(struct swim *swim)
{
	size_t n = count_dead_members(swim);

	if (n == 0)
		return;
	mono_t at = next_reconnect_at(swim, n);
	swim->redial_at = swim_is_due(swim, swim->redial_at) ? at : mono_min(swim->redial_at, at);
}

/* The ping introduces this member and carries the dead claim, so that a live target refutes it. */
static void ping_dead_member(struct swim *swim, struct member *member)
{
	struct swim_packet packet;

	packet_begin(&packet, swim, SWIM_PING, SWIM_UDP);
	packet.send.message.seq = swim->next_seq++;
	packet.send.message.target = member->id;
	packet_add_member(&packet, swim->me, true);
	packet_add_member(&packet, member, true);
	packet_send(&packet, &member->id, &member->alive.addr);
	swim_count(swim, SWIM_N_RECONNECTS);
}

/* Autoscaling leaves thousands of members that never return. Half of the attempts then go to the
 * latest deaths, so that a recent partition still heals quickly. */
static size_t pick_dead_member(struct swim *swim, size_t n)
{
	enum { N_RECENT = 32 };

	if (n > (size_t)4 * N_RECENT && rng_below(&swim->rng, 2))
		n = N_RECENT;
	return rng_below(&swim->rng, MAX(n, (size_t)1));
}

static mono_t retry_dead_members(struct swim *swim)
{
	struct member *member;

	if (LIST_EMPTY(&swim->members.gone))
		return MONO_NEVER;
	if (!swim_is_due(swim, swim->redial_at))
		return swim->redial_at;
	size_t n = count_dead_members(swim), pick = pick_dead_member(swim, n);
	LIST_FOREACH (member, &swim->members.gone, by_state)
		if (member->state == MEMBER_DEAD && pick-- == 0)
			ping_dead_member(swim, member);
	swim->redial_at = next_reconnect_at(swim, MAX(n, (size_t)1));
	return swim->redial_at;
}

static bool has_live_member_at(const struct swim *swim, const struct addr *addr)
{
	for (size_t i = 0; i < swim->members.n_live; i++)
		if (addr_eq(&swim->members.live[i]->alive.addr, addr))
			return true;
	return false;
}

void reconnect_join(struct swim *swim, const struct addr *addr)
{
	if (swim->leaving || addr_eq(addr, &swim->me->alive.addr) || has_live_member_at(swim, addr))
		return;
	sync_open_seed(swim, addr);
	swim_count(swim, SWIM_N_RECONNECTS);
}

static mono_t retry_seed(struct swim *swim, struct swim_seed *seed)
{
	bool alone = swim->members.n_live == 0;

	if (alone &&
	    mono_diff_ms(seed->redial_at, swim->now) > 2 * (int64_t)swim->conf->join_retry_ms)
		seed->redial_at = swim_jittered(swim, swim->conf->join_retry_ms);
	if (!swim_is_due(swim, seed->redial_at))
		return seed->redial_at;
	reconnect_join(swim, &seed->addr);
	seed->redial_at =
		swim_jittered(swim, alone ? swim->conf->join_retry_ms : swim->conf->redial_ms);
	return seed->redial_at;
}

mono_t reconnect_run(struct swim *swim)
{
	mono_t next = MONO_NEVER;

	if (swim->leaving)
		return MONO_NEVER;
	for (size_t i = 0; i < swim->n_seeds; i++)
		next = mono_min(next, retry_seed(swim, &swim->seeds[i]));
	return mono_min(next, retry_dead_members(swim));
}
