/* SPDX-License-Identifier: Apache-2.0
 *
 * Years of a zone's keys, as a validator lives them that has kept what it could: the parent's DS,
 * the keys and the data of different moments, each for as long as its TTL and the way to all
 * servers allow. Whatever it combines has to be a chain (RFC 7583 3).
 */
#include "gtm/dnssec/key_rollover.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "gtm/dnssec/key_roles.h"

#define HOUR_S INT64_C(3600)
#define DAY_S  (24 * HOUR_S)
#define YEAR_S (365 * DAY_S)
enum { START_S = 1700000000, MAX_VERSIONS = 64 };

#define ZONE SPAN_LIT("\7example\0")

/* Keys by their tags, of which a test has no two alike. */
struct tags {
	uint16_t of[DNSKEYS_MAX];
	size_t n;
};

static void add(struct tags *tags, uint16_t tag)
{
	tags->of[tags->n++] = tag;
}

static bool has(const struct tags *tags, uint16_t tag)
{
	for (size_t i = 0; i < tags->n; i++) {
		if (tags->of[i] == tag)
			return true;
	}
	return false;
}

struct version {
	struct tags there, signers; /* of a DNSKEY set: its keys, and who signs it */
	int64_t replaced_s;         /* INT64_MAX: it is today's */
};

struct history { /* of one record set */
	struct version versions[MAX_VERSIONS];
	size_t n;
};

static void publish(struct history *history, const struct version *now, int64_t now_s,
		    int64_t spread_s)
{
	struct version *last = history->n ? &history->versions[history->n - 1] : NULL;
	size_t kept = 0;

	if (last && memcmp(&last->there, &now->there, sizeof(now->there)) == 0 &&
	    memcmp(&last->signers, &now->signers, sizeof(now->signers)) == 0)
		return;
	if (last)
		last->replaced_s = now_s;
	for (size_t i = 0; i < history->n; i++) {
		if (history->versions[i].replaced_s + spread_s >= now_s)
			history->versions[kept++] = history->versions[i];
	}
	history->n = kept;
	assert_true(history->n < MAX_VERSIONS);
	history->versions[history->n] = *now;
	history->versions[history->n++].replaced_s = INT64_MAX;
}

static bool may_be_kept(const struct version *version, int64_t now_s, int64_t spread_s)
{
	return version->replaced_s == INT64_MAX || version->replaced_s + spread_s > now_s;
}

struct world {
	struct dnskeys keys;
	struct key_policy policy;
	struct history ds, dnskeys, data;
	int64_t asked_s; /* since when the parent shall have another DS; 0: it has it */
	unsigned n_made;
	const char *broken; /* NULL: never */
};

static bool is_chain(const struct version *ds, const struct version *dnskeys,
		     const struct version *data)
{
	bool leads = ds->there.n == 0, is_signed = false; /* without a DS nobody looks */

	for (size_t i = 0; i < dnskeys->there.n; i++) {
		uint16_t tag = dnskeys->there.of[i];
		leads |= has(&ds->there, tag) && has(&dnskeys->signers, tag);
		is_signed |= has(&data->signers, tag);
	}
	return leads && (is_signed || ds->there.n == 0);
}

/* Each combination of what may be kept today. */
static void validate(struct world *world, int64_t now_s)
{
	for (size_t i = 0; i < world->ds.n; i++) {
		const struct version *ds = &world->ds.versions[i];
		if (!may_be_kept(ds, now_s, 2 * DAY_S))
			continue;
		for (size_t k = 0; k < world->dnskeys.n; k++) {
			const struct version *dnskeys = &world->dnskeys.versions[k];
			if (!may_be_kept(dnskeys, now_s, 2 * HOUR_S))
				continue;
			for (size_t d = 0; d < world->data.n; d++) {
				const struct version *data = &world->data.versions[d];
				if (may_be_kept(data, now_s, DAY_S + HOUR_S) &&
				    !is_chain(ds, dnskeys, data) && !world->broken) {
					world->broken = "a chain is broken";
					print_message("day %lld\n",
						      (long long)((now_s - START_S) / DAY_S));
				}
			}
		}
	}
}

