/* SPDX-License-Identifier: Apache-2.0
 *
 * swim_priv: the internal state, for the files of cluster/swim only.
 *
 * A step applies its event and then calls each `_run` function, which does what is due at swim->now
 * and returns its next deadline. Outgoing data is copied into the step's arena, so later changes in
 * the step cannot affect it.
 */
#pragma once

#include "cluster/swim/swim.h"
#include "core/base/arena.h"
#include "core/base/obj.h"
#include "core/base/rng.h"

enum {
	SWIM_KIND = OBJ_KIND('s', 'w', 'i', 'm'),
	MAX_PROBES = 32, /* this member's probes in flight */
	MAX_RELAYS = 64, /* indirect pings for other members */
	MAX_HELPERS = 8,
	MAX_SENDS = 1024, /* per step */
	MAX_CHANGES = 1024,
	MAX_URGENT = 8,     /* recipients of an urgent update */
	BULK_TRANSMITS = 4, /* reaches 98% of members; anti-entropy covers the rest */
	MAX_SCANNED = 256,  /* queue items examined per packet */
	STEP_MAX_BYTES = 32 * 1024 * 1024,
	MIN_BIG_BYTES = 16 * 1024, /* target size of a TCP message of large facts */
	ANSWER_SPACING_MS = 1000,
	SYNC_SPACING_MS = 100,
	SWEEP_PERIOD_MS = 60000,
	TOMBSTONE_MARGIN_MS = 300000, /* not synced for this long before they expire */
	CLASH_STARTUP_MS = 10000,
	CLASH_MEMORY_MS = 60000,
	CLASH_SPACING_MS = 1000,
	RECENT_ALIVE_MS = 5000, /* other members may still lack an alive claim this new */
};

enum swim_probe_stage { PROBE_FREE, PROBE_DIRECT, PROBE_INDIRECT };
struct swim_probe {
	enum swim_probe_stage stage;
	bool is_periodic; /* false: an extra probe that checks a suspicion */
	bool is_last;     /* see swim_probe_final() */
	struct member_id target;
	uint32_t seq;
	mono_t sent_at, indirect_at, until;
	size_t n_helpers, n_nacks;
};

struct swim_relay {
	bool used, nacked;
	struct member_id target, requester;
	struct addr requester_addr;
	uint32_t requester_seq, seq;
	mono_t sent_at, nack_at, until;
};

struct swim_seed {
	struct addr addr;
	mono_t redial_at;
};

struct swim {
	uint32_t kind;
	const struct swim_conf *conf;
	const struct swim_env *env;
	uint32_t group;
	struct rng rng;
	mono_t now, due_at; /* due_at: the requested time of the next step */
	struct members members;
	struct member *me;
	bool started, leaving;
	uint64_t n_steps;
	uint64_t generation; /* of the local facts */
	uint64_t hashes[SWIM_BUCKETS];
	uint64_t state_bytes; /* of other members' facts */
	/* Broadcasts: claims and urgent facts; other facts; facts that fit no datagram. */
	struct broadcast_queue urgent_queue, progress_queue, queue, tcp_queue;
	uint64_t counters[SWIM_N_COUNTERS];

	struct swim_probe probes[MAX_PROBES];
	struct swim_relay relays[MAX_RELAYS];
	size_t next_target; /* in members.live */
	uint32_t next_seq, awareness;
	uint32_t lag_ms; /* the worst recent timer delay, measured at `lagged_at` */
	mono_t lagged_at;
	double loss_ratio; /* the recent share of direct pings that timed out */
	unsigned n_loss_samples;
	mono_t big_at;  /* until then, the TCP budget for large facts is used up */
	mono_t bulk_at; /* rate limit for bulk facts in syncs, with a burst of one full sync */
	mono_t probe_at, gossip_at, gossiped_at, sync_at, want_sync_at, redial_at, sweep_at;
	uint32_t sync_stamp;
	bool sync_continues;   /* more pieces follow for the current stamp */
	size_t n_arrived;      /* new members and new fact keys since the last periodic sync */
	unsigned n_fast_syncs; /* remaining syncs at the short interval */
	struct swim_seed seeds[SWIM_MAX_SEEDS];
	size_t n_seeds;
	bool is_newcomer;
	bool has_updates;  /* not yet sent to the ring successor */
	bool ring_changed; /* the ring successors or their addresses changed */
	struct swim_watched watched[SWIM_MAX_WATCHED];
	size_t n_watched;
	mono_t clash_at; /* the last identity conflict */
	mono_t clashes_count_from;

