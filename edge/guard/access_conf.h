/* SPDX-License-Identifier: Apache-2.0
 *
 * access_conf: `guards[].access[]`: allow and deny rules.
 */
#pragma once

#include "edge/match/match.h"

enum access_action {
	ACCESS_ALLOW,
	ACCESS_DENY,
	ACCESS_EXEMPT, /* allow, and skip the later rules of this guard */
	ACCESS_TARPIT, /* delay, then reject */
	ACCESS_DROP,   /* close the connection without a response */
};

/* The TLS client certificate must match one entry of each non-empty list. */
struct access_certificate_conf {
	bool set;
	bool missing; /* matches clients without a certificate; the lists are then empty */
	const char **subjects, **issuers; /* RFC 4514, with one optional "*" wildcard */
	size_t n_subjects, n_issuers;
	const char **fingerprints; /* SHA-256 in hex, with optional colons */
	size_t n_fingerprints;
};

struct access_conf {
	const char *name;
	int action; /* enum access_action */
	/* All given conditions must match. The client must be in one of these prefixes */
	struct prefix *clients;
	size_t n_clients;
	const char **lists; /* or in one of these files */
	size_t n_lists;
	const char **countries; /* two capital letters each; "ZZ": unknown */
	size_t n_countries;
	struct match_value_conf *headers;
	size_t n_headers;
	struct access_certificate_conf certificate;
	int64_t hold_ms;   /* ACCESS_TARPIT: the delay */
	uint32_t max_held; /* concurrent delayed requests; more are rejected at once */
	bool dry_run;
};
