/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_events: replicates purges, so that every edge applies all of them in each issuer's order.
 * Like cluster/swim, it is a state machine without I/O. See docs/internals/gossip.md.
 *
 *     for each input, and with EVENTS_TICK whenever actions.next_at is reached:
 *         events_step(events, loop_now(), &event, &actions);
 *         in this order: write the issued event to the journal, send, run the tasks
 *
 * Report EVENTS_DONE only when the result is durable, because a position is what the handler has
 * saved. Applying an event twice must be harmless. One thread at a time.
 */
#pragma once

#include "cluster/events/purge_message.h"
#include "core/base/addr.h"
#include "core/base/clock.h"

struct events_conf {
	uint32_t sync_ms;                  /* interval between position comparisons with one peer */
	uint32_t resend_ms, resend_max_ms; /* backoff for peers that have not acked */
	uint32_t fetch_retry_ms;           /* interval between requests for missing events */
	uint32_t fetch_timeout_ms;         /* after this, missing events count as lost */
	uint32_t retry_ms;                 /* delay after a failed task */
	int64_t window_ms;                 /* how long events are kept */
	size_t max_events, max_bytes;      /* per issuer; for all issuers */
	uint32_t isolation_ms;             /* revalidate after this long without contact */
	bool is_strict;                    /* also revalidate at the start */
};
extern const struct events_conf events_conf_default;

/* Pure functions, which must not call back into this module. */
struct events_env {
	void *arg;
	/* Errors: <0. */
	int (*sign)(void *arg, struct span bytes, uint8_t ret_signature[EVENT_SIGNATURE_BYTES]);
	/* Checks the issuer's signature, and that its role may issue this kind of event. */
	bool (*verify)(void *arg, const struct signed_event *event, struct span bytes);
	/* Looks up a member's name and region, for a local member that does not know it. */
	void (*name)(void *arg, const struct member_id *id, struct view_laggard *laggard);
};

struct events_self {
	struct member_id id;
	/* The lowest number that this process may issue: the wall-clock time in microseconds, so
	 * that no number repeats even after the disk was lost. */
	uint64_t min_number;
	struct span certificate; /* borrowed until events_free() */
};

struct events;

/* `conf` and `env` are borrowed until events_free(). Errors: -ENOMEM. */
int events_new(const struct events_conf *conf, const struct events_env *env,
	       const struct events_self *self, uint64_t seed, struct events **ret_events);
void events_free(struct events *events); /* accepts NULL */
/* Replaces events_self.certificate, for the events issued from now on. */
void events_set_certificate(struct events *events, struct span certificate);
/* Before the first step, these restore an issuer's saved position and a local event from the
 * journal. Errors: -ENOMEM. */
int events_restore(struct events *events, const struct member_id *issuer, uint64_t done);
int events_restore_local(struct events *events, const struct signed_event *event);
/* Likewise events_horizon(), if the member has not been stopped since it saved its positions. */
void events_restore_horizon(struct events *events, mono_t horizon);

struct events_member {
	struct member_id id;
	struct addr addr;
	bool is_live;
	bool has_left;     /* its ack is not awaited; its events still apply */
	bool is_forgotten; /* it has also left, and is not expected back */
	bool is_remote;    /* in another region */
	enum gossip_role role;
	bool is_indirect; /* in no group with this member: reached through `reporter` */
	struct member_id reporter;
};

enum events_event_kind {
	EVENTS_TICK,     /* only time has passed */
	EVENTS_RECEIVED, /* a decrypted message from an authenticated sender */
	EVENTS_MEMBERS,  /* replaces the list of other members that apply events */
	EVENTS_ISSUE,    /* issues a local event */
	EVENTS_WRITTEN,  /* local events up to `number` are on disk and may be sent */
	EVENTS_DONE,     /* a task from actions.tasks is applied and saved */
	EVENTS_FAILED,   /* a task failed and must be retried */
};

struct events_event {
	enum events_event_kind kind;
	struct member_id from;                /* RECEIVED */
	struct addr addr;                     /* RECEIVED */
	const struct events_message *message; /* RECEIVED; events_message_ok() */
	const struct events_member *members;  /* MEMBERS; sorted by id */
	size_t n_members;
	enum gossip_role role; /* MEMBERS: this member's */
	bool is_incomplete;    /* MEMBERS: more members exist that are not known yet */
	bool has_evictions;    /* MEMBERS: an edge may have issued events, and been evicted since */
	bool sees_gtm, sees_remote_gtm; /* MEMBERS: a live one; one in another region */
	uint32_t event_kind;            /* ISSUE */
	struct span bytes;              /* ISSUE: at most EVENT_MAX_BYTES */
	void *token;                    /* ISSUE: returned in the event's task */
	struct member_id issuer;        /* DONE, FAILED: as in the task */
	uint64_t number;
};

/* The reason why the whole cache must be revalidated. */
enum events_revalidate {
	EVENTS_NO_GAP = 0,
	EVENTS_BEHIND = 1,   /* no member still has the missed events */
	EVENTS_UNPROVEN = 2, /* the issuer lost its log, so its last events are unknown */
	EVENTS_ISOLATED = 3, /* no contact with the other members */
};
const char *events_revalidate_name(enum events_revalidate reason);

struct events_task {
	enum events_revalidate revalidate; /* unless NO_GAP: first revalidate everything */
	const struct signed_event *event; /* NULL: only revalidate; report issuer and number as 0 */
	uint64_t after; /* the issuer's previous position, as the handler saved it */
	void *token;
};

struct events_send {
	struct member_id to;
	struct addr addr;
	bool by_tcp;
	struct events_message message;
};

/* The output of a step, borrowed until the next step. */
struct events_actions {
	mono_t next_at;
	const struct signed_event *issued; /* a local event for the journal; NULL: none */
	const struct events_send *sends;
	size_t n_sends;
	const struct events_task *tasks; /* in this order */
	size_t n_tasks;
	bool confirmed; /* an ack for a local event arrived: see events_confirmed() */
};

/* Never fails. Work that cannot be done is dropped, and the next sync repairs the loss. */
void events_step(struct events *events, mono_t now, const struct events_event *event,
		 struct events_actions *ret_actions);

/* Returns the time since which this member has applied every event that its issuer saw confirmed
 * by all members. It starts at the first step, and only moves back. */
mono_t events_horizon(const struct events *events);
#define HORIZON_UNLIMITED ((mono_t){ INT64_MIN / 2 })

/* The members that the horizon waits for. Evicted and forgotten ones limit it, but are not awaited.
 */
struct events_awaited {
	bool has_unknown; /* there may be members that are not listed yet */
	size_t n;
	struct member_id first[3];
};
struct events_awaited events_horizon_awaits(const struct events *events);

/* Returns the number of the newest local event that is on disk; 0: none. */
uint64_t events_newest(const struct events *events);
/* Returns the highest local event number that the member has acknowledged. */
uint64_t events_confirmed(const struct events *events, const struct member_id *member);
/* Returns the acks of other regions, as reported to this local member. Borrowed. */
const struct view_ack_report *events_remote_acks(const struct events *events);
/* Returns the number of the last event applied from the issuer. */
uint64_t events_done(const struct events *events, const struct member_id *issuer);
/* Returns the i-th stored local event, or NULL past the end. Used to rewrite the journal. */
const struct signed_event *events_local(const struct events *events, size_t i);
