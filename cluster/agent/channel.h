/* SPDX-License-Identifier: Apache-2.0
 *
 * channel: the interface between the agent, which runs membership and the transports, and the
 * channels, which replicate one kind of state each (cluster/channel/). A channel is a file with
 * private state, and one row in cluster/channel/channel_table.c.
 *
 * Small state that every member needs goes in a fact, which gossip spreads and keeps. Its key and
 * the roles that may publish it are in cluster/codec/fact_codec.h, and receivers read it from the
 * view. Anything large, ordered or secret goes in messages, whose kinds are in proto/cluster.proto.
 *
 * Hooks and functions run in the cluster thread, or in the caller of cluster_start() before that
 * thread starts, unless they say "any thread".
 */
#pragma once

#include "cluster/agent/cluster.h"
#include "cluster/agent/cluster_metrics.h"
#include "cluster/codec/swim_codec.h"
#include "cluster/identity/eviction_list_format.h"
#include "cluster/identity/identity.h"
#include "core/base/obj.h"

#define AGENT_KIND OBJ_KIND('a', 'g', 'n', 't')

enum { CLUSTER_MAX_CHANNELS = 16 };

/* The part of struct cluster that channels see. */
struct agent {
	uint32_t kind;
	/* Constant from start() on, and readable from any thread. */
	const struct node_conf *node;
	const struct cluster_conf *conf;
	enum member_role role;
	struct identity *identity; /* except for its incarnation and certificate */
	struct loop *loop;
	struct mailbox *mailbox;
	const struct swim_env *signer; /* signs as this member, and verifies other members */

	/* Only the agent changes these. */
	struct groups *groups;
	struct view *view; /* the latest published view; NULL before the first */
	bool leaving;

	/* A channel maintains these, and the agent uses them. */
	struct keyring keyring;
	struct evictions evictions;
	uint64_t merged_evictions[64];     /* hashes of facts that need no second merge */
	const struct swim *cached_members; /* views include those that gossip lacks; may be NULL */

	struct cluster_metrics metrics;
	struct pb_decoder in, out; /* scratch memory for decoding and encoding one message */
	uint8_t *send_buf;         /* SWIM_MAX_STREAM_BYTES */
	void *channel_states[CLUSTER_MAX_CHANNELS]; /* for CHANNEL_STATE() */
};

/* The agent calls each hook in the order of the table. Any hook may be NULL. */
struct cluster_channel {
	size_t state_size; /* above 0; the state starts zeroed, and is freed with struct cluster */

	/* Reads saved state that the transports need, before they open. Only node, conf, role,
	 * identity and keyring are set. It must not acquire anything. An error fails the start. */
	int (*load)(struct agent *agent);
	/* Membership and the transports are ready. No hook below runs before this one. `start` is
	 * borrowed for the call. An error fails the start; stop() and finish() still run. */
	int (*start)(struct agent *agent, const struct cluster_start *start);
	void (*stop)(struct agent *agent); /* the loop has ended */
	/* The transports are closed, so slow work delays no peer. `groups` is still readable. */
	void (*finish)(struct agent *agent);

	/* Offers a decrypted message whose kind is not SWIM's; `from` is authenticated. Returns
	 * false to pass it to the next channel. If no channel takes it, it counts as rejected. */
	bool (*receive)(struct agent *agent, const struct member_id *from, const struct addr *addr,
			struct span plain);
	bool ignores_partition; /* receive() also gets the messages that a drill would drop */

	void (*every_second)(struct agent *agent);
	/* Members or their facts have changed, and a new view is about to be built. */
	void (*before_view)(struct agent *agent);
	/* Adds to the new view. agent->view is still the previous one. */
	void (*fill_view)(struct agent *agent, struct view *view);
	/* agent->view is the new view. Subscribers get it after this. */
	void (*members_changed)(struct agent *agent);
	void (*evictions_changed)(struct agent *agent);
	void (*certificate_renewed)(struct agent *agent); /* this member's */
};

/* Ends with NULL. */
extern const struct cluster_channel *const cluster_channels[CLUSTER_MAX_CHANNELS + 1];

/* The state of the channel `name`, whose type is `struct name`. Any thread may look it up. */
#define CHANNEL_STATE(agent, name) ((struct name *)channel_state(agent, &(name)))
void *channel_state(const struct agent *agent, const struct cluster_channel *channel);

/* ---- calls from other threads ---- */

struct agent *cluster_agent(struct cluster *cluster); /* any thread */

/* Runs fn in the cluster thread with copies of `args` and `bytes`, unless the cluster stops first.
 * The first non-empty copy is aligned for any type. Any thread; order is kept. Errors: -ENOMEM. */
typedef void (*agent_call_fn)(struct agent *agent, const void *args, struct span bytes);
int agent_post(struct cluster *cluster, agent_call_fn fn, struct span args, struct span bytes);
#define AGENT_ARGS(object) span_of(&(object), sizeof(object))

/* ---- what the agent does for a channel ---- */

/* Starts a timer or mail callback whose `arg` is the agent: the loop iteration gets measured. */
struct agent *agent_enter(void *arg);
/* Sends the first `len` bytes of send_buf. A `len` of 0 means that encoding failed, and counts as a
 * send failure. `to` NULL accepts any member at `addr`. The message may be lost. */
void agent_send(struct agent *agent, const struct member_id *to, const struct addr *addr,
		enum swim_transport via, size_t len);
/* Like agent_send(), but a drill's partition does not drop the message. */
void agent_send_unfiltered(struct agent *agent, const struct member_id *to, const struct addr *addr,
			   enum swim_transport via, size_t len);
/* Sets a signed fact of this member, which gossip then spreads. `bytes` is copied. */
void agent_publish(struct agent *agent, uint32_t key, struct span bytes);
/* Feeds one event to membership. Pointers into `groups` become invalid, as with agent_publish(). */
void agent_step(struct agent *agent, const struct swim_event *event);
/* Schedules a new view. */
void agent_view_changed(struct agent *agent);
/* Notifies all channels of a new agent->evictions, and schedules a new view. */
void agent_evictions_changed(struct agent *agent);
/* Whether the member is evicted, or the issuer of its certificate, if that is known here. */
bool agent_is_evicted(const struct agent *agent, const struct member_id *id);
/* Drops the UDP sessions and TCP connections with a member, or the rejected ones of an issuer. */
void agent_disconnect(struct agent *agent, const struct member_id *id);
/* Returns NULL if the member is in none of this member's gossip groups. */
const struct certificate *agent_certificate(const struct agent *agent, const struct member_id *id);
/* Returns NULL if there is no TCP connection with the member, which may be in any group. */
const struct certificate *agent_tcp_certificate(struct agent *agent, const struct member_id *id);
/* Creates a separate, empty WAN group for this member. Errors: those of swim_new(). */
int agent_new_swim(struct agent *agent, const struct swim_env *env, struct swim **ret_swim);

/* ---- shared by keyring_channel.c and member_eviction.c ---- */

/* Logs its errors. */
int save_identity_file(const struct agent *agent, const char *name, struct span bytes);
struct span differing_fact(const struct agent *agent, const struct member *member, uint32_t key);
int load_evictions(struct agent *agent);
void publish_evictions(struct agent *agent);
void check_peer_evictions(struct agent *agent, const struct member *member);
void fill_eviction_confirmations(const struct agent *agent, struct view *view);
