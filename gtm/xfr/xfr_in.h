/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_in: a zone from its primary, over TCP: its SOA first; if that is newer than ours, what has
 * changed (RFC 1995), or all of it (RFC 5936) where we have none or the primary does not know. What
 * comes is turned into text as it arrives. The control thread's.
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
	const struct tsig_key *key; /* NULL: nothing is signed */
	bool has_zone;
	uint32_t serial; /* of what we have */
	bool whole;      /* all of it in any case: a difference has failed */
};

enum pull_outcome {
	PULL_NEW,     /* `text` is the zone's file */
	PULL_CHANGES, /* `text` is for zone_patch(), with the file that we have */
	PULL_SAME,    /* we have the newest */
	PULL_FAILED,  /* `why` says how */
};
struct pull_result {
	enum pull_outcome outcome;
	uint32_t serial;    /* of the primary's */
	const char *why;    /* static */
	struct buf *text;   /* may be taken over: leave an empty one */
	bool by_difference; /* the last thing that was asked for is one */
};

struct pull;

/* `on_end` is called once, and the pull is gone when it returns. Errors: -ENOMEM, those of
 * connect(). */
int pull_begin(const struct pull_conf *conf,
	       void (*on_end)(const struct pull_result *result, void *arg), void *arg,
	       struct pull **ret_pull);
void pull_cancel(struct pull *pull); /* NULL is fine; no on_end */
