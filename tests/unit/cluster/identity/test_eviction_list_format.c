/* SPDX-License-Identifier: Apache-2.0
 *
 * eviction_list_format: signatures, the union of lists, retired issuers, and the limits.
 */
#include "tests/unit/cluster/rollout/signer_fixture.h"

#include "cluster/identity/eviction_list_format.h"
#include "cluster/swim/message.h"

struct authority {
	struct sign_key *key;
	struct verify_key *public_key;
};

static struct authority authority_make(uint8_t seed_byte)
{
	const uint8_t seed[CRYPTO_KEY_BYTES] = { seed_byte };
	uint8_t public_key[CRYPTO_KEY_BYTES];
	struct authority authority;

	assert_int_equal(sign_key_new(seed, &authority.key), 0);
	sign_key_public(authority.key, public_key);
	assert_int_equal(verify_key_new(public_key, &authority.public_key), 0);
	return authority;
}

static void authority_drop(struct authority *authority)
{
	sign_key_free(authority->key);
	verify_key_free(authority->public_key);
}

static struct member_id id_of(size_t i)
{
	return (struct member_id){ { (uint8_t)(i >> 8), (uint8_t)i } };
}

static int evict_id(struct evictions *list, const struct authority *ca, size_t i)
{
	const struct member_id id = id_of(i);

	assert_true(evictions_add(list, &id));
	return evictions_sign(list, list, ca->key);
}

static void only_the_authority_and_only_later_lists_are_read(void **state)
{
	struct authority ours = authority_make(1), other = authority_make(2);
	struct evictions list = { .number = 0 }, back;
	const struct member_id id = id_of(7), nobody = id_of(8);

	(void)state;
	assert_int_equal(evict_id(&list, &ours, 7), 0);
	assert_true(evictions_read(ours.public_key, evictions_bytes(&list), 0, &back));
	assert_true(evictions_has(&back, &id));
	assert_false(evictions_has(&back, &nobody));
	assert_false(evictions_read(ours.public_key, evictions_bytes(&list), 1, &back));
	assert_false(evictions_read(other.public_key, evictions_bytes(&list), 0, &back));
	for (size_t i = 0; i < list.len; i++) {
		list.bytes[i] ^= 1;
		assert_false(evictions_read(ours.public_key, evictions_bytes(&list), 0, &back));
		list.bytes[i] ^= 1;
		assert_false(evictions_read(ours.public_key, span_of(list.bytes, i), 0, &back));
	}
	authority_drop(&ours);
	authority_drop(&other);
}

static void longest_list_travels_as_a_fact(void **state)
{
	CLEANUP(authority_drop) struct authority ca = authority_make(1);
	static struct evictions list, back;

	(void)state;
	for (size_t i = 0; i < EVICTIONS_MAX_MEMBERS; i++) {
		const struct member_id id = id_of(i);

		assert_true(
			evictions_keep(&list, retirement_mark_member(&id, "a", "b", ROLE_EDGE)));
		assert_true(i >= EVICTIONS_MAX || evictions_add(&list, &id));
	}
	assert_true(evictions_retire(&list, &list.ids[0], 1));
	assert_int_equal(evict_id(&list, &ca, 0), 0);
	assert_true(list.len <= SWIM_MAX_FACT_BYTES);
	assert_int_equal(list.n_kept, EVICTIONS_MAX_MEMBERS);
	assert_true(evictions_read(ca.public_key, evictions_bytes(&list), 0, &back));
	assert_int_equal(back.n, EVICTIONS_MAX);
	assert_int_equal(evict_id(&list, &ca, EVICTIONS_MAX), -ENOSPC);
}

static void forks_merge_in_any_order_up_to_the_limit(void **state)
{
	CLEANUP(authority_drop) struct authority ca = authority_make(1);
	static struct evictions all, fork, reverse;

	(void)state;
	for (size_t i = 0; i <= EVICTIONS_MAX_LISTS; i++) {
		int outcome = i < EVICTIONS_MAX_LISTS ? EVICTIONS_CHANGED : EVICTIONS_FULL;

		memset(&fork, 0, sizeof(fork));
		fork.number = i % 3;
		assert_int_equal(evict_id(&fork, &ca, i), 0);
		reverse = fork;
		(void)evictions_merge(&reverse, NULL, evictions_bytes(&all));
		assert_int_equal(evictions_merge(&all, ca.public_key, evictions_bytes(&fork)),
				 outcome);
		assert_true(outcome == EVICTIONS_FULL ||
			    span_eq(evictions_bytes(&all), evictions_bytes(&reverse)));
	}
	assert_int_equal(all.n, EVICTIONS_MAX_LISTS);
	assert_int_equal(evict_id(&all, &ca, EVICTIONS_MAX_LISTS), 0);
	assert_int_equal(all.n_lists, 1);
	assert_int_equal(evictions_merge(&all, ca.public_key, evictions_bytes(&fork)),
			 EVICTIONS_KNOWN);
}

