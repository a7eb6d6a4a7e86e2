/* SPDX-License-Identifier: Apache-2.0
 *
 * shared_secrets: there is no election. The member with the lowest id generates a ring when one is
 * due, and the next member follows later if it did not. Two simultaneous rotations are harmless:
 * one ring wins, and both have the same current key.
 */
#include "cluster/secrets/shared_secrets.h"

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/rng.h"

/* A ring this far ahead can only be an attempt to exhaust the version numbers. */
#define MAX_AHEAD    (UINT64_C(1) << 32)
#define SECRETS_KIND OBJ_KIND('s', 'c', 'r', 't')

enum {
	FIRST_MS = 2000,   /* until a member without a ring generates the first */
	TURN_MS = 3000,    /* added for each member that ranks earlier */
	COMPARE_MS = 5000, /* between exchanges with a random member */
	RENEW_MS = 5000,   /* until all know of an eviction, so that none sends it the new keys */
	ASK_MS = 250,      /* without a ring: one lost datagram must not suggest that none exists */
	MAX_GREETED = 4,   /* new members that get the ring in one step */
};

struct secrets {
	uint32_t kind;
	struct secrets_conf conf;
	struct rng rng;
	mono_t now;
	bool started;
	struct secrets_ring ring;
	mono_t changed_at, compare_at, betrayed_at;
	bool betrayed;
	struct secrets_member *members; /* owned */
	size_t n_members;
	enum member_post post;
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

static int compare(const struct secrets_ring *a, const struct secrets_ring *b)
{
	if (a->version != b->version)
		return a->version < b->version ? -1 : 1;
	int order = memcmp(a->maker.bytes, b->maker.bytes, MEMBER_ID_BYTES);
	return order != 0 ? order : memcmp(a->keys, b->keys, sizeof(a->keys));
}

static void tell(struct secrets *secrets, const struct secrets_member *member)
{
	if (secrets->n_sends < SECRETS_MAX_SENDS)
		secrets->sends[secrets->n_sends++] = *member;
}

/* Whether `next` keeps a key of `old` in use, because its generator did not know of an eviction. */
static bool goes_on(const struct secrets_ring *old, const struct secrets_ring *next)
{
	bool known = false;

	for (size_t i = 0; i < SECRETS_KEYS; i++)
		known |= memcmp(next->keys[SECRETS_NOW], old->keys[i], SECRETS_KEY_BYTES) == 0;
	return known;
}

static void take(struct secrets *secrets, const struct secrets_ring *ring)
{
	secrets->betrayed &= goes_on(&secrets->ring, ring);
	secrets->ring = *ring;
	secrets->changed_at = secrets->now;
	secrets->changed = true;
}

static bool was_there(const struct secrets *secrets, const struct member_id *id)
{
	for (size_t i = 0; i < secrets->n_members; i++) {
		if (member_id_equal(&secrets->members[i].id, id))
			return true;
	}
	return false;
}

/* Sends the ring to a few new members at once. They reply if theirs is newer. */
static void members_take(struct secrets *secrets, const struct secrets_event *event)
{
	size_t size = event->n_members * sizeof(struct secrets_member), n_greeted = 0;
	struct secrets_member *members = calloc(event->n_members + 1, sizeof(*members));

	if (!members)
		return; /* the next change tries again */
	if (size)
		memcpy(members, event->members, size);
	for (size_t i = 0; i < event->n_members && n_greeted < MAX_GREETED; i++) {
		if (!was_there(secrets, &members[i].id)) {
			tell(secrets, &members[i]);
			n_greeted++;
		}
	}
	free(secrets->members);
	secrets->members = members;
	secrets->n_members = event->n_members;
	secrets->post = event->post;
}

/* The generator sent the ring to all members that it knows, which excludes region-local ones. */
static void take_and_pass_on(struct secrets *secrets, const struct secrets_ring *ring)
{
	take(secrets, ring);
	for (size_t i = 0; secrets->post == POST_SPEAKS && i < secrets->n_members; i++) {
		if (secrets->members[i].is_ward)
			tell(secrets, &secrets->members[i]);
	}
}

static void apply(struct secrets *secrets, const struct secrets_event *event)
{
	switch (event->kind) {
	case SECRETS_TICK:
		return;
	case SECRETS_RECEIVED: {
		int order = compare(event->ring, &secrets->ring);

		if (event->ring->version > secrets->ring.version + MAX_AHEAD)
			return;
		if (order > 0)
			take_and_pass_on(secrets, event->ring);
		else if (order < 0)
			tell(secrets, &event->from);
		return;
	}
	case SECRETS_MEMBERS:
		members_take(secrets, event);
		return;
	case SECRETS_BETRAYED:
		secrets->betrayed = secrets->ring.version > 0;
		secrets->betrayed_at = secrets->now;
		return;
	}
	UNREACHABLE();
}

/* Counts the members that would generate a ring before this one. Region-local members rank last. */
static size_t turn(const struct secrets *secrets)
{
	size_t n = 0;

	for (size_t i = 0; i < secrets->n_members; i++) {
		const struct secrets_member *member = &secrets->members[i];

		if (member->is_ward != (secrets->post == POST_WARD))
			n += !member->is_ward;
		else
			n += memcmp(member->id.bytes, secrets->conf.self.bytes, MEMBER_ID_BYTES) <
			     0;
	}
	return n;
}

static void make(struct secrets *secrets)
{
	const struct secrets_ring *old = &secrets->ring;
	struct secrets_ring ring = { .version = old->version + 1, .maker = secrets->conf.self };

	if (secrets->conf.random(ring.keys, sizeof(ring.keys)) < 0 || ring.version > INT64_MAX) {
		secrets->changed_at = secrets->now; /* retry later */
		return;
	}
	if (old->version && !secrets->betrayed) {
		memcpy(ring.keys[SECRETS_NOW], old->keys[SECRETS_NEXT], SECRETS_KEY_BYTES);
		memcpy(ring.keys[SECRETS_BEFORE], old->keys[SECRETS_NOW], SECRETS_KEY_BYTES);
	}
	take(secrets, &ring);
	crypto_wipe(&ring, sizeof(ring));
	for (size_t i = 0; i < secrets->n_members; i++)
		tell(secrets, &secrets->members[i]);
}

static mono_t run(struct secrets *secrets)
{
	int64_t wait_ms = secrets->betrayed       ? RENEW_MS
			  : secrets->ring.version ? secrets->conf.rotation_ms
						  : FIRST_MS;
	mono_t make_at = mono_add_ms(secrets->betrayed ? secrets->betrayed_at : secrets->changed_at,
				     wait_ms + (int64_t)turn(secrets) * TURN_MS);

	if (!mono_before(secrets->now, make_at)) {
		make(secrets);
		make_at = mono_add_ms(secrets->now, secrets->conf.rotation_ms);
	}
	if (!mono_before(secrets->now, secrets->compare_at)) {
		if (secrets->n_members)
			tell(secrets,
			     &secrets->members[rng_below(&secrets->rng, secrets->n_members)]);
		secrets->compare_at =
			mono_add_ms(secrets->now, secrets->ring.version ? COMPARE_MS : ASK_MS);
	}
	return mono_min(make_at, secrets->compare_at);
}

void secrets_step(struct secrets *secrets, mono_t now, const struct secrets_event *event,
		  struct secrets_actions *ret_actions)
{
	MUST(secrets->kind == SECRETS_KIND);
	secrets->now = now;
	secrets->n_sends = 0;
	secrets->changed = false;
	if (!secrets->started)
		secrets->changed_at = secrets->compare_at = now;
	secrets->started = true;
	apply(secrets, event);
	mono_t next_at = run(secrets);
	*ret_actions = (struct secrets_actions){ .next_at = next_at,
						 .sends = secrets->sends,
						 .n_sends = secrets->n_sends,
						 .changed = secrets->changed };
}