static void serve(struct world *world, int64_t now_s)
{
	struct version dnskeys = { 0 }, data = { 0 };

	assert_true(key_roles_assign(&world->keys, now_s, world->policy.key_delay_s));
	for (size_t i = 0; i < world->keys.n; i++) {
		const struct dnskey *key = &world->keys.keys[i];
		if (key->is_published)
			add(&dnskeys.there, key->tag);
		if (key->signs_keys)
			add(&dnskeys.signers, key->tag);
		if (key->signs_data)
			add(&data.signers, key->tag);
	}
	assert_true(data.signers.n > 0 && dnskeys.signers.n > 0);
	publish(&world->dnskeys, &dnskeys, now_s, 2 * HOUR_S);
	publish(&world->data, &data, now_s, DAY_S + HOUR_S);
}

/* The parent does as the zone says, some days late; then it is seen to have done so. */
static void ask_parent(struct world *world, int64_t now_s, int64_t delay_s)
{
	struct version ds = { 0 };

	for (size_t i = 0; i < world->keys.n; i++) {
		if (world->keys.keys[i].is_for_parent)
			add(&ds.there, world->keys.keys[i].tag);
	}
	const struct version *last =
		world->ds.n ? &world->ds.versions[world->ds.n - 1] : &(struct version){ 0 };
	if (ds.there.n == 0 || memcmp(&last->there, &ds.there, sizeof(ds.there)) == 0)
		return;
	if (!world->asked_s)
		world->asked_s = now_s;
	if (now_s < world->asked_s + delay_s)
		return;
	world->asked_s = 0;
	publish(&world->ds, &ds, now_s, 2 * DAY_S);
	for (size_t i = 0; i < world->keys.n; i++) {
		struct dnskey *key = &world->keys.keys[i];
		if (has(&ds.there, key->tag) && !key->times.ds_publish_s)
			key->times.ds_publish_s = now_s;
	}
}

/* What the files would say after key_files_save(). */
static void save(struct world *world)
{
	struct dnskeys *keys = &world->keys;
	size_t kept = 0;

	for (size_t i = 0; i < keys->n; i++) {
		struct dnskey *key = &keys->keys[i];
		world->n_made += key->change == DNSKEY_NEW;
		if (key->change == DNSKEY_REMOVED) {
			dnskey_drop(key);
			continue;
		}
		key->change = DNSKEY_SAVED;
		keys->keys[kept++] = *key;
	}
	keys->n = kept;
}

static const struct key_policy policy = {
	.algorithm = DNSKEY_ED25519,
	.ksk_lifetime_s = 365 * DAY_S,
	.zsk_lifetime_s = 30 * DAY_S,
	.key_delay_s = 2 * HOUR_S,
	.zone_delay_s = DAY_S + HOUR_S,
	.ds_delay_s = 2 * DAY_S,
};

static void live(struct world *world, int64_t from_s, int64_t until_s)
{
	for (int64_t now_s = from_s; now_s < until_s && !world->broken; now_s += HOUR_S / 2) {
		assert_int_equal(key_policy_apply(&world->policy, ZONE, &world->keys, now_s), 0);
		save(world);
		serve(world, now_s);
		ask_parent(world, now_s, 5 * DAY_S);
		validate(world, now_s);
	}
}

static struct world *world_new(const struct key_policy *by)
{
	struct world *world = calloc(1, sizeof(*world));

	assert_non_null(world);
	world->policy = *by;
	world->keys.keys = calloc(DNSKEYS_MAX, sizeof(*world->keys.keys));
	assert_non_null(world->keys.keys);
	publish(&world->ds, &(struct version){ 0 }, START_S, 0);
	return world;
}

static void world_free(struct world *world)
{
	dnskeys_free(&world->keys);
	free(world);
}

static void one_key_for_all_is_followed_without_a_gap(void **state)
{
	(void)state;
	struct world *world = world_new(&policy);

	live(world, START_S, START_S + 3 * YEAR_S - DAY_S);
	assert_null(world->broken);
	assert_int_equal(world->n_made, 3);
	assert_int_equal(world->keys.n, 1);
	world_free(world);
}

/* The next one is made before the last one is gone. */
static void short_lives_overlap(void **state)
{
	(void)state;
	struct key_policy hasty = policy;
	hasty.is_split = true;
	hasty.ksk_lifetime_s = 8 * DAY_S;
	hasty.zsk_lifetime_s = 50 * HOUR_S;
	struct world *world = world_new(&hasty);

	live(world, START_S, START_S + 365 * DAY_S);
	assert_null(world->broken);
	assert_in_range(world->n_made, 365 / 9 + 365 * 24 / 50, 365 / 8 + 365 * 24 / 50 + 2);
	assert_in_range(world->keys.n, 2, 6);
	world_free(world);
}

