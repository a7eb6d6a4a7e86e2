/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_table: a network has its latest samples, one byte each, and an exponentially decaying weight.
 * It lives in one of two buckets and never moves, so a cursor can be a slot number. Each width has
 * its own buckets. A network that is evicted or gets no slot counts towards the next wider one.
 */
#include "cluster/latency/rtt_table.h"

#include "cluster/latency/arrivals.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

#define RTT_TABLE_KIND OBJ_KIND('r', 't', 't', 't')
#define NO_SLOT        UINT32_MAX

enum {
	BUCKET_SLOTS = 8, /* their keys fill a cache line */
	MAX_SAMPLES = DIGEST_MEDIAN_OF,
	/* On average one sample is stored per interval, so that one burst cannot set the median. */
	SAMPLE_EVERY_S = 2,
	MAX_WEIGHT = UINT8_MAX,
	HALF_LIFE_S = 4 * 3600,
	REFRESH_S = 3600,
	CHANGE_STEPS = 2,
	GRACE_S = 120,    /* a new network cannot be evicted for this long */
	MAX_IN_GRACE = 2, /* in a full bucket, so a flood of new networks cannot evict the rest */
	OUTDATED_S = 60,  /* a row this much older than the entry is ignored */
};

struct rtt_entry {
	int32_t created_s, last_s;
	struct arrivals arrivals;
	uint32_t next_touched; /* belongs to the slot, as does is_touched */
	bool is_touched;
	uint8_t weight; /* at last_s */
	uint8_t credit; /* samples that may be stored now */
	uint8_t reported_step, reported_spread, reported_samples; /* no samples: never reported */
	bool is_due;
	uint8_t n_samples;
	uint8_t samples[MAX_SAMPLES]; /* steps, the newest first */
};

struct rtt_table {
	uint32_t kind;
	uint64_t seed;
	uint32_t first_bucket[NET_WIDEST + 2]; /* of each width, and the end */
	uint32_t n_slots, n_nets;
	net_key *nets;      /* by slot; 0: free. Buckets fill from the front. */
	uint32_t *versions; /* by slot: the version of its last change */
	struct rtt_entry *entries;
	uint32_t first_touched, last_touched; /* the queue of slots that may have changed */
	uint32_t version;                     /* the latest that a reader has started to read */
	bool has_changes;                     /* since that version */
};

int rtt_table_new(size_t max_bytes, uint64_t seed, struct rtt_table **ret_table)
{
	const size_t slot_bytes = sizeof(net_key) + sizeof(uint32_t) + sizeof(struct rtt_entry);
	struct rtt_table *table = OBJ_NEW(struct rtt_table, RTT_TABLE_KIND);

	MUST(max_bytes >= RTT_TABLE_MIN_BYTES && max_bytes <= UINT32_MAX);
	if (!table)
		return err_new(-ENOMEM);
	uint32_t n_buckets = (uint32_t)((max_bytes - sizeof(*table)) / slot_bytes / BUCKET_SLOTS);

	MUST(n_buckets >= 32); /* each width has one */
	table->seed = seed;
	table->first_bucket[NET_WIDE] = n_buckets - n_buckets / 32 * 3;
	table->first_bucket[NET_WIDEST] = n_buckets - n_buckets / 32;
	table->first_bucket[NET_WIDEST + 1] = n_buckets;
	table->n_slots = n_buckets * BUCKET_SLOTS;
	table->first_touched = NO_SLOT;
	table->nets = calloc(table->n_slots, sizeof(*table->nets));
	table->versions = calloc(table->n_slots, sizeof(*table->versions));
	table->entries = calloc(table->n_slots, sizeof(*table->entries));
	if (!table->nets || !table->versions || !table->entries) {
		rtt_table_free(table);
		return err_new(-ENOMEM);
	}
	*ret_table = table;
	return 0;
}

void rtt_table_free(struct rtt_table *table)
{
	if (!table)
		return;
	free(table->nets);
	free(table->versions);
	free(table->entries);
	OBJ_FREE(table);
}

size_t rtt_table_n_nets(const struct rtt_table *table)
{
	return table->n_nets;
}

/* ---- one network ---- */

/* Counts the periods since the last sample. They start at creation, so they do not all end at once.
 */
static int32_t rtt_periods_since(const struct rtt_entry *entry, int32_t now_s, int32_t period_s)
{
	if (now_s <= entry->last_s)
		return 0;
	return (now_s - entry->created_s) / period_s -
	       (entry->last_s - entry->created_s) / period_s;
}

