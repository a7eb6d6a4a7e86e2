/* SPDX-License-Identifier: Apache-2.0
 *
 * key_rollover: schedules the creation, retirement and removal of KSKs and ZSKs.
 */
#include "gtm/dnssec/key_rollover.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/dnssec/keygen.h"

enum { FLAG_ZONE = 256 };

static bool is_key_of_kind(const struct dnskey *key, uint16_t sep)
{
	return key->secret && !(key->flags & DNSKEY_REVOKED) && (key->flags & DNSKEY_SEP) == sep &&
	       key->change != DNSKEY_REMOVED;
}

static int64_t key_start_s(const struct dnskey *key)
{
	return key->times.activate_s ? key->times.activate_s : key->published_s;
}

static bool is_newer_key(const struct dnskey *a, const struct dnskey *b)
{
	return key_start_s(a) != key_start_s(b) ? key_start_s(a) > key_start_s(b) : a->tag > b->tag;
}

static struct dnskey *find_newest_key(const struct dnskeys *keys, uint16_t sep)
{
	struct dnskey *newest = NULL;

	for (size_t i = 0; i < keys->n; i++) {
		if (is_key_of_kind(&keys->keys[i], sep) &&
		    (!newest || is_newer_key(&keys->keys[i], newest)))
			newest = &keys->keys[i];
	}
	return newest;
}

/* True if every older key of the same kind has an inactive time. */
static bool is_rollover_settled(const struct dnskeys *keys, const struct dnskey *newest)
{
	for (size_t i = 0; i < keys->n; i++) {
		const struct dnskey *key = &keys->keys[i];
		if (key != newest && is_key_of_kind(key, newest->flags & DNSKEY_SEP) &&
		    !key->times.inactive_s)
			return false;
	}
	return true;
}

static void set_key_time(struct dnskey *key, int64_t *time_s, int64_t value_s)
{
	if (*time_s == value_s)
		return;
	*time_s = value_s;
	if (key->change == DNSKEY_SAVED)
		key->change = DNSKEY_RETIMED;
}

/* Returns INT64_MAX for never. */
static int64_t key_end_s(const struct key_policy *policy, const struct dnskey *key)
{
	int64_t lifetime_s =
		key->flags & DNSKEY_SEP ? policy->ksk_lifetime_s : policy->zsk_lifetime_s;

	if (key->must_roll)
		return 0;
	if (key->times.inactive_s)
		return key->times.inactive_s;
	return lifetime_s ? key_start_s(key) + lifetime_s : INT64_MAX;
}

/* Returns when a successor must be published in order to sign when this key retires. */
static int64_t successor_due_s(const struct key_policy *policy, const struct dnskey *key)
{
	return key->algorithm == policy->algorithm ? key_end_s(policy, key) - policy->key_delay_s
						   : 0;
}

static bool has_key_tag(const struct dnskeys *keys, uint16_t tag)
{
	for (size_t i = 0; i < keys->n; i++) {
		if (keys->keys[i].tag == tag)
			return true;
	}
	return false;
}

/* Keys that this step has generated do not count. */
static bool signs_with_algorithm(const struct dnskeys *keys, uint8_t algorithm)
{
	for (size_t i = 0; i < keys->n; i++) {
		if (keys->keys[i].signs_data && keys->keys[i].algorithm == algorithm)
			return true;
	}
	return false;
}

static int generate_key(const struct key_policy *policy, struct span zone, uint16_t sep,
			const struct key_times *times, struct dnskeys *keys)
{
	struct dnskey key = { 0 };

	if (policy->is_dry_run)
		return -ECANCELED;
	if (keys->n == DNSKEYS_MAX)
		return err_new(-ENOSPC);
	do { /* the tag names the key's files */
		dnskey_drop(&key);
		int r = dnskey_generate(policy->algorithm, FLAG_ZONE | sep, zone, &key);
		if (r < 0)
			return err_pass(r);
	} while (has_key_tag(keys, key.tag));
	key.times = *times;
	key.published_s = times->publish_s;
	keys->keys[keys->n++] = key;
	return 0;
}

/* The CDS is published only once all resolvers have seen the key's signatures. */
static int add_successor(const struct key_policy *policy, struct span zone, uint16_t sep,
			 const struct dnskey *last, struct dnskeys *keys, int64_t now_s)
{
	struct key_times times = { .publish_s = now_s, .activate_s = now_s };

	/* A key of a new algorithm signs as soon as it is published (RFC 4035 2.2). */
	if (last && last->algorithm == policy->algorithm)
		times.activate_s = MAX(now_s + policy->key_delay_s, key_end_s(policy, last));
	else if (last) /* an imported key may have started in this second, and must rank as older */
		times.publish_s = times.activate_s = MAX(now_s, key_start_s(last) + 1);
	if (policy->is_stepwise && signs_with_algorithm(keys, policy->algorithm))
		times.activate_s = KEY_TIME_PENDING;
	if (sep)
		times.sync_publish_s = policy->is_stepwise
					       ? KEY_TIME_PENDING
					       : times.activate_s + policy->zone_delay_s;
	return err_pass(generate_key(policy, zone, sep, &times, keys));
}

