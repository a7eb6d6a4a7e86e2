/* SPDX-License-Identifier: Apache-2.0
 *
 * auth_cache: a check belongs to the worker that started it, and only that worker touches its
 * waiters. It owns everything that its thread reads, because the rule may be freed meanwhile.
 */
#include "edge/guard/auth_cache.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/guard/auth_cache_table.h"

enum {
	N_CLIENTS = 256,
	LOOK_MS = 100, /* interval and timeout of the wait for newer source data */
	PATIENCE_MS = 5000,
};

struct proofs {
	_Atomic uint32_t n_refs;
	const struct proofs_kind *kind;
	struct kept *kept; /* a reference */
	struct proof_table *table;
	uint8_t secret[CRYPTO_KEY_BYTES];
	pthread_mutex_t lock;
	LIST_HEAD(, check) checks; /* in flight */
	_Atomic uint32_t n_checks;
	_Atomic uint32_t n_of_clients[N_CLIENTS]; /* by address hash, so clients may collide */
};

struct check {
	struct errand errand;
	LIST_ENTRY(check) link;
	const struct guard_site *site; /* of the owning worker */
	struct proofs *proofs;         /* a reference */
	struct kept_text *by;          /* a reference */
	uint8_t digest[CRYPTO_HASH_BYTES];
	size_t client; /* index into n_by_client */
	TAILQ_HEAD(, waiter) waiters;
	int verdict;
	struct buf identity;
	size_t len;
	uint8_t credentials[];
};

/* Waits for a check, or for newer source data. Allocated in the request's arena. */
struct waiter {
	TAILQ_ENTRY(waiter) link;
	struct check *check; /* NULL: waiting for data */
	struct proofs *proofs;
	struct guard_rule *rule;
	struct guard_visit *visit;
	struct span credentials;
	struct loop_timer timer; /* these three are for the wait for data */
	uint64_t n_answers;      /* the source's count when the wait began */
	mono_t until;            /* MONO_ZERO: has not waited yet */
};

static bool ask(struct waiter *waiter, struct proof *ret_proof);

static void wait_end(struct waiter *waiter, const struct proof *proof)
{
	enum guard_outcome outcome =
		waiter->proofs->kind->proved(waiter->rule, waiter->visit, proof);

	guard_resume(waiter->visit, outcome);
}

/* ---- waiting for newer source data ---- */

static void on_look(void *arg)
{
	struct waiter *waiter = arg;
	struct loop *loop = waiter->visit->site->loop;
	struct proof proof;

	if (kept_answers(waiter->proofs->kept) == waiter->n_answers &&
	    mono_before(loop_now(loop), waiter->until)) {
		loop_timer_set(&waiter->timer, mono_add_ms(loop_now(loop), LOOK_MS));
		return;
	}
	if (ask(waiter, &proof))
		wait_end(waiter, &proof);
}

static bool wants_text(const struct proof *proof)
{
	return proof->verdict == PROOF_UNKNOWN || proof->verdict == PROOF_NO_TEXT;
}

/* Returns false if no fetch is due soon, or if this request has already waited once. */
static bool text_wait(struct waiter *waiter)
{
	struct loop *loop = waiter->visit->site->loop;
	uint64_t n_answers = kept_answers(waiter->proofs->kept);

	if (waiter->until.ns || !kept_want(waiter->proofs->kept))
		return false;
	waiter->n_answers = n_answers;
	waiter->until = mono_add_ms(loop_now(loop), PATIENCE_MS);
	loop_timer_init(&waiter->timer, loop, on_look, waiter);
	loop_timer_set(&waiter->timer, mono_add_ms(loop_now(loop), LOOK_MS));
	return true;
}

/* ---- a check -----------------------------------------------------------------------------------
 */

static void check_list(struct check *check)
{
	struct proofs *proofs = check->proofs;

	atomic_fetch_add_explicit(&proofs->n_checks, 1, memory_order_relaxed);
	atomic_fetch_add_explicit(&proofs->n_of_clients[check->client], 1, memory_order_relaxed);
	pthread_mutex_lock(&proofs->lock);
	LIST_INSERT_HEAD(&proofs->checks, check, link);
	pthread_mutex_unlock(&proofs->lock);
}

static void check_unlist(struct check *check)
{
	struct proofs *proofs = check->proofs;

	pthread_mutex_lock(&proofs->lock);
	LIST_REMOVE(check, link);
	pthread_mutex_unlock(&proofs->lock);
	atomic_fetch_sub_explicit(&proofs->n_checks, 1, memory_order_relaxed);
	atomic_fetch_sub_explicit(&proofs->n_of_clients[check->client], 1, memory_order_relaxed);
}

static void check_free(struct check *check)
{
	snapshot_unref(&check->by->snapshot);
	buf_fini(&check->identity);
	proofs_unref(check->proofs);
	crypto_wipe(check->credentials, check->len);
	free(check);
}

