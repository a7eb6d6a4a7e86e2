/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster_priv: the cluster's thread from inside, for the files of this folder: cluster.c (its life
 * and its door), agent.c (the core of membership, driven by sockets and the clock), event_channel.c
 * (that of events), view_build.c (what it looks like).
 */
#pragma once

#include "cluster/agent/cluster.h"
#include "cluster/agent/cluster_metrics.h"
#include "cluster/channel/event_journal.h"
#include "cluster/agent/fact_signature.h"
#include "cluster/codec/swim_codec.h"
#include "cluster/events/events.h"
#include "cluster/groups/groups.h"
#include "cluster/latency/rtt_feed.h"
#include "cluster/model/partition.h"
#include "cluster/model/stale.h"
#include "cluster/secrets/shared_secrets.h"
#include "cluster/transport/seeds.h"
#include "cluster/transport/tcp.h"
#include "cluster/transport/udp.h"
#include "cluster/transport/udp_session.h"
#include "core/event/file_watch.h"
#include "core/event/loop_thread.h"

#define CLUSTER_KIND OBJ_KIND('c', 'l', 'u', 's')

enum {
	CLUSTER_MAX_INBOX = 32, /* messages from TCP that wait to be worked through */
	CLUSTER_MAX_EVIDENCE = 64,
	CLUSTER_VIEW_MS = 100, /* between two views; one more for each ten members */
};

/* A message that came by TCP. Large ones are given to the core in pieces, so that checking hundreds
 * of signatures does not keep the thread from its probes. */
struct inbox_item {
	STAILQ_ENTRY(inbox_item) entry;
	struct member_id from;
	struct addr addr;
	struct door door;
	struct swim_message message; /* the door's */
	struct swim_rest rest;
};

struct evidence {
	struct member_id id;
	struct addr addr;
	enum swim_evidence what;
};

struct subscriber {
	SLIST_ENTRY(subscriber) entry;
	struct mailbox *mailbox; /* borrowed */
	cluster_view_fn fn;
	void *arg;
};

struct cluster {
	uint32_t kind;
	const struct node_conf *node;    /* borrowed */
	const struct cluster_conf *conf; /* borrowed */
	struct loop_thread thread;       /* reports and orders come by its mailbox */
	int udp_fd, tcp_fd;              /* the registry's */
	struct addr addr;                /* where others reach us */

	struct keyring keyring;
	struct file_age keyring_age; /* of the configured file */
	int64_t keyring_saves_ns;    /* of limit_rate_take() */
	bool keyring_unsaved;
	mono_t certificate_said_at;
	struct evictions evictions;
	struct identity *identity;
	struct handshake_self self;
	struct proof proof;
	struct groups_conf groups_conf;
	struct groups *groups;
	enum member_post post; /* as the log has it */
	size_t n_untold;       /* likewise */
	struct swim *past;     /* what member_cache.c has read; NULL: nothing, or not any more */
	struct swim_env past_env;
	size_t n_recalls;
	mono_t past_until, saved_at;
	mono_t all_reported_at; /* the last time that no edge's report was missing */
	uint64_t saved_stamp;
	bool is_saving;
	struct errands *errands;
	struct udp *udp;
	struct links *links;
	struct tcp *tcp;
	struct seeds *seeds;
	struct cluster_metrics metrics;

	struct loop_timer swim_timer, tick_timer, second_timer, view_timer;
	struct loop_task work_task, turn_task;
	bool in_turn; /* turn_task will measure it */
	STAILQ_HEAD(, inbox_item) inbox;
	size_t n_inbox;
	struct evidence evidence[CLUSTER_MAX_EVIDENCE];
	size_t n_evidence;
	struct door in, out;
	uint8_t *bytes; /* owned; SWIM_MAX_STREAM_BYTES, for what is sent */

	struct events *events; /* NULL: nothing is for us to do */
	struct events_conf events_conf;
	struct events_env events_env;
	struct journal *journal;
	struct cluster_doer doer; /* fn NULL: likewise */
	struct loop_timer events_timer;

	enum member_role role;
	struct addr rescue_addr;
	bool is_draining;
	struct stale_watch stale;
	struct heartbeat *heartbeat; /* a reference; NULL: none was sent yet */
	bool has_stale_members;      /* in `view` */
	struct public_ports first_ports;
	uint8_t authority[CRYPTO_KEY_BYTES]; /* the keyring's, for other threads */
	struct secrets *secrets;             /* NULL: nothing is for us to keep */
	struct cluster_keeper keeper;        /* fn NULL: likewise */
	struct loop_timer secrets_timer;

	struct rtt_table *rtts;           /* NULL: we are no edge */
	struct cluster_surveyor surveyor; /* fn NULL: there is none */
	struct feed *feed;                /* NULL: both */
	struct loop_timer feed_timer;

	struct cluster_reader reader;
	SLIST_HEAD(, subscriber) subscribers;
	struct view *view; /* the last that was published */
	uint64_t view_number;
	bool view_due;
	unsigned n_service_pages;
	bool has_warned_of_old_members;

