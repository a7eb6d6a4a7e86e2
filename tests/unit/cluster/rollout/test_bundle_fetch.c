/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/rollout/bundle_fetch.h"

#include "tests/unit/cluster/rollout/view_fixture.h"

enum { MAX_MEMBERS = 40, STEP_MS = 10, TIMEOUT_MS = 5000, BOUND_MS = 60000 };
enum behaviour { HONEST, SILENT, BUSY, FAILING, CORRUPT };

static const struct bundle_id id = { .hash = { 7 }, .n_bytes = (1 << 20) + 5 };

struct transfer {
	struct view *view;
	enum behaviour behaviours[MAX_MEMBERS];
	unsigned n_requests[MAX_MEMBERS], n_rejected;
	struct bundle_fetch fetch;
	struct chunk_request requests[FETCH_SLOTS]; /* source NULL: not in flight */
	int64_t due_ms[FETCH_SLOTS];
	size_t n_good_bytes;
};

static void answer_request(struct transfer *transfer, size_t slot, int64_t ms)
{
	struct chunk_request *request = &transfer->requests[slot];
	enum behaviour behaviour = transfer->behaviours[TAKE(request->source)->id.bytes[0]];
	enum chunk_outcome outcome = behaviour == HONEST || behaviour == CORRUPT ? CHUNK_OK
				     : behaviour == BUSY                         ? CHUNK_BUSY
										 : CHUNK_FAILED;

	if (bundle_fetch_done(&transfer->fetch, slot, outcome, at_ms(ms)) && behaviour == HONEST)
		transfer->n_good_bytes += request->n_bytes;
}

static void send_requests(struct transfer *transfer, int64_t ms)
{
	struct chunk_request request;

	while (bundle_fetch_next(&transfer->fetch, transfer->view, at_ms(ms), &request)) {
		size_t source = request.source->id.bytes[0];

		assert_null(transfer->requests[request.slot].source);
		assert_in_range(request.offset + request.n_bytes, 1, id.n_bytes);
		transfer->requests[request.slot] = request;
		transfer->due_ms[request.slot] =
			ms + (transfer->behaviours[source] == SILENT ? TIMEOUT_MS : STEP_MS);
		transfer->n_requests[source]++;
	}
}

/* All other members offer the bundle. Returns the time until it is intact, or BOUND_MS. */
static int64_t run_transfer(struct transfer *transfer, size_t n_members, size_t n_local,
			    uint64_t seed)
{
	struct rng rng;
	int64_t ms = 0;

	rng_seed(&rng, seed);
	transfer->view = fixture_view(n_members, n_local);
	for (size_t i = 1; i < n_members; i++)
		fixture_advertise(transfer->view, i, 0, bundle_id_short(&id));
	bundle_fetch_init(&transfer->fetch, &id, &rng);
	for (; ms < BOUND_MS && transfer->n_good_bytes < id.n_bytes; ms += STEP_MS) {
		if (bundle_fetch_is_complete(&transfer->fetch)) {
			bundle_fetch_reject(&transfer->fetch, at_ms(ms));
			memset(transfer->requests, 0, sizeof(transfer->requests));
			transfer->n_good_bytes = 0;
			transfer->n_rejected++;
		}
		send_requests(transfer, ms);
		for (size_t i = 0; i < FETCH_SLOTS; i++) {
			if (transfer->requests[i].source && transfer->due_ms[i] <= ms)
				answer_request(transfer, i, ms);
		}
	}
	assert_true(ms >= BOUND_MS || bundle_fetch_is_complete(&transfer->fetch));
	view_unref(transfer->view);
	return ms;
}

static size_t n_sources_used(const struct transfer *transfer, size_t from)
{
	size_t n = 0;

	for (size_t i = from; i < MAX_MEMBERS; i++)
		n += transfer->n_requests[i] > 0;
	return n;
}

static void uses_a_few_local_sources_or_many_remote_ones(void **state)
{
	struct transfer local = { .n_rejected = 0 }, remote = { .n_rejected = 0 };

	(void)state;
	assert_in_range(run_transfer(&local, MAX_MEMBERS, 10, 1), 0, 200);
	assert_int_equal(n_sources_used(&local, 0), FETCH_LOCAL_SOURCES);
	assert_int_equal(n_sources_used(&local, 10), 0);
	assert_in_range(run_transfer(&remote, MAX_MEMBERS, 1, 1), 0, 200);
	assert_int_equal(n_sources_used(&remote, 0), FETCH_REMOTE_SOURCES);
}

static void a_bad_local_source_yields_to_a_remote_one(void **state)
{
	(void)state;
	for (enum behaviour behaviour = SILENT; behaviour <= CORRUPT; behaviour++) {
		struct transfer transfer = { .behaviours[1] = behaviour };

		assert_in_range(run_transfer(&transfer, 3, 2, 1), 0, FETCH_STALL_MS + 500);
		assert_int_equal(transfer.n_rejected, behaviour == CORRUPT);
	}
}

static void finds_the_one_honest_source(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 20; seed++) {
		struct transfer transfer = { .behaviours = {
						     [2] = SILENT, BUSY, FAILING, CORRUPT } };

		assert_in_range(run_transfer(&transfer, 6, seed % 2 ? 6 : 1, seed), 0, 30000);
		assert_in_range(transfer.n_rejected, 1, 2);
	}
}

static void a_corrupt_only_source_is_not_asked_again_at_once(void **state)
{
	struct transfer transfer = { .behaviours[1] = CORRUPT };

	(void)state;
	assert_int_equal(run_transfer(&transfer, 2, 2, 1), BOUND_MS);
	assert_int_equal(transfer.n_rejected, 1);
}

static void a_source_limits_its_rate(void **state)
{
	int64_t full_at_ns = 0;
	size_t n_bytes = 0;

	(void)state;
	for (int64_t ms = 0; ms < 1000; ms++) {
		while (bundle_fetch_may_serve(&full_at_ns, FETCH_CHUNK_BYTES, at_ms(ms)))
			n_bytes += FETCH_CHUNK_BYTES;
	}
	assert_in_range(n_bytes, FETCH_SERVE_BYTES_PER_S, FETCH_SERVE_BYTES_PER_S + (3 << 20));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(uses_a_few_local_sources_or_many_remote_ones),
		cmocka_unit_test(a_bad_local_source_yields_to_a_remote_one),
		cmocka_unit_test(finds_the_one_honest_source),
		cmocka_unit_test(a_corrupt_only_source_is_not_asked_again_at_once),
		cmocka_unit_test(a_source_limits_its_rate),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
