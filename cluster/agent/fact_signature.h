/* SPDX-License-Identifier: Apache-2.0
 *
 * fact_signature: signatures for the core (struct swim_env): ours by our identity, others' by the
 * key that their certificate, issued by the cluster key, names. The cluster's thread.
 */
#pragma once

#include "cluster/identity/identity.h"
#include "cluster/swim/swim.h"

struct proof {
	const struct identity *identity; /* borrowed */
	struct loop *loop;               /* borrowed: for the wall time */
	struct swim_env env;
};

void proof_init(struct proof *proof, const struct identity *identity, struct loop *loop);
/* What the certificate says behind a key that `env` has opened. Borrowed from it. */
const struct certificate *proof_certificate(void *key);