/* Keeps a later time that an operator has set. An earlier one only requested a successor. */
static void retire_key(const struct key_policy *policy, struct dnskey *key, int64_t inactive_s,
		       int64_t now_s)
{
	struct key_times *times = &key->times;

	if (policy->is_stepwise) {
		if (times->inactive_s < inactive_s || !times->inactive_s) {
			set_key_time(key, &times->inactive_s,
				     MAX(inactive_s, now_s + policy->key_delay_s));
			set_key_time(key, &times->delete_s, 0);
		} else if (times->inactive_s <= now_s &&
			   times->delete_s < times->inactive_s + policy->zone_delay_s) {
			set_key_time(key, &times->delete_s, now_s + policy->zone_delay_s);
		}
		return;
	}
	set_key_time(key, &times->inactive_s, MAX(times->inactive_s, inactive_s));
	set_key_time(key, &times->delete_s,
		     MAX(times->delete_s, times->inactive_s + policy->zone_delay_s));
}

static bool is_key_pending(const struct dnskey *key)
{
	return key->times.activate_s == KEY_TIME_PENDING ||
	       key->times.sync_publish_s == KEY_TIME_PENDING;
}

/* Returns when a newer key first signs (ZSK) or has its DS at the parent (KSK), or 0. */
static int64_t replaced_at_s(const struct dnskeys *keys, const struct dnskey *key)
{
	uint16_t sep = key->flags & DNSKEY_SEP;
	int64_t first_s = 0;

	for (size_t i = 0; i < keys->n; i++) {
		const struct dnskey *newer = &keys->keys[i];
		int64_t at_s = sep ? newer->times.ds_publish_s : newer->times.activate_s;
		if (at_s && !is_key_pending(newer) && is_key_of_kind(newer, sep) &&
		    is_newer_key(newer, key))
			first_s = first_s ? MIN(first_s, at_s) : at_s;
	}
	return first_s;
}

/* True for a ZSK that may be the only signing key in the other signer's DNSKEY RRset. */
static bool must_keep_zsk(const struct key_policy *policy, const struct dnskeys *keys,
			  const struct dnskey *key)
{
	if (!keys->has_other_signer || !is_key_of_kind(key, 0) || !key->is_published)
		return false;
	if (!policy->is_split)
		return key->signs_data;
	for (size_t i = 0; i < keys->n; i++) {
		const struct dnskey *newer = &keys->keys[i];
		if (is_key_of_kind(newer, 0) && is_newer_key(newer, key) &&
		    (newer->times.ds_publish_s || (newer->signs_data && !key->signs_data)))
			return false;
	}
	return true;
}

/* True for an unconfirmed ZSK that would take over from the keys that sign now. */
static bool is_zsk_upcoming(const struct key_policy *policy, const struct dnskeys *keys,
			    const struct dnskey *key, int64_t now_s)
{
	const struct key_times *times = &key->times;

	return is_key_of_kind(key, 0) && !times->ds_publish_s && !key->signs_data &&
	       signs_with_algorithm(keys, key->algorithm) &&
	       (!times->inactive_s || times->inactive_s > now_s) &&
	       MAX(times->activate_s, key->published_s + policy->key_delay_s) > now_s;
}

bool key_policy_hold(const struct key_policy *policy, struct dnskeys *keys, int64_t now_s)
{
	bool has_changed = false;

	for (size_t i = 0; keys->has_other_signer && i < keys->n; i++) {
		struct dnskey *key = &keys->keys[i];
		const struct key_times before = key->times;
		bool is_last = policy->is_split && key == find_newest_key(keys, 0);

		if (is_zsk_upcoming(policy, keys, key, now_s))
			set_key_time(key, &key->times.activate_s, KEY_TIME_PENDING);
		/* The end of the last ZSK requests a successor, which a cluster may create late. */
		if (must_keep_zsk(policy, keys, key) && (!is_last || policy->is_stepwise)) {
			key->must_roll |= is_last && key->times.inactive_s;
			set_key_time(key, &key->times.inactive_s, 0);
			set_key_time(key, &key->times.delete_s, 0);
		}
		has_changed |= memcmp(&before, &key->times, sizeof(before)) != 0;
	}
	return has_changed;
}