	/* Valid during one step. */
	struct arena arena;
	struct swim_send *sends;
	size_t n_sends;
	struct swim_change *changes;
	size_t n_changes;
	bool view_changed, incarnation_raised, identity_clash;
	bool catching_up;       /* the input is new only to this member, so it is not gossiped */
	bool refutation_unseen; /* the sender has not seen this member's refutation */
	uint64_t signed_bytes[SWIM_SIGNED_FACT_MAX / 8 + 1]; /* scratch space */
};

static inline void swim_count(struct swim *swim, enum swim_counter counter)
{
	swim->counters[counter]++;
}
static inline bool swim_is_due(const struct swim *swim, mono_t at)
{
	return !mono_before(swim->now, at);
}
/* Returns now + `ms`, with 20% jitter so that members do not synchronize. */
mono_t swim_jittered(struct swim *swim, uint32_t ms);
/* Extra time for timeouts while this host is short of CPU. Other hosts may be too, and each false
 * death adds work for all of them. It is 0 on a healthy host. */
uint32_t swim_lag_margin_ms(const struct swim *swim);
/* Picks up to n distinct live members other than `except` (or NULL). Returns how many. */
size_t swim_pick_live(struct swim *swim, const struct member *except, size_t n,
		      struct member *ret_members[]);
static inline bool swim_is_live(const struct member *member)
{
	return member_is_live(member->state);
}

static inline bool swim_is_bulk(const struct swim *swim, uint32_t key)
{
	return swim->env->is_bulk && swim->env->is_bulk(key);
}

/* member_table.c: changes to the member table. */
struct member *member_list_add(struct swim *swim, const struct member_id *id);
void member_list_set_state(struct swim *swim, struct member *member, enum member_state to,
			   mono_t since);
/* Call after any change to a member or its facts. */
void member_list_rehash(struct swim *swim, struct member *member);
void member_list_remove(struct swim *swim, struct member *member);
bool member_list_is_expiring(const struct swim *swim, const struct member *member);
mono_t member_list_run(struct swim *swim);

/* piggyback.c: filling messages. */
struct swim_packet {
	struct swim *swim;
	struct swim_send send;
	struct swim_claim *claims;
	struct swim_fact *facts;
	size_t cap_claims, cap_facts, used_bytes, max_bytes;
	bool failed;
};
void packet_begin(struct swim_packet *packet, struct swim *swim, enum swim_kind kind,
		  enum swim_transport via);
/* These return false and add nothing if the packet is full. */
bool packet_add_claim(struct swim_packet *packet, const struct swim_claim *claim, uint32_t age_s);
bool packet_add_fact(struct swim_packet *packet, const struct swim_fact *fact);
/* Adds the claims against the member, and its alive claim if it is current, recent or requested. */
bool packet_add_member(struct swim_packet *packet, const struct member *member, bool with_alive);
void packet_send(struct swim_packet *packet, const struct member_id *to, const struct addr *addr);
/* Fills the remaining space with queued broadcasts, and sends the packet to a member. */
void packet_send_full(struct swim_packet *packet, const struct member *to);
void packet_fill(struct swim_packet *packet);

/* remote_member.c: claims about other members. */
void claims_apply(struct swim *swim, const struct swim_event *event,
		  const struct swim_claim *claim);
void broadcast_state_change(struct swim *swim, struct member *member);
void skip_broadcast(struct swim *swim, struct member *member);

/* suspicion.c: accusations against other members. */
void apply_accusation(struct swim *swim, const struct swim_event *event,
		      const struct swim_claim *claim);
