/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_proof: shows an edge that an HTTP probe comes from its own cluster. The proof is a time and
 * a MAC under a key that is derived from the gossip keyring. It covers the probed region and URL,
 * so a server that receives it cannot use it for others. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"

#define PROBE_HEADER         "Meridian-Probe"
#define PROBE_PROOF_HEADER   PROBE_HEADER "-Proof"
#define PROBE_SERVICE_HEADER PROBE_HEADER "-Service"

enum {
	PROBE_PROOF_MAX = 48,
	PROBE_PROOF_VALID_S = 30 * 60, /* before and after its time, because clocks differ */
};

struct probe_claim {
	const char *region;
	struct span host, target; /* without the port; with the query */
	int64_t wall_s;           /* now */
};

/* The secret that signs proofs. Without a cluster, it has no key; `view` may be NULL. */
struct view_secret probe_proof_secret(const struct view *view);
void probe_proof_write(const struct view_secret *secret, const struct probe_claim *claim,
		       char ret_text[PROBE_PROOF_MAX]);
/* Any of the secrets may have signed it, as during a key rotation. */
bool probe_proof_is_valid(const struct view_secret *secrets, size_t n, struct probe_claim claim,
			  struct span text);
