/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/update/dynamic_fork_detect.h"

#include "core/base/rng.h"
#include "tests/unit/gtm/update/dynamic_fixture.h"

static void promote_test_version(struct dynamic_version *version, uint64_t id, uint64_t now_s)
{
	uint32_t number = version->n_terms ? dynamic_version_term(version)->number + 1 : 1;

	version->terms[version->n_terms++] =
		(struct dynamic_term){ number, id, ++version->sequence, now_s, "gtm" };
}

static void a_prefix_is_behind_and_a_later_term_wins(void **state)
{
	struct dynamic_version empty = { 0 }, old = { 0 };

	(void)state;
	assert_int_equal(dynamic_version_compare(&empty, &old), DYNAMIC_PEER_SAME);
	promote_test_version(&old, 1, 100);
	old.sequence = 10;
	assert_int_equal(dynamic_version_compare(&empty, &old), DYNAMIC_PEER_AHEAD);
	struct dynamic_version promoted = old;
	promoted.digest = 1;
	assert_int_equal(dynamic_version_compare(&old, &promoted), DYNAMIC_PEER_DIVERGED);
	promote_test_version(&promoted, 2, 200);
	assert_int_equal(dynamic_version_compare(&promoted, &old), DYNAMIC_PEER_BEHIND);
	old.sequence = 50;
	assert_int_equal(dynamic_version_compare(&old, &promoted), DYNAMIC_PEER_WINS);
	assert_int_equal(dynamic_version_common(&old, &promoted), 10);
	promote_test_version(&empty, 3, 300); /* the primary has lost its journal */
	assert_int_equal(dynamic_version_compare(&old, &empty), DYNAMIC_PEER_LOSES);
}

static bool peer_prevails(const struct dynamic_version *local, const struct dynamic_version *peer)
{
	enum dynamic_relation relation = dynamic_version_compare(local, peer);

	return relation == DYNAMIC_PEER_AHEAD || relation == DYNAMIC_PEER_WINS;
}

static void the_order_is_total(void **state)
{
	static struct dynamic_version all[30];
	struct rng rng;

	(void)state;
	rng_seed(&rng, 1);
	for (size_t i = 1; i < ARRAY_LEN(all); i++) {
		all[i] = all[rng_below(&rng, i)];
		if (all[i].n_terms && rng_below(&rng, 2))
			all[i].sequence += 1 + rng_below(&rng, 2);
		else
			promote_test_version(&all[i], rng_u64(&rng), rng_below(&rng, 2));
	}
	for (const struct dynamic_version *a = all; a < all + ARRAY_LEN(all); a++) {
		for (const struct dynamic_version *b = all; b < all + ARRAY_LEN(all); b++) {
			bool is_same = dynamic_version_compare(a, b) == DYNAMIC_PEER_SAME;
			assert_int_equal(peer_prevails(a, b) + peer_prevails(b, a), !is_same);
			for (size_t c = 0; peer_prevails(a, b) && c < ARRAY_LEN(all); c++)
				assert_true(!peer_prevails(b, &all[c]) ||
					    peer_prevails(a, &all[c]));
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_prefix_is_behind_and_a_later_term_wins),
		cmocka_unit_test(the_order_is_total),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