bool claim_is_expired(const struct swim *swim, const struct swim_claim *claim);
void distrust_accusers(struct swim *swim, const struct member *member);
void mark_returned(struct swim *swim, struct member *member);
/* Adds this member's accusation, unless it is already there. */
void claims_accuse(struct swim *swim, struct member *member, bool refused);
void claims_declare_dead(struct swim *swim, struct member *member); /* its final probe failed */
mono_t claims_run(struct swim *swim);

/* local_member.c: this member's claims and facts. */
int local_member_init(struct swim *swim, const struct swim_self *self);
bool swim_verify_claim(struct swim *swim, void *key, const struct swim_claim *claim);
void local_member_leave(struct swim *swim);
void local_member_renew(struct swim *swim, struct span certificate);
void local_member_publish(struct swim *swim, uint32_t key, struct span bytes);
/* These handle a received claim or fact about this member. */
void local_member_on_claim(struct swim *swim, const struct swim_claim *claim);
void local_member_on_fact(struct swim *swim, const struct swim_fact *fact);
bool swim_sign_claim(struct swim *swim, struct swim_claim *claim);

/* fact_table.c: other members' facts. */
void facts_apply(struct swim *swim, const struct swim_fact *fact);
void facts_queue(struct swim *swim, struct member *member, struct fact *fact);
bool facts_verify(struct swim *swim, const struct member *owner, const struct swim_fact *fact);

/* failure_detector.c: probes. */
void swim_probe_start(struct swim *swim, struct member *member, bool is_periodic, bool by_tcp);
/* Verifies another member's dead claim: if this probe fails, the suspect is dead. The local health
 * multiplier does not extend it. */
void swim_probe_final(struct swim *swim, struct member *member);
void swim_on_ping(struct swim *swim, const struct swim_event *event);
void swim_on_ping_req(struct swim *swim, const struct swim_event *event);
void swim_on_ack(struct swim *swim, const struct swim_event *event);
void swim_on_nack(struct swim *swim, const struct swim_event *event);
void swim_on_evidence(struct swim *swim, const struct swim_event *event);
void swim_raise_awareness(struct swim *swim, uint32_t by);
void swim_probe_cancel_all(struct swim *swim);
/* Accuses a silent member and probes it again, so that any answer prevents its death. */
void swim_probe_accuse(struct swim *swim, struct member *member);
/* True if the member recently failed a ping that this member relayed. */
bool swim_probe_missed(const struct swim *swim, const struct member *member);
mono_t swim_probe_run(struct swim *swim);

/* gossip.c: periodic and urgent gossip. */
void gossip_urgent(struct swim *swim, struct member *about);
/* Sends the claims about `about` to the sender of `event`, over the same transport, at most once a
 * second for each `about`. */
void gossip_answer(struct swim *swim, const struct swim_event *event, struct member *about);
/* Sends an accusation to its subject, under the same rate limit. */
void gossip_notify_accused(struct swim *swim, struct member *accused,
			   const struct swim_claim *accusation);
void gossip_soon(struct swim *swim); /* brings the next round forward */
mono_t gossip_run(struct swim *swim);

/* anti_entropy.c: full state synchronization. */
void sync_request(struct swim *swim, const struct member_id *with, const struct addr *addr);
void sync_on_arrival(struct swim *swim); /* a member became live, or has a new fact key */
void sync_open_seed(struct swim *swim, const struct addr *addr);
void sync_on_open(struct swim *swim, const struct swim_event *event);
void sync_on_data(struct swim *swim, const struct swim_event *event);
mono_t sync_run(struct swim *swim);

/* join_reconnect.c: seeds and dead members. */
void reconnect_set_seeds(struct swim *swim, const struct addr *seeds, size_t n);
void reconnect_join(struct swim *swim, const struct addr *addr);
void reconnect_sooner(struct swim *swim); /* a member has died or left */
mono_t reconnect_run(struct swim *swim);

/* tcp_watch_ring.c: which TCP connections to keep. */
bool crash_watch_run(struct swim *swim); /* true: the set changed */
void crash_watch_on_change(struct swim *swim,
			   const struct member *member); /* joined, went or moved */
