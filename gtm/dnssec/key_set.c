/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/dnssec/key_set.h"

#include "cluster/identity/key_file_format.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/json_fields.h"
#include "gtm/dnssec/keygen.h"

int key_set_init(struct key_set *set)
{
	*set = (struct key_set){ .keys.keys = calloc(DNSKEYS_MAX, sizeof(struct dnskey)) };
	return set->keys.keys ? 0 : err_new(-ENOMEM);
}

void key_set_fini(struct key_set *set)
{
	dnskeys_free(&set->keys);
}

/* The clock orders two sets that have no common history. */
void key_set_advance(struct key_set *set, int64_t now_s)
{
	set->generation = MAX(set->generation + 1, now_s);
}

/* The generation may come from a clock that was ahead, so it must not end a wait for resolvers. */
void key_set_mark_past(struct key_set *set)
{
	for (size_t i = 0; i < set->keys.n; i++) {
		struct dnskey *key = &set->keys.keys[i];
		const struct key_times *times = &key->times;
		bool has_ds = key->flags & DNSKEY_SEP && times->sync_publish_s != KEY_TIME_PENDING;

		key->was_published = times->publish_s <= set->generation;
		key->was_activated = times->activate_s <= set->generation &&
				     (times->activate_s <= times->publish_s || has_ds);
	}
}

bool key_set_is_tentative(const struct key_set *set)
{
	for (size_t i = 0; i < set->keys.n; i++) {
		const struct dnskey *key = &set->keys.keys[i];
		if (key->flags & DNSKEY_SEP && key->times.sync_publish_s != KEY_TIME_PENDING)
			return false;
	}
	return set->generation == 0 && dnskeys_have_secret(&set->keys, DNSKEY_SEP);
}

bool key_set_has_offered_ds(const struct key_set *set, int64_t now_s)
{
	for (size_t i = 0; i < set->keys.n; i++) {
		const struct dnskey *key = &set->keys.keys[i];
		if (key->secret && key->flags & DNSKEY_SEP && key->times.sync_publish_s <= now_s)
			return true;
	}
	return false;
}

/* ---- digests ---- */

static uint64_t hash_timed_key(const struct dnskey *key, uint64_t seed)
{
	const struct key_times *t = &key->times;
	const int64_t times_s[] = { t->publish_s,   t->activate_s,     t->inactive_s,
				    t->delete_s,    t->sync_publish_s, t->sync_delete_s,
				    t->ds_publish_s };

	for (size_t i = 0; i < ARRAY_LEN(times_s); i++)
		seed = hash_fixed(span_of(key->rdata, key->rdata_len), seed + (uint64_t)times_s[i]);
	return seed;
}

int64_t key_set_digest(const struct key_set *set)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < set->keys.n; i++) {
		const struct dnskey *key = &set->keys.keys[i];
		uint64_t seed = (uint64_t)set->generation << 2 | key->must_roll << 1 | !key->secret;
		if (key->change != DNSKEY_REMOVED)
			sum += hash_timed_key(key, hash_fixed(SPAN_LIT("stored"), seed));
	}
	return dnskeys_have_secret(&set->keys, 0) ? (int64_t)(sum >> 1 | 1) : 0;
}

int64_t key_set_served_digest(const struct dnskeys *keys)
{
	uint64_t sum = keys->has_other_signer ? hash_fixed(SPAN_LIT("other signer"), 0) : 0;

	for (size_t i = 0; i < keys->n; i++) {
		const struct dnskey *key = &keys->keys[i];
		const uint8_t roles[] = { key->is_published, key->signs_keys, key->signs_data };
		sum += hash_timed_key(key, hash_fixed(span_of(roles, sizeof(roles)), 0));
	}
	return (int64_t)(sum >> 1 | 1);
}

/* ---- merging ---- */

struct set_rank {
	int64_t kind, order, tie;
};

static struct set_rank rank_key_set(const struct key_set *set)
{
	if (!dnskeys_have_secret(&set->keys, 0))
		return (struct set_rank){ 0 };
	if (!key_set_is_tentative(set))
		return (struct set_rank){ 2, set->generation, 0 };
	struct set_rank rank = { 1, INT64_MIN, 0 };
	for (size_t i = 0; i < set->keys.n; i++) {
		const struct dnskey *key = &set->keys.keys[i];
		if (!(key->flags & DNSKEY_SEP))
			continue;
		rank.order = MAX(rank.order, -key->times.publish_s);
		rank.tie ^= (int64_t)hash_fixed(span_of(key->rdata, key->rdata_len), 0);
	}
	return rank;
}

static bool key_set_outranks(const struct key_set *set, const struct key_set *other)
{
	const struct set_rank a = rank_key_set(set), b = rank_key_set(other);

	if (a.kind != b.kind)
		return a.kind > b.kind;
	return a.order != b.order ? a.order > b.order : a.tie > b.tie;
}

