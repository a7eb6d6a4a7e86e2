/* SPDX-License-Identifier: Apache-2.0
 *
 * events_priv: the internal state of the event log, for the files of cluster/events only.
 */
#pragma once

#include "cluster/events/event_log.h"
#include "cluster/events/events.h"
#include "core/base/arena.h"
#include "core/base/obj.h"
#include "core/base/rng.h"

enum {
	EVENTS_KIND_WORD = OBJ_KIND('e', 'v', 't', 's'),
	MAX_OWNERS = 1024,
	MAX_AHEAD = 64,  /* unfinished tasks per issuer */
	MAX_TODO = 256,  /* per step */
	MAX_GREETED = 8, /* new peers that are synced immediately, per step */
	STEP_MAX_BYTES = 16 * 1024 * 1024,
	STREAM_EVENTS_BYTES = 64 * 1024, /* per reply */
};

/* Acks for one issuer's events, collected for a member that cannot poll those peers itself. */
struct tally {
	struct member_id asker;
	uint64_t number;  /* the event that was polled */
	size_t n_awaited; /* live peers that have not acked */
	uint64_t done[];  /* indexed like `peers` */
};

/* A member that issues events, which may be this member. */
struct owner {
	struct member_id id;
	struct event_log log;
	uint64_t done;    /* applied and saved */
	uint64_t given;   /* passed to the handler; at least `done` */
	size_t n_ahead;   /* dispatched and not done */
	uint64_t reached; /* no event is missing between `dispatched` and this one */
	uint64_t told;    /* the highest position that any peer claims; unproven */
	uint64_t settled; /* advertised events up to here have caused a revalidation */
	uint64_t lost;    /* missing events up to here cannot be fetched */
	struct member_id teller;
	mono_t retry_at;
	mono_t behind_since; /* NEVER: no event is missing */
	mono_t want_at;
	unsigned n_wants;
	bool confirms;       /* an ack is sent at the end of this step */
	struct tally *tally; /* owned; NULL: no poll has arrived */
};

/* A member that applies events. */
struct peer {
	struct events_member said;
	bool heard;
	uint64_t confirmed; /* the last local event that it has acked */
	mono_t nudge_at;
	uint32_t nudge_ms;
	uint64_t polled_in_step;
};

struct events {
	uint32_t kind;
	const struct events_conf *conf;
	const struct events_env *env;
	struct member_id self;
	struct span certificate;
	enum member_post post;
	uint64_t least_number;
	bool forgot;              /* peers have applied local events that the log lacks */
	struct event_log waiting; /* local events that are not on disk yet */
	struct rng rng;
	mono_t now;
	bool started;
	struct owner *owners; /* MAX_ISSUERS slots; the first is this member */
	size_t n_owners, next_row;
	struct peer *peers; /* sorted by id */
	size_t n_peers;
	bool is_incomplete;
	bool has_far;
	bool told_of_far; /* local member: stays set if it is cut off from its reporters */
	size_t kept_bytes;
	mono_t exchange_at, heard_far_at;
	mono_t sure_at;          /* strict mode: the last remote contact or revalidation */
	enum events_doubt doubt; /* a pending revalidation that has no event */
	mono_t doubt_at;

	/* This member's poll of the reporters. */
	uint64_t polled; /* the local event that is polled */
	unsigned n_polls;
	mono_t poll_at;
	struct view_report beyond;

	/* Valid during one step. */
	uint64_t n_steps;
	struct arena arena;
	struct events_send *sends;
	size_t n_sends, cap_sends;
	struct events_todo todo[MAX_TODO];
	size_t n_todo;
	const struct signed_event *issued;
	bool confirmed;
};

static inline bool is_due(const struct events *events, mono_t at)
{
	return !mono_before(events->now, at);
}
static inline bool is_at_hand(const struct peer *peer)
{
	return peer && peer->said.is_live && !peer->said.is_told;
}
/* Picks a random reachable peer that passes `filter` (NULL: any). NULL: there is none. */
struct peer *events_draw(struct events *events, bool (*fits)(const struct peer *peer));
struct peer *events_peer(const struct events *events, const struct member_id *id);
struct owner *events_owner(const struct events *events, const struct member_id *id);
/* NULL: out of memory, or the table is full. */
struct owner *events_owner_add(struct events *events, const struct member_id *id);
/* Adds the event to the issuer's log. The caller has verified it. */
struct kept_event *events_keep(struct events *events, struct owner *owner,
			       const struct signed_event *event);

/* events_sync.c: the messages between members. */
/* Whatever `message` points to must stay valid until the next step. */
void talk_say(struct events *events, const struct peer *to, bool by_tcp,
	      const struct events_message *message);
void talk_push(struct events *events, const struct signed_event *event);
void talk_hear(struct events *events, const struct events_event *event);
/* Sends this member's positions and requests the peer's. */
void talk_ask(struct events *events, const struct peer *peer);
/* Requests the issuer's missing events. */
void talk_want(struct events *events, const struct peer *peer, const struct owner *owner);
/* Sends acks, and syncs with lagging peers and with one random peer. */
mono_t talk_run(struct events *events);

/* events_acks.c: acks from members that share no group with the issuer. */
void tally_on_poll(struct events *events, const struct peer *from,
		   const struct events_message *message);
void tally_on_tally(struct events *events, const struct peer *from,
		    const struct events_message *message);
void tally_on_report(struct events *events, const struct peer *from,
		     const struct view_report *report);
void tally_forget_all(struct events *events); /* the peer list has changed */
void tally_soon(struct events *events);
mono_t tally_run(struct events *events);

/* events_apply.c: dispatch, and repair of gaps. */
/* Checks for contact with other regions in strict mode. It runs before the step's input, which may
 * date from before a pause of this process. */
mono_t do_watch(struct events *events);
mono_t do_run(struct events *events);
void do_done(struct events *events, const struct events_event *event);
void do_failed(struct events *events, const struct events_event *event);
