/* SPDX-License-Identifier: Apache-2.0
 *
 * auth_cache: what credentials have proved (a password, a token), found out once and remembered; on
 * a thread for what takes CPU, where that takes long. All workers share it, and so does the next
 * rule after a reload.
 *
 * Credentials are remembered by a keyed hash alone. Who sends the same while they are looked at
 * waits with the first. How much may wait is bounded, in all and of each client, so that a flood of
 * wrong ones holds up neither a worker nor who is known.
 */
#pragma once

#include "edge/guard/rule.h"

enum proof_verdict { /* or negative: -ENOMEM, -ENOBUFS */
		     PROOF_TRUE,
		     PROOF_FALSE,
		     PROOF_UNKNOWN,     /* a newer text may have what it takes to say */
		     PROOF_NO_TEXT,     /* nothing is known yet that it could be checked with */
		     PROOF_CLIENT_BUSY, /* this client has sent too many that wait */
		     PROOF_BUSY,        /* too many wait */
};

struct proof {
	int verdict;
	/* Of PROOF_TRUE: the user, NUL, then claims as facts_identity has them. In the visit's
	 * arena. */
	struct span identity;
};

/* Static. */
struct proofs_kind {
	/* On any thread: one of the first three verdicts, and whom they prove. Errors: -ENOMEM.
	 */
	int (*check)(struct kept_text *by, struct span credentials, struct buf *identity);
	/* Another number whenever check() may say something else of them; what was found out holds
	 * as long as it is the same. NULL: the text's version. */
	uint64_t (*basis)(struct kept_text *by, struct span credentials);
	/* On the worker's, for whom proofs_ask() has let wait: what guard_resume() is to hear. */
	enum guard_outcome (*proved)(struct guard_rule *rule, struct guard_visit *visit,
				     const struct proof *proof);
	unsigned max_waiting, max_waiting_client; /* checks */
};

enum { PROOF_MAX_IDENTITY = 32 * 1024 }; /* bytes */

struct proofs;

/* `setup`: of what they are checked with. As kept_new(). */
int proofs_new(const struct proofs_kind *kind, const struct kept_setup *setup,
	       struct proofs *before, struct proofs **ret_proofs, char *reterr);
void proofs_unref(struct proofs *proofs);              /* any thread; NULL is fine */
struct kept *proofs_kept(const struct proofs *proofs); /* borrowed */
bool proofs_tend(struct proofs *proofs, struct kept_care *care);

/* True: *ret_proof is set. False: say GUARD_WAITS; proved() follows. The credentials are borrowed
 * for as long as the visit. */
bool proofs_ask(struct proofs *proofs, struct guard_rule *rule, struct guard_visit *visit,
		struct span credentials, struct proof *ret_proof);
/* In proved(): what was asked about. */
struct span proofs_credentials(const struct guard_visit *visit);
/* For a visit that waits. */
void proofs_cancel(struct guard_visit *visit);
/* Puts it into the visit. */
void proof_identify(const struct proof *proof, struct guard_visit *visit);