static void merge_key_time(int64_t *time_s, int64_t other_s)
{
	if (other_s != KEY_TIME_PENDING && (*time_s == KEY_TIME_PENDING || *time_s < other_s))
		*time_s = other_s;
}

static void unite_key(struct dnskey *key, struct dnskey *other)
{
	if (!other->secret) /* then it has no times */
		return;
	if (!key->secret) {
		key->secret = TAKE(other->secret);
		key->times = other->times;
	}
	merge_key_time(&key->times.publish_s, other->times.publish_s);
	merge_key_time(&key->times.activate_s, other->times.activate_s);
	merge_key_time(&key->times.inactive_s, other->times.inactive_s);
	merge_key_time(&key->times.delete_s, other->times.delete_s);
	merge_key_time(&key->times.sync_publish_s, other->times.sync_publish_s);
	merge_key_time(&key->times.sync_delete_s, other->times.sync_delete_s);
	key->published_s = key->times.publish_s ?: MIN(key->published_s, other->published_s);
}

static int adopt_key(struct dnskeys *keys, struct dnskey *key)
{
	for (size_t i = 0; i < keys->n; i++) {
		if (keys->keys[i].tag == key->tag && keys->keys[i].algorithm == key->algorithm)
			return err_new(-ENOSPC);
	}
	if (keys->n == DNSKEYS_MAX)
		return err_new(-ENOSPC);
	keys->keys[keys->n++] = *key;
	key->secret = NULL;
	return 0;
}

int key_set_merge(struct key_set *set, struct key_set *other)
{
	int r = 0;

	if (key_set_outranks(other, set)) {
		const struct key_set winner = *other;
		*other = *set;
		*set = winner;
	}
	bool unites = !key_set_outranks(set, other);
	for (size_t i = 0; r == 0 && i < other->keys.n; i++) {
		struct dnskey *theirs = &other->keys.keys[i];
		const struct dnskey *found = dnskeys_find(&set->keys, theirs);
		if (!found) {
			r = unites ? adopt_key(&set->keys, theirs) : 0;
			continue;
		}
		struct dnskey *key = &set->keys.keys[found - set->keys.keys];
		if (unites)
			unite_key(key, theirs);
		/* An operator's command at any GTM survives a concurrent step. */
		key->must_roll |= theirs->must_roll;
		if (key->secret)
			merge_key_time(&key->times.ds_publish_s, theirs->times.ds_publish_s);
	}
	return err_pass(r);
}

/* ---- JSON ---- */

static json_t *stored_key_json(const struct dnskey *key, struct span zone)
{
	CLEANUP(buf_fini) struct buf record;
	CLEANUP(secret_buf_fini) struct buf secret;

	buf_init(&record, KEY_SET_MAX_BYTES);
	buf_init(&secret, KEY_SET_MAX_BYTES);
	dnskey_print_public(key, zone, &record);
	if (key->secret)
		dnskey_print_private(key, &secret);
	return json_pack("{s:s, s:s, s:I, s:b}", "key", buf_text(&record), "private",
			 buf_text(&secret), "published", (json_int_t)key->published_s, "must_roll",
			 key->must_roll);
}

json_t *key_set_to_json(const struct key_set *set, struct span zone)
{
	CLEANUP(json_drop) json_t *keys = json_array();

	for (size_t i = 0; i < set->keys.n; i++) {
		if (json_array_append_new(keys, stored_key_json(&set->keys.keys[i], zone)) < 0)
			return NULL;
	}
	return json_pack("{s:I, s:O}", "generation", (json_int_t)set->generation, "keys", keys);
}

/* The limit keeps sums of times from overflowing. */
static int64_t bounded_time_at(const json_t *object, const char *name)
{
	int64_t time_s = number_at(object, name);

	return time_s < 0 ? 0 : MIN(time_s, INT64_MAX / 8);
}

int key_set_from_json(const json_t *json, struct span zone, struct buf *errors,
		      struct key_set *ret_set)
{
	int r = key_set_init(ret_set);

	if (r < 0)
		return err_pass(r);
	ret_set->generation = bounded_time_at(json, "generation");
	JSON_EACH (item, json_object_get(json, "keys")) {
		const struct dnskey_texts texts = {
			span_at(item, "key"),
			span_at(item, "private"),
			json_string_value(json_object_get(item, "key_file")) ?: "a .key file",
			json_string_value(json_object_get(item, "private_file"))
				?: "a .private file",
		};
		r = dnskeys_parse(zone, &texts, errors, &ret_set->keys);
		if (r < 0)
			return err_pass(r);
		struct dnskey *key = &ret_set->keys.keys[ret_set->keys.n - 1];
		key->published_s = key->times.publish_s ?: bounded_time_at(item, "published");
		key->must_roll = flag_at(item, "must_roll");
	}
	if (dnskeys_have_secret(&ret_set->keys, 0))
		return 0;
	buf_add_str(errors, "expected at least one key with its .private file\n");
	return err_new(-EINVAL);
}
