/* SPDX-License-Identifier: Apache-2.0
 *
 * key_roles: the best-ranked keys of each algorithm sign every RRset (RFC 4035 2.2).
 */
#include "gtm/dnssec/key_roles.h"

#include "core/base/obj.h"

enum { TOGETHER_S = 60 }; /* keys created within this time count as created together */

enum fitness {
	FITNESS_NONE,
	FITNESS_NEW,     /* not yet known to all resolvers */
	FITNESS_RETIRED, /* past its inactive time */
	FITNESS_SECOND,  /* a KSK, ranked for signing data */
	FITNESS_FIRST,
};

struct moment {
	int64_t now_s, first_s; /* the latter: the earliest publication of a key */
	uint32_t spread_s;
	bool with_deleted;
};

static bool has_come(int64_t then_s, const struct moment *at)
{
	return then_s <= at->now_s;
}

/* A time of 0 is unset, and never passes. */
static bool is_over(int64_t then_s, const struct moment *at)
{
	return then_s && has_come(then_s, at);
}

static bool is_there(const struct dnskey *key, const struct moment *at)
{
	return has_come(key->times.publish_s, at) &&
	       (at->with_deleted || !is_over(key->times.delete_s, at));
}

/* A zone's first keys sign at once, because no resolver has cached others. */
static bool is_known(const struct dnskey *key, const struct moment *at)
{
	return key->published_s <= at->first_s + TOGETHER_S ||
	       key->published_s + at->spread_s <= at->now_s;
}

static bool may_sign(const struct dnskey *key, const struct moment *at)
{
	return key->secret && is_there(key, at) && has_come(key->times.activate_s, at);
}

static enum fitness for_data(const struct dnskey *key, const struct moment *at)
{
	if (!may_sign(key, at) || key->flags & DNSKEY_REVOKED)
		return FITNESS_NONE;
	if (!is_known(key, at))
		return FITNESS_NEW;
	if (is_over(key->times.inactive_s, at))
		return FITNESS_RETIRED;
	return key->flags & DNSKEY_SEP ? FITNESS_SECOND : FITNESS_FIRST;
}

/* The parent's DS points to a SEP key, so other keys are a last resort. The DNSKEY RRset is sent
 * with its signatures, so a new key may sign it at once. */
static enum fitness for_keys(const struct dnskey *key, const struct moment *at)
{
	if (!may_sign(key, at) || key->flags & DNSKEY_REVOKED)
		return FITNESS_NONE;
	if (!(key->flags & DNSKEY_SEP))
		return FITNESS_NEW;
	return is_over(key->times.inactive_s, at) ? FITNESS_RETIRED : FITNESS_FIRST;
}

typedef enum fitness (*fitness_fn)(const struct dnskey *key, const struct moment *at);

static bool is_chosen(const struct dnskeys *keys, const struct dnskey *key, fitness_fn fitness,
		      const struct moment *at)
{
	enum fitness own = fitness(key, at);

	for (size_t i = 0; i < keys->n; i++) {
		if (keys->keys[i].algorithm == key->algorithm && fitness(&keys->keys[i], at) > own)
			return false;
	}
	return own > FITNESS_NONE;
}

static bool is_for_parent(const struct dnskey *key, const struct moment *at)
{
	const struct key_times *times = &key->times;

	return is_there(key, at) && !(key->flags & DNSKEY_REVOKED) &&
	       !is_over(times->sync_delete_s, at) &&
	       (times->sync_publish_s ? has_come(times->sync_publish_s, at) : key->signs_keys);
}

static struct moment moment(const struct dnskeys *keys, int64_t now_s, uint32_t spread_s,
			    bool with_deleted)
{
	struct moment at = { now_s, INT64_MAX, spread_s, with_deleted };

	for (size_t i = 0; i < keys->n; i++) {
		if (is_there(&keys->keys[i], &at))
			at.first_s = MIN(at.first_s, keys->keys[i].published_s);
	}
	if (at.first_s == INT64_MAX)
		at.first_s = now_s;
	return at;
}

static bool can_sign(const struct dnskeys *keys, const struct moment *at)
{
	for (size_t i = 0; i < keys->n; i++) {
		if (for_data(&keys->keys[i], at) > FITNESS_NONE)
			return true;
	}
	return false;
}

/* Returns INT64_MAX if there is no private key. */
static int64_t first_begins_s(const struct dnskeys *keys)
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
static bool find_moment(const struct dnskeys *keys, int64_t now_s, uint32_t spread_s,
			struct moment *ret_at)
{
	for (int with_deleted = 0; with_deleted < 2; with_deleted++) {
		*ret_at = moment(keys, now_s, spread_s, with_deleted);
		if (can_sign(keys, ret_at))
			return true;
	}
	*ret_at = moment(keys, MAX(now_s, first_begins_s(keys)), spread_s, false);
	return can_sign(keys, ret_at);
}

bool key_roles_assign(struct dnskeys *keys, int64_t now_s, uint32_t spread_s)
{
	struct moment at;

	if (!find_moment(keys, now_s, spread_s, &at))
		return false;
	for (size_t i = 0; i < keys->n; i++) {
		struct dnskey *key = &keys->keys[i];
		key->is_published = is_there(key, &at);
		key->signs_data = is_chosen(keys, key, for_data, &at);
		/* A revoked key signs its own revocation (RFC 5011 2.1). */
		key->signs_keys = key->flags & DNSKEY_REVOKED ? may_sign(key, &at)
							      : is_chosen(keys, key, for_keys, &at);
		key->is_for_parent = is_for_parent(key, &at);
	}
	return true;
}

void key_roles_follow(struct dnskeys *keys, const struct dnskeys *before, int64_t seen_s)
{
	for (size_t i = 0; i < keys->n; i++) {
		struct dnskey *key = &keys->keys[i];
		const struct dnskey *old = dnskeys_find(before, key);
		key->published_s = old ? old->published_s : MAX(key->published_s, seen_s);
	}
}

int64_t key_roles_next_s(const struct dnskeys *keys, int64_t now_s, uint32_t spread_s)
{
	int64_t next_s = INT64_MAX;

	for (size_t i = 0; i < keys->n; i++) {
		const struct dnskey *key = &keys->keys[i];
		const struct key_times *times = &key->times;
		const int64_t moments_s[] = {
			key->published_s,     key->published_s + spread_s,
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
				uint32_t spread_s)
{
	struct moment at;

	if (key->signs_data || !find_moment(keys, now_s, spread_s, &at) ||
	    for_data(key, &at) != FITNESS_NEW)
		return 0;
	return key->published_s + spread_s;
}
