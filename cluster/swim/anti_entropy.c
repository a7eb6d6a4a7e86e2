/* SPDX-License-Identifier: Apache-2.0
 *
 * anti_entropy: push/pull state synchronization over TCP, which repairs lost gossip. Two members
 * exchange the hashes of 256 buckets, then the buckets that differ, then what the peer lacked:
 *
 *     OPEN hashes ->   <- DATA buckets, reply wanted   DATA the remainder ->
 *
 * Two members that agree exchange 2 KB, whatever the size of the group.
 */
#include "cluster/swim/swim_priv.h"

#include "core/base/obj.h"

static void open_sync(struct swim *swim, const struct member_id *with, const struct addr *addr)
{
	struct swim_packet packet;

	packet_begin(&packet, swim, SWIM_SYNC_OPEN, SWIM_TCP);
	uint64_t *hashes = arena_take(&swim->arena, sizeof(swim->hashes));
	if (!hashes) {
		swim_count(swim, SWIM_N_NO_MEMORY);
		return;
	}
	memcpy(hashes, swim->hashes, sizeof(swim->hashes));
	packet.send.message.hashes = hashes;
	packet.send.message.is_newcomer = !with && swim->is_newcomer;
	packet_add_member(&packet, swim->me, true); /* the peer may not know this member */
	packet_send(&packet, with, addr);
	swim_count(swim, SWIM_N_SYNCS);
}

void sync_request(struct swim *swim, const struct member_id *with, const struct addr *addr)
{
	if (swim->leaving || !swim_is_due(swim, swim->want_sync_at))
		return;
	swim->want_sync_at = mono_add_ms(swim->now, SYNC_SPACING_MS + swim_lag_margin_ms(swim));
	open_sync(swim, with, addr);
}

uint32_t swim_sync_period_ms(const struct swim_conf *conf, size_t n)
{
	uint32_t doublings = 0;

	for (size_t at = 32; at < n; at *= 2)
		doublings++;
	return conf->sync_period_ms * (1 + doublings);
}

static uint32_t fast_sync_period_ms(const struct swim *swim)
{
	return swim->conf->sync_again_ms + swim_lag_margin_ms(swim);
}

/* Many arrivals at once mean that a group is forming or a partition is healing. Syncs then repeat
 * quickly until several bring nothing new. A single newcomer is left to gossip. */
void sync_on_arrival(struct swim *swim)
{
	enum { BURST_DIVISOR = 16, N_FAST_SYNCS = 3 }; /* share of the group; idle syncs */

	swim->n_arrived++;
	if (swim->n_fast_syncs == 0 && swim->n_arrived * BURST_DIVISOR < swim->members.n_live)
		return;
	swim->n_fast_syncs = N_FAST_SYNCS;
	swim->sync_at = mono_min(swim->sync_at, swim_jittered(swim, fast_sync_period_ms(swim)));
}

void sync_open_seed(struct swim *swim, const struct addr *addr)
{
	open_sync(swim, NULL, addr);
}

/* An outgoing SYNC_DATA, which may span several messages. */
struct sync_reply {
	struct swim_packet packet;
	const struct swim_event *request;
	bool reply_wanted;
	uint32_t skip_stamp; /* the peer already has items with this stamp; 0: none */
	size_t sent_bytes;
};

static bool bucket_is_set(const uint8_t *buckets, size_t bucket)
{
	return buckets[bucket / 8] >> bucket % 8 & 1;
}

static void bucket_set(uint8_t *buckets, size_t bucket)
{
	buckets[bucket / 8] |= (uint8_t)(1u << bucket % 8);
}

static void sync_reply_begin(struct sync_reply *data, struct swim *swim)
{
	packet_begin(&data->packet, swim, SWIM_SYNC_DATA, SWIM_TCP);
	data->packet.send.message.reply_wanted = data->reply_wanted;
}

static void sync_reply_flush(struct sync_reply *data)
{
	data->sent_bytes += data->packet.used_bytes;
	packet_send(&data->packet, &data->request->from, &data->request->addr);
}

/* Sends the full packet, and continues the same bucket in a new one. */
static void sync_reply_next(struct sync_reply *data, size_t bucket)
{
	struct swim *swim = data->packet.swim;

	sync_reply_flush(data);
	sync_reply_begin(data, swim);
	bucket_set(data->packet.send.message.buckets, bucket);
}

/* Rate-limits bulk facts. While a large cluster forms, syncs are constant and all summaries differ.
 */
static bool may_send_bulk(struct swim *swim, const struct swim_fact *fact)
{
	const struct swim_conf *conf = swim->conf;
	double us_a_byte = 1e6 / (double)conf->big_bytes_per_s;

	if (!swim_is_due(swim, mono_add_us(swim->bulk_at,
					   -(int64_t)((double)conf->sync_max_bytes * us_a_byte))))
		return false;
	swim->bulk_at = mono_add_us(mono_max(swim->bulk_at, swim->now),
				    (int64_t)((double)swim_fact_bytes(fact) * us_a_byte));
	return true;
}