	mono_t started_at, refused_at, alone_at;
	int64_t deaf_in_ms; /* running time left until silence counts as isolation */
	struct rejections {
		mono_t until; /* from then on they are counted anew */
		unsigned n;
	} rejections[N_REJECTS];
	bool has_met;      /* a session with anybody */
	bool is_only_seed; /* `join` names us, and nobody else */
	bool leaving;
	struct cluster_cut cut;
};

/* Opens transports and the core, sets timers: after this the loop may run. -ENOMEM, -EIO, -EINVAL.
 */
int drive_start(struct cluster *cluster);
void drive_stop(struct cluster *cluster);
void drive_step(struct cluster *cluster, const struct swim_event *event);
struct swim_self drive_self(const struct cluster *cluster); /* borrows from the identity */
void drive_view_changed(struct cluster *cluster);           /* there is something new to show */
/* Nobody has said anything to us for several probes. */
bool drive_is_deaf(const struct cluster *cluster);
/* This member's node fact, into CONTENT_MAX_BYTES at `at`. Any thread. */
struct span drive_pack_node(const struct cluster *cluster, const struct public_ports *ports,
			    uint8_t *at);
void drive_publish(struct cluster *cluster, uint32_t key, struct span bytes);
/* NULL: he is in no group of ours. */
const struct certificate *drive_certificate(const struct cluster *cluster,
					    const struct member_id *id);
/* At the top of all that the loop calls here. */
struct cluster *drive_enter(void *arg);
/* The first `len` of cluster->bytes; 0: they did not fit. `to` NULL: whoever is there. */
void drive_send(struct cluster *cluster, const struct member_id *to, const struct addr *addr,
		enum swim_transport via, size_t len);
/* The same, whatever a drill has cut. */
void drive_send_anyway(struct cluster *cluster, const struct member_id *to, const struct addr *addr,
		       enum swim_transport via, size_t len);

/* --- agent_partition.c
 * ---------------------------------------------------------------------------- */

/* Whom we do not know, or NULL, may be anywhere, and is. */
bool drive_is_beyond_cut(const struct cluster *cluster, const struct member_id *id);

/* --- agent_stale.c -------------------------------------------------------------------------- */

void drive_stale_second(struct cluster *cluster); /* watches the thread of cluster->reader */
void drive_stale_view(struct cluster *cluster, struct view *view); /* before it is published */
void drive_stale_stop(struct cluster *cluster);

/* --- key_channel.c --------------------------------------------------------------------------- */

/* The keyring and the evictions that we knew in our last life. Errors: those of reading. */
int drive_keys_load(struct cluster *cluster);
void drive_keys_say(struct cluster *cluster);    /* as facts of ours */
void drive_keys_look(struct cluster *cluster);   /* does anybody have later ones? */
void drive_keys_second(struct cluster *cluster); /* is the configured file another? */

/* --- event_channel.c ------------------------------------------------------------------------- */

/* All but the first do nothing where nothing is for us to do. Errors: -ENOMEM, those of the
 * journal.
 */
int drive_events_start(struct cluster *cluster);
/* Writes the journal again once its disk, which had failed, has space. */
void drive_events_resave(struct cluster *cluster);
void drive_events_stop(struct cluster *cluster);
/* False: it was to issue something, and that could not be. */
bool drive_events_step(struct cluster *cluster, const struct events_event *event);
/* Tells whoever gave this token so. */
void drive_events_refuse(struct cluster *cluster, void *token);
/* False: this is no message about events. */
bool drive_events_hear(struct cluster *cluster, const struct member_id *from,
		       const struct addr *addr, struct span plain);
/* Those of cluster->view. */
void drive_events_members(struct cluster *cluster);

/* --- secrets_channel.c ------------------------------------------------------------------------ */

/* As those of event_channel.c. */
int drive_secrets_start(struct cluster *cluster);
void drive_secrets_stop(struct cluster *cluster);
bool drive_secrets_hear(struct cluster *cluster, const struct member_id *from,
			const struct addr *addr, struct span plain);
void drive_secrets_betrayed(struct cluster *cluster); /* somebody who has them was evicted */
void drive_secrets_members(struct cluster *cluster);

/* --- latency_channel.c ---------------------------------------------------------------------------
 */

/* Likewise. */
int drive_feed_start(struct cluster *cluster);
void drive_feed_stop(struct cluster *cluster);
bool drive_feed_hear(struct cluster *cluster, const struct member_id *from, struct span plain);
void drive_feed_members(struct cluster *cluster);

/* --- direct_channel.c ------------------------------------------------------------------------ */

bool drive_letters_hear(struct cluster *cluster, const struct member_id *from,
			const struct addr *addr, struct span plain);

/* A new view of what the core knows. NULL: out of memory. */
struct view *view_build(struct cluster *cluster);
/* To one subscriber. Errors: -ENOMEM. */
int view_give(struct view *view, const struct subscriber *to);
