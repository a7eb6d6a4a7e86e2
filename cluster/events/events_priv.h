/* SPDX-License-Identifier: Apache-2.0
 *
 * events_priv: the inside of the core, for the files of cluster/events alone.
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
	MAX_AHEAD = 64,  /* given to the doer and not done yet, of one owner */
	MAX_TODO = 256,  /* in a step */
	MAX_GREETED = 8, /* newcomers who are asked at once, in one step */
	STEP_MAX_BYTES = 16 * 1024 * 1024,
	STREAM_EVENTS_BYTES = 64 * 1024, /* in one answer */
};

/* How far others are with an owner's, for somebody who cannot ask them himself. */
struct tally {
	struct member_id asker;
	uint64_t number;  /* that he has asked about */
	size_t n_awaited; /* of the living */
	uint64_t done[];  /* as `peers` */
};

/* One member as the maker of events; ourselves, too. */
struct owner {
	struct member_id id;
	struct event_log log;
	uint64_t done;    /* and saved */
	uint64_t given;   /* to the doer; at least `done` */
	size_t n_ahead;   /* given and not done */
	uint64_t reached; /* nothing is missing between `given` and this one */
	uint64_t told;    /* the highest that anybody says he has done: not proven */
	uint64_t settled; /* up to here what was told and not shown was doubted */
	uint64_t lost;    /* up to here nobody has what is missing */
	struct member_id teller;
	mono_t retry_at;
	mono_t behind_since; /* NEVER: we are not */
	mono_t want_at;
	unsigned n_wants;
	bool confirms;       /* he is to hear how far we are, at the end of this step */
	struct tally *tally; /* owned; NULL: nobody has asked */
};

/* One member as a doer of events. */
struct peer {
	struct events_member said;
	bool heard;
	uint64_t confirmed; /* of ours */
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
	bool forgot;              /* others know more of our log than we do */
	struct event_log waiting; /* ours, not on disk yet */
	struct rng rng;
	mono_t now;
	bool started;
	struct owner *owners; /* room for MAX_OWNERS; the first is ourselves */
	size_t n_owners, next_row;
	struct peer *peers; /* sorted by id */
	size_t n_peers;
	bool is_incomplete;
	bool has_far;
	bool told_of_far; /* as a ward; who is cut off from his speakers does not forget it */
	size_t kept_bytes;
	mono_t exchange_at, heard_far_at;
	mono_t sure_at;          /* strict: we have heard of other regions, or doubted all */
	enum events_doubt doubt; /* owed, with no event to go with */
	mono_t doubt_at;

	/* Our own question to those who speak for others. */
	uint64_t polled; /* of which of ours */
	unsigned n_polls;
	mono_t poll_at;
	struct view_report beyond;

	/* Of this step. */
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
/* We can talk to him. */
static inline bool is_at_hand(const struct peer *peer)
{
	return peer && peer->said.is_live && !peer->said.is_told;
}
/* One of those at hand, by lot, that `fits` (NULL: any); NULL: there is none. */
struct peer *events_draw(struct events *events, bool (*fits)(const struct peer *peer));
struct peer *events_peer(const struct events *events, const struct member_id *id);
struct owner *events_owner(const struct events *events, const struct member_id *id);
/* NULL: there is no memory, or there are too many. */
struct owner *events_owner_add(struct events *events, const struct member_id *id);
/* Into his log, if it is his. */
struct kept_event *events_keep(struct events *events, struct owner *owner,
			       const struct signed_event *event);

/* events_sync.c: what members say to each other. */
/* What it points to must last for the step. */
void talk_say(struct events *events, const struct peer *to, bool by_tcp,
	      const struct events_message *message);
void talk_push(struct events *events, const struct signed_event *event);
void talk_hear(struct events *events, const struct events_event *event);
/* How far he is, and here is how far we are. */
void talk_ask(struct events *events, const struct peer *peer);
/* For what is missing of an owner's. */
void talk_want(struct events *events, const struct peer *peer, const struct owner *owner);
/* Confirms, asks laggards, and one of the others by lot. */
mono_t talk_run(struct events *events);

/* events_acks.c: confirmations from those who are in no group with an event's owner. */
void tally_on_poll(struct events *events, const struct peer *from,
		   const struct events_message *message);
void tally_on_tally(struct events *events, const struct peer *from,
		    const struct events_message *message);
void tally_on_report(struct events *events, const struct peer *from,
		     const struct view_report *report);
void tally_forget_all(struct events *events); /* there are other peers */
void tally_soon(struct events *events);       /* there may be something to ask */
mono_t tally_run(struct events *events);

/* events_apply.c: what is due, what is missing. */
/* Strict: have we heard of other regions? Before what has just come is looked at: it may be from
 * before we slept. */
mono_t do_watch(struct events *events);
mono_t do_run(struct events *events);
void do_done(struct events *events, const struct events_event *event);
void do_failed(struct events *events, const struct events_event *event);