static uint8_t rtt_decayed(const struct rtt_entry *entry, int32_t now_s, uint8_t count)
{
	int32_t n = rtt_periods_since(entry, now_s, HALF_LIFE_S);

	return (uint8_t)(n < 8 ? count >> n : 0);
}

static void rtt_entry_age(struct rtt_entry *entry, int32_t now_s)
{
	int32_t credit = entry->credit + rtt_periods_since(entry, now_s, SAMPLE_EVERY_S);

	if (rtt_periods_since(entry, now_s, REFRESH_S) > 0)
		entry->is_due = true;
	entry->credit = (uint8_t)MIN(credit, MAX_SAMPLES);
	entry->weight = rtt_decayed(entry, now_s, entry->weight);
	entry->n_samples = rtt_decayed(entry, now_s, entry->n_samples);
	entry->last_s = MAX(entry->last_s, now_s);
}

static void rtt_entry_push(struct rtt_entry *entry, unsigned step)
{
	memmove(entry->samples + 1, entry->samples, MAX_SAMPLES - 1);
	entry->samples[0] = (uint8_t)step;
	if (entry->n_samples < MIN(entry->weight, MAX_SAMPLES))
		entry->n_samples++;
}

/* Stores synthetic samples that have the row's median and spread. */
static void rtt_entry_push_row(struct rtt_entry *entry, const struct digest_row *row)
{
	unsigned step = digest_step(row->rtt_us);
	unsigned spread = digest_spread_steps(row);
	const unsigned like[] = { step, MIN(step + spread, (unsigned)DIGEST_MAX_STEP),
				  step - MIN(step, spread) };

	for (uint32_t i = 0; i < row->n_samples && i < MAX_SAMPLES; i++)
		rtt_entry_push(entry, like[i % ARRAY_LEN(like)]);
}

/* Whether at least half of the samples are within these steps. */
static bool rtt_half_within(const struct rtt_entry *entry, int least, int most)
{
	unsigned n = 0;

	for (size_t i = 0; i < entry->n_samples; i++)
		n += (entry->samples[i] >= least) & (entry->samples[i] <= most);
	return 2 * n >= entry->n_samples;
}

/* Returns the smallest distance from a step that covers half of the samples; from 0, the median. */
static unsigned rtt_half_distance(const struct rtt_entry *entry, int from, int max)
{
	int reach = max;

	for (int bit = (max + 1) / 2; bit > 0; bit /= 2)
		if (rtt_half_within(entry, from - (reach - bit), from + (reach - bit)))
			reach -= bit;
	return (unsigned)reach;
}

static bool rtt_entry_changed(const struct rtt_entry *entry)
{
	return entry->is_due || entry->weight >= 2 * entry->reported_samples ||
	       rtt_half_within(entry, 0, entry->reported_step - CHANGE_STEPS) ||
	       !rtt_half_within(entry, 0, entry->reported_step + CHANGE_STEPS - 1);
}

static void rtt_entry_report(struct rtt_entry *entry)
{
	MUST(entry->weight > 0 && entry->n_samples > 0);
	entry->reported_step = (uint8_t)rtt_half_distance(entry, 0, DIGEST_MAX_STEP);
	entry->reported_spread =
		(uint8_t)rtt_half_distance(entry, entry->reported_step, DIGEST_MAX_SPREAD_STEPS);
	entry->reported_samples = (uint8_t)(1U << (31 - __builtin_clz(entry->weight)));
	entry->is_due = false;
}

/* Returns the row as last reported, so that GTMs that read at different times rank regions alike.
 */
static struct digest_row rtt_row_of(const struct rtt_table *table, uint32_t slot, int32_t now_s)
{
	const struct rtt_entry *entry = &table->entries[slot];

	return (struct digest_row){
		.net = table->nets[slot],
		.rtt_us = digest_step_us(entry->reported_step),
		.spread_us = digest_spread_us(entry->reported_step, entry->reported_spread),
		.n_samples = entry->reported_samples,
		.age_s = (uint32_t)MAX(now_s - entry->last_s, 0),
		.path = entry->arrivals.state,
		.path_age_s = entry->arrivals.state
				      ? (uint32_t)MAX(now_s - entry->arrivals.last_s, 0)
				      : 0,
	};
}