static void check_run(struct errand *errand)
{
	struct check *check = CONTAINER_OF(errand, struct check, errand);

	check->verdict = check->proofs->kind->check(
		check->by, span_of(check->credentials, check->len), &check->identity);
	if (check->identity.failed)
		check->verdict = err_new(-ENOMEM);
}

static struct proof proof_copy(const struct proof *proof, struct arena *arena)
{
	struct proof copy = { proof->verdict, arena_copy(arena, proof->identity) };

	if (!copy.identity.at)
		copy.verdict = err_new(-ENOBUFS);
	return copy;
}

static void waiter_hears(struct waiter *waiter, const struct proof *said)
{
	struct proof proof = proof_copy(said, waiter->visit->arena);

	waiter->check = NULL;
	if (!wants_text(&proof) || !text_wait(waiter))
		wait_end(waiter, &proof);
}

static void on_checked(struct mail *mail, bool dropped)
{
	struct errand *errand = CONTAINER_OF(mail, struct errand, mail);
	struct check *check = CONTAINER_OF(errand, struct check, errand);
	const struct proof proof = { check->verdict, buf_span(&check->identity) };
	struct waiter *waiter;

	check_unlist(check);
	if (!dropped && check->verdict >= 0)
		proof_table_put(check->proofs->table, check->digest, &proof);
	while (!dropped && (waiter = TAILQ_FIRST(&check->waiters))) {
		TAILQ_REMOVE(&check->waiters, waiter, link);
		waiter_hears(waiter, &proof);
	}
	check_free(check);
}

/* Finds only checks of this worker. */
static struct check *check_find(struct proofs *proofs, const struct guard_site *site,
				const uint8_t *digest)
{
	struct check *check;

	pthread_mutex_lock(&proofs->lock);
	LIST_FOREACH (check, &proofs->checks, link) {
		if (check->site == site && memcmp(check->digest, digest, CRYPTO_HASH_BYTES) == 0)
			break;
	}
	pthread_mutex_unlock(&proofs->lock);
	return check;
}

static struct check *check_new(const struct waiter *waiter, struct kept_text *by,
			       const uint8_t *digest)
{
	struct span credentials = waiter->credentials;
	struct check *check = calloc(1, sizeof(*check) + credentials.len);

	if (!check)
		return NULL;
	check->errand = (struct errand){ .run = check_run,
					 .mail = { .fn = on_checked },
					 .client = guard_client(waiter->visit),
					 .cost = 1 };
	check->site = waiter->visit->site;
	check->proofs = waiter->proofs;
	atomic_fetch_add_explicit(&check->proofs->n_refs, 1, memory_order_relaxed);
	check->by = by;
	snapshot_ref(&by->snapshot);
	check->client = guard_client(waiter->visit) % N_CLIENTS;
	memcpy(check->digest, digest, sizeof(check->digest));
	check->len = credentials.len;
	if (credentials.len)
		memcpy(check->credentials, credentials.at, credentials.len);
	buf_init(&check->identity, PROOF_MAX_IDENTITY);
	TAILQ_INIT(&check->waiters);
	return check;
}

static int check_begin(struct waiter *waiter, struct kept_text *by, const uint8_t *digest)
{
	const struct proofs *proofs = waiter->proofs;
	size_t client = guard_client(waiter->visit) % N_CLIENTS;

	if (atomic_load(&proofs->n_of_clients[client]) >= proofs->kind->max_waiting_client)
		return PROOF_CLIENT_BUSY;
	if (atomic_load(&proofs->n_checks) >= proofs->kind->max_waiting)
		return PROOF_BUSY;
	struct check *check = check_new(waiter, by, digest);
	if (!check)
		return err_new(-ENOMEM);
	check_list(check);
	int r = errands_send(check->site->toil, &check->errand);
	if (r < 0) {
		check_unlist(check);
		check_free(check);
		return err_pass(r);
	}
	waiter->check = check;
	return 0;
}

/* ---- a request ---- */

/* The digest includes the version, so a new version invalidates the cached results. */
static int digest_make(const struct proofs *proofs, struct kept_text *by, struct span credentials,
		       uint8_t *ret_digest)
{
	uint64_t basis = proofs->kind->basis ? proofs->kind->basis(by, credentials) : by->version;
	uint8_t mixed[CRYPTO_HASH_BYTES + sizeof(basis) + CRYPTO_KEY_BYTES];

	int r = crypto_sha256(credentials, mixed);
	memcpy(mixed + CRYPTO_HASH_BYTES, &basis, sizeof(basis));
	memcpy(mixed + CRYPTO_HASH_BYTES + sizeof(basis), proofs->secret, CRYPTO_KEY_BYTES);
	if (r == 0)
		r = crypto_sha256(span_of(mixed, sizeof(mixed)), ret_digest);
	crypto_wipe(mixed, sizeof(mixed));
	return err_pass(r);
}

/* For checks that are too fast to be worth a thread. */
static void check_now(const struct waiter *waiter, struct kept_text *by, const uint8_t *digest,
		      struct proof *ret_proof)
{
	struct proofs *proofs = waiter->proofs;
	struct buf identity;

