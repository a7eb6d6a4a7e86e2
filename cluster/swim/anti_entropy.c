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
	struct packet packet;

	packet_begin(&packet, swim, SWIM_SYNC_OPEN, SWIM_TCP);
	uint64_t *hashes = arena_take(&swim->arena, sizeof(swim->hashes));
	if (!hashes) {
		count(swim, SWIM_N_NO_MEMORY);
		return;
	}
	memcpy(hashes, swim->hashes, sizeof(swim->hashes));
	packet.send.message.hashes = hashes;
	packet.send.message.is_newcomer = !with && swim->is_newcomer;
	packet_add_member(&packet, swim->me, true); /* the peer may not know this member */
	packet_send(&packet, with, addr);
	count(swim, SWIM_N_SYNCS);
}

void sync_want(struct swim *swim, const struct member_id *with, const struct addr *addr)
{
	if (swim->leaving || !due(swim, swim->want_sync_at))
		return;
	swim->want_sync_at = mono_add_ms(swim->now, SYNC_SPACING_MS + leeway_ms(swim));
	open_sync(swim, with, addr);
}

static uint32_t again_ms(const struct swim *swim)
{
	return swim->conf->sync_again_ms + leeway_ms(swim);
}

/* Many arrivals at once mean that a group is forming or a partition is healing. Syncs then repeat
 * quickly until several bring nothing new. A single newcomer is left to gossip. */
void sync_on_arrival(struct swim *swim)
{
	enum { MANY = 16, QUIET = 3 }; /* share of the group; idle syncs */

	swim->n_arrived++;
	if (swim->n_hungry == 0 && swim->n_arrived * MANY < swim->members.n_live)
		return;
	swim->n_hungry = QUIET;
	swim->sync_at = mono_min(swim->sync_at, jittered(swim, again_ms(swim)));
}

void sync_open_seed(struct swim *swim, const struct addr *addr)
{
	open_sync(swim, NULL, addr);
}

/* An outgoing SYNC_DATA, which may span several messages. */
struct data {
	struct packet packet;
	const struct swim_event *asked;
	bool reply_wanted;
	uint32_t skip_stamp; /* the peer already has items with this stamp; 0: none */
	size_t sent_bytes;
};

static bool bucket_in(const uint8_t *buckets, size_t bucket)
{
	return buckets[bucket / 8] >> bucket % 8 & 1;
}

static void bucket_add(uint8_t *buckets, size_t bucket)
{
	buckets[bucket / 8] |= (uint8_t)(1u << bucket % 8);
}

static void data_begin(struct data *data, struct swim *swim)
{
	packet_begin(&data->packet, swim, SWIM_SYNC_DATA, SWIM_TCP);
	data->packet.send.message.reply_wanted = data->reply_wanted;
}

static void data_flush(struct data *data)
{
	data->sent_bytes += data->packet.used_bytes;
	packet_send(&data->packet, &data->asked->from, &data->asked->addr);
}

/* Sends the full packet, and continues the same bucket in a new one. */
static void data_next(struct data *data, size_t bucket)
{
	struct swim *swim = data->packet.swim;

	data_flush(data);
	data_begin(data, swim);
	bucket_add(data->packet.send.message.buckets, bucket);
}

/* Rate-limits bulk facts. While a large cluster forms, syncs are constant and all summaries differ.
 */
static bool may_send_bulk(struct swim *swim, const struct swim_fact *fact)
{
	const struct swim_conf *conf = swim->conf;
	double us_a_byte = 1e6 / (double)conf->big_bytes_per_s;

	if (!due(swim,
		 mono_add_us(swim->bulk_at, -(int64_t)((double)conf->sync_max_bytes * us_a_byte))))
		return false;
	swim->bulk_at = mono_add_us(mono_max(swim->bulk_at, swim->now),
				    (int64_t)((double)swim_fact_bytes(fact) * us_a_byte));
	return true;
}

static void data_add_member(struct data *data, struct member *member, size_t bucket)
{
	uint32_t skip = data->skip_stamp;

	if (!skip || member->sync_stamp != skip) {
		if (!packet_add_member(&data->packet, member, true)) {
			data_next(data, bucket);
			packet_add_member(&data->packet, member, true);
		}
	}
	for (size_t i = 0; i < member->facts.n; i++) {
		const struct fact *fact = member->facts.all[i];

		if (skip && fact->sync_stamp == skip)
			continue;
		if (is_bulk(data->packet.swim, fact->said.key) &&
		    !may_send_bulk(data->packet.swim, &fact->said))
			continue;
		if (!packet_add_fact(&data->packet, &fact->said)) {
			data_next(data, bucket);
			packet_add_fact(&data->packet, &fact->said);
		}
	}
}

