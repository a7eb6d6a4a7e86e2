/* SPDX-License-Identifier: Apache-2.0
 *
 * view: an immutable, refcounted snapshot of the cluster as one member knows it. A view is
 * published after a change, at most ten times a second, and sent to each subscriber by message. Its
 * strings live as long as the view.
 */
#pragma once

#include <endian.h>

#include "cluster/model/public_ports.h"
#include "cluster/model/traffic_histogram.h"
#include "core/base/addr.h"
#include "core/event/snapshot.h"

enum member_state { MEMBER_ALIVE, MEMBER_SUSPECT, MEMBER_DEAD, MEMBER_LEFT };
const char *member_state_name(enum member_state state); /* "alive" … */
static inline bool member_is_live(enum member_state state)
{
	return state == MEMBER_ALIVE || state == MEMBER_SUSPECT;
}

/* A member's role in its region (docs/internals/gossip.md). The values are on the wire. */
enum gossip_role {
	GOSSIP_WAN_ONLY = 0, /* a GTM, or an edge of a small region */
	GOSSIP_LOCAL = 1,    /* only in its region's group */
	GOSSIP_GATEWAY = 2,  /* in both groups */
	GOSSIP_REPORTER = 3, /* a gateway that publishes the region's summary */
};
const char *gossip_role_name(enum gossip_role role); /* as in JSON: "ward" … */

enum { MEMBER_ID_BYTES = 8, MEMBER_MAX_ADDRESSES = 8, MEMBER_MAX_BUSY_PERMILLE = 100000 };

enum member_role { ROLE_EDGE = 1, ROLE_GTM = 2 }; /* bits, as in the certificate */

/* The first bytes of the SHA-256 of a member's public key. */
struct member_id {
	uint8_t bytes[MEMBER_ID_BYTES];
};
static inline bool member_id_equal(const struct member_id *a, const struct member_id *b)
{
	return memcmp(a->bytes, b->bytes, MEMBER_ID_BYTES) == 0;
}
static inline uint64_t member_id_number(const struct member_id *id)
{
	uint64_t number;

	memcpy(&number, id->bytes, sizeof(number));
	return be64toh(number);
}
static inline int member_id_compare(const struct member_id *a, const struct member_id *b)
{
	uint64_t x = member_id_number(a), y = member_id_number(b);

	return (x > y) - (x < y); /* as memcmp(), but inline */
}
bool member_ids_contain(struct span ids, const struct member_id *id); /* packed ids */
struct member_id_text {
	char at[2 * MEMBER_ID_BYTES + 1];
};
struct member_id_text member_id_text(const struct member_id *id); /* hexadecimal */
bool member_id_parse(const char *text, struct member_id *ret_id); /* NULL gives false */

/* See cluster/identity/retirement.h. */
enum { KEPT_MARK_BYTES = 10 };
struct kept_mark {
	uint8_t bytes[KEPT_MARK_BYTES];
};
struct retirement {
	struct span keys; /* struct retired_key */
	struct span kept; /* struct kept_mark, sorted */
};

enum health_state { HEALTH_UNKNOWN, HEALTH_UP, HEALTH_DEGRADED, HEALTH_DOWN };
const char *health_state_name(enum health_state state);

/* Whether a member's control thread keeps its reports current (cluster/model/stale_member.h). On
 * the wire.
 */
enum staleness {
	REPORT_FRESH = 0,
	REPORT_LATE = 1, /* possibly stalling, or just recovered */
	REPORT_STALE = 2,
};

/* A degraded or down service with one of these shares has a fault of its edge, not of its origins
 * (edge/control/withdrawal.h). */
enum { SHARE_OF_CERTIFICATE_FAULT = 99, SHARE_OF_EDGE_FAULT = 100 };

/* One service as one edge sees it. */
struct view_service {
	const char *name;
	enum health_state health;
	bool is_stale;      /* reported as working, but down here because the report is stale */
	uint16_t share_pct; /* the working share of its origins' capacity */
	uint16_t n_origins, n_origins_up;
	uint32_t load_rps;     /* see view_service_load(); on an edge, only of the 64 busiest */
	uint32_t capacity_rps; /* 0: only the edge's limit applies */
	uint32_t key;          /* in load reports; set by view_hash_services() */
};

/* An interval of 0 to LOAD_SHARE_ALL. The parts of adjacent intervals add up exactly. */
enum { LOAD_SHARE_ALL = 1 << 30 };
struct load_share {
	uint32_t from, to;
};
static inline uint32_t load_share_of(struct load_share share, uint64_t total)
{
	return (uint32_t)(total * share.to / LOAD_SHARE_ALL - total * share.from / LOAD_SHARE_ALL);
}

/* The records that members gossip. The cluster carries them as opaque bytes, and cluster/records
 * decodes them. Only GTMs publish a record, unless stated otherwise. */
