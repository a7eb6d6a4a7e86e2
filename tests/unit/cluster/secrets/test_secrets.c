/* SPDX-License-Identifier: Apache-2.0
 *
 * secrets: a few cores that hear each other at once, or not at all, under a clock of ours.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "cluster/secrets/secrets.h"
#include "core/base/crypto.h"
#include "core/base/obj.h"

enum { MAX_CORES = 5, ROTATION_MS = 3600000, STEP_MS = 500 };

struct world {
	struct secrets *cores[MAX_CORES]; /* NULL: dead */
	int sides[MAX_CORES];             /* who is on another is not heard, nor seen */
	size_t n;
	mono_t now;
};

static struct member_id id_of(size_t i)
{
	return (struct member_id){ { (uint8_t)(i + 1) } };
}

/* What one says comes at once, and what is answered to it. */
static void step(struct world *w, size_t i, const struct secrets_event *event)
{
	struct secrets_actions did;
	struct secrets_member sends[MAX_CORES * 2];

	secrets_step(w->cores[i], w->now, event, &did);
	assert_true(did.n_sends <= ARRAY_LEN(sends) && mono_before(w->now, did.next_at));
	size_t n = did.n_sends;
	if (n)
		memcpy(sends, did.sends, n * sizeof(sends[0]));
	for (size_t s = 0; s < n; s++) {
		size_t to = sends[s].id.bytes[0] - 1U;
		struct secrets_ring ring = *secrets_ring(w->cores[i]);
		const struct secrets_event heard = { .kind = SECRETS_RECEIVED,
						     .from = { .id = id_of(i) },
						     .ring = &ring };

		if (w->cores[to] && w->sides[to] == w->sides[i])
			step(w, to, &heard);
	}
}

static void see(struct world *w)
{
	for (size_t i = 0; i < w->n; i++) {
		struct secrets_member members[MAX_CORES];
		struct secrets_event event = { .kind = SECRETS_MEMBERS, .members = members };

		for (size_t k = 0; k < w->n; k++) {
			if (k != i && w->cores[k] && w->sides[k] == w->sides[i])
				members[event.n_members++] =
					(struct secrets_member){ .id = id_of(k) };
		}
		if (w->cores[i])
			step(w, i, &event);
	}
}

static void begin(struct world *w, size_t i)
{
	const struct secrets_conf conf = { .self = id_of(i),
					   .rotation_ms = ROTATION_MS,
					   .random = crypto_random };

	assert_int_equal(secrets_new(&conf, i + 1, &w->cores[i]), 0);
	w->n = MAX(w->n, i + 1);
	see(w);
}

static void pass(struct world *w, int64_t ms)
{
	const struct secrets_event tick = { .kind = SECRETS_TICK };

	for (; ms > 0; ms -= STEP_MS) {
		w->now = mono_add_ms(w->now, STEP_MS);
		for (size_t i = 0; i < w->n; i++) {
			if (w->cores[i])
				step(w, i, &tick);
		}
	}
}

static const struct secrets_ring *ring(const struct world *w, size_t i)
{
	return secrets_ring(w->cores[i]);
}

static bool alike(const struct world *w, size_t a, size_t b)
{
	return ring(w, a)->version &&
	       memcmp(ring(w, a)->keys, ring(w, b)->keys, sizeof(ring(w, a)->keys)) == 0;
}

static void end(struct world *w)
{
	for (size_t i = 0; i < w->n; i++)
		secrets_free(w->cores[i]);
}

static void all_have_the_same_and_change_together(void **state)
{
	struct world w = { .now = { NS_PER_MS } };

	(void)state;
	for (size_t i = 0; i < 4; i++)
		begin(&w, i);
	pass(&w, 3000);
	struct secrets_ring first = *ring(&w, 0);
	assert_int_equal(first.version, 1);
	for (size_t i = 1; i < 4; i++)
		assert_true(alike(&w, 0, i));
	begin(&w, 4); /* a newcomer has them at once, and changes nothing */
	assert_true(alike(&w, 0, 4));
	assert_int_equal(ring(&w, 4)->version, 1);

	pass(&w, ROTATION_MS);
	for (size_t i = 0; i < 5; i++) {
		const struct secrets_ring *next = ring(&w, i);
		assert_int_equal(next->version, 2);
		assert_memory_equal(next->keys[SECRETS_CURRENT], first.keys[SECRETS_NEXT],
				    SECRETS_KEY_BYTES);
		assert_memory_equal(next->keys[SECRETS_PREVIOUS], first.keys[SECRETS_CURRENT],
				    SECRETS_KEY_BYTES);
		assert_memory_not_equal(next->keys[SECRETS_NEXT], first.keys[SECRETS_NEXT],
					SECRETS_KEY_BYTES);
	}
	end(&w);
}

static bool has_key(const struct secrets_ring *ring, const uint8_t key[SECRETS_KEY_BYTES])
{
	for (size_t i = 0; i < SECRETS_KEYS; i++) {
		if (memcmp(ring->keys[i], key, SECRETS_KEY_BYTES) == 0)
			return true;
	}
	return false;
}

