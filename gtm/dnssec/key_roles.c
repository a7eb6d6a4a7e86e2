/* SPDX-License-Identifier: Apache-2.0
 *
 * key_roles: the best-ranked keys of each algorithm sign every RRset (RFC 4035 2.2).
 */
#include "gtm/dnssec/key_roles.h"

#include "core/base/obj.h"

enum { TOGETHER_S = 60 }; /* keys created within this time count as created together */

enum key_rank {
	RANK_NONE,
	RANK_NEW,     /* not yet known to all resolvers */
	RANK_RETIRED, /* past its inactive time */
	RANK_SECOND,  /* a KSK, ranked for signing data */
	RANK_SHARED,  /* a retired ZSK with another signer, which does not publish the KSK */
	RANK_FIRST,
};

struct role_time {
	int64_t now_s, first_s; /* the latter: the earliest publication of a key */
	uint32_t delay_s;
	bool with_deleted, has_other_signer;
};

static bool time_reached(int64_t then_s, const struct role_time *at)
{
	return then_s <= at->now_s;
}

/* A time of 0 is unset, and never passes. */
static bool time_expired(int64_t then_s, const struct role_time *at)
{
	return then_s && time_reached(then_s, at);
}

static bool is_key_published(const struct dnskey *key, const struct role_time *at)
{
	return (key->was_published || time_reached(key->times.publish_s, at)) &&
	       (at->with_deleted || !time_expired(key->times.delete_s, at));
}

/* A zone's first keys sign at once, because no resolver has cached others. */
static bool is_key_propagated(const struct dnskey *key, const struct role_time *at)
{
	return key->published_s <= at->first_s + TOGETHER_S ||
	       key->published_s + at->delay_s <= at->now_s;
}

static bool may_sign(const struct dnskey *key, const struct role_time *at)
{
	return key->secret && is_key_published(key, at) &&
	       (key->was_activated || time_reached(key->times.activate_s, at));
}

static enum key_rank rank_for_data(const struct dnskey *key, const struct role_time *at)
{
	if (!may_sign(key, at) || key->flags & DNSKEY_REVOKED)
		return RANK_NONE;
	if (!is_key_propagated(key, at))
		return RANK_NEW;
	if (time_expired(key->times.inactive_s, at))
		return at->has_other_signer && !(key->flags & DNSKEY_SEP) ? RANK_SHARED
									  : RANK_RETIRED;
	return key->flags & DNSKEY_SEP ? RANK_SECOND : RANK_FIRST;
}

/* The parent's DS points to a SEP key, so other keys are a last resort. The DNSKEY RRset is sent
 * with its signatures, so a new key may sign it at once. */
static enum key_rank rank_for_keys(const struct dnskey *key, const struct role_time *at)
{
	if (!may_sign(key, at) || key->flags & DNSKEY_REVOKED)
		return RANK_NONE;
	if (!(key->flags & DNSKEY_SEP))
		return RANK_NEW;
	return time_expired(key->times.inactive_s, at) ? RANK_RETIRED : RANK_FIRST;
}

typedef enum key_rank (*rank_fn)(const struct dnskey *key, const struct role_time *at);

static bool has_top_rank(const struct dnskeys *keys, const struct dnskey *key, rank_fn rank,
			 const struct role_time *at)
{
	enum key_rank key_rank = rank(key, at);

	for (size_t i = 0; i < keys->n; i++) {
		if (keys->keys[i].algorithm == key->algorithm &&
		    rank(&keys->keys[i], at) > key_rank)
			return false;
	}
	return key_rank > RANK_NONE;
}

static bool is_ds_due(const struct dnskeys *keys, const struct dnskey *key,
		      const struct role_time *at)
{
	const struct key_times *times = &key->times;
	/* In an algorithm rollover, the old ZSK may outlive its KSK. */
	bool is_old_zsk = !(key->flags & DNSKEY_SEP) &&
			  (times->inactive_s || keys->has_other_signer) &&
			  dnskeys_have_secret(keys, DNSKEY_SEP);

	return is_key_published(key, at) && !(key->flags & DNSKEY_REVOKED) && !is_old_zsk &&
	       !time_expired(times->sync_delete_s, at) &&
	       (times->sync_publish_s ? time_reached(times->sync_publish_s, at) : key->signs_keys);
}