	buf_init(&identity, PROOF_MAX_IDENTITY);
	struct proof proof = { .verdict = proofs->kind->check(by, waiter->credentials, &identity) };
	proof.identity = buf_span(&identity);
	if (identity.failed)
		proof.verdict = err_new(-ENOMEM);
	if (proof.verdict >= 0)
		proof_table_put(proofs->table, digest, &proof);
	*ret_proof = proof_copy(&proof, waiter->visit->arena);
	buf_fini(&identity);
}

/* Returns true if *ret_result is set, and false if the waiter was queued on a check. */
static bool ask_by(struct waiter *waiter, struct kept_text *by, struct proof *ret_proof)
{
	uint8_t digest[CRYPTO_HASH_BYTES];

	int r = digest_make(waiter->proofs, by, waiter->credentials, digest);
	if (r == 0 &&
	    proof_table_find(waiter->proofs->table, digest, waiter->visit->arena, ret_proof))
		return true;
	if (r == 0 && !by->slow) {
		check_now(waiter, by, digest, ret_proof);
		return true;
	}
	if (r == 0) {
		waiter->check = check_find(waiter->proofs, waiter->visit->site, digest);
		r = waiter->check ? 0 : check_begin(waiter, by, digest);
	}
	if (r != 0) {
		ret_proof->verdict = r;
		return true;
	}
	TAILQ_INSERT_TAIL(&waiter->check->waiters, waiter, link);
	return false;
}

static bool ask(struct waiter *waiter, struct proof *ret_proof)
{
	struct kept_text *by = kept_look(waiter->proofs->kept);

	*ret_proof = (struct proof){ .verdict = PROOF_NO_TEXT };
	bool said = !by || ask_by(waiter, by, ret_proof);
	return said && (!wants_text(ret_proof) || !text_wait(waiter));
}

bool proofs_ask(struct proofs *proofs, struct guard_rule *rule, struct guard_visit *visit,
		struct span credentials, struct proof *ret_proof)
{
	struct waiter *waiter = ARENA_NEW(visit->arena, struct waiter);

	if (!waiter) {
		*ret_proof = (struct proof){ .verdict = err_new(-ENOBUFS) };
		return true;
	}
	*waiter = (struct waiter){
		.proofs = proofs, .rule = rule, .visit = visit, .credentials = credentials
	};
	visit->waiting = waiter;
	return ask(waiter, ret_proof);
}

struct span proofs_credentials(const struct guard_visit *visit)
{
	return ((const struct waiter *)visit->waiting)->credentials;
}

void proofs_cancel(struct guard_visit *visit)
{
	struct waiter *waiter = visit->waiting;

	if (waiter->check)
		TAILQ_REMOVE(&waiter->check->waiters, waiter, link);
	else
		loop_timer_stop(&waiter->timer);
}

void proof_identify(const struct proof *proof, struct guard_visit *visit)
{
	struct span rest = proof->identity;

	span_cut(&rest, '\0', &visit->identity.user);
	visit->identity.claims = rest;
}

/* ---- life cycle ---- */

static struct proofs *proofs_make(const struct proofs_kind *kind, struct kept *kept)
{
	struct proofs *proofs = calloc(1, sizeof(*proofs));

	if (!proofs)
		return NULL;
	atomic_init(&proofs->n_refs, 1);
	proofs->kind = kind;
	proofs->kept = kept_ref(kept);
	proofs->table = proof_table_new();
	pthread_mutex_init(&proofs->lock, NULL);
	LIST_INIT(&proofs->checks);
	if (!proofs->table || crypto_random(proofs->secret, sizeof(proofs->secret)) < 0) {
		proofs_unref(proofs);
		return NULL;
	}
	return proofs;
}

int proofs_new(const struct proofs_kind *kind, const struct kept_setup *setup,
	       struct proofs *before, struct proofs **ret_proofs, char *reterr)
{
	struct proofs *proofs = before;
	struct kept *kept;

	int r = kept_new(setup, before ? before->kept : NULL, &kept, reterr);
	if (r < 0)
		return err_pass(r);
	if (before && before->kept == kept)
		atomic_fetch_add_explicit(&before->n_refs, 1, memory_order_relaxed);
	else
		proofs = proofs_make(kind, kept);
	kept_unref(kept);
	if (!proofs)
		return err_new(-ENOMEM);
	*ret_proofs = proofs;
	return 0;
}

struct kept *proofs_kept(const struct proofs *proofs)
{
	return proofs->kept;
}

void proofs_unref(struct proofs *proofs)
{
	if (!proofs || atomic_fetch_sub_explicit(&proofs->n_refs, 1, memory_order_acq_rel) > 1)
		return;
	proof_table_free(proofs->table);
	kept_unref(proofs->kept);
	pthread_mutex_destroy(&proofs->lock);
	crypto_wipe(proofs->secret, sizeof(proofs->secret));
	free(proofs);
}