enum record_kind {
	RECORD_PROBE_RESULTS,  /* any member's: its probes of other regions */
	RECORD_PROBE_REQUESTS, /* what to probe */
	RECORD_RESCUE_TARGETS, /* where a region forwards what it cannot serve */
	RECORD_ADMISSION,      /* the share of its clients that each region gets */
	RECORD_OVERRIDES,      /* operators' overrides */
	RECORD_RESCUE_ROUTES,  /* a reporter's: where its local members forward requests */
	RECORD_DRILLS,         /* drills, and the incident flag */
	RECORD_ACME,           /* any member's: wanted and held certificates, and challenges */
	RECORD_REACH,          /* any member's: per-address probes; a GTM's also requests them */
	RECORD_CONFIG,         /* any member's: hashes of its configuration and zones */
	RECORD_ROLLOUT,        /* any member's: its revision, and its part in a rollout */
	RECORD_TOKENS,         /* join tokens, without their secrets */
	RECORD_FORGOTTEN,      /* any member's: dead members that an operator has removed */
	RECORD_REGION_RTTS,    /* an edge's: its round-trip times to other regions */
	RECORD_SERIALS,        /* the SOA serials that it has raised above the zone files' */
	RECORD_GEOFENCES,      /* the regions in each geofence; an edge's: its copy of the GTMs' */
	RECORD_SHIELDS,        /* a reporter's: the cache owners of other regions */
	RECORD_UNUSED,         /* a reporter of release 0.4.0 may publish it */
	RECORD_MOVES,          /* changes when DNS moves clients; a reporter's: those of the GTMs */
	RECORD_PRIMARY,        /* an edge's: whether its region takes each service's writes */
	RECORD_ORIGIN_DRAINS,  /* any member's: origins that are drained in a whole region */
	RECORD_TAKEOVER,       /* an edge's: addresses that are not with their owners */
	RECORD_ROSTER,         /* the addresses with which members were admitted */
	RECORD_POISON,         /* an edge's: requests that have killed origins */
	N_RECORD_KINDS,
};
enum {
	GOSSIP_RECORD_MAX_BYTES = 32 * 1024,
	/* An edge's RECORD_CONFIG and RECORD_ROLLOUT reach its region's summary up to this size. */
	SUMMARY_RECORD_MAX_BYTES = 64,
};

/* Identifies a group secret to operators. A view never contains the secret itself. */
struct view_secret {
	uint8_t id;
	bool in_use;
	char fingerprint[9]; /* the start of its hash */
	bool has_probe_key;
	uint8_t probe_key[16]; /* derived from it: daemon/probe/probe_proof.h */
};
enum { VIEW_MAX_SECRETS = 8 };

struct error_report;

/* The fields that loops over all members read come first, in two cache lines. */
struct view_member {
	struct member_id id;
	const char *name;
	const char *region; /* from its certificate */
	unsigned roles;
	enum member_state state;
	enum gossip_role gossip_role;
	enum staleness staleness;
	bool was_refused; /* dead because its host refused connections, not by timeout */
	bool is_too_old;  /* it runs, but counts as dead: see view_refuse_old_members() */
	bool is_cached;   /* from the member cache, and not confirmed by gossip yet */
	/* The member is known only from the region summary of `reporter`. Its incarnation is
	 * exact only once it is dead, and its services have only health, load and capacity. */
	bool is_indirect;
	bool draining;
	bool load_is_share;       /* estimated from the region's total, by capacity */
	bool services_incomplete; /* part of its report has not arrived yet */
	uint8_t has_secrets;      /* bit i: it has the view's i-th secret */
	size_t n_services;
	struct view_service *services;    /* sorted by name; shared: see view_own_services() */
	uint64_t services_hash;           /* of `services` without their load; 0: unknown */
	struct load_share services_share; /* of the load in `services`; zeros: all of it */
	uint32_t capacity_rps;            /* 0: not reported */
	uint32_t load_rps;
	uint32_t open_connections;
	/* The highest utilization of its other limits (connections, CPU, a metric). It may exceed
	 * 1,000. 0: it has no such limit. */
	uint32_t busy_permille;
	const struct error_report *errors; /* totalled like `traffic`; NULL: none */
	uint64_t confirmed; /* the last event from cluster_issue() that it has applied */

	/* Members with the same id here are copies of one decoded row, and differ only in `state`,
	 * load and `confirmed`. 0: unknown. Code that changes another field must set it to 0. */
	uint64_t details_id;
	struct member_id reporter;
	struct member_id issuer; /* of its certificate; zeros: the CA, or it is indirect */
	uint64_t incarnation;
	const char *version;                 /* see version_full; empty: not known yet */
	struct span records[N_RECORD_KINDS]; /* empty: not published */
	struct addr gossip_addr;
	struct addr rescue_addr; /* where it accepts rescued requests; len 0: nowhere */
	bool can_own_keys;       /* it also serves other edges' cache fills there */
	bool hides_admin;        /* its admin endpoint is not at the IP address of `gossip_addr` */
	bool has_location;
	double latitude, longitude;
	struct traffic traffic; /* in a large region, one live edge has the total */
	struct public_ports ports;
	size_t n_addresses;
	struct addr addresses[MEMBER_MAX_ADDRESSES]; /* advertised for DNS answers; port 0 */
};

