/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_in: an incoming zone transfer over TCP. It queries the SOA first. If that is newer, it
 * requests IXFR (RFC 1995), or AXFR (RFC 5936) if there is no local copy or IXFR is refused.
 * Records are converted to text as they arrive. The control thread's.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/buf.h"
#include "core/event/loop.h"
#include "gtm/answer/tsig.h"

struct pull_conf {
	struct loop *loop;
	struct span zone; /* its name; borrowed, as is the key */
	struct addr primary;
	const struct tsig_key *key; /* NULL: no TSIG */
	bool has_zone;
	uint32_t serial; /* of the local copy */
	bool whole;      /* skips IXFR, which has failed before */
};

enum pull_outcome {
	PULL_NEW,     /* `text` is the zone file */
	PULL_CHANGES, /* `text` is a patch for the local zone file */
	PULL_SAME,    /* the local copy is current */
	PULL_FAILED,  /* `why` has the reason */
};
struct pull_result {
	enum pull_outcome outcome;
	uint32_t serial;    /* the primary's */
	const char *why;    /* static */
	struct buf *text;   /* may be moved out, leaving an empty buffer */
	bool by_difference; /* the last request was IXFR */
};

struct pull;

/* Calls `on_end` once, and then frees the transfer. Errors: -ENOMEM, those of connect(). */
int pull_begin(const struct pull_conf *conf,
	       void (*on_end)(const struct pull_result *result, void *arg), void *arg,
	       struct pull **ret_pull);
void pull_cancel(struct pull *pull); /* NULL is fine; no on_end */
