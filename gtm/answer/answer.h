/* SPDX-License-Identifier: Apache-2.0
 *
 * answer: from a packet to the packet that answers it. Record sets are copied as they lie ready;
 * head, question and OPT are composed. No allocation, no lock; any worker.
 */
#pragma once

#include "core/event/loop.h"
#include "core/metrics/metrics.h"
#include "gtm/answer/dnstap.h"
#include "gtm/answer/query.h"
#include "gtm/answer/query_log.h"
#include "gtm/answer/query_stats.h"
#include "gtm/answer/rrl.h"
#include "gtm/answer/server_identity.h"
#include "gtm/answer/tcp_limits.h"
#include "gtm/answer/tsig.h"
#include "gtm/dnssec/online_denial.h"
#include "gtm/steer/steer.h"
#include "gtm/zone/zone.h"

struct overlay;
struct tls_context;
struct transfer_rules;
struct notify_bell;

/* Who hears of queries and their answers. */
struct audience {
	struct dnstap *tap;    /* NULL: none */
	struct query_log *log; /* likewise */
};

/* What a worker serves from, between two turns of its loop. */
struct serving {
	struct snapshot *snapshot; /* which all this belongs to: who needs it for longer takes a
				    * reference */
	const struct zone_set *zones;
	const struct steer_table *steer;
	const struct overlay *overlay; /* NULL: none */
	const struct server_self *self;
	const struct tsig_keys *keys;
	const struct transfer_rules *transfers;
	const struct transfer_rules *primaries; /* who says when a zone of theirs has changed */
	struct notify_bell *bell;
	struct response_limit *limit;    /* NULL: none */
	const struct audience *audience; /* NULL: nobody */
	struct online *online;           /* NULL: all denials of all zones are signed ahead */
	const struct tcp_limits *tcp;
	struct tls_context *tls; /* NULL: none */
	const struct loop *loop; /* for the time */
	struct metric_block *metrics;
	struct tally *tally;
};

enum answer_transport { ANSWER_UDP, ANSWER_TCP, ANSWER_TLS };
enum { ANSWER_MAX = 65535 };

/* A query that was read, and where its answer will be looked for. It does not move. */
struct question {
	enum query_outcome outcome;
	struct zone_seek seek; /* .zone NULL: in none that we have */
	bool is_absent;        /* in one of ours all the same */
	struct query query;
};

/* In three steps, so that a batch waits for memory once and not for each query: all are read, then
 * all names are sought, then all are answered. `packet` stays until the last, and so does what is
 * served. */
void answer_read(const struct serving *serving, struct span packet, struct question *question);
void answer_seek(const struct question *question);
/* Writes the answer into `out` (room for out_len, at least 1232, for TCP 65535); its length, 0 for
 * silence. `from` is the resolver's address. */
size_t answer_write(const struct serving *serving, const struct question *question,
		    const struct addr *from, enum answer_transport transport, uint8_t *out,
		    size_t out_len);

/* All of it, for one packet. */
size_t answer_make(const struct serving *serving, struct span packet, const struct addr *from,
		   enum answer_transport transport, uint8_t *out, size_t out_len);