static void two_keys_are_followed_each_in_its_time(void **state)
{
	(void)state;
	struct key_policy split = policy;
	split.is_split = true;
	struct world *world = world_new(&split);

	live(world, START_S, START_S + 3 * YEAR_S - DAY_S);
	assert_null(world->broken);
	assert_int_equal(world->n_made, 3 + 37);
	assert_in_range(world->keys.n, 2, 3);
	world_free(world);
}

static void another_algorithm_and_another_kind_of_keys(void **state)
{
	(void)state;
	struct world *world = world_new(&policy);
	int64_t now_s = START_S;

	for (unsigned change = 0; change < 6; change++) {
		live(world, now_s, now_s + 40 * DAY_S);
		now_s += 40 * DAY_S;
		world->policy.is_split = change & 1;
		world->policy.algorithm = change & 2 ? DNSKEY_ECDSA_P256 : DNSKEY_ED25519;
	}
	live(world, now_s, now_s + 40 * DAY_S);
	assert_null(world->broken);
	world_free(world);
}

/* Two of one folder, of which one is reloaded a day after the other. */
static void servers_that_disagree_make_no_heap_of_keys(void **state)
{
	(void)state;
	struct key_policy split = policy;
	split.is_split = true;
	struct key_policy others[] = { policy, split };
	others[1].algorithm = DNSKEY_ECDSA_P256;

	for (size_t i = 0; i < ARRAY_LEN(others); i++) {
		struct world *world = world_new(&split);
		int64_t now_s = START_S + 10 * DAY_S;
		live(world, START_S, now_s);
		for (unsigned hour = 0; hour < 24; hour++, now_s += HOUR_S) {
			world->policy = hour % 2 ? others[i] : split;
			live(world, now_s, now_s + HOUR_S);
			assert_true(key_policy_next_s(&world->policy, &world->keys) > now_s);
		}
		live(world, now_s, now_s + 20 * DAY_S);
		assert_null(world->broken);
		assert_in_range(world->n_made, 3, 4);
		assert_int_equal(world->keys.n, 1 + others[i].is_split);
		world_free(world);
	}
}

/* Each of the waits is needed: who believes in shorter ones breaks a chain. */
static void without_a_wait_a_chain_breaks(void **state)
{
	(void)state;
	static const size_t waits[] = { offsetof(struct key_policy, key_delay_s),
					offsetof(struct key_policy, zone_delay_s),
					offsetof(struct key_policy, ds_delay_s) };

	for (size_t i = 0; i < ARRAY_LEN(waits); i++) {
		struct key_policy hasty = policy;
		hasty.is_split = i < 2;
		*(uint32_t *)(void *)((char *)&hasty + waits[i]) = HOUR_S / 2;
		struct world *world = world_new(&hasty);
		live(world, START_S, START_S + 2 * YEAR_S);
		assert_non_null(world->broken);
		world_free(world);
	}
}

static void nothing_ends_before_the_parent_has_changed(void **state)
{
	(void)state;
	struct world *world = world_new(&policy);

	for (int64_t now_s = START_S; now_s < START_S + 3 * YEAR_S; now_s += DAY_S) {
		assert_int_equal(key_policy_apply(&world->policy, ZONE, &world->keys, now_s), 0);
		save(world);
		serve(world, now_s);
	}
	assert_int_equal(world->keys.n, 2);
	const struct dnskey *awaited = key_policy_awaits_ds(&world->keys, START_S + 3 * YEAR_S);
	assert_non_null(awaited);
	for (size_t i = 0; i < 2; i++) {
		const struct dnskey *key = &world->keys.keys[i];
		assert_true(key->signs_keys && key->signs_data);
		assert_int_equal(key->is_for_parent, key == awaited);
	}
	world_free(world);
}

/* dnssec-settime -I now: the key ends when it can. */
static void who_wants_another_key_gets_it(void **state)
{
	(void)state;
	struct key_policy split = policy;
	split.is_split = true;
	struct world *world = world_new(&split);
	int64_t now_s = START_S + 20 * DAY_S;

	live(world, START_S, now_s);
	for (size_t i = 0; i < 2; i++)
		world->keys.keys[i].times.inactive_s = now_s;
	live(world, now_s, now_s + 20 * DAY_S);
	assert_null(world->broken);
	assert_int_equal(world->n_made, 4);
	assert_int_equal(world->keys.n, 2);
	world_free(world);
}

/* ---- with another signer, whose DNSKEY RRset has the keys that were last handed over ---- */

