/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_feed: how rows get from the edges' tables to the GTMs. A *reader* asks a *source* what is new
 * since his bookmark; the source answers when something is and its budget allows; he asks again.
 * GTMs read edges, and speakers the other edges of their region. docs/internals/steering.md
 *
 * Pure. After any call, feed_run() is due. One thread at a time.
 */
#pragma once

#include "cluster/latency/rtt_table.h"
#include "cluster/model/view.h"

enum {
	FEED_MAX_SOURCES = 768, /* each takes a line */
	FEED_MAX_READERS = 64,
	FEED_OVERHEAD_BYTES = 96, /* of a message, sealed and framed, beside its rows: at most */
};

enum feed_kind { FEED_ASK = 48, FEED_ROWS = 49 }; /* on the wire */

struct feed_message {
	enum feed_kind kind;
	uint32_t seq;  /* of a question, and its answer */
	uint64_t life; /* of the table that the bookmark is of */
	struct rtt_bookmark mark;
	struct span rows; /* of digest_pack() */
};

struct feed_conf {
	struct rtt_table *table; /* an edge's; borrowed. NULL: we are a GTM */
	uint64_t life;           /* drawn for this process */
	uint64_t bytes_per_s;    /* to all readers together; and from each source */
	/* None of these may call us; all is borrowed for the call. */
	bool (*takes_part)(void *arg, const struct member_id *id); /* his version does */
	void (*send)(void *arg, const struct member_id *to, const struct feed_message *message);
	void (*take)(void *arg, const struct member_id *from, const struct digest_row *rows,
		     size_t n);
	void *arg;
};

struct feed;

/* `conf` is copied. Errors: -ENOMEM. */
int feed_new(const struct feed_conf *conf, struct feed **ret_feed);
void feed_free(struct feed *feed); /* NULL is fine */

/* Says whom we read, and who may read us. A reference is taken. */
void feed_set_view(struct feed *feed, struct view *view);
/* False: its rows are malformed. */
bool feed_hear(struct feed *feed, const struct member_id *from, const struct feed_message *message,
	       mono_t now);
/* Sends one question and one answer at most. Returns when to run again. */
mono_t feed_run(struct feed *feed, mono_t now);
