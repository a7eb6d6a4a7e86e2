/* SPDX-License-Identifier: Apache-2.0
 *
 * evictions: only the cluster key says who is out, and a later list holds over an earlier one.
 */
#include "tests/unit/cluster/fixture.h"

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

static void only_the_authority_and_only_later_lists_are_read(void **state)
{
	struct authority ours = authority_make(1), other = authority_make(2);
	struct evictions list = { .number = 0 }, back;
	const struct member_id id = id_of(7), nobody = id_of(8);

	(void)state;
	assert_int_equal(evictions_add(&list, ours.key, &id), 0);
	assert_int_equal(evictions_add(&list, ours.key, &id), -EEXIST);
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
	struct authority ours = authority_make(1);
	struct evictions list = { .number = 0 }, back;
	struct member_id id;

	(void)state;
	for (size_t i = 0; i < EVICTIONS_MAX; i++) {
		id = id_of(i);
		assert_int_equal(evictions_add(&list, ours.key, &id), 0);
	}
	id = id_of(EVICTIONS_MAX);
	assert_int_equal(evictions_add(&list, ours.key, &id), -ENOSPC);
	assert_true(list.len <= SWIM_MAX_FACT_BYTES);
	assert_true(
		evictions_read(ours.public_key, evictions_bytes(&list), EVICTIONS_MAX - 1, &back));
	assert_int_equal(back.n, EVICTIONS_MAX);
	authority_drop(&ours);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_authority_and_only_later_lists_are_read),
		cmocka_unit_test(longest_list_travels_as_a_fact),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
