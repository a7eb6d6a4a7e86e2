/* SPDX-License-Identifier: Apache-2.0
 *
 * key_sync_priv: the state that the files of key_sync share. Control thread only.
 */
#pragma once

#include "cluster/rpc/secret_transfer.h"
#include "core/base/error.h"
#include "core/base/hash_table.h"
#include "core/base/json_fields.h"
#include "daemon/problems/problem.h"
#include "gtm/keys/gtm_roster.h"
#include "gtm/keys/key_sync.h"

#define KEY_SYNC_KIND OBJ_KIND('k', 's', 'y', 'n')

enum { KEY_SYNC_BATCH_ZONES = 64, KEY_SYNC_RETRY_MS = 5000, KEY_SYNC_SOON_MS = 20 };

/* What a GTM does with a zone. On the wire. */
enum key_use {
	KEY_USE_NONE = 0, /* it does not serve the zone, or is a secondary */
	KEY_USE_UNSIGNED = 1,
	KEY_USE_FILES = 2,
	KEY_USE_SHARED = 3,
};

/* What a GTM reports about a zone. The digests are those of key_set.h; 0: it has no keys. */
struct key_report {
	int64_t use, stored, served;
};

/* A zone that this GTM signs, or for which any GTM has keys. It lives until key_sync_free(). */
struct synced_zone {
	UT_hash_handle hh;
	struct key_report report;
	const struct gtm_zone_conf *conf; /* NULL unless the current configuration signs it */
	bool is_dirty;                    /* report.stored may be outdated */
	int error;                        /* of the last attempt to store the keys */
	mono_t retry_at;
	const struct key_peer *waits_for; /* it has not confirmed, and a step is due; may be NULL */
	mono_t waits_since;
	char name[]; /* with a final dot */
};

/* The GTM at the same index of the roster. */
struct key_peer {
	struct key_sync *sync;
	struct roster_gtm gtm; /* a change resets the peer */
	struct rpc_call *poll;
	mono_t poll_at, quiet_until;
	int status;           /* of the last complete poll; 0: none yet */
	int64_t told_version; /* this GTM's, in that poll */
	json_t *index;        /* owned; its complete response; may be NULL */
	json_t *pages;        /* owned; the next one so far */
	struct secret_transfer pull;
	mono_t pull_at;
	json_t *pulled; /* owned; zone -> key set, until a job takes it */
	json_t *merged; /* owned; zone -> hash of both digests at the last pull */
	json_t *asked;  /* owned; likewise, for the pull in flight */
};

struct key_sync {
	uint32_t kind;
	struct key_sync_setup setup;
	struct loop_timer timer;
	struct problem_source problems;
	mono_t started_at;
	int64_t round_s;           /* the wall time of the last round */
	struct synced_zone *zones; /* in order of addition */
	int64_t version;           /* a hash of all that the index reports */
	bool has_job, has_unread_zones;
	bool has_synced;                       /* it has once known every key set of the cluster */
	bool is_in_doubt;                      /* the other GTMs may have rolled keys without it */
	int64_t contact_s;                     /* when it last knew that they had not */
	LIST_HEAD(, key_copy_wait) copy_waits; /* operators' changes that no other GTM has yet */
	struct gtm_roster roster;
	struct key_peer peers[GTM_ROSTER_MAX];
};

/* Loops over the GTMs that may be serving. */
/* NOLINTBEGIN(bugprone-macro-parentheses): a name that is declared */
#define KEY_PEERS_EACH(peer, sync)                                                                 \
	for (struct key_peer *peer = (sync)->peers; peer < (sync)->peers + (sync)->roster.n;       \
	     peer++)                                                                               \
		if (!gtm_roster_is_released(&peer->gtm))
/* NOLINTEND(bugprone-macro-parentheses) */

/* key_sync.c */
void key_sync_soon(struct key_sync *sync);
void key_sync_update_version(struct key_sync *sync);
void key_sync_update_roster(struct key_sync *sync); /* from the current view, if there is one */
void key_sync_commit_roster(void);
/* NULL: the name is invalid or unknown, or there is no memory. */
struct synced_zone *key_sync_zone(struct key_sync *sync, const char *name, bool adds);
/* NULL unless this GTM signs the zone. */
struct gtm_signing *key_sync_signing(const struct key_sync *sync, const struct synced_zone *zone);

/* key_sync_peers.c */
void key_peers_follow_roster(struct key_sync *sync);
void key_peer_reset(struct key_peer *peer);
void key_peer_poll(struct key_peer *peer);
/* Pulls the key sets that differ. False if nothing is left to pull. */
bool key_peer_pull(struct key_peer *peer);
struct key_report key_peer_report(const struct key_peer *peer, const struct synced_zone *zone);

/* key_sync_copies.c */
void key_copy_waits_check(struct key_sync *sync);
void key_copy_waits_cancel(struct key_sync *sync);

/* key_sync_routes.c */
void key_sync_add_routes(struct key_sync *sync);

/* key_sync_problems.c */
void key_sync_report_problems(struct problem_list *list, void *sync);

/* key_sync_job.c: disk work on the pool's thread. */
struct key_task {
	struct synced_zone *zone;
	bool takes_step; /* or creates first keys; only if the zone's report is still true */
	bool holds;      /* as key_policy_hold(), which waits for no GTM */
	json_t *pulled;  /* a key set to merge; may be NULL */
	struct key_peer *from;
};
/* Copies 1 to KEY_SYNC_BATCH_ZONES tasks. Errors: -ENOMEM, -EAGAIN. */
int key_job_start(struct key_sync *sync, const struct key_task *tasks, size_t n);