/* ---- slots and eviction ---- */

/* Returns the slot with the lowest weight among `other` and the evictable slots of a full bucket.
 */
static uint32_t rtt_pick_victim(const struct rtt_table *table, uint32_t first, uint32_t other,
				int32_t now_s)
{
	const struct rtt_entry *entries = table->entries;
	unsigned least = other == NO_SLOT
				 ? MAX_WEIGHT + 1
				 : rtt_decayed(&entries[other], now_s, entries[other].weight);
	unsigned n_in_grace = 0;
	uint32_t found = other;

	for (uint32_t slot = first; slot < first + BUCKET_SLOTS; slot++) {
		unsigned weight = rtt_decayed(&entries[slot], now_s, entries[slot].weight);

		if (now_s - entries[slot].created_s < GRACE_S) {
			n_in_grace++;
		} else if (weight < least) {
			least = weight;
			found = slot;
		}
	}
	return n_in_grace < MAX_IN_GRACE ? found : other;
}

/* Returns the network's slot, else a free one in the emptier bucket, else a victim, else NO_SLOT.
 */
static uint32_t rtt_slot_for(const struct rtt_table *table, net_key net, int32_t now_s)
{
	const uint32_t *range = &table->first_bucket[net_width_of(net)];
	uint64_t hash = hash_fixed(span_of(&net, sizeof(net)), table->seed);
	uint64_t n_buckets = range[1] - range[0];
	const uint32_t first[] = {
		(range[0] + (uint32_t)((hash >> 32) * n_buckets >> 32)) * BUCKET_SLOTS,
		(range[0] + (uint32_t)((hash & UINT32_MAX) * n_buckets >> 32)) * BUCKET_SLOTS,
	};

	/* Slots are never freed, so the network cannot be behind a free slot. */
	for (uint32_t i = 0; i < 2 * BUCKET_SLOTS; i++) {
		uint32_t slot = first[i % 2] + i / 2;

		if (table->nets[slot] == net || table->nets[slot] == 0)
			return slot;
	}
	return rtt_pick_victim(table, first[1], rtt_pick_victim(table, first[0], NO_SLOT, now_s),
			       now_s);
}

/* Assigns the slot to the network, and prepares it for samples from the time `at_s`. */
static struct rtt_entry *rtt_slot_touch(struct rtt_table *table, uint32_t slot, net_key net,
					int32_t at_s)
{
	struct rtt_entry *entry = &table->entries[slot];

	if (!entry->is_touched) {
		if (table->first_touched == NO_SLOT)
			table->first_touched = slot;
		else
			table->entries[table->last_touched].next_touched = slot;
		table->last_touched = slot;
		entry->next_touched = NO_SLOT;
	}
	if (table->nets[slot] != net) {
		table->n_nets += table->nets[slot] == 0;
		table->nets[slot] = net;
		*entry = (struct rtt_entry){ .created_s = at_s,
					     .last_s = at_s,
					     .next_touched = entry->next_touched,
					     .credit = MAX_SAMPLES };
	}
	entry->is_touched = true;
	rtt_entry_age(entry, at_s);
	return entry;
}

/* A row repeats samples that were reported before, so only one of them is certainly new. */
static void rtt_entry_merge(struct rtt_entry *entry, const struct digest_row *row, int32_t at_s)
{
	uint32_t weight = MAX(entry->weight + 1U, row->n_samples);

	if (entry->last_s - at_s > OUTDATED_S)
		return;
	entry->weight = (uint8_t)MIN(weight, (uint32_t)MAX_WEIGHT);
	if (row->n_samples > 1) {
		rtt_entry_push_row(entry, row);
	} else if (entry->credit > 0) {
		entry->credit--;
		rtt_entry_push(entry, digest_step(row->rtt_us));
	}
}

/* Returns false if a row is left without a slot. `row` is then that row: this one, or its victim.
 */
static bool rtt_table_insert(struct rtt_table *table, struct digest_row *row, int32_t now_s)
{
	const struct digest_row incoming = *row;
	int32_t at_s = now_s - (int32_t)MIN(incoming.age_s, (uint32_t)DIGEST_MAX_AGE_S);
	uint32_t slot = rtt_slot_for(table, incoming.net, now_s);

	if (slot == NO_SLOT)
		return false;
	bool has_slot = table->nets[slot] == incoming.net || table->nets[slot] == 0;

	if (!has_slot && !table->entries[slot].reported_samples)
		rtt_entry_report(&table->entries[slot]); /* it was just merged, with an age */
	if (!has_slot)
		*row = rtt_row_of(table, slot, now_s);
	rtt_entry_merge(rtt_slot_touch(table, slot, incoming.net, at_s), &incoming, at_s);
	return has_slot;
}

