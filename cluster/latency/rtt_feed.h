/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_feed: carries client RTT measurements from edges to GTMs, by long polling. A reader requests
 * the changes since its cursor. The source replies when it has changes and its bandwidth budget
 * allows. GTMs read edges, and a region's reporters read its other edges. See
 * docs/internals/steering.md.
 *
 * Pure. Call rtt_feed_run() after any other call. One thread at a time.
 */
#pragma once

#include "cluster/latency/rtt_table.h"
#include "cluster/model/view.h"

enum {
	FEED_MAX_SOURCES = 768, /* each needs a TCP connection */
	FEED_MAX_READERS = 64,
	/* the most that a message, encrypted and framed, adds to its rows */
	FEED_OVERHEAD_BYTES = 96,
};

enum feed_kind { FEED_ASK = 48, FEED_ROWS = 49 }; /* on the wire */

struct feed_message {
	enum feed_kind kind;
	uint32_t seq;  /* matches a reply to its request */
	uint64_t life; /* identifies the table that the cursor refers to */
	struct rtt_bookmark mark;
	struct span rows; /* from digest_pack() */
};

struct feed_conf {
	struct rtt_table *table; /* an edge's, borrowed; NULL on a GTM */
	uint64_t life;           /* random, for this process */
	uint64_t bytes_per_s;    /* to all readers together, and from each source */
	/* These must not call back into the feed. Their arguments are borrowed. */
	bool (*takes_part)(void *arg, const struct member_id *id); /* by its protocol version */
	void (*send)(void *arg, const struct member_id *to, const struct feed_message *message);
	void (*take)(void *arg, const struct member_id *from, const struct digest_row *rows,
		     size_t n);
	void *arg;
};

struct feed;

/* `conf` is copied. Errors: -ENOMEM. */
int feed_new(const struct feed_conf *conf, struct feed **ret_feed);
void feed_free(struct feed *feed); /* NULL is fine */

/* Updates the sources and the permitted readers. Takes a reference to the view. */
void feed_set_view(struct feed *feed, struct view *view);
/* Returns false if the message's rows are malformed. */
bool feed_hear(struct feed *feed, const struct member_id *from, const struct feed_message *message,
	       mono_t now);
/* Sends at most one request and one reply. Returns when to run again. */
mono_t feed_run(struct feed *feed, mono_t now);
