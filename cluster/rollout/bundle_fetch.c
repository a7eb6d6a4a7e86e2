/* SPDX-License-Identifier: Apache-2.0
 *
 * bundle_fetch: two members share one TCP connection, which is slow on a long path with packet
 * loss. A fetch therefore uses several sources at once. A fast source gets more requests, and at
 * the end an idle source repeats the requests that are still outstanding.
 */
#include "cluster/rollout/bundle_fetch.h"

#include "core/base/gcra.h"
#include "core/base/obj.h"

enum {
	MIN_WINDOW = 2,       /* requests in flight to one source */
	MAX_WINDOW = 8,       /* half of what the source's connection can queue */
	FAST_ANSWER_MS = 500, /* a faster answer widens the window, and a slower one halves it */
	REPEAT_AFTER_MS = 100,
	MAX_REMOTE_COPIES = 3, /* of one request */
	BUSY_MS = 200,
	FAILED_MS = 2000,
	ONLY_SOURCE_MS = 5000,         /* without a chunk; it is then replaced */
	ONLY_SOURCE_FAILED_MS = 20000, /* longer than FAILED_MS, because all progress is lost */
	SERVE_BURST_CHUNKS = 64,
};

void bundle_fetch_init(struct bundle_fetch *fetch, const struct bundle_id *id, struct rng *rng)
{
	MUST(id->n_bytes > 0 && id->n_bytes <= BUNDLE_MAX_BYTES);
	*fetch = (struct bundle_fetch){
		.id = *id,
		.rng = rng,
		.n_chunks = (id->n_bytes + FETCH_CHUNK_BYTES - 1) / FETCH_CHUNK_BYTES,
	};
}

static void discard_fetched_chunks(struct bundle_fetch *fetch)
{
	memset(fetch->chunks, 0, sizeof(fetch->chunks));
	fetch->n_received = 0;
	fetch->has_many_suppliers = false;
	fetch->only_source = NULL;
}

/* ---- sources ---- */

static void avoid_fetch_source(struct fetch_source *source, mono_t now, int64_t ms)
{
	source->is_active = false;
	source->avoid_until = mono_max(source->avoid_until, mono_add_ms(now, ms));
}

static bool fetch_source_is_working(const struct fetch_source *source, mono_t now)
{
	return source->is_active &&
	       (source->n_requests == 0 || mono_diff_ms(now, source->progress_at) < FETCH_STALL_MS);
}

static size_t n_working_sources(const struct bundle_fetch *fetch, bool is_local, mono_t now)
{
	size_t n = 0;

	for (size_t i = 0; i < ARRAY_LEN(fetch->sources); i++)
		n += fetch->sources[i].is_local == is_local &&
		     fetch_source_is_working(&fetch->sources[i], now);
	return n;
}

struct fetch_search {
	const struct bundle_fetch *fetch;
	mono_t now;
};

static enum source_state bundle_source_state(const struct view_member *member,
					     const struct rollout_record *record, const void *arg)
{
	const struct fetch_search *search = arg;

	if (!rollout_record_offers(record, bundle_id_short(&search->fetch->id)))
		return SOURCE_LACKS;
	for (size_t i = 0; i < ARRAY_LEN(search->fetch->sources); i++) {
		const struct fetch_source *source = &search->fetch->sources[i];

		if (member_id_equal(&source->id, &member->id) &&
		    (source->is_active || source->n_requests > 0 ||
		     mono_before(search->now, source->avoid_until)))
			return SOURCE_SKIPPED;
	}
	return SOURCE_READY;
}

/* The entry whose penalty ends first, or NULL. */
static struct fetch_source *unused_fetch_source(struct bundle_fetch *fetch)
{
	struct fetch_source *best = NULL;

	for (size_t i = 0; i < ARRAY_LEN(fetch->sources); i++) {
		struct fetch_source *source = &fetch->sources[i];

		if (!source->is_active && source->n_requests == 0 &&
		    (!best || mono_before(source->avoid_until, best->avoid_until)))
			best = source;
	}
	return best;
}

