/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_request_auth: verifies an operator's signature on an admin request, and prevents replays.
 * A signature names one process as its recipient, which accepts it once. One thread.
 */
#pragma once

#include "cluster/identity/operator_key.h"
#include "core/admin/admin.h"

enum { OPERATOR_MAX_SKEW_S = 60, OPERATOR_MAX_NONCES = 8192, OPERATOR_MAX_USES = 32 };

struct operator_auth {
	const char *member; /* borrowed */
	/* The member's name and a random number, because the nonces do not survive a restart. */
	char recipient[SIGNATURE_RECIPIENT_MAX];
	struct used_nonce {
		uint8_t bytes[SIGNATURE_NONCE_BYTES];
		int64_t created_s;
	} nonces[OPERATOR_MAX_NONCES]; /* a ring */
	uint64_t n_accepted;
	int64_t forgotten_s; /* the latest creation time of an overwritten nonce */
	/* The last key that each of the most recent operators has used. */
	struct operator_use {
		struct operator_cert cert;
		int64_t used_s;    /* 0: the slot is free */
		int64_t renewed_s; /* when this key took the place of an older one; 0: unknown */
	} uses[OPERATOR_MAX_USES];
};

struct rpc;
const struct operator_auth *rpc_operator_auth(const struct rpc *rpc);

struct operator_trust {
	const uint8_t *ca_public; /* CRYPTO_KEY_BYTES */
	struct span evicted;      /* packed ids */
	int64_t wall_s;
};

/* `auth` must be zeroed. Errors: -EIO. */
int operator_auth_init(struct operator_auth *auth, const char *member);
/* A member that only forwards the request passes `is_recipient` false, which skips the checks of
 * the recipient and the nonce. */
void operator_auth_check(struct operator_auth *auth, const struct operator_trust *trust,
			 const struct admin_request *request, bool is_recipient,
			 struct admin_verdict *ret_verdict);
