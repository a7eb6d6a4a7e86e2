/* SPDX-License-Identifier: Apache-2.0
 *
 * service_push: sends this edge's changed service pages directly to the GTMs and to the region's
 * reporters. Gossip spreads a page that fits no datagram at a limited rate, which would delay
 * failover by many seconds when thousands of services fail together. Gossip repairs a lost push.
 */
#include "cluster/groups/groups_priv.h"

enum { BATCH_MS = 20 }; /* the pages of one report go in one message */

void service_push_mark(struct groups *groups, uint32_t key, struct span bytes)
{
	if (!fact_is_services(key) ||
	    SWIM_HEAD_BYTES + SWIM_FACT_BYTES + bytes.len <= SWIM_MAX_DATAGRAM_BYTES ||
	    span_eq(facts_bytes(&groups_me(groups)->facts, key), bytes))
		return;
	if (groups->pages_to_push == 0)
		groups->push_at = mono_add_ms(groups->now, BATCH_MS);
	groups->pages_to_push |= 1U << (key - FACT_SERVICES);
}

static bool is_push_recipient(const struct groups *groups, enum group_level level,
			      const struct member *member)
{
	if (member->is_self || !member_is_live(member->state))
		return false;
	return level == LEVEL_WAN ? (member_certificate(groups, member)->roles & ROLE_GTM) != 0
				  : gateway_role_of(member) == GOSSIP_REPORTER;
}

static void push_to_recipients(struct groups *groups, enum group_level level,
			       const struct swim_message *message)
{
	size_t n;
	const struct member *const *all = group_members(groups, level, &n);

	for (size_t i = 0; message->n_facts > 0 && i < n; i++) {
		if (is_push_recipient(groups, level, all[i]))
			groups_send(groups, &all[i]->id, &all[i]->alive.addr, SWIM_TCP, message);
	}
}

static void push_in_group(struct groups *groups, enum group_level level)
{
	const struct facts *local = &swim_me(groups->in[level].swim)->facts;
	struct swim_fact facts[FACT_MAX_PAGES];
	struct swim_message message = {
		.kind = SWIM_GOSSIP,
		.group = level == LEVEL_WAN ? SWIM_WAN : groups->region_group,
		.facts = facts,
	};
	size_t n_bytes = SWIM_HEAD_BYTES;

	for (uint32_t page = 0; page < FACT_MAX_PAGES; page++) {
		const struct fact *fact = facts_find(local, FACT_SERVICES + page);

		if (!fact || !(groups->pages_to_push >> page & 1))
			continue;
		if (n_bytes + swim_fact_bytes(&fact->record) > SWIM_MAX_STREAM_BYTES) {
			push_to_recipients(groups, level, &message);
			message.n_facts = 0;
			n_bytes = SWIM_HEAD_BYTES;
		}
		facts[message.n_facts++] = fact->record;
		n_bytes += swim_fact_bytes(&fact->record);
	}
	push_to_recipients(groups, level, &message);
}

mono_t service_push_run(struct groups *groups)
{
	if (groups->pages_to_push == 0)
		return MONO_NEVER;
	if (!groups_due(groups, groups->push_at))
		return groups->push_at;
	for (enum group_level level = 0; level < N_LEVELS; level++) {
		if (groups->in[level].swim)
			push_in_group(groups, level);
	}
	groups->pages_to_push = 0;
	return MONO_NEVER;
}