/* NULL: none is available or needed, or it is too early. */
static struct fetch_source *add_fetch_source(struct bundle_fetch *fetch, const struct view *view,
					     mono_t now)
{
	size_t n_local = n_working_sources(fetch, true, now);
	struct fetch_source *source = unused_fetch_source(fetch);

	if (!source || fetch->only_source || n_local >= FETCH_LOCAL_SOURCES)
		return NULL;
	struct source_choice choice = source_choose(
		view, bundle_source_state, &(struct fetch_search){ fetch, now }, fetch->rng);
	bool has_enough_remote =
		n_local > 0 || n_working_sources(fetch, false, now) >= FETCH_REMOTE_SOURCES;
	if (!choice.member || (!choice.is_local && has_enough_remote) ||
	    mono_before(now, source_pace_due_at(&fetch->pace, &choice, now, fetch->rng)))
		return NULL;
	fetch->pace.is_waiting = false;
	*source = (struct fetch_source){ .id = choice.member->id,
					 .is_active = true,
					 .is_local = choice.is_local,
					 .window = MIN_WINDOW };
	if (fetch->uses_one_source) {
		fetch->only_source = source;
		fetch->only_source_until = mono_add_ms(now, ONLY_SOURCE_MS);
	}
	return source;
}

/* ---- requests ---- */

/* The outstanding chunk with the fewest requests to working sources, or n_chunks. */
static size_t chunk_to_repeat(const struct bundle_fetch *fetch, bool is_local, mono_t now)
{
	size_t best = fetch->n_chunks, fewest = is_local ? FETCH_SLOTS : MAX_REMOTE_COPIES;

	for (size_t i = 0; i < FETCH_SLOTS; i++) {
		size_t chunk = fetch->slots[i].chunk, n_copies = 0;
		bool is_due = fetch->slots[i].source && fetch->chunks[chunk] == CHUNK_REQUESTED;

		for (size_t k = 0; is_due && k < FETCH_SLOTS; k++) {
			const struct fetch_slot *slot = &fetch->slots[k];

			if (!slot->source || slot->chunk != chunk)
				continue;
			n_copies += fetch_source_is_working(slot->source, now);
			is_due = mono_diff_ms(now, slot->sent_at) >= REPEAT_AFTER_MS;
		}
		if (is_due && n_copies < fewest) {
			best = chunk;
			fewest = n_copies;
		}
	}
	return best;
}

/* False: the source has nothing to do now. */
static bool request_chunk_from(struct bundle_fetch *fetch, struct fetch_source *source,
			       const struct view *view, mono_t now, struct chunk_request *request)
{
	size_t chunk = 0;

	if (!fetch_source_is_working(source, now) || source->n_requests >= source->window)
		return false;
	request->source = view_member_by_id(view, &source->id);
	if (!request->source || !member_is_live(request->source->state)) {
		avoid_fetch_source(source, now, FAILED_MS);
		return false;
	}
	while (chunk < fetch->n_chunks && fetch->chunks[chunk] != CHUNK_MISSING)
		chunk++;
	if (chunk == fetch->n_chunks && source->n_requests == 0)
		chunk = chunk_to_repeat(fetch, source->is_local, now);
	if (chunk == fetch->n_chunks)
		return false;
	if (source->n_requests++ == 0)
		source->progress_at = now;
	fetch->chunks[chunk] = CHUNK_REQUESTED;
	fetch->slots[request->slot] = (struct fetch_slot){ source, chunk, now };
	request->offset = chunk * FETCH_CHUNK_BYTES;
	request->n_bytes = MIN(fetch->id.n_bytes - request->offset, (size_t)FETCH_CHUNK_BYTES);
	return true;
}

bool bundle_fetch_next(struct bundle_fetch *fetch, const struct view *view, mono_t now,
		       struct chunk_request *ret_request)
{
	struct fetch_source *source = fetch->only_source;
	size_t slot = 0;