static void retire_older_key(const struct key_policy *policy, const struct dnskeys *keys,
			     const struct dnskey *newest, struct dnskey *key, int64_t now_s)
{
	struct key_times *times = &key->times;
	int64_t at_s = replaced_at_s(keys, key);

	if (!(key->flags & DNSKEY_SEP)) {
		if (must_keep_zsk(policy, keys, key) || (!at_s && is_key_pending(newest)))
			return;
		/* A retirement that is scheduled late still waits for resolvers. */
		retire_key(policy, key,
			   times->inactive_s ? at_s : MAX(at_s, now_s + policy->key_delay_s),
			   now_s);
		return;
	}
	if (!times->sync_delete_s && !is_key_pending(newest))
		set_key_time(key, &times->sync_delete_s, newest->times.sync_publish_s);
	if (at_s) {
		uint32_t handover_s = keys->has_other_signer ? policy->key_delay_s : 0;
		retire_key(policy, key, at_s + MAX(policy->ds_delay_s, handover_s), now_s);
	} else { /* the parent's DS still points to this key */
		set_key_time(key, &times->inactive_s, 0);
		set_key_time(key, &times->delete_s, 0);
	}
}

static void remove_expired_key(const struct key_policy *policy, struct dnskey *key, int64_t now_s)
{
	if (key->times.delete_s && key->times.delete_s + policy->zone_delay_s <= now_s)
		key->change = DNSKEY_REMOVED;
}

static int roll_keys(const struct key_policy *policy, struct span zone, uint16_t sep,
		     struct dnskeys *keys, int64_t now_s)
{
	struct dnskey *newest = find_newest_key(keys, sep);

	if (!newest || (is_rollover_settled(keys, newest) && !is_key_pending(newest) &&
			successor_due_s(policy, newest) <= now_s)) {
		int r = add_successor(policy, zone, sep, newest, keys, now_s);
		if (r < 0)
			return err_pass(r);
		newest = find_newest_key(keys, sep);
	}
	for (size_t i = 0; i < keys->n; i++) {
		struct dnskey *key = &keys->keys[i];
		if (key == newest || !is_key_of_kind(key, sep))
			continue;
		retire_older_key(policy, keys, newest, key, now_s);
		if (!must_keep_zsk(policy, keys, key))
			remove_expired_key(policy, key, now_s);
	}
	return 0;
}

/* A ZSK takes the KSK's algorithm, which changes no faster than the parent's DS. Otherwise, servers
 * that share a directory but disagree on the algorithm would keep replacing each other's keys. */
static struct key_policy with_ksk_algorithm(const struct key_policy *policy,
					    const struct dnskeys *keys)
{
	const struct dnskey *newest = find_newest_key(keys, DNSKEY_SEP);
	struct key_policy zsk_policy = *policy;

	if (newest)
		zsk_policy.algorithm = newest->algorithm;
	return zsk_policy;
}

/* All signers need the same algorithms (RFC 8901 4), so only the operator starts a change. */
static struct key_policy with_allowed_algorithm(const struct key_policy *policy,
						const struct dnskeys *keys)
{
	const struct dnskey *newest = find_newest_key(keys, DNSKEY_SEP);

	return keys->has_other_signer && newest && !newest->must_roll
		       ? with_ksk_algorithm(policy, keys)
		       : *policy;
}

/* Retires the ZSKs after a change to a CSK. A new ZSK gets a minimum lifetime, because a server
 * that shares the directory and still has the old policy replaces each retired one. */
static void retire_zsks(const struct key_policy *policy, struct dnskeys *keys, int64_t now_s)
{
	for (size_t i = 0; i < keys->n; i++) {
		struct dnskey *key = &keys->keys[i];
		if (!is_key_of_kind(key, 0))
			continue;
		if (is_key_pending(key) || must_keep_zsk(policy, keys, key))
			continue;
		if (!key->times.inactive_s)
			retire_key(policy, key,
				   MAX(now_s, key_start_s(key) + policy->zone_delay_s) +
					   policy->key_delay_s,
				   now_s);
		else if (policy->is_stepwise)
			retire_key(policy, key, key->times.inactive_s, now_s);
		remove_expired_key(policy, key, now_s);
	}
}

/* All servers publish the key, or sign with it, so resolvers' caches expire from now on. */
static void schedule_pending_key(const struct key_policy *policy, const struct dnskeys *keys,
				 struct dnskey *key, int64_t now_s)
{
	if (keys->has_other_signer && is_key_of_kind(key, 0) && !key->times.ds_publish_s)
		return;
	if (key->times.activate_s == KEY_TIME_PENDING && key->is_published)
		set_key_time(key, &key->times.activate_s, now_s + policy->key_delay_s);
	else if (key->times.sync_publish_s == KEY_TIME_PENDING && key->signs_keys)
		set_key_time(key, &key->times.sync_publish_s, now_s + policy->zone_delay_s);
}