/* The load of one of the member's services, in requests a second. */
static inline uint32_t view_service_load(const struct view_member *member,
					 const struct view_service *service)
{
	return member->services_share.to ? load_share_of(member->services_share, service->load_rps)
					 : service->load_rps;
}

/* Hashes the address of `region`, which the edges of one summary share, for small caches. */
static inline uint8_t view_region_slot(const struct view_member *member)
{
	return (uint8_t)((uintptr_t)member->region * UINT64_C(0x9e3779b97f4a7c15) >> 56);
}

/* True if the member is live according to gossip, not just the member cache. */
static inline bool member_is_known_live(const struct view_member *member)
{
	return member_is_live(member->state) && !member->is_cached;
}

static inline bool member_is_stale(const struct view_member *member)
{
	return member_is_known_live(member) && member->staleness >= REPORT_STALE;
}

enum { VIEW_NAME_MAX = 64, VIEW_MAX_LAGGARDS = 6 };

/* Other regions' acknowledgements of a local member's events (cluster_issue()). */
struct view_ack_report {
	uint64_t number; /* the event; 0: no report has arrived */
	uint32_t n_edges, n_lagging;
	struct view_laggard {
		char name[VIEW_NAME_MAX], region[VIEW_NAME_MAX];
		bool is_live;
	} laggards[VIEW_MAX_LAGGARDS]; /* a sample, live ones first */
	size_t n_laggards;
};

struct view {
	struct snapshot snapshot;
	uint64_t number; /* increases with each view of this process */
	struct member_id self;
	struct view_member *members; /* sorted by id; includes tombstones */
	size_t n_members;
	/* Forgotten members follow the others in `members`, also sorted by id. They have only an
	 * id, name, region, roles, state, incarnation, gossip address, RECORD_ROSTER and
	 * `has_secrets`, which has all bits set unless the member has left recently and may return.
	 */
	size_t n_forgotten;
	bool is_regional;   /* a local member's view: it lists only the edges of its region */
	bool is_incomplete; /* a large region's summary has not fully arrived */
	bool is_joining;    /* this member is new in the WAN group, or alone: more may exist */
	bool is_isolated;   /* nothing is being received, so members listed as dead may be live */
	/* A host whose handshake has lately failed because of its release; len 0: none. */
	struct addr incompatible_peer;
	struct view_ack_report remote_acks;
	struct span evicted;       /* packed ids */
	struct span eviction_list; /* its first part, without the members of evicted issuers */
	struct retirement retirement;
	struct span signed_evictions;    /* the lists, as in the file */
	struct span evictions_confirmed; /* packed ids: gossip peers that have the same lists */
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

/* Members are too far apart for the CPU's own prefetcher. */
enum { VIEW_PREFETCH_DISTANCE = 8 };
__attribute__((always_inline)) static inline void
view_member_prefetch(const struct view_member *member)
{
	__builtin_prefetch(&member->id);
	__builtin_prefetch(&member->services);
	__builtin_prefetch(&member->details_id);
}
/* For a loop over all members that has reached the i-th. */
__attribute__((always_inline)) static inline void view_prefetch(const struct view *view, size_t i)
{
	if (i + VIEW_PREFETCH_DISTANCE < view->n_members)
		view_member_prefetch(&view->members[i + VIEW_PREFETCH_DISTANCE]);
}

const struct view_member *view_member_by_id(const struct view *view, const struct member_id *id);
bool view_has_forgotten(const struct view *view, const struct member_id *id);
/* True if no live member is known to run a release before this one (core/base/release.h). A feature
 * that needs all members asks this. A regional view covers only its region. */
bool view_all_run(const struct view *view, unsigned release);
const struct view_service *view_service_by_name(const struct view_member *member, const char *name);

/* For view builders, tests and simulators: allocates a view of n members, with an arena for strings
 * and services. */
struct view *view_new(size_t n_members);
const char *view_str(struct view *view, const char *s);          /* copies into the view */
struct span view_bytes(struct view *view, struct span bytes);    /* copies; empty: no memory */
struct view_service *view_services(struct view *view, size_t n); /* zeroed; the view owns them */
/* Copies into the view. NULL: the report is not present, or there is no memory. */
const struct error_report *view_errors(struct view *view, const struct error_report *report);
/* Keeps `other` alive until `view` is freed. False: out of memory. */
bool view_hold(struct view *view, struct view *other);
/* True if the caller's reference is not the only one. */
bool view_is_shared(struct view *view);
/* As view_new(), but reuses the memory of `old` (or NULL) if it can, and consumes that reference.
 * The caller must overwrite every member. */
struct view *view_recycle(struct view *old, size_t n_members);
/* As `*to = *from`, but skips the unused addresses. */
void view_member_assign(struct view_member *to, const struct view_member *from);
/* Finishes a new view. A live member that is too old counts as dead, and has no records. It stays
 * in gossip, which is how its upgrade becomes known. */
void view_refuse_old_members(struct view *view);
uint64_t view_new_details_id(void); /* unique in this process; any thread */
/* Sets `services_hash`, and the key of each service. */
void view_hash_services(struct view_member *member);
/* Gives the member its own copy of its services, which it may change. False: out of memory. */
bool view_own_services(struct view *view, struct view_member *member);
