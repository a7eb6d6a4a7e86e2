/* SPDX-License-Identifier: Apache-2.0
 *
 * region_rtt_channel: an edge of the WAN group publishes its round-trip times to other regions, so
 * that GTMs can plan spillover. The failure detector's pings have already measured them.
 */
#include "cluster/agent/channel.h"
#include "cluster/codec/fact_codec.h"
#include "cluster/records/region_rtt_record.h"

/* The interval between checks doubles, so that a new edge reports soon and jitter costs little. */
enum { FIRST_RTT_CHECK_S = 4, RTT_CHECK_MAX_S = 64 };

extern const struct cluster_channel region_rtt_channel;
struct region_rtt_channel {
	int age_s, interval_s; /* of the last check, and until the next */
};

static void measure_region_rtts(const struct agent *agent, const struct swim *wan,
				struct region_rtts *rtts)
{
	const struct certificate *own = agent_certificate(agent, &swim_me(wan)->id);
	size_t n;
	const struct member *const *members = swim_members(wan, &n);

	for (size_t i = 0; own && i < n; i++) {
		const struct certificate *peer = agent_certificate(agent, &members[i]->id);

		if (member_is_live(members[i]->state) && members[i]->srtt_us && peer &&
		    (peer->roles & ROLE_EDGE) && strcmp(peer->region, own->region) != 0)
			region_rtts_add(rtts, span_str(peer->region),
					(uint16_t)(members[i]->srtt_us / 1000));
	}
}

static void publish_region_rtts(struct agent *agent, const struct swim *wan)
{
	const uint32_t key = fact_record_key(RECORD_REGION_RTTS);
	struct region_rtts published, current = { 0 };
	CLEANUP(buf_fini) struct buf record;

	buf_init(&record, GOSSIP_RECORD_MAX_BYTES);
	region_rtts_unpack(facts_bytes(&swim_me(wan)->facts, key), &published);
	measure_region_rtts(agent, wan, &current);
	region_rtts_pack(&current, &record);
	if (!record.failed && region_rtts_have_changed(&published, &current))
		agent_publish(agent, key, buf_span(&record));
}

static void region_rtt_channel_every_second(struct agent *agent)
{
	struct region_rtt_channel *channel = CHANNEL_STATE(agent, region_rtt_channel);
	const struct swim *wan = groups_swim(agent->groups, LEVEL_WAN);

	if (agent->role != ROLE_EDGE || agent->leaving || !wan ||
	    ++channel->age_s < MAX(channel->interval_s, FIRST_RTT_CHECK_S))
		return;
	channel->interval_s = MIN(2 * channel->age_s, RTT_CHECK_MAX_S);
	channel->age_s = 0;
	publish_region_rtts(agent, wan);
}

const struct cluster_channel region_rtt_channel = {
	.state_size = sizeof(struct region_rtt_channel),
	.every_second = region_rtt_channel_every_second,
};
