/* SPDX-License-Identifier: Apache-2.0
 *
 * view: what one member knows of the cluster at one moment: an immutable, refcounted snapshot. It
 * is published when something changed, at most ten times a second, and handed to each subscriber by
 * message. Strings in it live as long as it does.
 */
#pragma once

#include "cluster/model/public_ports.h"
#include "cluster/model/traffic.h"
#include "core/base/addr.h"
#include "core/event/snapshot.h"

enum member_state { MEMBER_ALIVE, MEMBER_SUSPECT, MEMBER_DEAD, MEMBER_LEFT };
const char *member_state_name(enum member_state state); /* "alive" … */
static inline bool member_is_live(enum member_state state)
{
	return state == MEMBER_ALIVE || state == MEMBER_SUSPECT;
}

/* What a member is to its region (docs/internals/gossip.md). The number is on the wire. */
enum member_post {
	POST_NONE = 0,       /* in the WAN group for itself: a GTM, an edge of a small region */
	POST_WARD = 1,       /* in its region's group alone */
	POST_REPRESENTS = 2, /* in both */
	POST_SPEAKS = 3,     /* … and tells the WAN group of the whole region */
};
const char *member_post_name(enum member_post post); /* "ward" … */

enum { MEMBER_ID_BYTES = 8, MEMBER_MAX_ADDRESSES = 8, MEMBER_MAX_BUSY_PERMILLE = 100000 };

enum member_role { ROLE_EDGE = 1, ROLE_GTM = 2 }; /* bits, as the certificate states them */

/* The first bytes of the SHA-256 of a member's public key. */
struct member_id {
	uint8_t bytes[MEMBER_ID_BYTES];
};
static inline bool member_id_equal(const struct member_id *a, const struct member_id *b)
{
	return memcmp(a->bytes, b->bytes, MEMBER_ID_BYTES) == 0;
}
bool member_ids_have(struct span ids, const struct member_id *id); /* one after the other */

enum health_state { HEALTH_UNKNOWN, HEALTH_UP, HEALTH_DEGRADED, HEALTH_DOWN };
const char *health_state_name(enum health_state state);

/* Whether a member's control thread keeps its reports current (cluster/model/stale.h). On the wire.
 */
enum staleness {
	REPORT_FRESH = 0,
	REPORT_LATE = 1, /* possibly stalling, or just recovered */
	REPORT_STALE = 2,
	REPORT_WITHDRAWN = 3, /* stale, and published as draining for release 0.1.0 */
};

/* One service as one edge sees it. */
struct view_service {
	const char *name;
	enum health_state health;
	bool is_stale;      /* reported as working, but down here because the report is stale */
	uint16_t share_pct; /* of its origins' capacity that works */
	uint16_t n_origins, n_origins_up;
	uint32_t load_rps;     /* 0 also for who is not among the 64 busiest */
	uint32_t capacity_rps; /* 0: it has no limit but the edge's */
};

/* What members tell each other for steering. The cluster carries the bytes and does not read them;
 * cluster/records has what they mean. */
enum note {
	NOTE_SIGHTS, /* how other regions look from where it stands; the others are of GTMs alone */
	NOTE_ASKS,   /* what to look at */
	NOTE_RESCUE, /* where a region takes what it cannot serve */
	NOTE_GATES,  /* how many of its clients each region is given */
	NOTE_ORDERS, /* what operators have said */
	NOTE_WAYS,   /* no GTM's, but a speaker's to his wards: where they take requests */
	NOTE_DRILLS, /* drills, and the incident flag */
	NOTE_ACME,   /* anybody's: certificates that he wants and has, and challenges */
	NOTE_REACH,  /* any member's: results of per-address probes; a GTM's also requests them */
	N_NOTES,
};
enum { NOTE_MAX_BYTES = 32 * 1024 };

/* A group secret, as operators tell it from others; bytes are in no view. */
struct view_secret {
	uint8_t id;
	bool in_use;
	char mark[9]; /* the beginning of its hash */
};
enum { VIEW_MAX_SECRETS = 8 };

struct error_report;

