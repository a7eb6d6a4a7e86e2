/* SPDX-License-Identifier: Apache-2.0
 *
 * secrets: there is no election. The member with the lowest id generates a ring when
 * one is due, and the next member follows later if it did not. Two simultaneous rotations are
 * harmless: one ring wins, and both have the same current key.
 */
#include "cluster/secrets/secrets.h"

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/rng.h"

/* A ring this far ahead can only be an attempt to exhaust the version numbers. */
#define MAX_AHEAD    (UINT64_C(1) << 32)
#define SECRETS_KIND OBJ_KIND('s', 'c', 'r', 't')

enum {
	FIRST_MS = 2000,   /* until a member without a ring generates the first */
	STAGGER_MS = 3000, /* added for each member that ranks earlier */
	SYNC_MS = 5000,    /* between exchanges with a random member */
	REKEY_MS = 5000,   /* until all know of an eviction, so that none sends it the new keys */
	FAST_SYNC_MS =
		250, /* without a ring: one lost datagram must not suggest that none exists */
	MAX_EAGER_SYNCS = 4, /* new members that get the ring in one step */
};

struct secrets {
	uint32_t kind;
	struct secrets_conf conf;
	struct rng rng;
	mono_t now;
	bool started;
	struct secrets_ring ring;
	mono_t changed_at, sync_at, evicted_at;
	bool is_compromised;
	struct secrets_member *members; /* owned */
	size_t n_members;
	enum gossip_role role;
	struct secrets_member sends[SECRETS_MAX_SENDS];
	size_t n_sends;
	bool changed;
};

int secrets_new(const struct secrets_conf *conf, uint64_t seed, struct secrets **ret_secrets)
{
	struct secrets *secrets = OBJ_NEW(struct secrets, SECRETS_KIND);

	if (!secrets)
		return err_new(-ENOMEM);
	secrets->conf = *conf;
	rng_seed(&secrets->rng, seed);
	*ret_secrets = secrets;
	return 0;
}

void secrets_free(struct secrets *secrets)
{
	if (!secrets)
		return;
	crypto_wipe(&secrets->ring, sizeof(secrets->ring));
	free(secrets->members);
	OBJ_FREE(secrets);
}

const struct secrets_ring *secrets_ring(const struct secrets *secrets)
{
	return &secrets->ring;
}

static int compare_rings(const struct secrets_ring *a, const struct secrets_ring *b)
{
	if (a->version != b->version)
		return a->version < b->version ? -1 : 1;
	int order = memcmp(a->generator.bytes, b->generator.bytes, MEMBER_ID_BYTES);
	return order != 0 ? order : memcmp(a->keys, b->keys, sizeof(a->keys));
}

static void queue_ring_send(struct secrets *secrets, const struct secrets_member *member)
{
	if (secrets->n_sends < SECRETS_MAX_SENDS)
		secrets->sends[secrets->n_sends++] = *member;
}

/* Whether `next` keeps a key of `old` in use, because its generator did not know of an eviction. */
static bool ring_continues(const struct secrets_ring *old, const struct secrets_ring *next)
{
	bool known = false;

	for (size_t i = 0; i < SECRETS_KEYS; i++)
		known |= memcmp(next->keys[SECRETS_CURRENT], old->keys[i], SECRETS_KEY_BYTES) == 0;
	return known;
}

static void adopt_ring(struct secrets *secrets, const struct secrets_ring *ring)
{
	secrets->is_compromised &= ring_continues(&secrets->ring, ring);
	secrets->ring = *ring;
	secrets->changed_at = secrets->now;
	secrets->changed = true;
}

static bool secrets_has_member(const struct secrets *secrets, const struct member_id *id)
{
	for (size_t i = 0; i < secrets->n_members; i++) {
		if (member_id_equal(&secrets->members[i].id, id))
			return true;
	}
	return false;
}

/* Sends the ring to a few new members at once. They reply if theirs is newer. */
static void secrets_set_members(struct secrets *secrets, const struct secrets_event *event)
{
	size_t size = event->n_members * sizeof(struct secrets_member), n_synced = 0;
	struct secrets_member *members = calloc(event->n_members + 1, sizeof(*members));

	if (!members)
		return; /* the next change tries again */
	if (size)
		memcpy(members, event->members, size);
	for (size_t i = 0; i < event->n_members && n_synced < MAX_EAGER_SYNCS; i++) {
		if (!secrets_has_member(secrets, &members[i].id)) {
			queue_ring_send(secrets, &members[i]);
			n_synced++;
		}
	}
	free(secrets->members);
	secrets->members = members;
	secrets->n_members = event->n_members;
	secrets->role = event->role;
}

