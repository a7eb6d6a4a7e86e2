/* SPDX-License-Identifier: Apache-2.0
 *
 * swim: membership and state gossip (SWIM with Lifeguard), as a state machine. It takes events and
 * the time, and returns actions. It reads no clock, socket or random source, so the simulator
 * (tests/sim) runs the shipped code. See docs/internals/gossip.md.
 *
 *     for each event, and with SWIM_TICK whenever actions.next_at is reached:
 *         swim_step(swim, loop_now(), &event, &actions);
 *         in this order: save the incarnation, send, update watches, set the timer, publish a view
 *
 * Everything that a peer can grow has a limit (message.h, swim_conf.h). When memory runs out, the
 * update is dropped and counted, and the next sync repairs it. One thread at a time.
 */
#pragma once

#include "cluster/swim/member_table.h"
#include "cluster/swim/message.h"
#include "cluster/swim/swim_conf.h"
#include "core/base/clock.h"

enum {
	SWIM_MAX_SEEDS = 64,
	SWIM_MAX_WATCHED = 8,
	/* In alive claims. Release 0.4.0 turns features off for a member that announces less. */
	SWIM_PROTOCOL_MIN = 1,
	SWIM_PROTOCOL_MAX = 5,
};

/* The caller provides signatures: Ed25519 in the product, and something cheaper in simulations. All
 * functions are pure and must not call back into this module. */
struct swim_env {
	void *arg;
	/* Signs with this member's key. Errors: <0, and nothing is published. */
	int (*sign)(void *arg, struct span bytes, uint8_t ret_signature[SWIM_SIGNATURE_BYTES]);
	/* Checks that the certificate is signed by the CA, is currently valid and belongs to `id`.
	 * Returns a key for verify(), or NULL. The key is passed to key_close() when the member is
	 * removed or presents another certificate. */
	void *(*key_open)(void *arg, const struct member_id *id, struct span certificate);
	void (*key_close)(void *arg, void *key);
	bool (*verify)(void *arg, void *key, struct span bytes,
		       const uint8_t signature[SWIM_SIGNATURE_BYTES]);
	/* Urgent facts are gossiped immediately and before all others. */
	bool (*is_urgent)(uint32_t key);
	/* Progress facts are gossiped immediately too, but after urgent ones. NULL: there are none.
	 */
	bool (*is_progress)(uint32_t key);
	/* Bulk facts are gossiped only a few times, after all others. NULL: there are none. */
	bool (*is_bulk)(uint32_t key);
};

/* This member's identity. Everything is copied. */
struct swim_self {
	struct member_id id;
	struct addr addr; /* the advertised address, for UDP and TCP */
	struct span certificate;
	uint64_t incarnation; /* higher than any that this identity has used; at least 1 */
	uint32_t group;
};

struct swim;

/* `conf` and `env` are borrowed until swim_free(). The same seed and the same steps give the same
 * actions. Errors: -EINVAL (conf), -ENOMEM, those of signing. */
int swim_new(const struct swim_conf *conf, const struct swim_env *env, const struct swim_self *self,
	     uint64_t seed, struct swim **ret_swim);
void swim_free(struct swim *swim); /* accepts NULL */

enum swim_transport { SWIM_UDP, SWIM_TCP };

enum swim_event_kind {
	SWIM_TICK,     /* only time has passed */
	SWIM_RECEIVED, /* a decrypted message from an authenticated sender */
	SWIM_EVIDENCE, /* a TCP connection was refused or lost */
	SWIM_PUBLISH,  /* sets a local fact; unchanged bytes do nothing */
	SWIM_SEEDS,    /* replaces the list of seeds */
	SWIM_JOIN,     /* contacts `addr` once, unless a live member has that address */
	SWIM_LEAVE,    /* announces a leave; keep stepping for up to a second, then free */
	SWIM_RENEW,    /* replaces this member's certificate with `bytes`, which has the same key */
};

enum swim_evidence {
	SWIM_REFUSED,   /* nothing listens at the address: evidence of a crash */
	SWIM_CONN_LOST, /* reset or closed: starts a probe */
};

struct swim_event {
	enum swim_event_kind kind;
	struct member_id from;   /* RECEIVED; EVIDENCE: the member dialled */
	struct addr addr;        /* RECEIVED: the source; EVIDENCE, JOIN: the address dialled */
	enum swim_transport via; /* RECEIVED */
	const struct swim_message *message; /* RECEIVED; swim_message_ok() */
	bool more;                   /* RECEIVED: further pieces follow (swim_message_piece()) */
	enum swim_evidence evidence; /* EVIDENCE */
	uint32_t key;                /* PUBLISH */
	struct span bytes;           /* PUBLISH, RENEW */
	const struct addr *seeds;    /* SEEDS: at most SWIM_MAX_SEEDS; may include this member */
	size_t n_seeds;
	bool as_newcomer; /* SEEDS: seeds may redirect this member to its regional group */
};

struct swim_send {
	bool to_known;       /* false: any member at `addr` (a seed) */
	struct member_id to; /* when to_known */
	struct addr addr;
	enum swim_transport via;
	struct swim_message message; /* fits SWIM_MAX_DATAGRAM_BYTES or SWIM_MAX_STREAM_BYTES */
};

struct swim_change {
	struct member_id id;
	bool is_new; /* not known before; `from` is then MEMBER_LEFT */
	enum member_state from, to;
};

struct swim_watched {
	struct member_id id;
	struct addr addr;
};

/* The output of a step, borrowed until the next step. */
struct swim_actions {
	uint32_t group;
	mono_t next_at; /* step again at this time, or sooner with any event */

	/* The new incarnation must be on disk before anything is sent. */
	bool incarnation_raised;
	uint64_t incarnation;

	const struct swim_send *sends; /* in this order */
	size_t n_sends;

	/* The complete set of TCP connections to keep open. When one ends, the caller reconnects
	 * immediately and reports the outcome as SWIM_EVIDENCE. */
	bool watched_changed;
	const struct swim_watched *watched;
	size_t n_watched;

	/* For logs, and truncated if there are too many. Views are built from swim_members(). */
	const struct swim_change *changes;
	size_t n_changes;
	bool view_changed; /* a state, address, incarnation or fact changed, local ones included */

	/* Another process uses this member's identity. The operator must be alerted. */
	bool identity_clash;
};

/* Never fails: work that cannot be done is counted and dropped. `now` must not decrease. */
void swim_step(struct swim *swim, mono_t now, const struct swim_event *event,
	       struct swim_actions *ret_actions);

/* Returns all known members in no order, including this one and the tombstones. Borrowed until the
 * next step. */
const struct member *const *swim_members(const struct swim *swim, size_t *ret_n);
const struct member *swim_member(const struct swim *swim, const struct member_id *id);
const struct member *swim_me(const struct swim *swim);
size_t swim_n_live(const struct swim *swim); /* alive or suspect, including this member */
/* True if another member is live and the last syncs brought no burst of new members. */
bool swim_is_settled(const struct swim *swim);

/* Counters since the start, for metrics and tests. */
/* clang-format off */
enum swim_counter {
#define X(name, word, help) SWIM_N_##name,
#include "cluster/swim/counters.def"
#undef X
	SWIM_N_COUNTERS
};
/* clang-format on */
uint64_t swim_counter(const struct swim *swim, enum swim_counter counter);
/* Lifeguard's local health multiplier, which stretches timeouts. 0: healthy. */
uint32_t swim_awareness(const struct swim *swim);
/* When the next periodic probe is sent. Probes are less frequent after a stall or failed probes. */
mono_t swim_next_probe_at(const struct swim *swim);
