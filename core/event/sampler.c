/* SPDX-License-Identifier: Apache-2.0
 *
 * sampler: once a reservoir is full, the nth request replaces a random record with a probability of
 * about SAMPLER_RESERVOIR / n. The gaps are drawn in advance, so the other requests only count
 * down.
 */
#include "core/event/sampler.h"

#include <sched.h>
#include <stdatomic.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/rng.h"

enum {
	N_PERIODS = SAMPLER_WINDOW_S / SAMPLER_PERIOD_S + 1,
	FIRST_KEY_SLOT = N_PERIODS * SAMPLER_RESERVOIR,
	N_SAMPLER_SLOTS = FIRST_KEY_SLOT + SAMPLER_KEYS,
};

/* The reservoir already counts the request. */
static const double key_record_weight = 1e-6;

struct sampler_store {
	atomic_bool is_in_use; /* the worker skips a request while a reader has it */
	bool is_in_period;     /* a period starts with a request, so an idle worker has no timer */
	struct loop_timer timer;
	struct rng rng;
	unsigned period;
	uint64_t gap; /* where the countdown started */
	uint64_t n_requests[N_PERIODS];
	struct sampler_slot {
		mono_t at;
		size_t len;
	} slots[N_SAMPLER_SLOTS];
	size_t record_bytes;
	uint8_t records[];
};

struct copied_record {
	double weight;
	size_t len;
};

static void end_sampler_period(void *arg)
{
	struct sampler *sampler = arg;

	sampler->store->is_in_period = false;
	sampler->countdown = sampler->store->gap = 1;
	memset(sampler->is_new_key, true, sizeof(sampler->is_new_key));
}

int sampler_init(struct sampler *sampler, struct loop *loop, size_t record_bytes, uint64_t seed)
{
	struct sampler_store *store = calloc(1, sizeof(*store) + N_SAMPLER_SLOTS * record_bytes);

	if (!store)
		return err_new(-ENOMEM);
	sampler->store = store;
	store->record_bytes = record_bytes;
	rng_seed(&store->rng, seed);
	loop_timer_init(&store->timer, loop, end_sampler_period, sampler);
	end_sampler_period(sampler);
	return 0;
}

void sampler_fini(struct sampler *sampler)
{
	if (sampler->store)
		loop_timer_stop(&sampler->store->timer);
	free(sampler->store);
	*sampler = (struct sampler){ .store = NULL };
}

static void fill_sampler_slot(struct sampler_store *store, size_t i, mono_t now, struct span record)
{
	store->slots[i] = (struct sampler_slot){ now, record.len };
	if (record.len)
		memcpy(store->records + i * store->record_bytes, record.at, record.len);
}

static size_t choose_reservoir_slot(struct sampler_store *store)
{
	uint64_t n = store->n_requests[store->period] += store->gap, i = n - 1;

	if (n > SAMPLER_RESERVOIR) {
		uint64_t random = rng_u64(&store->rng);

		i = random % SAMPLER_RESERVOIR;
		store->gap = 1 + (random >> 16) % (2 * n - SAMPLER_RESERVOIR) / SAMPLER_RESERVOIR;
	}
	return (size_t)store->period * SAMPLER_RESERVOIR + i;
}

void sampler_add(struct sampler *sampler, uint32_t key, struct span record)
{
	struct sampler_store *store = sampler->store;
	mono_t now = loop_now(store->timer.loop);

	MUST(record.len <= store->record_bytes);
	if (atomic_exchange_explicit(&store->is_in_use, true, memory_order_acquire)) {
		sampler->countdown += sampler->countdown == 0;
		return;
	}
	if (!store->is_in_period) {
		store->is_in_period = true;
		store->period = (store->period + 1) % N_PERIODS;
		store->n_requests[store->period] = 0;
		loop_timer_set(&store->timer, mono_add_ms(now, SAMPLER_PERIOD_S * MS_PER_S));
	}
	if (sampler->countdown == 0) {
		fill_sampler_slot(store, choose_reservoir_slot(store), now, record);
		sampler->countdown = store->gap;
	}
	if (sampler->is_new_key[key % SAMPLER_KEYS] && record.len) {
		sampler->is_new_key[key % SAMPLER_KEYS] = false;
		fill_sampler_slot(store, FIRST_KEY_SLOT + key % SAMPLER_KEYS, now, record);
	}
	atomic_store_explicit(&store->is_in_use, false, memory_order_release);
}

/* 0: the slot is left from an earlier period. */
static double sampler_slot_weight(const struct sampler_store *store, size_t i)
{
	if (i >= FIRST_KEY_SLOT)
		return key_record_weight;
	uint64_t n = store->n_requests[i / SAMPLER_RESERVOIR];

	return i % SAMPLER_RESERVOIR < n ? MAX(1.0, (double)n / SAMPLER_RESERVOIR) : 0;
}

void sampler_copy(const struct sampler *sampler, mono_t now, struct buf *sample)
{
	struct sampler_store *store = sampler->store;

	if (!store)
		return;
	while (atomic_exchange_explicit(&store->is_in_use, true, memory_order_acquire))
		sched_yield();
	for (size_t i = 0; i < N_SAMPLER_SLOTS; i++) {
		const struct copied_record head = { sampler_slot_weight(store, i),
						    store->slots[i].len };

		if (!head.len || head.weight <= 0 ||
		    mono_diff_ms(now, store->slots[i].at) > SAMPLER_WINDOW_S * MS_PER_S)
			continue;
		buf_add(sample, span_of(&head, sizeof(head)));
		buf_add(sample, span_of(store->records + i * store->record_bytes, head.len));
	}
	atomic_store_explicit(&store->is_in_use, false, memory_order_release);
}

bool sampler_next(struct span *sample, void *ret_record, double *ret_weight)
{
	struct copied_record head;

	if (sample->len < sizeof(head))
		return false;
	memcpy(&head, sample->at, sizeof(head));
	if (sample->len - sizeof(head) < head.len)
		return false;
	memcpy(ret_record, sample->at + sizeof(head), head.len);
	*ret_weight = head.weight;
	*sample = span_from(*sample, sizeof(head) + head.len);
	return true;
}
