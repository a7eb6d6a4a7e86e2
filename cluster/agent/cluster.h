/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster: membership and state, as edges, GTMs and nobody else see it. It runs on a thread of its
 * own; this is the whole door to it. What is published here becomes a signed fact of ours; what the
 * others published comes back in views.
 */
#pragma once

#include "cluster/conf/cluster_conf.h"
#include "cluster/latency/rtt_digest.h"
#include "cluster/model/view.h"
#include "core/base/buf.h"
#include "core/base/json.h"
#include "core/listen/sock.h"

struct cluster;

/* ---- what all must do --------------------------------------------------------------------------
 */

enum cluster_event { CLUSTER_PURGE = 1 /* the edges'; docs/internals/gossip.md */ };

/* One thing to do, in its owner's order. Doing it twice must do no harm. */
struct cluster_todo {
	/* First: all that is stored may have been purged, so its origins are asked before it
	 * serves. Why, in a word; NULL: no. */
	const char *doubt;
	/* 0: that was all; or, with a token, what it came with could not be said. */
	uint64_t number;
	uint64_t after;         /* the owner's one that was done before */
	struct member_id owner; /* who said so; ourselves, too */
	uint32_t kind;          /* enum cluster_event */
	struct span bytes;      /* borrowed for the call */
	void *token;            /* of cluster_issue() */
};
struct cluster_position {
	struct member_id owner;
	uint64_t number;
};
struct cluster_doer {
	struct mailbox *mailbox; /* open until cluster_stop() has returned */
	/* Runs in the mailbox's thread. All but what could not be said is answered with
	 * one cluster_done(). */
	void (*fn)(const struct cluster_todo *todo, void *arg);
	void *arg;
	/* How far it has come with each owner, as it has saved; borrowed for the call. */
	const struct cluster_position *positions;
	size_t n_positions;
	int64_t keep_ms;    /* how long others can have what they missed from us */
	uint32_t strict_ms; /* so long without other regions: doubt all; 0: never */
};

/* ---- what all in our role keep -----------------------------------------------------------------
 */

/* Keys for what one of them has sealed and another is to open: the one in use, the next, the one
 * before. cluster/secrets/shared_secrets.h */
enum { CLUSTER_SECRETS = 3, CLUSTER_SECRET_BYTES = 32 };
struct cluster_secrets {
	uint8_t keys[CLUSTER_SECRETS][CLUSTER_SECRET_BYTES];
};
struct cluster_keeper {
	struct mailbox *mailbox; /* open until cluster_stop() has returned */
	/* Runs in the mailbox's thread, with the present ones and when they change. Wiped behind
	 * it.
	 */
	void (*fn)(const struct cluster_secrets *secrets, void *arg);
	void *arg;
	int64_t rotation_ms; /* how long one is in use */
};

/* ---- how far clients are ------------------------------------------------------------------- */

/* Gets all that the edges have measured, and then what is new. docs/internals/steering.md */
struct cluster_surveyor {
	struct mailbox *mailbox; /* open until cluster_stop() has returned */
	/* Runs in the mailbox's thread; all is borrowed for the call. The region is that of the
	 * sender's certificate; the rows are as digest_unpack() gives them. One may come twice. */
	void (*fn)(const char *region, const struct member_id *from, const struct digest_row *rows,
		   size_t n, void *arg);
	void *arg;
};

/* ---- from one member to one other ---------------------------------------------------------- */

/* Bytes on a line of their own, sealed between the two. They may be lost. */
struct letter {
	struct member_id peer; /* to whom, or from whom */
	struct addr addr;
	struct span bytes;
};
struct certificate; /* cluster/identity/certificate.h */
struct cluster_reader {
	struct mailbox *mailbox; /* open until cluster_stop() has returned */
	/* Runs in the mailbox's thread; all is borrowed for the call. */
	void (*fn)(const struct letter *letter, const struct certificate *from, void *arg);
	void *arg;
};
/* Copied; not empty. Any thread. Errors: -ENOMEM. */
int cluster_send_letter(struct cluster *cluster, const struct letter *letter);

