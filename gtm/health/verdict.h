/* SPDX-License-Identifier: Apache-2.0
 *
 * verdict: judges a target's failed requests by comparing like with like: do the same kinds of
 * request, or the same client networks, do better at its peers? Pure; any thread.
 */
#pragma once

#include "gtm/health/evidence.h"

enum comparison {
	COMPARISON_NO_BETTER,
	COMPARISON_BETTER,
	/* The peers have had too few of the failing requests: */
	COMPARISON_NEW_KINDS,
	COMPARISON_NEW_CLIENTS,
	COMPARISON_ONE_NETWORK, /* which is not worth a trial */
};

struct verdict {
	enum comparison comparison;
	double ratio;        /* of failures here, in the requests that decided */
	double peers_ratio;  /* in the same requests there; negative: they have had none */
	bool is_confined;    /* one kind of request fails, and the others succeed */
	bool is_one_network; /* has most of the failures */
	/* Most of the failures are known to happen at the peers too: */
	bool kinds_fail_there, clients_fail_there;
};

struct verdict verdict_of(const struct evidence *evidence, const struct errors_conf *conf);