struct view_member {
	struct member_id id;
	const char *name;
	const char *region; /* as its certificate says */
	unsigned roles;
	enum member_state state;
	bool was_refused; /* dead, and not by silence: its host has said that nobody listens */
	bool remembered;  /* from before we were started: nobody has told us since */
	enum member_post post;
	/* We know it by what `told_by` says of their region: no incarnation, and of its services
	 * health, load and capacity alone. */
	bool is_told;
	struct member_id told_by;
	uint64_t incarnation;
	struct addr gossip_addr;
	struct addr rescue_addr; /* where it takes what other edges cannot serve; len 0: nowhere */
	bool has_location;
	double latitude, longitude;
	struct addr
		addresses[MEMBER_MAX_ADDRESSES]; /* what it claims DNS may answer with; port 0 */
	size_t n_addresses;
	struct public_ports ports;
	uint32_t capacity_rps; /* 0: not said */
	uint32_t load_rps;
	uint32_t open_connections;
	/* Of the fullest of what else it has a limit on (connections, processors, a metric); may be
	 * over 1,000. 0: it has none. */
	uint32_t busy_permille;
	bool load_is_share;     /* of its region's, by capacity: its own does not travel so far */
	struct traffic traffic; /* in a large region one living edge has that of all */
	const struct error_report *errors; /* likewise; NULL: none */
	bool draining;
	enum staleness staleness;
	uint64_t confirmed;  /* of what we said (cluster_issue()): it has done all up to here */
	const char *version; /* of its software */
	struct view_service *services; /* sorted by name */
	size_t n_services;
	bool services_incomplete;   /* part of its report has not arrived yet */
	struct span notes[N_NOTES]; /* empty: it has said none */
	uint8_t has_secrets;        /* bit i: the view's i-th */
};

/* By what we have been told since we were started. */
static inline bool member_is_known_live(const struct view_member *member)
{
	return member_is_live(member->state) && !member->remembered;
}

static inline bool member_is_stale(const struct view_member *member)
{
	return member_is_known_live(member) && member->staleness >= REPORT_STALE;
}

enum { VIEW_NAME_MAX = 64, VIEW_MAX_LAGGARDS = 6 };

/* What a ward is told of how far the other regions are with what it said (cluster_issue()). */
struct view_report {
	uint64_t number; /* that it speaks of; 0: none has come */
	uint32_t n_edges, n_lagging;
	struct view_laggard {
		char name[VIEW_NAME_MAX], region[VIEW_NAME_MAX];
		bool is_live;
	} laggards[VIEW_MAX_LAGGARDS]; /* some of them, the living first */
	size_t n_laggards;
};

struct view {
	struct snapshot snapshot;
	uint64_t number; /* one more with each view of this process */
	struct member_id self;
	struct view_member
		*members; /* sorted by id; the dead and the left stay for their tombstone time */
	size_t n_members;
	bool is_regional; /* we are a ward: those are the edges of our region, and there may be more
			   */
	bool is_incomplete; /* some region has wards, and we have not been told of all yet */
	bool is_joining;    /* we are new in the WAN group, or alone: there may be any more */
	bool is_deaf;       /* we hear nobody: whom we take for dead may well live */
	struct view_report beyond;
	struct span evicted; /* their ids */
	uint64_t keyring_revision;
	struct view_secret secrets[VIEW_MAX_SECRETS];
	size_t n_secrets;
};

static inline struct view *view_ref(struct view *view)
{
	snapshot_ref(&view->snapshot);
	return view;
}
static inline void view_unref(struct view *view)
{
	if (view)
		snapshot_unref(&view->snapshot);
}

const struct view_member *view_member_by_id(const struct view *view, const struct member_id *id);
const struct view_service *view_service_by_name(const struct view_member *member, const char *name);

/* For tests and simulators, and for cluster.c: a view with room for n members and an arena of its
 * own for strings and services. */
struct view *view_new(size_t n_members);
const char *view_str(struct view *view, const char *s);          /* copies into the view */
struct span view_bytes(struct view *view, struct span bytes);    /* likewise; empty: no memory */
struct view_service *view_services(struct view *view, size_t n); /* zeroed, of the view */
/* Copies into the view. NULL: the report is not present, or there is no memory. */
const struct error_report *view_errors(struct view *view, const struct error_report *report);
/* Keeps `other` alive until `view` is freed. False: out of memory. */
bool view_hold(struct view *view, struct view *other);