static struct role_time role_time_at(const struct dnskeys *keys, int64_t now_s, uint32_t delay_s,
				     bool with_deleted)
{
	struct role_time at = { now_s, INT64_MAX, delay_s, with_deleted, keys->has_other_signer };

	for (size_t i = 0; i < keys->n; i++) {
		if (is_key_published(&keys->keys[i], &at))
			at.first_s = MIN(at.first_s, keys->keys[i].published_s);
	}
	if (at.first_s == INT64_MAX)
		at.first_s = now_s;
	return at;
}

static bool can_sign(const struct dnskeys *keys, const struct role_time *at)
{
	for (size_t i = 0; i < keys->n; i++) {
		if (rank_for_data(&keys->keys[i], at) > RANK_NONE)
			return true;
	}
	return false;
}

/* Returns INT64_MAX if there is no private key. */
static int64_t first_activation_s(const struct dnskeys *keys)
{
	int64_t first_s = INT64_MAX;

	for (size_t i = 0; i < keys->n; i++) {
		const struct dnskey *key = &keys->keys[i];
		if (key->secret)
			first_s = MIN(first_s, MAX(key->times.publish_s, key->times.activate_s));
	}
	return first_s;
}

/* If all keys start in the future, the clock is behind, or was ahead when they were created; the
 * earliest start then counts as now. Returns false if no key can sign data. */
static bool find_role_time(const struct dnskeys *keys, int64_t now_s, uint32_t delay_s,
			   struct role_time *ret_at)
{
	for (int with_deleted = 0; with_deleted < 2; with_deleted++) {
		*ret_at = role_time_at(keys, now_s, delay_s, with_deleted);
		if (can_sign(keys, ret_at))
			return true;
	}
	*ret_at = role_time_at(keys, MAX(now_s, first_activation_s(keys)), delay_s, false);
	return can_sign(keys, ret_at);
}

bool key_roles_assign(struct dnskeys *keys, int64_t now_s, uint32_t delay_s)
{
	struct role_time at;

	if (!find_role_time(keys, now_s, delay_s, &at))
		return false;
	for (size_t i = 0; i < keys->n; i++) {
		struct dnskey *key = &keys->keys[i];
		key->is_published = is_key_published(key, &at);
		key->signs_data = has_top_rank(keys, key, rank_for_data, &at);
		/* A revoked key signs its own revocation (RFC 5011 2.1). */
		key->signs_keys = key->flags & DNSKEY_REVOKED
					  ? may_sign(key, &at)
					  : has_top_rank(keys, key, rank_for_keys, &at);
		key->is_for_parent = is_ds_due(keys, key, &at) && !key->is_unserved;
		key->is_ds_withheld = is_ds_due(keys, key, &at) && key->is_unserved;
	}
	return true;
}

void key_roles_inherit(struct dnskeys *keys, const struct dnskeys *before, int64_t seen_s)
{
	for (size_t i = 0; i < keys->n; i++) {
		struct dnskey *key = &keys->keys[i];
		const struct dnskey *old = dnskeys_find(before, key);
		key->published_s = old ? old->published_s : MAX(key->published_s, seen_s);
	}
}

int64_t key_roles_next_s(const struct dnskeys *keys, int64_t now_s, uint32_t delay_s)
{
	int64_t next_s = INT64_MAX;

	for (size_t i = 0; i < keys->n; i++) {
		const struct dnskey *key = &keys->keys[i];
		const struct key_times *times = &key->times;
		const int64_t moments_s[] = {
			key->published_s,     key->published_s + delay_s,
			times->activate_s,    times->inactive_s,
			times->delete_s,      times->sync_publish_s,
			times->sync_delete_s,
		};
		for (size_t k = 0; k < ARRAY_LEN(moments_s); k++)
			next_s = moments_s[k] > now_s ? MIN(next_s, moments_s[k]) : next_s;
	}
	return next_s;
}

int64_t key_roles_waits_until_s(const struct dnskeys *keys, const struct dnskey *key, int64_t now_s,
				uint32_t delay_s)
{
	struct role_time at;

	if (key->signs_data || !find_role_time(keys, now_s, delay_s, &at) ||
	    rank_for_data(key, &at) != RANK_NEW)
		return 0;
	return key->published_s + delay_s;
}
