/* SPDX-License-Identifier: Apache-2.0
 *
 * events_priv: the internal state of the event log, for the files of cluster/events only.
 */
#pragma once

#include "cluster/events/event_log.h"
#include "cluster/events/purge_events.h"
#include "core/base/arena.h"
#include "core/base/obj.h"
#include "core/base/rng.h"

enum {
	EVENTS_KIND = OBJ_KIND('e', 'v', 't', 's'),
	MAX_DISPATCHED = 64, /* unfinished tasks per issuer */
	MAX_TASKS = 256,     /* per step */
	MAX_EAGER_SYNCS = 8, /* new peers that are synced immediately, per step */
	STEP_MAX_BYTES = 16 * 1024 * 1024,
	STREAM_EVENTS_BYTES = 64 * 1024, /* per reply */
};

/* Acks for one issuer's events, collected for a member that cannot poll those peers itself. */
struct event_acks {
	struct member_id requester;
	uint64_t number;  /* the event that was polled */
	size_t n_awaited; /* live peers that have not acked */
	uint64_t done[];  /* indexed like `peers` */
};

/* A member that issues events, which may be this member. */
struct event_issuer {
	struct member_id id;
	struct event_log log;
	uint64_t done;               /* applied and saved */
	uint64_t dispatched;         /* passed to the handler; at least `done` */
	size_t n_dispatched;         /* dispatched and not done */
	uint64_t contiguous;         /* no event is missing between `dispatched` and this one */
	uint64_t advertised;         /* the highest position that any peer claims; unproven */
	uint64_t written_off;        /* advertised events up to here have caused a revalidation */
	uint64_t lost;               /* missing events up to here cannot be fetched */
	uint64_t required;           /* the highest position that came with a peer's horizon */
	mono_t done_by, required_by; /* those two events were issued no later than this */
	struct member_id advertiser;
	mono_t retry_at;
	mono_t behind_since; /* NEVER: no event is missing */
	mono_t fetch_at;
	unsigned n_fetches;
	bool owes_ack;           /* an ack is sent at the end of this step */
	struct event_acks *acks; /* owned; NULL: no poll has arrived */
};

/* A member that applies events. */
struct event_peer {
	struct events_member member;
	bool has_replied;
	bool has_sent_horizon;
	uint64_t confirmed; /* the last local event that it has acked */
	mono_t resend_at;
	uint32_t resend_ms;
	uint64_t polled_in_step;
};

struct events {
	uint32_t kind;
	const struct events_conf *conf;
	const struct events_env *env;
	struct member_id self;
	struct span certificate;
	enum gossip_role role;
	uint64_t min_number;
	bool log_was_lost;          /* peers have applied local events that the log lacks */
	struct event_log unwritten; /* local events that are not on disk yet */
	struct rng rng;
	mono_t now;
	bool started;
	struct event_issuer *issuers; /* EVENTS_MAX_ISSUERS slots; the first is this member */
	size_t n_issuers, next_row;
	struct event_peer *peers; /* sorted by id */
	size_t n_peers;
	bool is_incomplete;
	bool has_remote;
	bool awaits_any, awaits_remote; /* such peers may be running, and issuing events */
	bool knows_of_remote; /* local member: stays set if it is cut off from its reporters */
	size_t stored_bytes;
	mono_t sync_at, contact_at, remote_contact_at;
	mono_t validated_at;               /* the last contact or revalidation */
	enum events_revalidate revalidate; /* a pending revalidation that has no event */
	mono_t revalidate_at;

	/* purge_horizon.c */
	mono_t horizon;
	mono_t offered_horizon; /* it applies once every issuer is at its `required` position */
	mono_t horizon_limit; /* covers the required events of issuers that are not in the table */
	mono_t started_at, ask_horizon_at;
	bool lists_all_members;
	bool has_evictions;
	bool has_lost_peer; /* a peer was dropped from the list before it had sent its horizon */

	/* This member's poll of the reporters. */
	uint64_t polled; /* the local event that is polled */
	unsigned n_polls;
	mono_t poll_at;
	struct view_ack_report remote_acks;

	/* Valid during one step. */
	uint64_t n_steps;
	struct arena arena;
	struct events_send *sends;
	size_t n_sends, cap_sends;
	struct events_task tasks[MAX_TASKS];
	size_t n_tasks;
	const struct signed_event *issued;
	bool confirmed;
};

static inline bool events_is_due(const struct events *events, mono_t at)
{
	return !mono_before(events->now, at);
}
static inline bool peer_is_reachable(const struct event_peer *peer)
{
	return peer && peer->member.is_live && !peer->member.is_indirect;
}
/* Picks a random reachable peer that passes `filter` (NULL: any). NULL: there is none. */
struct event_peer *events_random_peer(struct events *events,
				      bool (*filter)(const struct event_peer *peer));
struct event_peer *events_peer(const struct events *events, const struct member_id *id);
struct event_issuer *events_issuer(const struct events *events, const struct member_id *id);
/* An issuer that is not live replaces only one whose position is below `number`, or more issuers
 * than fit would replace each other forever. NULL: the table is full. */
struct event_issuer *events_issuer_add(struct events *events, const struct member_id *id,
				       uint64_t number);
/* Adds the event to the issuer's log. The caller has verified it. */
struct stored_event *events_store(struct events *events, struct event_issuer *issuer,
				  const struct signed_event *event);

/* purge_sync.c: the messages between members. */
/* Whatever `message` points to must stay valid until the next step. */
void events_send_to(struct events *events, const struct event_peer *to, bool by_tcp,
		    const struct events_message *message);
void events_push(struct events *events, const struct signed_event *event);
void events_receive(struct events *events, const struct events_event *event);
/* Sends this member's positions and requests the peer's. */
void events_sync_with(struct events *events, const struct event_peer *peer);
/* Requests the issuer's missing events. */
void events_fetch(struct events *events, const struct event_peer *peer,
		  const struct event_issuer *issuer);
/* Sends acks, and syncs with lagging peers and with one random peer. */
mono_t events_sync_run(struct events *events);

/* purge_remote_acks.c: acks from members that share no group with the issuer. */
void acks_on_poll(struct events *events, const struct event_peer *from,
		  const struct events_message *message);
void acks_on_reply(struct events *events, const struct event_peer *from,
		   const struct events_message *message);
void acks_on_report(struct events *events, const struct event_peer *from,
		    const struct view_ack_report *report);
void acks_clear(struct events *events); /* the peer list has changed */
void acks_poll_soon(struct events *events);
mono_t acks_run(struct events *events);

/* purge_horizon.c */
void horizon_start(struct events *events);
/* Returns the `horizon_ms` for a POSITIONS message to this peer. */
uint64_t horizon_request(const struct events *events, const struct event_peer *peer);
void horizon_on_request(struct events *events, const struct event_peer *from, uint64_t min_age_ms);
void horizon_on_reply(struct events *events, struct event_peer *from,
		      const struct events_message *message);
mono_t horizon_run(struct events *events);

/* purge_apply.c: dispatch, and repair of gaps. */
/* Returns the last contact with other regions, or else with any peer; now, if none is awaited. */
mono_t events_contact_at(const struct events *events);
/* It runs before the step's input, which may date from before a pause of this process. */
mono_t events_check_isolation(struct events *events);
mono_t events_apply_run(struct events *events);
void events_on_done(struct events *events, const struct events_event *event);
void events_on_failed(struct events *events, const struct events_event *event);

/* event_log.c */
void event_log_trim_all(struct events *events);
