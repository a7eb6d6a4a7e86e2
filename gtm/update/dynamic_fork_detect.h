/* SPDX-License-Identifier: Apache-2.0
 *
 * dynamic_fork_detect: identifies a version of a zone's dynamic records and its history, so that
 * two GTMs can tell a lagging copy from a fork (docs/internals/dns-updates.md). Any thread.
 */
#pragma once

#include "core/base/span.h"

enum { DYNAMIC_MAX_TERMS = 32, DYNAMIC_PRIMARY_MAX = 256 };

/* A run of versions that one primary wrote. */
struct dynamic_term {
	uint32_t number;
	uint64_t id; /* random */
	uint64_t first_sequence;
	uint64_t started_s;                /* Unix time */
	char primary[DYNAMIC_PRIMARY_MAX]; /* the node name */
};

/* The SOA serial to which a GTM adds the sequence (gtm/conf/serial_base.h). */
struct dynamic_base {
	uint64_t source; /* 0: unknown */
	uint32_t serial;
};

struct dynamic_version {
	uint64_t sequence; /* the number of versions; 0: never updated, and there is no term */
	uint64_t digest;   /* of all entries */
	size_t n_terms;
	struct dynamic_term terms[DYNAMIC_MAX_TERMS]; /* the most recent ones, oldest first */
	struct dynamic_base base; /* the sender's; neither stored nor compared */
};

enum dynamic_relation {
	DYNAMIC_PEER_SAME = 0,
	DYNAMIC_PEER_BEHIND,
	DYNAMIC_PEER_AHEAD,
	DYNAMIC_PEER_WINS,  /* the histories have forked; adopt the peer's */
	DYNAMIC_PEER_LOSES, /* the histories have forked; the peer must adopt the local one */
	/* The same term and sequence, but other entries: the primary's journal was restored from a
	 * backup. Fetch from such a peer only if it is the term's primary. */
	DYNAMIC_PEER_DIVERGED,
};

/* The current term; NULL before the first version. */
static inline const struct dynamic_term *dynamic_version_term(const struct dynamic_version *version)
{
	return version->n_terms ? &version->terms[version->n_terms - 1] : NULL;
}

/* In a fork, the current terms decide: the higher number wins, then the higher first sequence, then
 * the earlier start, then the higher ID. Later updates thus never change the winner. */
enum dynamic_relation dynamic_version_compare(const struct dynamic_version *local,
					      const struct dynamic_version *peer);
/* The last sequence that both histories share; 0 if they have no term in common. */
uint64_t dynamic_version_common(const struct dynamic_version *a, const struct dynamic_version *b);
/* Not empty, shorter than DYNAMIC_PRIMARY_MAX, and without control characters. */
bool dynamic_primary_is_valid(struct span name);
/* "same", "behind", "ahead", "wins", "loses" or "diverged". */
const char *dynamic_relation_text(enum dynamic_relation relation);
