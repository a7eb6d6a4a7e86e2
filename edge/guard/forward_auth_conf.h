/* SPDX-License-Identifier: Apache-2.0
 *
 * forward_auth_conf: `guards[].ask`: authorization by an external service.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum ask_unheard { ASK_REFUSE, ASK_PASS };

/* $claim_NAME takes the value of this header of the service's response. */
struct ask_claim_conf {
	const char *name, *field;
};

struct ask_conf {
	bool set;
	const char *name; /* of the rule */
	const char *pool, *path;
	int64_t timeout_ms;
	const char *user; /* the response header with the user name; NULL: none */
	struct ask_claim_conf *claims;
	size_t n_claims;
	int when_unheard; /* enum forward_auth_on_error */
	bool dry_run;
};