static void rtt_slot_publish(struct rtt_table *table, uint32_t slot)
{
	table->versions[slot] = table->version + 1;
	table->has_changes = true;
}

static uint32_t rtt_slot_find(const struct rtt_table *table, net_key net, int32_t now_s)
{
	uint32_t slot = rtt_slot_for(table, net, now_s);

	return slot != NO_SLOT && table->nets[slot] == net ? slot : NO_SLOT;
}

void rtt_table_merge(struct rtt_table *table, const struct digest_row *row, mono_t now)
{
	struct digest_row rest = *row;

	MUST(net_width_of(rest.net) <= NET_WIDEST);
	while (!rtt_table_insert(table, &rest, rtt_clock_s(now)) &&
	       net_width_of(rest.net) < NET_WIDEST) {
		rest.net = net_widen(rest.net, net_width_of(rest.net) + 1);
		rest.n_samples = 1; /* it counts once among its neighbours */
	}
	uint32_t slot = row->path ? rtt_slot_find(table, row->net, rtt_clock_s(now)) : NO_SLOT;

	if (slot != NO_SLOT &&
	    arrivals_merge(&table->entries[slot].arrivals, row, rtt_clock_s(now)))
		rtt_slot_publish(table, slot);
}

void rtt_table_add(struct rtt_table *table, net_key net, uint32_t rtt_us, mono_t now)
{
	const struct digest_row row = { .net = net, .rtt_us = rtt_us, .n_samples = 1 };

	rtt_table_merge(table, &row, now);
}

void rtt_table_add_arrival(struct rtt_table *table, net_key net, enum loss_sample loss, mono_t now)
{
	uint32_t slot = rtt_slot_find(table, net, rtt_clock_s(now));

	if (slot != NO_SLOT && arrivals_add(&table->entries[slot].arrivals, loss, rtt_clock_s(now)))
		rtt_slot_publish(table, slot);
}

bool rtt_table_find_stopped(struct rtt_table *table, mono_t now)
{
	bool has_steady = false;

	for (uint32_t slot = 0; slot < table->n_slots; slot++) {
		struct arrivals *arrivals = &table->entries[slot].arrivals;
		int32_t overdue_at_s =
			table->nets[slot] ? arrivals_overdue_at_s(arrivals) : INT32_MAX;

		has_steady |= overdue_at_s != INT32_MAX;
		if (rtt_clock_s(now) < overdue_at_s)
			continue;
		arrivals->state = PATH_STOPPED;
		rtt_slot_publish(table, slot);
	}
	return has_steady;
}

/* ---- reporting ---- */

bool rtt_table_next_change(struct rtt_table *table, mono_t now, struct digest_row *ret_row)
{
	while (table->first_touched != NO_SLOT) {
		uint32_t slot = table->first_touched;
		struct rtt_entry *entry = &table->entries[slot];

		table->first_touched = entry->next_touched;
		entry->is_touched = false;
		if (!rtt_entry_changed(entry))
			continue;
		rtt_entry_report(entry);
		*ret_row = rtt_row_of(table, slot, rtt_clock_s(now));
		rtt_slot_publish(table, slot);
		return true;
	}
	return false;
}

size_t rtt_table_read(struct rtt_table *table, struct rtt_cursor *cursor, mono_t now, size_t max,
		      struct digest_row *ret_rows)
{
	const uint32_t known = cursor->known;
	uint32_t slot = cursor->slot;
	size_t n = 0;

	MUST(max > 0);
	if (slot == 0) {
		table->version += table->has_changes;
		table->has_changes = false;
		cursor->reading = table->version;
	}
	if (known == table->version)
		slot = table->n_slots;
	for (; slot < table->n_slots && n < max; slot++)
		if (table->versions[slot] > known && table->entries[slot].reported_samples)
			ret_rows[n++] = rtt_row_of(table, slot, rtt_clock_s(now));
	cursor->slot = slot < table->n_slots ? slot : 0;
	if (cursor->slot == 0)
		cursor->known = cursor->reading;
	return n;
}