static void a_retirement_outlives_a_list_from_an_older_release(void **state)
{
	CLEANUP(authority_drop) struct authority ca = authority_make(1);
	struct certificate member = { .id = id_of(1), .has_issuer = true, .issuer = id_of(2) };
	static struct evictions list, older = { .number = 5 };

	(void)state;
	member.mark = retirement_mark_member(&member.id, "a", "eu", ROLE_EDGE);
	assert_true(evictions_retire(&list, &member.issuer, 1) &&
		    evictions_keep(&list, member.mark));
	assert_int_equal(evict_id(&list, &ca, 3), 0);
	assert_int_equal(evict_id(&older, &ca, 3), 0);
	assert_int_equal(evictions_merge(&list, ca.public_key, evictions_bytes(&older)),
			 EVICTIONS_CHANGED);
	assert_false(evictions_reject(&list, &member));
	member.mark = retirement_mark_member(&member.id, "a", "eu", ROLE_GTM);
	assert_true(evictions_reject(&list, &member));
}

static int merge_with(const struct evictions *list, const struct signers *signers,
		      const struct signed_entry *entry)
{
	const struct rollout_context context = { .evicted = evictions_ids(list),
						 .retirement = evictions_retirement(list) };
	CLEANUP(rollout_log_fini) struct rollout_log log;

	rollout_log_init(&log, signers->operator_key.ca_public);
	(void)fixture_add(&log, signers, (struct revision){ .number = 1 }, 1, ROLLOUT_CANARY);
	return fixture_add_in(&log, &context, entry);
}

static void a_retired_key_completes_only_what_the_list_names(void **state)
{
	CLEANUP(fixture_signers_fini) struct signers signers = fixture_signers(1);
	const struct signed_entry done =
		fixture_entry(&signers, (struct revision){ .number = 1 }, 2, ROLLOUT_COMPLETE);
	const struct member_id *author = &signers.operator_key.cert.id;
	static struct evictions of_gtm, of_author;
	uint8_t key[CRYPTO_KEY_BYTES];
	struct member_id gtm;

	(void)state;
	sign_key_public(signers.coordinator, key);
	assert_int_equal(member_id_of(key, &gtm), 0);
	assert_true(evictions_add(&of_gtm, &gtm) && evictions_retire(&of_gtm, &gtm, INT32_MAX));
	assert_true(evictions_keep(&of_gtm, retirement_mark_revision(done.id, "rolled_back")));
	assert_int_equal(merge_with(&of_gtm, &signers, &done), ROLLOUT_MERGE_KNOWN);
	assert_true(evictions_keep(&of_gtm, retirement_mark_revision(done.id, "complete")));
	assert_int_equal(merge_with(&of_gtm, &signers, &done), ROLLOUT_MERGE_CHANGED);

	assert_true(evictions_add(&of_author, author) &&
		    evictions_retire(&of_author, author, FIXTURE_NOW_S));
	assert_int_equal(merge_with(&of_author, &signers, &done), ROLLOUT_MERGE_KNOWN);
	assert_true(evictions_keep(&of_author, retirement_mark_witness(author, &gtm)));
	assert_int_equal(merge_with(&of_author, &signers, &done), ROLLOUT_MERGE_CHANGED);
	assert_true(evictions_retire(&of_author, author, FIXTURE_NOW_S - 1));
	assert_int_equal(merge_with(&of_author, &signers, &done), ROLLOUT_MERGE_KNOWN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_authority_and_only_later_lists_are_read),
		cmocka_unit_test(longest_list_travels_as_a_fact),
		cmocka_unit_test(a_retired_key_completes_only_what_the_list_names),
		cmocka_unit_test(forks_merge_in_any_order_up_to_the_limit),
		cmocka_unit_test(a_retirement_outlives_a_list_from_an_older_release),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