/* The generator sent the ring to all members that it knows, which excludes region-local ones. */
static void adopt_and_relay_ring(struct secrets *secrets, const struct secrets_ring *ring)
{
	adopt_ring(secrets, ring);
	for (size_t i = 0; secrets->role == GOSSIP_REPORTER && i < secrets->n_members; i++) {
		if (secrets->members[i].is_local_member)
			queue_ring_send(secrets, &secrets->members[i]);
	}
}

static void secrets_handle_event(struct secrets *secrets, const struct secrets_event *event)
{
	switch (event->kind) {
	case SECRETS_TICK:
		return;
	case SECRETS_RECEIVED: {
		int order = compare_rings(event->ring, &secrets->ring);

		if (event->ring->version > secrets->ring.version + MAX_AHEAD)
			return;
		if (order > 0)
			adopt_and_relay_ring(secrets, event->ring);
		else if (order < 0)
			queue_ring_send(secrets, &event->from);
		return;
	}
	case SECRETS_MEMBERS:
		secrets_set_members(secrets, event);
		return;
	case SECRETS_EVICTED:
		secrets->is_compromised = secrets->ring.version > 0;
		secrets->evicted_at = secrets->now;
		return;
	}
	UNREACHABLE();
}

/* Counts the members that would generate a ring before this one. Region-local members rank last. */
static size_t secrets_rank(const struct secrets *secrets)
{
	size_t n = 0;

	for (size_t i = 0; i < secrets->n_members; i++) {
		const struct secrets_member *member = &secrets->members[i];

		if (member->is_local_member != (secrets->role == GOSSIP_LOCAL))
			n += !member->is_local_member;
		else
			n += memcmp(member->id.bytes, secrets->conf.self.bytes, MEMBER_ID_BYTES) <
			     0;
	}
	return n;
}

static void generate_ring(struct secrets *secrets)
{
	const struct secrets_ring *old = &secrets->ring;
	struct secrets_ring ring = { .version = old->version + 1, .generator = secrets->conf.self };

	if (secrets->conf.random(ring.keys, sizeof(ring.keys)) < 0 || ring.version > INT64_MAX) {
		secrets->changed_at = secrets->now; /* retry later */
		return;
	}
	if (old->version && !secrets->is_compromised) {
		memcpy(ring.keys[SECRETS_CURRENT], old->keys[SECRETS_NEXT], SECRETS_KEY_BYTES);
		memcpy(ring.keys[SECRETS_PREVIOUS], old->keys[SECRETS_CURRENT], SECRETS_KEY_BYTES);
	}
	adopt_ring(secrets, &ring);
	crypto_wipe(&ring, sizeof(ring));
	for (size_t i = 0; i < secrets->n_members; i++)
		queue_ring_send(secrets, &secrets->members[i]);
}

static mono_t secrets_run_timers(struct secrets *secrets)
{
	int64_t wait_ms = secrets->is_compromised ? REKEY_MS
			  : secrets->ring.version ? secrets->conf.rotation_ms
						  : FIRST_MS;
	mono_t generate_at =
		mono_add_ms(secrets->is_compromised ? secrets->evicted_at : secrets->changed_at,
			    wait_ms + (int64_t)secrets_rank(secrets) * STAGGER_MS);

	if (!mono_before(secrets->now, generate_at)) {
		generate_ring(secrets);
		generate_at = mono_add_ms(secrets->now, secrets->conf.rotation_ms);
	}
	if (!mono_before(secrets->now, secrets->sync_at)) {
		if (secrets->n_members)
			queue_ring_send(
				secrets,
				&secrets->members[rng_below(&secrets->rng, secrets->n_members)]);
		secrets->sync_at =
			mono_add_ms(secrets->now, secrets->ring.version ? SYNC_MS : FAST_SYNC_MS);
	}
	return mono_min(generate_at, secrets->sync_at);
}

void secrets_step(struct secrets *secrets, mono_t now, const struct secrets_event *event,
		  struct secrets_actions *ret_actions)
{
	MUST(secrets->kind == SECRETS_KIND);
	secrets->now = now;
	secrets->n_sends = 0;
	secrets->changed = false;
	if (!secrets->started)
		secrets->changed_at = secrets->sync_at = now;
	secrets->started = true;
	secrets_handle_event(secrets, event);
	mono_t next_at = secrets_run_timers(secrets);
	*ret_actions = (struct secrets_actions){ .next_at = next_at,
						 .sends = secrets->sends,
						 .n_sends = secrets->n_sends,
						 .changed = secrets->changed };
}
