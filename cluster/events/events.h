/* SPDX-License-Identifier: Apache-2.0
 *
 * events: the pure core of what all members must do, each in its owner's order, none left out:
 * events and the time go in, actions come out, as in cluster/swim. docs/internals/gossip.md says
 * how it works.
 *
 *     for each event, and whenever ret.next_at has come (an event EVENTS_TICK):
 *         events_step(events, loop_now(), &event, &actions);
 *         in this order: write down what was issued, send, do what is to be done
 *
 * What is done is told with EVENTS_DONE when it will be remembered: a position is what the doer has
 * saved. Doing a thing twice must do no harm. One thread at a time.
 */
#pragma once

#include "cluster/events/event.h"
#include "core/base/addr.h"
#include "core/base/clock.h"

struct events_conf {
	uint32_t exchange_ms; /* how often to compare positions with one of the others */
	uint32_t nudge_ms, nudge_most_ms; /* how soon to ask who has not confirmed */
	uint32_t want_ms;                 /* how soon to ask again for what is missing */
	uint32_t patience_ms;             /* for it; then it is lost */
	uint32_t retry_ms;                /* after what could not be done */
	int64_t window_ms;                /* how long events are kept */
	size_t max_events, max_bytes;     /* of each owner; of all together */
	uint32_t strict_ms;               /* so long without other regions: doubt all; 0: never */
};
extern const struct events_conf events_conf_usual;

/* Pure functions; none may call back. */
struct events_env {
	void *arg;
	/* Errors: <0. */
	int (*sign)(void *arg, struct span bytes, uint8_t ret_signature[EVENT_SIGNATURE_BYTES]);
	/* Is it the owner's, and may one in his role say such a thing? */
	bool (*verify)(void *arg, const struct signed_event *event, struct span bytes);
	/* Name and region of one of the members, for a ward that does not know him. */
	void (*name)(void *arg, const struct member_id *id, struct view_laggard *laggard);
};

struct events_self {
	struct member_id id;
	/* No number of this life is lower. The wall time in microseconds: so none is used twice,
	 * even when the disk was lost. */
	uint64_t least_number;
	struct span certificate; /* borrowed for the core's life */
};

struct events;

/* `conf` and `env` are borrowed for its life. Errors: -ENOMEM. */
int events_new(const struct events_conf *conf, const struct events_env *env,
	       const struct events_self *self, uint64_t seed, struct events **ret_events);
void events_free(struct events *events); /* NULL is fine */
/* Before the first step: what an earlier life has saved. How far an owner's were done; our own
 * events. Errors: -ENOMEM. */
int events_restore(struct events *events, const struct member_id *owner, uint64_t done);
int events_recall(struct events *events, const struct signed_event *event);

struct events_member {
	struct member_id id;
	struct addr addr;
	bool is_live;
	bool has_left; /* nobody waits for him; what he has said is still to be done */
	bool is_far;   /* in another region */
	enum member_post post;
	bool is_told; /* he does not know us: `told_by` stands between */
	struct member_id told_by;
};

enum events_event_kind {
	EVENTS_TICK,     /* nothing but that time has passed */
	EVENTS_RECEIVED, /* a message that was opened, from a proven sender */
	EVENTS_MEMBERS,  /* who must do such things, without us: replaces what was there */
	EVENTS_ISSUE,    /* one of our own */
	EVENTS_WRITTEN,  /* actions.issued up to `number` are on disk: now others may know them */
	EVENTS_DONE,     /* what actions.todo said is done, and saved */
	EVENTS_FAILED,   /* … could not be done: later again */
};

struct events_event {
	enum events_event_kind kind;
	struct member_id from;                /* RECEIVED */
	struct addr addr;                     /* RECEIVED */
	const struct events_message *message; /* RECEIVED; events_message_ok() */
	const struct events_member *members;  /* MEMBERS; sorted by id */
	size_t n_members;
	enum member_post post;  /* MEMBERS: ours */
	bool is_incomplete;     /* MEMBERS: there are more, of whom we will hear */
	uint32_t what;          /* ISSUE: the event's kind */
	struct span bytes;      /* ISSUE: at most EVENT_MAX_BYTES */
	void *token;            /* ISSUE: comes back with what is to be done */
	struct member_id owner; /* DONE, FAILED: as they were given */
	uint64_t number;
};

/* Why what is stored cannot be trusted. */
enum events_doubt {
	EVENTS_SURE = 0,
	EVENTS_BEHIND = 1,   /* what was missed is older than what anybody keeps */
	EVENTS_UNPROVEN = 2, /* its owner has lost his own log: what he said last is not known */
	EVENTS_ISOLATED = 3, /* strict: nothing was heard from other regions */
};
const char *events_doubt_name(enum events_doubt doubt);

struct events_todo {
	enum events_doubt doubt;          /* else than SURE: first revalidate everything */
	const struct signed_event *event; /* NULL: that was all; then owner and number are 0 */
	uint64_t after; /* how far its owner's were done before: what the doer has saved */
	void *token;
};

struct events_send {
	struct member_id to;
	struct addr addr;
	bool by_tcp;
	struct events_message message;
};

/* What is to be done. All of it is borrowed until the next step. */
struct events_actions {
	mono_t next_at;
	const struct signed_event *issued; /* ours: to be written down; NULL: none */
	const struct events_send *sends;
	size_t n_sends;
	const struct events_todo *todo; /* in this order */
	size_t n_todo;
	bool confirmed; /* somebody has come further with what we said: events_confirmed() */
};

/* Never fails: what cannot be done is left out, and made good by the next exchange. */
void events_step(struct events *events, mono_t now, const struct events_event *event,
		 struct events_actions *ret_actions);

/* Our newest that others may know; 0: none. */
uint64_t events_newest(const struct events *events);
/* Up to which of ours this member has confirmed. */
uint64_t events_confirmed(const struct events *events, const struct member_id *member);
/* How far those are whom we, as a ward, do not know. Borrowed. */
const struct view_report *events_beyond(const struct events *events);
/* How far we are with an owner's. */
uint64_t events_done(const struct events *events, const struct member_id *owner);
/* Our own that are kept: i from 0; NULL: no more. For a journal that is written anew. */
const struct signed_event *events_own(const struct events *events, size_t i);