static void hand_over(const struct world *world, struct tags *ret_theirs)
{
	*ret_theirs = (struct tags){ 0 };
	for (size_t i = 0; i < world->keys.n; i++) {
		const struct dnskey *key = &world->keys.keys[i];
		if (key->is_published &&
		    (!(key->flags & DNSKEY_SEP) || dnskeys_have_csk(&world->keys)))
			add(ret_theirs, key->tag);
	}
}

/* The parent changes nothing by itself, because there is no CDS. */
static void live_beside(struct world *world, const struct tags *theirs, int64_t *now_s, int days)
{
	for (int64_t end_s = *now_s + days * DAY_S; *now_s < end_s; *now_s += HOUR_S) {
		bool is_valid = false;

		serve(world, *now_s);
		for (size_t i = 0; i < world->keys.n; i++)
			is_valid |= world->keys.keys[i].signs_data &&
				    has(theirs, world->keys.keys[i].tag);
		assert_true(is_valid);
		assert_int_equal(key_policy_apply(&world->policy, ZONE, &world->keys, *now_s), 0);
		save(world);
		serve(world, *now_s);
		validate(world, *now_s);
	}
	assert_null(world->broken);
}

static void confirm_awaited_key(struct world *world, struct tags *theirs, int64_t now_s)
{
	const struct dnskey *key = key_policy_awaits_handover(&world->keys, now_s);

	assert_null(key_policy_awaits_ds(&world->keys, now_s));
	if (!key)
		return;
	hand_over(world, theirs);
	if (key->flags & DNSKEY_SEP)
		ask_parent(world, now_s, 0);
	world->keys.keys[key - world->keys.keys].times.ds_publish_s = now_s;
}

/* `variant` selects the policy before and after the other signer appears at `at_s`. */
static void meet_other_signer(unsigned variant, int64_t at_s)
{
	struct key_policy first = policy;
	struct tags theirs, original;
	int64_t now_s = at_s;

	first.is_split = variant & 1;
	first.is_stepwise = variant & 2;
	first.ksk_lifetime_s = first.zsk_lifetime_s = 10 * DAY_S;
	struct world *world = world_new(&first);
	live(world, START_S, now_s);
	world->keys.has_other_signer = true;
	world->policy.is_split ^= (variant & 4) != 0;
	world->policy.algorithm = variant & 8 ? DNSKEY_ECDSA_P256 : DNSKEY_ED25519;
	original = world->data.versions[world->data.n - 1].signers; /* the least that it has */
	if (!first.is_split)
		hand_over(world, &original);
	theirs = original;
	live_beside(world, &theirs, &now_s, 25);
	assert_non_null(key_policy_awaits_handover(&world->keys, now_s));
	assert_false(key_policy_is_due(&world->policy, &world->keys, now_s));
	assert_int_equal(key_policy_is_postponed(&world->policy, &world->keys),
			 variant & 8 || (variant & 5) == 5);
	for (size_t i = 0; i < world->keys.n; i++)
		world->keys.keys[i].must_roll = variant & 8;
	for (unsigned i = 0; i < 8; i++) {
		confirm_awaited_key(world, &theirs, now_s);
		live_beside(world, &theirs, &now_s, 4);
	}
	for (size_t i = 0; (variant & 5) != 5 && i < world->keys.n; i++)
		assert_false(has(&original, world->keys.keys[i].tag));
	live_beside(world, &theirs, &now_s, 25);
	world->keys.has_other_signer = false;
	live(world, now_s, now_s + 30 * DAY_S);
	assert_null(world->broken);
	for (size_t i = 0; i < world->keys.n; i++)
		assert_false(has(&theirs, world->keys.keys[i].tag));
	world_free(world);
}

static void rollovers_wait_for_the_other_signer(void **state)
{
	(void)state;
	for (unsigned variant = 0; variant < 16; variant++) {
		print_message("variant %u\n", variant);
		meet_other_signer(variant, START_S + 8 * DAY_S);
		meet_other_signer(variant, START_S + 10 * DAY_S - HOUR_S); /* already under way */
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_key_for_all_is_followed_without_a_gap),
		cmocka_unit_test(short_lives_overlap),
		cmocka_unit_test(two_keys_are_followed_each_in_its_time),
		cmocka_unit_test(another_algorithm_and_another_kind_of_keys),
		cmocka_unit_test(servers_that_disagree_make_no_heap_of_keys),
		cmocka_unit_test(without_a_wait_a_chain_breaks),
		cmocka_unit_test(who_wants_another_key_gets_it),
		cmocka_unit_test(rollovers_wait_for_the_other_signer),
		cmocka_unit_test(nothing_ends_before_the_parent_has_changed),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
