/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_stats: the atomics are relaxed, because no other memory depends on their values; only the
 * reference count orders anything. The latency average and its time share one word, so that a
 * sample is one compare-and-swap and concurrent samples all count.
 */
#include "edge/origin/origin_stats.h"

#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"

#define TABLE_KIND OBJ_KIND('o', 's', 't', 't')

enum { HALF_LIFE_MS = 5000, DOUBLE_LIFE_MS = 2 * HALF_LIFE_MS, LINGER_MS = 600 * 1000 };

_Static_assert(offsetof(struct origin_stats, outcomes) == ORIGIN_STATS_LINE,
	       "a line of cache each");

struct origin_stats *origin_stats_new(uint64_t id)
{
	struct origin_stats *stats = aligned_alloc(ORIGIN_STATS_LINE, sizeof(*stats));

	if (!stats)
		return NULL;
	memset(stats, 0, sizeof(*stats));
	stats->id = id;
	atomic_store_explicit(&stats->n_refs, 1, memory_order_relaxed);
	return stats;
}

struct origin_stats *origin_stats_ref(struct origin_stats *stats)
{
	uint32_t n = atomic_fetch_add_explicit(&stats->n_refs, 1, memory_order_relaxed);

	MUST(n > 0 && n < UINT32_MAX);
	return stats;
}

void origin_stats_unref(struct origin_stats *stats)
{
	if (!stats)
		return;
	uint32_t n = atomic_fetch_sub_explicit(&stats->n_refs, 1, memory_order_acq_rel);
	MUST(n > 0);
	if (n == 1)
		free(stats);
}

bool origin_stats_enter(struct origin_stats *stats, uint32_t max)
{
	uint32_t n = origin_stats_busy(stats);

	if (max == 0) {
		atomic_fetch_add_explicit(&stats->n_busy, 1, memory_order_relaxed);
		return true;
	}
	/* The count must never overshoot: another worker would see a full origin, and wait. */
	do {
		if (n >= max)
			return false;
	} while (!atomic_compare_exchange_weak_explicit(
		&stats->n_busy, &n, n + 1, memory_order_relaxed, memory_order_relaxed));
	return true;
}

void origin_stats_exit(struct origin_stats *stats)
{
	uint32_t n = atomic_fetch_sub_explicit(&stats->n_busy, 1, memory_order_relaxed);

	MUST(n > 0);
}

static uint32_t wrapping_ms(mono_t now)
{
	return (uint32_t)(now.ns / NS_PER_MS); /* wraps: only differences count */
}

/* Exponential decay, interpolated linearly between half-lives. */
static uint32_t decay_latency(uint32_t value, uint32_t age_ms)
{
	uint32_t halves = age_ms / HALF_LIFE_MS;

	if (age_ms > INT32_MAX) /* another worker's clock reading is slightly newer */
		return value;
	if (halves >= 32)
		return 0;
	value >>= halves;
	return value - (uint32_t)((uint64_t)value * (age_ms % HALF_LIFE_MS) / DOUBLE_LIFE_MS);
}

static uint32_t peak_ewma(uint32_t before, uint32_t age_ms, uint32_t sample)
{
	if (sample >= before)
		return sample;
	return sample + decay_latency(before - sample, age_ms);
}

void origin_stats_latency(struct origin_stats *stats, uint32_t latency_us, mono_t now)
{
	uint64_t word = atomic_load_explicit(&stats->latency, memory_order_relaxed), next;
	uint32_t now_ms = wrapping_ms(now);

	do {
		uint32_t then_ms = (uint32_t)(word >> 32);
		next = (uint64_t)now_ms << 32 |
		       peak_ewma((uint32_t)word, now_ms - then_ms, latency_us);
	} while (!atomic_compare_exchange_weak_explicit(
		&stats->latency, &word, next, memory_order_relaxed, memory_order_relaxed));
}