static bool is_full(const struct swim *swim, const struct data *data)
{
	return data->sent_bytes + data->packet.used_bytes >= swim->conf->sync_max_bytes;
}

/* Starts at a random bucket, so that the next sync sends others if this one is truncated. */
static void add_living(struct swim *swim, struct data *data, const uint8_t *buckets)
{
	size_t first = rng_below(&swim->rng, SWIM_BUCKETS);

	for (size_t i = 0; i < SWIM_BUCKETS && !is_full(swim, data); i++) {
		size_t bucket = (first + i) % SWIM_BUCKETS;
		struct member *member;

		if (!bucket_in(buckets, bucket))
			continue;
		bucket_add(data->packet.send.message.buckets, bucket);
		LIST_FOREACH (member, &swim->members.buckets[bucket], by_bucket) {
			if (is_live(member))
				data_add_member(data, member, bucket);
		}
	}
}

static void add_gone(struct swim *swim, struct data *data, const uint8_t *buckets)
{
	struct member *member;

	LIST_FOREACH (member, &swim->members.gone, by_state) {
		size_t bucket = member->id.bytes[0];

		if (bucket_in(buckets, bucket) && !roster_fading(swim, member) &&
		    !is_full(swim, data))
			data_add_member(data, member, bucket);
	}
}

/* A newcomer must know an accuser to accept its dead claims. Live members therefore come first,
 * then the tombstones, newest first. */
static void send_data(struct swim *swim, struct data *data, const uint8_t *buckets)
{
	data_begin(data, swim);
	add_living(swim, data, buckets);
	add_gone(swim, data, buckets);
	const struct swim_message *message = &data->packet.send.message;
	if (!data->skip_stamp || message->n_claims || message->n_facts)
		data_flush(data);
}

void sync_on_open(struct swim *swim, const struct swim_event *event)
{
	uint8_t differing[SWIM_BUCKETS / 8] = { 0 };
	size_t n = 0;

	for (size_t i = 0; i < SWIM_BUCKETS; i++) {
		if (event->message->hashes[i] != swim->hashes[i]) {
			bucket_add(differing, i);
			n++;
		}
	}
	swim->counters[SWIM_N_SYNC_BUCKETS] += n;
	struct data data = { .asked = event, .reply_wanted = n > 0 };
	send_data(swim, &data, differing);
}

/* Stamps the items that match the message exactly, so that the reply omits them. */
static void stamp_known(struct swim *swim, const struct swim_message *message)
{
	uint32_t stamp = swim->sync_stamp;

	for (size_t i = 0; i < message->n_claims; i++) {
		const struct swim_claim *claim = &message->claims[i];
		struct member *member = members_find(&swim->members, &claim->subject);

		if (member && claim->incarnation == member->incarnation)
			member->sync_stamp =
				(int)claim->kind == (int)member->state || is_live(member) ? stamp
											  : 0;
	}
	for (size_t i = 0; i < message->n_facts; i++) {
		const struct member *owner = members_find(&swim->members, &message->facts[i].owner);
		struct fact *fact = owner ? facts_find(&owner->facts, message->facts[i].key) : NULL;

		if (fact && fact_same(&fact->said, &message->facts[i]))
			fact->sync_stamp = stamp;
	}
}

void sync_on_data(struct swim *swim, const struct swim_event *event)
{
	if (!event->message->reply_wanted)
		return;
	if (!swim->sync_goes_on && ++swim->sync_stamp == 0)
		swim->sync_stamp = 1;
	stamp_known(swim, event->message);
	swim->sync_goes_on = event->more;
	if (event->more)
		return;
	struct data data = { .asked = event, .skip_stamp = swim->sync_stamp };
	send_data(swim, &data, event->message->buckets);
}

mono_t sync_run(struct swim *swim)
{
	struct member *with[2];

	if (swim->leaving)
		return MONO_NEVER;
	if (due(swim, swim->sync_at)) {
		size_t n = pick_live(swim, NULL, swim->n_hungry ? 2 : 1, with);

		for (size_t i = 0; i < n; i++)
			open_sync(swim, &with[i]->id, &with[i]->alive.addr);
		swim->n_arrived = 0;
		swim->n_hungry -= swim->n_hungry > 0;
		swim->sync_at = jittered(
			swim, swim->n_hungry ? again_ms(swim)
					     : swim_sync_period_ms(swim->conf, swim_n_live(swim)));
	}
	return swim->sync_at;
}
