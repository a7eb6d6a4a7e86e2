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
	RTT_FEED_MAX_SOURCES = 768, /* each needs a TCP connection */
	RTT_FEED_MAX_READERS = 64,
	/* the most that a message, encrypted and framed, adds to its rows */
	RTT_FEED_OVERHEAD_BYTES = 96,
};

enum rtt_feed_kind { RTT_FEED_REQUEST = 48, RTT_FEED_ROWS = 49 }; /* on the wire */

struct rtt_feed_message {
	enum rtt_feed_kind kind;
	uint32_t seq;   /* matches a reply to its request */
	uint64_t epoch; /* identifies the table that the cursor refers to */
	struct rtt_cursor cursor;
	struct span rows;  /* from digest_pack() */
	struct span paths; /* from digest_pack_paths() */
};

struct rtt_feed_conf {
	struct rtt_table *table; /* an edge's, borrowed; NULL on a GTM */
	uint64_t epoch;          /* random, for this process */
	uint64_t bytes_per_s;    /* to all readers together, and from each source */
	/* These must not call back into the feed. Their arguments are borrowed. */
	void (*send)(void *arg, const struct member_id *to, const struct rtt_feed_message *message);
	void (*on_rows)(void *arg, const struct member_id *from, const struct digest_row *rows,
			size_t n);
	void *arg;
};

struct rtt_feed;

/* `conf` is copied. Errors: -ENOMEM. */
int rtt_feed_new(const struct rtt_feed_conf *conf, struct rtt_feed **ret_feed);
void rtt_feed_free(struct rtt_feed *feed); /* NULL is fine */

/* Updates the sources and the permitted readers. Takes a reference to the view. */
void rtt_feed_set_view(struct rtt_feed *feed, struct view *view);
/* Returns false if the message's rows are malformed. */
bool rtt_feed_receive(struct rtt_feed *feed, const struct member_id *from,
		      const struct rtt_feed_message *message, mono_t now);
/* Sends at most one request and one reply. Returns when to run again. */
mono_t rtt_feed_run(struct rtt_feed *feed, mono_t now);
