/* SPDX-License-Identifier: Apache-2.0
 *
 * verdict: would a target's clients do better at its peers? The edges' experiments answer that
 * where there are any, and otherwise one comparison of error rates. Pure; any thread.
 */
#pragma once

#include "gtm/health/evidence.h"

enum comparison {
	COMPARISON_NO_BETTER,
	COMPARISON_BETTER,
	COMPARISON_UNKNOWN,     /* the peers have had too few requests */
	COMPARISON_ONE_NETWORK, /* only one client network fails, and others are served */
};

struct verdict {
	enum comparison comparison;
	double ratio;         /* of failures here */
	double peers_ratio;   /* negative: they have had no requests */
	bool is_confined;     /* one kind of request fails, and the others succeed */
	bool is_one_network;  /* has all the failures */
	bool is_proven;       /* most of the failures are requests that another region has served */
	bool fails_there_too; /* the kinds that fail here do */
};

struct verdict verdict_of(const struct evidence *evidence, const struct errors_conf *conf);