static void who_was_thrown_out_has_no_key_that_counts(void **state)
{
	const struct secrets_event event = { .kind = SECRETS_EVICTED };
	struct world w = { .now = { NS_PER_MS } };

	(void)state;
	for (size_t i = 0; i < 4; i++)
		begin(&w, i);
	pass(&w, 3000);
	struct secrets_ring known = *ring(&w, 0);
	w.sides[3] = 1;
	for (size_t i = 0; i < 3; i++)
		step(&w, i, &event);
	see(&w);
	pass(&w, 6000);
	for (size_t i = 0; i < 3; i++) {
		assert_int_equal(ring(&w, i)->version, 2);
		assert_true(alike(&w, 0, i));
		for (size_t k = 0; k < SECRETS_KEYS; k++)
			assert_false(has_key(ring(&w, i), known.keys[k]));
	}
	pass(&w, 60000); /* once is enough */
	assert_int_equal(ring(&w, 0)->version, 2);
	end(&w);
}

/* One that has not heard of it yet makes the next ring in its turn. */
static void usual_change_does_not_spare_the_thief(void **state)
{
	const struct secrets_event betrayed = { .kind = SECRETS_EVICTED };
	struct world w = { .now = { NS_PER_MS } };

	(void)state;
	for (size_t i = 0; i < 3; i++)
		begin(&w, i);
	pass(&w, 3000);
	struct secrets_ring known = *ring(&w, 0);
	struct secrets_ring next = { .version = 2,
				     .generator = id_of(2),
				     .keys = { { 0 }, { 1 } } };
	const struct secrets_event heard = { .kind = SECRETS_RECEIVED,
					     .from = { .id = id_of(2) },
					     .ring = &next };
	memcpy(next.keys[SECRETS_CURRENT], known.keys[SECRETS_NEXT], SECRETS_KEY_BYTES);
	memcpy(next.keys[SECRETS_PREVIOUS], known.keys[SECRETS_CURRENT], SECRETS_KEY_BYTES);
	step(&w, 0, &betrayed);
	step(&w, 0, &heard);
	assert_int_equal(ring(&w, 0)->version, 2);
	pass(&w, 6000);
	for (size_t k = 0; k < SECRETS_KEYS; k++)
		assert_false(has_key(ring(&w, 0), known.keys[k]));
	assert_true(alike(&w, 0, 1) && alike(&w, 0, 2));
	end(&w);
}

/* A member that was broken into wants its keys to stay for ever. */
static void numbers_cannot_be_used_up(void **state)
{
	struct secrets_ring last = { .version = INT64_MAX,
				     .generator = id_of(2),
				     .keys = { { 1 } } };
	const struct secrets_event heard = { .kind = SECRETS_RECEIVED,
					     .from = { .id = id_of(2) },
					     .ring = &last };
	struct world w = { .now = { NS_PER_MS } };

	(void)state;
	for (size_t i = 0; i < 3; i++)
		begin(&w, i);
	pass(&w, 3000);
	step(&w, 0, &heard);
	pass(&w, 2 * ROTATION_MS);
	assert_false(has_key(ring(&w, 0), last.keys[0]));
	assert_true(alike(&w, 0, 1));
	end(&w);
}

static void next_in_the_order_makes_them_when_the_first_is_gone(void **state)
{
	struct world w = { .now = { NS_PER_MS } };

	(void)state;
	for (size_t i = 0; i < 3; i++)
		begin(&w, i);
	pass(&w, 3000);
	secrets_free(TAKE(w.cores[0]));
	see(&w);
	pass(&w, ROTATION_MS + 10000);
	assert_int_equal(ring(&w, 1)->version, 2);
	assert_true(alike(&w, 1, 2));
	end(&w);
}

/* Both sides go on, and what both used when they parted opens for a rotation still. */
static void split_ends_with_one_ring(void **state)
{
	struct world w = { .now = { NS_PER_MS } };

	(void)state;
	for (size_t i = 0; i < 4; i++)
		begin(&w, i);
	pass(&w, 3000);
	w.sides[2] = w.sides[3] = 1;
	see(&w);
	pass(&w, ROTATION_MS + 20000);
	assert_false(alike(&w, 0, 2));
	assert_memory_equal(ring(&w, 0)->keys[SECRETS_CURRENT], ring(&w, 2)->keys[SECRETS_CURRENT],
			    SECRETS_KEY_BYTES);
	w.sides[2] = w.sides[3] = 0;
	see(&w);
	pass(&w, 6000);
	for (size_t i = 1; i < 4; i++)
		assert_true(alike(&w, 0, i));
	end(&w);
}

static void a_speaker_passes_a_new_ring_on_to_its_wards(void **state)
{
	const struct secrets_member members[] = { { .id = id_of(1) },
						  { .id = id_of(2), .is_local_member = true } };
	const struct secrets_ring made = { .version = 1, .generator = id_of(1) };
	struct secrets_actions did;
	struct world w = { .n = 0 };

	(void)state;
	begin(&w, 0);
	step(&w, 0,
	     &(struct secrets_event){ .kind = SECRETS_MEMBERS,
				      .members = members,
				      .n_members = 2,
				      .role = GOSSIP_REPORTER });
	secrets_step(w.cores[0], w.now,
		     &(struct secrets_event){
			     .kind = SECRETS_RECEIVED, .from = members[0], .ring = &made },
		     &did);
	assert_true(did.changed && did.n_sends == 1 && did.sends[0].is_local_member);
	end(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_speaker_passes_a_new_ring_on_to_its_wards),
		cmocka_unit_test(all_have_the_same_and_change_together),
		cmocka_unit_test(numbers_cannot_be_used_up),
		cmocka_unit_test(who_was_thrown_out_has_no_key_that_counts),
		cmocka_unit_test(usual_change_does_not_spare_the_thief),
		cmocka_unit_test(next_in_the_order_makes_them_when_the_first_is_gone),
		cmocka_unit_test(split_ends_with_one_ring),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