struct cluster_start {
	const struct node_conf *node;       /* borrowed until cluster_stop() */
	const struct cluster_conf *cluster; /* likewise */
	enum member_role role;     /* what this program is; the certificate must allow it */
	struct addr rescue_addr;   /* as in a view */
	struct public_ports ports; /* likewise, until cluster_report_ports() */
	bool is_draining;          /* likewise, until cluster_report_drain() */
	struct sock_registry *socks;
	const struct cluster_doer *doer;         /* NULL: nothing is for us to do */
	const struct cluster_keeper *keeper;     /* NULL: nothing is for us to keep */
	const struct cluster_surveyor *surveyor; /* NULL: none */
	struct cluster_reader reader;            /* fn NULL: none */
	/* Gets a reference to the first view, of what the disk remembers, or NULL; also if the
	 * start fails after that. May be NULL. */
	struct view **ret_view;
};

/* Checks identity, certificate and keyring, binds, and starts the thread. Errors are logged with
 * file and reason: -EINVAL (does not fit), -ENOENT (a file is missing), -EADDRINUSE, … Main thread.
 */
int cluster_start(const struct cluster_start *start, struct cluster **ret_cluster);
/* Says that we leave, waits at most a second for it to be told, ends the thread. NULL is fine. */
void cluster_stop(struct cluster *cluster);
/* Ends without a word: a successor has taken our sockets and lives on as the same member. */
void cluster_hand_over(struct cluster *cluster);

/* fn runs in the mailbox's thread with each new view and owns that reference; once at the start
 * with the present one. Any thread; the mailbox must stay open until cluster_stop() has returned.
 */
typedef void (*cluster_view_fn)(struct view *view, void *arg);
int cluster_subscribe(struct cluster *cluster, struct mailbox *mailbox, cluster_view_fn fn,
		      void *arg);

/* Facts of ours. Any thread; what did not change is not sent again. Errors: -ENOMEM; -EINVAL (more
 * than 768 services, a name longer than 128 bytes, numbers that do not fit each other). */
struct service_report {
	const char *name;
	enum health_state health;
	uint16_t share_pct;
	uint16_t n_origins, n_origins_up;
	uint32_t capacity_rps;
};
int cluster_report_services(struct cluster *cluster, const struct service_report *services,
			    size_t n);
struct service_load {
	const char *name;
	uint32_t requests_per_second;
};
struct load_report {
	uint32_t requests_per_second, open_connections, busy_permille;
	struct traffic traffic;
	const struct error_report *errors; /* NULL: none */
};
int cluster_report_load(struct cluster *cluster, const struct load_report *all,
			const struct service_load *services, size_t n);
int cluster_report_ports(struct cluster *cluster, const struct public_ports *ports);
int cluster_report_drain(struct cluster *cluster, bool draining);
/* At most NOTE_MAX_BYTES. */
int cluster_report_note(struct cluster *cluster, enum note note, struct span bytes);

/* What an edge has measured, for the surveyors; n > 0. Any thread. Errors: -ENOMEM. */
int cluster_report_rtts(struct cluster *cluster, const struct rtt_sample *samples, size_t n);

/* Changes of the keyring, for the whole cluster: whoever hears of one takes it. What does not fit
 * the keyring any more when it gets there is logged. Any thread. Errors: -ENOMEM. */
enum keyring_change { KEYRING_INSTALL, KEYRING_USE, KEYRING_REMOVE };
int cluster_change_keyring(struct cluster *cluster, enum keyring_change change, uint8_t id);
/* A list of evicted members that the authority has signed (cluster/identity/evictions.h). Any
 * thread. Errors: -EINVAL (it is none of ours), -ENOMEM. */
int cluster_evict(struct cluster *cluster, struct span list);

/* All doers do it, each once, in our order, also those who are away. It comes to our own doer, too,
 * with the token, once it is on disk. At most CLUSTER_EVENT_BYTES. Any thread. Errors: -ENOMEM. */
enum { CLUSTER_EVENT_BYTES = 4224 };
int cluster_issue(struct cluster *cluster, enum cluster_event kind, struct span bytes, void *token);
/* What came with this owner and number is done, and saved (`r` 0), or has to come again. */
int cluster_done(struct cluster *cluster, const struct member_id *owner, uint64_t number, int r);

/* The view as JSON for the admin port: {"self":…, "members":[…]}. Owned by the caller. */
json_t *view_to_json(const struct view *view);