static void sync_reply_add_member(struct sync_reply *data, struct member *member, size_t bucket)
{
	uint32_t skip = data->skip_stamp;

	if (!skip || member->sync_stamp != skip) {
		if (!packet_add_member(&data->packet, member, true)) {
			sync_reply_next(data, bucket);
			packet_add_member(&data->packet, member, true);
		}
	}
	for (size_t i = 0; i < member->facts.n; i++) {
		const struct fact *fact = member->facts.all[i];

		if (skip && fact->sync_stamp == skip)
			continue;
		if (swim_is_bulk(data->packet.swim, fact->record.key) &&
		    !may_send_bulk(data->packet.swim, &fact->record))
			continue;
		if (!packet_add_fact(&data->packet, &fact->record)) {
			sync_reply_next(data, bucket);
			packet_add_fact(&data->packet, &fact->record);
		}
	}
}

static bool sync_reply_is_full(const struct swim *swim, const struct sync_reply *data)
{
	return data->sent_bytes + data->packet.used_bytes >= swim->conf->sync_max_bytes;
}

/* Starts at a random bucket, so that the next sync sends others if this one is truncated. */
static void sync_add_live(struct swim *swim, struct sync_reply *data, const uint8_t *buckets)
{
	size_t first = rng_below(&swim->rng, SWIM_BUCKETS);

	for (size_t i = 0; i < SWIM_BUCKETS && !sync_reply_is_full(swim, data); i++) {
		size_t bucket = (first + i) % SWIM_BUCKETS;
		struct member *member;

		if (!bucket_is_set(buckets, bucket))
			continue;
		bucket_set(data->packet.send.message.buckets, bucket);
		LIST_FOREACH (member, &swim->members.buckets[bucket], by_bucket) {
			if (swim_is_live(member))
				sync_reply_add_member(data, member, bucket);
		}
	}
}

static void sync_add_tombstones(struct swim *swim, struct sync_reply *data, const uint8_t *buckets)
{
	struct member *member;

	LIST_FOREACH (member, &swim->members.gone, by_state) {
		size_t bucket = member->id.bytes[0];

		if (bucket_is_set(buckets, bucket) && !member_list_is_expiring(swim, member) &&
		    !sync_reply_is_full(swim, data))
			sync_reply_add_member(data, member, bucket);
	}
}

/* A newcomer must know an accuser to accept its dead claims. Live members therefore come first,
 * then the tombstones, newest first. */
static void send_sync_reply(struct swim *swim, struct sync_reply *data, const uint8_t *buckets)
{
	sync_reply_begin(data, swim);
	sync_add_live(swim, data, buckets);
	sync_add_tombstones(swim, data, buckets);
	const struct swim_message *message = &data->packet.send.message;
	if (!data->skip_stamp || message->n_claims || message->n_facts)
		sync_reply_flush(data);
}

void sync_on_open(struct swim *swim, const struct swim_event *event)
{
	uint8_t differing[SWIM_BUCKETS / 8] = { 0 };
	size_t n = 0;

	for (size_t i = 0; i < SWIM_BUCKETS; i++) {
		if (event->message->hashes[i] != swim->hashes[i]) {
			bucket_set(differing, i);
			n++;
		}
	}
	swim->counters[SWIM_N_SYNC_BUCKETS] += n;
	struct sync_reply data = { .request = event, .reply_wanted = n > 0 };
	send_sync_reply(swim, &data, differing);
}

/* Stamps the items that match the message exactly, so that the reply omits them. */
static void mark_known_to_peer(struct swim *swim, const struct swim_message *message)
{
	uint32_t stamp = swim->sync_stamp;

	for (size_t i = 0; i < message->n_claims; i++) {
		const struct swim_claim *claim = &message->claims[i];
		struct member *member = members_find(&swim->members, &claim->subject);

		if (member && claim->incarnation == member->incarnation)
			member->sync_stamp =
				(int)claim->kind == (int)member->state || swim_is_live(member)
					? stamp
					: 0;
	}
	for (size_t i = 0; i < message->n_facts; i++) {
		const struct member *owner = members_find(&swim->members, &message->facts[i].owner);
		struct fact *fact = owner ? facts_find(&owner->facts, message->facts[i].key) : NULL;

		if (fact && fact_same(&fact->record, &message->facts[i]))
			fact->sync_stamp = stamp;
	}
}

void sync_on_data(struct swim *swim, const struct swim_event *event)
{
	if (!event->message->reply_wanted)
		return;
	if (!swim->sync_continues && ++swim->sync_stamp == 0)
		swim->sync_stamp = 1;
	mark_known_to_peer(swim, event->message);
	swim->sync_continues = event->more;
	if (event->more)
		return;
	struct sync_reply data = { .request = event, .skip_stamp = swim->sync_stamp };
	send_sync_reply(swim, &data, event->message->buckets);
}

mono_t sync_run(struct swim *swim)
{
	struct member *with[2];

	if (swim->leaving)
		return MONO_NEVER;
	if (swim_is_due(swim, swim->sync_at)) {
		size_t n = swim_pick_live(swim, NULL, swim->n_fast_syncs ? 2 : 1, with);

		for (size_t i = 0; i < n; i++)
			open_sync(swim, &with[i]->id, &with[i]->alive.addr);
		swim->n_arrived = 0;
		swim->n_fast_syncs -= swim->n_fast_syncs > 0;
		swim->sync_at = swim_jittered(
			swim, swim->n_fast_syncs
				      ? fast_sync_period_ms(swim)
				      : swim_sync_period_ms(swim->conf, swim_n_live(swim)));
	}
	return swim->sync_at;
}
