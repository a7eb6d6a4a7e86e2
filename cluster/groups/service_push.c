/* SPDX-License-Identifier: Apache-2.0
 *
 * service_push: sends this edge's changed service pages directly to the GTMs and to the region's
 * reporters. Gossip spreads a page that fits no datagram at a limited rate, which would delay
 * failover by many seconds when thousands of services fail together. Gossip repairs a lost push.
 */
#include "cluster/groups/groups_priv.h"

enum { BATCH_MS = 20 }; /* the pages of one report go in one message */

void push_note_page(struct groups *groups, uint32_t key, struct span bytes)
{
	if (!content_is_services(key) ||
	    SWIM_HEAD_BYTES + SWIM_FACT_BYTES + bytes.len <= SWIM_MAX_DATAGRAM_BYTES ||
	    span_eq(facts_bytes(&groups_me(groups)->facts, key), bytes))
		return;
	if (groups->pages_to_push == 0)
		groups->push_at = mono_add_ms(groups->now, BATCH_MS);
	groups->pages_to_push |= 1U << (key - CONTENT_SERVICES);
}

static bool is_recipient(const struct groups *groups, enum level level, const struct member *member)
{
	if (member->is_self || !member_is_live(member->state))
		return false;
	return level == LEVEL_WAN ? (certificate_of(groups, member)->roles & ROLE_GTM) != 0
				  : post_of(member) == POST_SPEAKS;
}

static void send_to_all(struct groups *groups, enum level level, const struct swim_message *message)
{
	size_t n;
	const struct member *const *all = group_members(groups, level, &n);

	for (size_t i = 0; message->n_facts > 0 && i < n; i++) {
		if (is_recipient(groups, level, all[i]))
			groups_send(groups, &all[i]->id, &all[i]->alive.addr, SWIM_TCP, message);
	}
}

static void push_in_group(struct groups *groups, enum level level)
{
	const struct facts *ours = &swim_me(groups->in[level].swim)->facts;
	struct swim_fact facts[CONTENT_MAX_PAGES];
	struct swim_message message = {
		.kind = SWIM_GOSSIP,
		.group = level == LEVEL_WAN ? SWIM_WAN : groups->region_group,
		.facts = facts,
	};
	size_t n_bytes = SWIM_HEAD_BYTES;

	for (uint32_t page = 0; page < CONTENT_MAX_PAGES; page++) {
		const struct fact *fact = facts_find(ours, CONTENT_SERVICES + page);

		if (!fact || !(groups->pages_to_push >> page & 1))
			continue;
		if (n_bytes + swim_fact_bytes(&fact->said) > SWIM_MAX_STREAM_BYTES) {
			send_to_all(groups, level, &message);
			message.n_facts = 0;
			n_bytes = SWIM_HEAD_BYTES;
		}
		facts[message.n_facts++] = fact->said;
		n_bytes += swim_fact_bytes(&fact->said);
	}
	send_to_all(groups, level, &message);
}

mono_t push_run(struct groups *groups)
{
	if (groups->pages_to_push == 0)
		return MONO_NEVER;
	if (!groups_due(groups, groups->push_at))
		return groups->push_at;
	for (enum level level = 0; level < N_LEVELS; level++) {
		if (groups->in[level].swim)
			push_in_group(groups, level);
	}
	groups->pages_to_push = 0;
	return MONO_NEVER;
}