	while (slot < FETCH_SLOTS && fetch->slots[slot].source)
		slot++;
	if (slot == FETCH_SLOTS || bundle_fetch_is_complete(fetch))
		return false;
	ret_request->slot = slot;
	if (source && !mono_before(now, fetch->only_source_until)) {
		avoid_fetch_source(source, now, ONLY_SOURCE_FAILED_MS);
		discard_fetched_chunks(fetch);
	} else if (source) {
		source->is_active = !mono_before(now, source->avoid_until);
	}
	bool has_local = n_working_sources(fetch, true, now) > 0;
	for (size_t i = 0; i < ARRAY_LEN(fetch->sources); i++) {
		source = &fetch->sources[i];
		if ((source->is_local || !has_local) &&
		    request_chunk_from(fetch, source, view, now, ret_request))
			return true;
	}
	source = add_fetch_source(fetch, view, now);
	return source && request_chunk_from(fetch, source, view, now, ret_request);
}

static void release_chunk(struct bundle_fetch *fetch, size_t chunk)
{
	for (size_t i = 0; i < FETCH_SLOTS; i++) {
		if (fetch->slots[i].source && fetch->slots[i].chunk == chunk)
			return;
	}
	if (fetch->chunks[chunk] == CHUNK_REQUESTED)
		fetch->chunks[chunk] = CHUNK_MISSING;
}

bool bundle_fetch_done(struct bundle_fetch *fetch, size_t slot, enum chunk_outcome outcome,
		       mono_t now)
{
	MUST(slot < FETCH_SLOTS && fetch->slots[slot].source);
	struct fetch_source *source = TAKE(fetch->slots[slot].source);
	size_t chunk = fetch->slots[slot].chunk;

	source->n_requests--;
	if (outcome != CHUNK_OK)
		avoid_fetch_source(source, now, outcome == CHUNK_BUSY ? BUSY_MS : FAILED_MS);
	if (outcome == CHUNK_FAILED && source == fetch->only_source)
		fetch->only_source_until = now;
	if (outcome != CHUNK_OK || (fetch->uses_one_source && source != fetch->only_source)) {
		release_chunk(fetch, chunk);
		return false;
	}
	source->progress_at = now;
	source->window = mono_diff_ms(now, fetch->slots[slot].sent_at) < FAST_ANSWER_MS
				 ? MIN(source->window + 1, (unsigned)MAX_WINDOW)
				 : MAX(source->window / 2, (unsigned)MIN_WINDOW);
	if (fetch->chunks[chunk] == CHUNK_RECEIVED)
		return false;
	fetch->has_many_suppliers |=
		fetch->n_received > 0 && !member_id_equal(&fetch->supplier, &source->id);
	fetch->supplier = source->id;
	fetch->only_source_until = mono_add_ms(now, ONLY_SOURCE_MS);
	fetch->chunks[chunk] = CHUNK_RECEIVED;
	fetch->n_received++;
	return true;
}

void bundle_fetch_reject(struct bundle_fetch *fetch, mono_t now)
{
	for (size_t i = 0; i < ARRAY_LEN(fetch->sources); i++) {
		struct fetch_source *source = &fetch->sources[i];
		bool is_corrupt = !fetch->has_many_suppliers &&
				  member_id_equal(&source->id, &fetch->supplier);

		avoid_fetch_source(source, now, is_corrupt ? FETCH_CORRUPT_MS : 0);
		source->n_requests = 0;
	}
	memset(fetch->slots, 0, sizeof(fetch->slots));
	fetch->uses_one_source = true;
	discard_fetched_chunks(fetch);
}

/* ---- serving ---- */

/* A rate limit, unlike a fixed number of uploads, lets no slow requester block a fast one. */
bool bundle_fetch_may_serve(int64_t *full_at_ns, size_t n_bytes, mono_t now)
{
	static const struct gcra_rate rate = {
		.interval_ns = MS_PER_S * NS_PER_MS * FETCH_CHUNK_BYTES / FETCH_SERVE_BYTES_PER_S,
		.burst = SERVE_BURST_CHUNKS,
	};
	bool passes = true;

	for (size_t at = 0; passes && at < n_bytes; at += FETCH_CHUNK_BYTES)
		passes = gcra_take(&rate, now, full_at_ns).passes;
	return passes;
}