int key_policy_apply(const struct key_policy *policy, struct span zone, struct dnskeys *keys,
		     int64_t now_s)
{
	const struct key_policy for_keys = with_allowed_algorithm(policy, keys);
	int r = roll_keys(&for_keys, zone, DNSKEY_SEP, keys, now_s);
	const struct key_policy for_data = with_ksk_algorithm(policy, keys);

	if (r == 0 && policy->is_split)
		r = roll_keys(&for_data, zone, 0, keys, now_s);
	else if (r == 0)
		retire_zsks(policy, keys, now_s);
	(void)key_policy_hold(policy, keys, now_s);
	for (size_t i = 0; i < keys->n; i++)
		schedule_pending_key(policy, keys, &keys->keys[i], now_s);
	return err_pass(r);
}

/* The copies borrow the private keys. */
static struct dnskeys copy_for_dry_run(const struct dnskeys *keys, struct dnskey *copies)
{
	for (size_t i = 0; i < keys->n; i++) {
		copies[i] = keys->keys[i];
		copies[i].change = DNSKEY_SAVED;
	}
	return (struct dnskeys){ copies, keys->n, keys->has_other_signer };
}

bool key_policy_needs_hold(const struct key_policy *policy, const struct dnskeys *keys,
			   int64_t now_s)
{
	struct dnskey copies[DNSKEYS_MAX];

	if (!keys->has_other_signer)
		return false;
	struct dnskeys copy = copy_for_dry_run(keys, copies);
	return key_policy_hold(policy, &copy, now_s);
}

bool key_policy_is_postponed(const struct key_policy *policy, const struct dnskeys *keys)
{
	return with_allowed_algorithm(policy, keys).algorithm != policy->algorithm ||
	       (keys->has_other_signer && !policy->is_split && !dnskeys_have_csk(keys));
}

bool key_policy_is_due(const struct key_policy *policy, const struct dnskeys *keys, int64_t now_s)
{
	struct dnskey copies[DNSKEYS_MAX];
	struct dnskeys copy = copy_for_dry_run(keys, copies);
	struct key_policy dry = *policy;

	dry.is_dry_run = true;
	bool is_due = key_policy_apply(&dry, SPAN_NONE, &copy, now_s) < 0;
	for (size_t i = 0; i < keys->n; i++)
		is_due |= copies[i].change != DNSKEY_SAVED;
	return is_due;
}

int64_t key_policy_next_s(const struct key_policy *policy, const struct dnskeys *keys)
{
	const struct dnskey *newest[] = { find_newest_key(keys, DNSKEY_SEP),
					  policy->is_split ? find_newest_key(keys, 0) : NULL };
	const struct key_policy policies[] = { with_allowed_algorithm(policy, keys),
					       with_ksk_algorithm(policy, keys) };
	int64_t next_s = INT64_MAX;

	for (size_t i = 0; i < ARRAY_LEN(newest); i++) {
		if (newest[i] && is_rollover_settled(keys, newest[i]))
			next_s = MIN(next_s, successor_due_s(&policies[i], newest[i]));
	}
	for (size_t i = 0; i < keys->n; i++) {
		int64_t delete_s = keys->keys[i].times.delete_s;
		if (delete_s && keys->keys[i].secret)
			next_s = MIN(next_s, delete_s + policy->zone_delay_s);
	}
	return next_s;
}

static const struct dnskey *find_awaited_ksk(const struct dnskeys *keys, int64_t now_s)
{
	const struct dnskey *newest = find_newest_key(keys, DNSKEY_SEP);

	if (!newest || newest->times.ds_publish_s || newest->times.sync_publish_s > now_s ||
	    !(newest->is_for_parent || newest->is_ds_withheld) || is_rollover_settled(keys, newest))
		return NULL;
	return newest;
}

const struct dnskey *key_policy_awaits_ds(const struct dnskeys *keys, int64_t now_s)
{
	return keys->has_other_signer ? NULL : find_awaited_ksk(keys, now_s);
}

const struct dnskey *key_policy_awaits_handover(const struct dnskeys *keys, int64_t now_s)
{
	if (!keys->has_other_signer)
		return NULL;
	const struct dnskey *zsk = find_newest_key(keys, 0);
	if (zsk && zsk->is_published && !zsk->times.ds_publish_s &&
	    (is_key_pending(zsk) || !is_rollover_settled(keys, zsk)))
		return zsk;
	return find_awaited_ksk(keys, now_s);
}
