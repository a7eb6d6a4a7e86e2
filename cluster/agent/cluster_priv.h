/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster_priv: the agent's private state, for the files of this directory. Channels see only
 * struct agent (channel.h).
 */
#pragma once

#include "cluster/agent/channel.h"
#include "cluster/agent/fact_signature.h"
#include "cluster/model/partition.h"
#include "cluster/transport/seed_resolve.h"
#include "cluster/transport/tcp_conn_pool.h"
#include "cluster/transport/udp.h"
#include "cluster/transport/udp_session.h"
#include "core/event/loop_thread.h"

#define CLUSTER_KIND OBJ_KIND('c', 'l', 'u', 's')

enum {
	CLUSTER_MAX_INBOX = 32, /* TCP messages that wait to be processed */
	CLUSTER_MAX_EVIDENCE = 64,
	CLUSTER_VIEW_MS = 100, /* between two views, plus 1 ms for every ten members */
};

/* A message that arrived over TCP. Large ones are processed in pieces, so that verifying hundreds
 * of signatures does not delay the probes. */
struct inbox_item {
	STAILQ_ENTRY(inbox_item) entry;
	struct member_id from;
	struct addr addr;
	struct pb_decoder decoder;
	struct swim_message message; /* in the decoder's memory */
	struct swim_piece_cursor rest;
};

struct conn_evidence {
	struct member_id id;
	struct addr addr;
	enum swim_evidence what;
};

struct view_subscriber {
	SLIST_ENTRY(view_subscriber) entry;
	struct mail mail; /* carries the subscription to the cluster thread */
	struct cluster *cluster;
	struct mailbox *mailbox; /* borrowed */
	cluster_view_fn fn;
	void *arg;
};

struct cluster {
	uint32_t kind;
	struct agent agent;
	size_t n_channels; /* rows of the table whose start() was called */
	struct loop_thread thread;
	int udp_fd, tcp_fd; /* owned by the socket registry */
	struct addr addr;   /* the advertised address */

	uint8_t ca_key[CRYPTO_KEY_BYTES]; /* the CA's public key, for other threads */
	struct handshake_self self;
	struct fact_signer signer;
	struct groups_conf groups_conf;
	enum gossip_role gossip_role; /* as last logged */
	size_t n_omitted;             /* as last logged */
	struct cluster_udp *udp;
	struct udp_sessions *sessions;
	struct cluster_tcp *tcp;
	struct seeds *seeds;

	struct loop_timer swim_timer, tick_timer, second_timer, view_timer;
	struct loop_task work_task, timing_task;
	bool is_timing; /* timing_task is scheduled */
	STAILQ_HEAD(, inbox_item) inbox;
	size_t n_inbox;
	struct conn_evidence evidence[CLUSTER_MAX_EVIDENCE];
	size_t n_evidence;

	SLIST_HEAD(, view_subscriber) subscribers;
	struct view_cache *view_cache; /* owned; NULL before the first view */
	uint64_t view_number;
	bool view_due;
	_Atomic int64_t view_current_ns; /* see cluster_view_current_at() */

	mono_t started_at, refused_log_at, alone_log_at, expiry_log_at;
	int64_t isolated_in_ms; /* running time left until silence counts as isolation */
	struct rejections {
		mono_t until; /* the count restarts then */
		unsigned n;
	} rejections[N_REJECTS];
	struct addr incompatible_peer; /* as in the view */
	mono_t incompatible_until;
	bool had_session;  /* a session with any member was established */
	bool is_only_seed; /* `join` names only this member */
	struct cluster_partition partition;
};

static inline struct cluster *cluster_of(struct agent *agent)
{
	struct cluster *cluster = CONTAINER_OF(agent, struct cluster, agent);

	MUST(cluster->kind == CLUSTER_KIND && loop_is_mine(agent->loop));
	return cluster;
}

static inline void agent_count(struct cluster *cluster, enum cluster_metric which, uint64_t n)
{
	metric_add(cluster->agent.metrics.block, which, n);
}

/* Calls a hook of each started channel that has it. */
#define CHANNELS_CALL(cluster, hook, ...)                                                          \
	do {                                                                                       \
		for (size_t i_ = 0; i_ < (cluster)->n_channels; i_++) {                            \
			if (cluster_channels[i_]->hook)                                            \
				cluster_channels[i_]->hook(&(cluster)->agent, ##__VA_ARGS__);      \
		}                                                                                  \
	} while (0)

/* Starts membership, the transports and the channels; then the loop may run. agent_stop() must
 * follow, also after an error. Errors: -ENOMEM, -EIO, -EINVAL, and those of the channels. */
int agent_start(struct cluster *cluster, const struct cluster_start *start);
void agent_stop(struct cluster *cluster);
/* Like agent_enter(), for a callback whose `arg` is the cluster. */
struct cluster *cluster_enter(void *arg);
/* Whether no member has sent a SWIM message for several probe periods. */
bool agent_is_isolated(const struct cluster *cluster);
/* An unknown or NULL member counts as being on the far side of the partition. */
bool agent_is_partitioned_from(const struct cluster *cluster, const struct member_id *id);

/* Whether the last view has the member as too old. */
bool agent_has_refused(const struct agent *agent, const struct member_id *id);
void publish_view(struct cluster *cluster);
void on_view_timer(void *arg);

/* bind_advertise.c: sets udp_fd, tcp_fd and addr. Errors: those of sock_get(), logged. */
int open_gossip_sockets(struct cluster *cluster, struct sock_registry *socks);

/* cluster_metrics.c */
void update_member_gauges(struct cluster *cluster);
void on_agent_iteration_end(void *arg);

/* join_warnings.c */
void log_identity_clash(struct cluster *cluster);
void on_gossip_rejected(void *arg, const struct addr *from, enum reject reason);
void on_handshake_refused(void *arg, const struct addr *by, enum envelope_hint reason);
void log_old_member(const struct view_member *member);
void expire_incompatible_peer(struct cluster *cluster);
void warn_if_alone(struct cluster *cluster);

/* cert_expiry_swap.c */
void check_member_cert_expiry(struct cluster *cluster);
