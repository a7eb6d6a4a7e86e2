/* SPDX-License-Identifier: Apache-2.0
 *
 * forward_auth_conf: `guards[].ask`: another service says whether a request may pass.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum ask_unheard { ASK_REFUSE, ASK_PASS };

/* $claim_NAME is that field of its answer. */
struct ask_claim_conf {
	const char *name, *field;
};

struct ask_conf {
	bool set;
	const char *name; /* of the rule */
	const char *pool, *path;
	int64_t timeout_ms;
	const char *user; /* the field that says who it is; NULL: none does */
	struct ask_claim_conf *claims;
	size_t n_claims;
	int when_unheard; /* enum ask_unheard */
	bool dry_run;
};
