/* SPDX-License-Identifier: Apache-2.0
 *
 * auth_cache: verifies passwords and tokens, and caches the results. Slow checks run on the CPU
 * thread pool. All workers share the cache, and it survives a reload.
 *
 * Only a keyed hash of the credentials is cached. Requests with identical credentials wait for one
 * check. Pending checks are limited in total and per client, so that a flood of wrong credentials
 * delays neither a worker nor a cached user.
 */
#pragma once

#include "edge/guard/rule.h"

enum proof_verdict { /* or negative: -ENOMEM, -ENOBUFS */
		     PROOF_TRUE,
		     PROOF_FALSE,
		     PROOF_UNKNOWN,     /* unknown key; newer source data may have it */
		     PROOF_NO_TEXT,     /* the source has not been loaded yet */
		     PROOF_CLIENT_BUSY, /* this client has too many pending checks */
		     PROOF_BUSY,        /* too many checks are pending */
};

struct proof {
	int verdict;
	/* For AUTH_VALID: the user, NUL, then the claims. In the request's arena. */
	struct span identity;
};

struct proofs_kind {
	/* Runs on any thread. Returns one of the first three verdicts, and writes the identity.
	 * Errors: -ENOMEM. */
	int (*check)(struct kept_text *by, struct span credentials, struct buf *identity);
	/* Returns a number that changes whenever the result of check() may change; cached results
	 * are valid while it stays the same. NULL: the version of the data is used. */
	uint64_t (*basis)(struct kept_text *by, struct span credentials);
	/* Runs on the worker after auth_cache_verify() had to wait. Returns the outcome for
	 * guard_resume(). */
	enum guard_outcome (*proved)(struct guard_rule *rule, struct guard_visit *visit,
				     const struct proof *proof);
	unsigned max_waiting, max_waiting_client; /* pending checks */
};

enum { PROOF_MAX_IDENTITY = 32 * 1024 }; /* bytes */

struct proofs;

/* `setup` describes the source of users or keys. Otherwise like cred_source_new(). */
int proofs_new(const struct proofs_kind *kind, const struct kept_setup *setup,
	       struct proofs *before, struct proofs **ret_proofs, char *reterr);
void proofs_unref(struct proofs *proofs);              /* any thread; NULL is fine */
struct kept *proofs_kept(const struct proofs *proofs); /* borrowed */

/* Returns true if *ret_result is set. Otherwise the rule must return GUARD_WAITS, and on_result()
 * follows. The credentials are borrowed for the life of the request. */
bool proofs_ask(struct proofs *proofs, struct guard_rule *rule, struct guard_visit *visit,
		struct span credentials, struct proof *ret_proof);
/* For on_result(): the credentials that were checked. */
struct span proofs_credentials(const struct guard_visit *visit);
/* Only for a request that is waiting. */
void proofs_cancel(struct guard_visit *visit);
/* Sets the request's user and claims. */
void proof_identify(const struct proof *proof, struct guard_visit *visit);