uint32_t origin_stats_latency_us(const struct origin_stats *stats, mono_t now)
{
	uint64_t word = atomic_load_explicit(&stats->latency, memory_order_relaxed);

	return decay_latency((uint32_t)word, wrapping_ms(now) - (uint32_t)(word >> 32));
}

void origin_stats_result(struct origin_stats *stats, bool failed)
{
	atomic_fetch_add_explicit(&stats->n_requests, 1, memory_order_relaxed);
	if (failed) {
		atomic_store_explicit(&stats->failed_at_ns, mono_read().ns, memory_order_relaxed);
		atomic_fetch_add_explicit(&stats->n_failed, 1, memory_order_relaxed);
		atomic_fetch_add_explicit(&stats->n_failed_in_a_row, 1, memory_order_relaxed);
	} else if (atomic_load_explicit(&stats->n_failed_in_a_row, memory_order_relaxed)) {
		atomic_store_explicit(&stats->n_failed_in_a_row, 0, memory_order_relaxed);
	}
}

void origin_stats_up(struct origin_stats *stats, bool up, mono_t now)
{
	bool was_down = atomic_load_explicit(&stats->up_at_ns, memory_order_relaxed) == INT64_MAX;

	if (!up)
		atomic_store_explicit(&stats->up_at_ns, INT64_MAX, memory_order_relaxed);
	else if (was_down)
		atomic_store_explicit(&stats->up_at_ns, now.ns, memory_order_relaxed);
}

/* ---- the table ---- */

struct stats_entry {
	UT_hash_handle hh;
	struct origin_stats *stats; /* a reference; its id is the key */
	mono_t used_at;
};

struct origin_stats_table {
	uint32_t kind;
	struct stats_entry *entries;
};

static struct span stats_key(const uint64_t *id)
{
	return span_of(id, sizeof(*id));
}

int origin_stats_table_new(struct origin_stats_table **ret_table)
{
	*ret_table = OBJ_NEW(struct origin_stats_table, TABLE_KIND);
	return *ret_table ? 0 : err_new(-ENOMEM);
}

static void stats_entry_free(struct origin_stats_table *table, struct stats_entry *entry)
{
	TABLE_DELETE(table->entries, entry);
	origin_stats_unref(entry->stats);
	free(entry);
}

void origin_stats_table_free(struct origin_stats_table *table)
{
	struct stats_entry *entry, *next;

	if (!table)
		return;
	TABLE_FOREACH (table->entries, entry, next)
		stats_entry_free(table, entry);
	OBJ_FREE(table);
}

static struct stats_entry *stats_entry_new(struct origin_stats_table *table, uint64_t id)
{
	struct stats_entry *entry = calloc(1, sizeof(*entry));

	if (entry)
		entry->stats = origin_stats_new(id);
	if (!entry || !entry->stats ||
	    !TABLE_ADD(table->entries, stats_key(&entry->stats->id), entry)) {
		if (entry)
			origin_stats_unref(entry->stats);
		free(entry);
		return NULL;
	}
	return entry;
}

struct origin_stats *origin_stats_get(struct origin_stats_table *table, uint64_t id, mono_t now)
{
	struct stats_entry *entry;

	MUST(table->kind == TABLE_KIND);
	TABLE_FIND(table->entries, stats_key(&id), entry);
	if (!entry)
		entry = stats_entry_new(table, id);
	if (!entry)
		return NULL;
	entry->used_at = now;
	return origin_stats_ref(entry->stats);
}

void origin_stats_sweep(struct origin_stats_table *table, mono_t now)
{
	struct stats_entry *entry, *next;

	TABLE_FOREACH (table->entries, entry, next) {
		/* The only reference is the table's, and only this thread creates more. */
		if (atomic_load_explicit(&entry->stats->n_refs, memory_order_acquire) == 1 &&
		    mono_diff_ms(now, entry->used_at) >= LINGER_MS)
			stats_entry_free(table, entry);
	}
}

size_t origin_stats_count(const struct origin_stats_table *table)
{
	return TABLE_COUNT(table->entries);
}
