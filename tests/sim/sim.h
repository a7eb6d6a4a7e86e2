/* SPDX-License-Identifier: Apache-2.0
 *
 * sim: the shipped core of cluster/groups and cluster/swim under a virtual clock and a seeded
 * network. One seed is one run, and the same seed is the same run.
 *
 * world.c: hosts and their lives: what process, kernel and disk would do around the core.
 * net.c: the heap of what is to come; links with delay, loss, doubling, cuts. rtt.c: distances.
 * forge.c: cheap signatures, and somebody who makes false ones.
 * sight.c: what one host holds of another, at first hand or by a speaker's word.
 * check.c: what must always be true, and what must be true in the end.
 * watch.c: how long it takes until all know something.
 * scenario.c: what happens in a run; scenario_large.c: in one of large regions. sim.c: the program.
 * scenario_rollout.c, replicas.c, links.c: the spread of a revision, over links with bandwidth.
 */
#pragma once

#include <stdio.h>

#include "cluster/codec/fact_codec.h"
#include "cluster/groups/groups.h"
#include "core/base/rng.h"
#include "tests/sim/rtt.h"

enum {
	MAX_HOSTS = 16384,
	N_GTMS = 2,              /* the first hosts, where there are regions */
	CERTIFICATE_BYTES = 150, /* as one with usual names */
	N_KEYS = 2,
	URGENT_KEY = FACT_NODE, /* which speakers tell as it is */
	MAX_HELD = 256,
	N_RECORDED = 256,
};

/* What a mutation breaks, on purpose and outside of the shipped code. */
/* clang-format off */
#define BREAKS(X) \
	X(NOTHING,     "nothing")      \
	X(REFUTATIONS, "refutations")  /* the network swallows them                                */ \
	X(SIGNATURES,  "signatures")   /* every signature verifies                                 */ \
	X(EVIDENCE,    "evidence")     /* no kernel ever refuses a connection                      */ \
	X(ACCUSERS,    "accusers")     /* two with good keys accuse the healthy                    */ \
	X(REDIAL,      "redial")       /* the dead cannot be called                                */ \
	X(STORE,       "store")        /* a running member falls back to what it knew at its start */ \
	X(DISK,        "disk")         /* an old disk, and nobody may tell it                      */ \
	X(GOSSIP,      "gossip")       /* facts do not travel                                      */ \
	X(CONFIRMATIONS, "confirmations") /* nobody hears whom others suspect                      */ \
	X(TOMBSTONES,  "tombstones")   /* nobody is told who is dead or has left                   */ \
	X(REPLAYS,     "replays")      /* packets are taken again: no replay window                */ \
	X(RIDERS,      "riders")       /* facts travel only when two compare all                   */ \
	X(SEAL,        "seal")         /* it does not see what has changed in a packet             */ \
	X(ROSTERS,     "rosters")      /* what speakers say does not travel                        */ \
	X(DEPUTIES,    "deputies")     /* … but what a region's first one says                     */ \
	X(POSTS,       "posts")        /* nobody hears who has a post                              */ \
	X(SIZES,       "sizes")        /* nobody looks how much fits a packet                      */
/* clang-format on */
enum breakage {
#define X(NAME, word) BREAK_##NAME,
	BREAKS(X)
#undef X
};

enum invariant {
	KEPT = 0,
	FALSE_DEATH,    /* a live, connected member was declared dead without loss */
	DISAGREEMENT,   /* views are not equal within the bound after faults have stopped */
	WENT_BACK,      /* an incarnation or a fact's version */
	FORGERY,        /* something that its owner never said was believed */
	LATE_DETECTION, /* a killed member was not known to all within the bound */
	NOT_HEALED,     /* views are not equal within the bound after a split has ended */
	RISEN,          /* who has gone long ago was held for alive */
	OUT_OF_BOUNDS,  /* a packet, a queue or a table is larger than it may be */
	LATE_NEWS,  /* an urgent fact was not known to all within the bound, and nothing was lost */
	LOST_SIGHT, /* a GTM does not know an edge for alive to which nothing has happened */
	WRONG_POSTS,  /* a region has too few representatives for too long, or too many for ever */
	LATE_ROLLOUT, /* a bundle has not reached all members within the bound */
};
const char *invariant_name(enum invariant invariant);

/* What a host holds of another, for WENT_BACK. */
struct seen {
	uint64_t incarnation, sequence[N_KEYS];
};

/* What stands between two hosts, kept at the lower one: the first message needs a handshake. */
struct pair {
	uint32_t lives[2];
	mono_t session_at, line_at; /* used last */
};

struct held { /* came in while the process was stopped */
	struct swim_event event;
	struct swim_message *message; /* owned; NULL: none */
};

struct host {
	struct world *world;
	struct groups *groups;
	struct groups_conf conf;
	struct swim_env env;
	struct view *view; /* NULL: not made since it changed */
	struct certificate certified;
	size_t region;
	struct member_id id;
	struct addr addr;
	uint8_t certificate[CERTIFICATE_BYTES];
	bool running, stopped; /* the process: there; under SIGSTOP */
	bool unplugged;        /* the machine: nothing goes in or out */
	int side;              /* of a split */
	bool lost_disk;        /* once: till it knows of its past, its past may win */
	uint32_t life;         /* counts processes */
	uint64_t disk_incarnation;
	mono_t due_at, timer_at; /* by its own clock; by the world's */
	mono_t troubled_at;      /* the last time that something befell it */
	mono_t began_at;
	struct swim_watched kept[GROUPS_MAX_WATCHED];
	size_t n_kept;
	uint64_t sequence[N_KEYS]; /* of what it has published, over all lives */
	uint64_t top_incarnation;  /* that it has ever had */
	uint64_t wronged;          /* the last incarnation that was declared dead wrongly */
	struct seen *seen;         /* by host; of this life */
	struct pair *pairs;        /* by host */
	size_t place;              /* in the world */
	int64_t slow_us;           /* till it looks at what came in */
	int64_t clock_ns;          /* its clock is so much ahead */
	double clock_rate;         /* … and runs so fast: 1 */
	uint64_t n_bytes;          /* that it has sent */
	struct held *held;
	size_t n_held;
};

struct recorded { /* by somebody who listens */
	size_t from, to;
	struct swim_message *message; /* owned */
};

/* A call that a scenario has scheduled. It runs only if the host is up. */
struct script {
	void (*fn)(struct world *world, size_t host, const struct script *script);
	size_t peer, slot;
	uint64_t serial, value;
};

enum coming_kind { COMING_TIMER, COMING_EVENT, COMING_SCRIPT };
struct coming {
	mono_t at;
	uint64_t number; /* among those at one time the first made is first */
	enum coming_kind kind;
	size_t host;
	uint32_t life; /* of a process that has ended: not delivered; 0: any */
	union {
		struct swim_event event;
		struct script script;
	};
	struct swim_message *message; /* owned */
};

enum net_kind {
	NET_LAN,   /* one region: each pair 0.1 to 2.1 ms apart */
	NET_WORLD, /* rtt.c */
	NET_EVEN,  /* all pairs as far from each other */
};

struct world {
	uint64_t seed;
	struct rng rng;
	mono_t now;
	struct swim_conf conf;
	enum breakage breakage;
	struct host *hosts;
	size_t n_hosts, n_seeds;
	size_t n_regions; /* 0: each host is an edge with a region of its own */

	/* The network. */
	struct coming *heap;
	size_t n_heap, cap_heap;
	uint64_t n_made;
	struct recorded recorded[N_RECORDED]; /* BREAK_REPLAYS alone */
	size_t n_recorded;
	double loss, doubling, reorder, corruption;
	enum net_kind net;
	int64_t even_rtt_us;
	bool cut;         /* between sides */
	bool cut_one_way; /* … and only what goes to side 1 */
	bool weigh;       /* encodes all that is sent, to count its bytes */
	struct pb_decoder door;
	struct links *links; /* links.h; NULL: bandwidth is unlimited */

	struct replicas *replicas;                              /* replicas.h */
	void (*view_changed)(struct world *world, size_t host); /* may be NULL; must not step */
	size_t n_trials;

	bool all_know_the_dead; /* RISEN is checked */
	mono_t suspected_at;    /* somebody who is gone was, first; zero: not yet */
	bool lossless;          /* no loss so far: FALSE_DEATH is checked */
	enum invariant violated;
	char why[256];
	size_t n_silent; /* `silent` unplugs so many, one after the other */
	uint64_t n_steps, n_datagrams, n_streams, n_riders, n_bytes, n_false_deaths, n_refutations;
	mono_t counted_from;
	int64_t lasts_ms; /* what the scenario is about; 0: as it likes */
	bool trace;
};

/* world.c */
void world_init(struct world *world, uint64_t seed, size_t n_hosts, size_t n_regions,
		enum breakage breakage);
void world_fini(struct world *world);
void world_start(struct world *world, size_t host, uint64_t incarnation);
void world_kill(struct world *world, size_t host); /* the kernel closes its lines */
void world_unplug(struct world *world, size_t host);
void world_replug(struct world *world, size_t host);
void world_stop(struct world *world, size_t host);
void world_continue(struct world *world, size_t host);
void world_split(struct world *world); /* every host on a side of its own choice, two of them */
void world_jump(struct world *world, size_t host, int64_t ms); /* its clock leaps forward */
/* To a side of a split, which troubles it alone. All begin on side 0. */
void world_move(struct world *world, size_t host, int side);
void world_heal(struct world *world);
void world_publish(struct world *world, size_t host, uint32_t key);
void world_report_load(struct world *world, size_t host);
void world_leave(struct world *world, size_t host);
/* Runs what comes until then, or until an invariant is violated. */
void world_run(struct world *world, int64_t ms);
/* Gives an event to a host's core and does what it asks. */
void world_step(struct world *world, size_t host, const struct swim_event *event);
size_t world_host_of(const struct world *world, const struct member_id *id);
static inline bool host_up(const struct host *host)
{
	return host->running && !host->unplugged && !host->stopped;
}

/* Forgets what has been sent and seen so far: a measurement begins. */
void world_count_anew(struct world *world);

/* net.c */
void net_push(struct world *world, struct coming *coming);
bool net_pop(struct world *world, mono_t until, struct coming *ret_coming);
bool net_apart(const struct world *world, size_t from, size_t to); /* nothing comes through */
void net_send(struct world *world, size_t from, const struct swim_send *send);
/* Whoever has listened sends again what a host has said: the seal would drop it, and BREAK_REPLAYS
 * is a world without it. */
void net_replay(struct world *world, size_t from);
void net_dial(struct world *world, size_t from, const struct swim_watched *line);
void net_line_lost(struct world *world, size_t at, size_t lost); /* if there was one */
struct swim_message *message_copy(const struct swim_message *message);
int64_t net_delay_us(struct world *world, size_t from, size_t to);
int64_t net_resend_us(int64_t way_us); /* TCP's retransmission timeout */

/* forge.c */
void forge_identity(struct host *host); /* its certificate, and how it signs and checks */
/* Sends one false message from a host to another. */
void forge_send(struct world *world, size_t from, size_t to);
/* Hosts 0 and 1, or 0 alone, say under their own names that another is dead. */
void forge_accuse(struct world *world, size_t n_accusers, size_t to, size_t accused);
/* The content of facts: what check.c can recognise, also as the version in a view. */
size_t fact_content(size_t host, uint32_t key, uint64_t sequence, uint8_t at[64]);
bool fact_sequence(struct span bytes, size_t host, uint32_t key, uint64_t *ret_sequence);

/* sight.c */
struct sight {
	bool is_known;
	enum member_state state;
	bool is_current[N_KEYS]; /* its facts, as far as they travel */
	bool is_this_incarnation;
};
static inline bool is_gtm(const struct host *host)
{
	return host->conf.role == ROLE_GTM;
}
/* The group that a host is in for all its life, once it is. */
const struct swim *sight_home(const struct world *world, size_t host);
/* Does it matter what the one holds of the other? A ward knows its region alone. */
bool sight_reaches(const struct world *world, size_t observer, size_t subject);
struct sight sight_of(struct world *world, size_t observer, size_t subject);

/* check.c */
void violate(struct world *world, enum invariant invariant, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
void check_step(struct world *world, size_t host, const struct swim_actions *actions);
bool check_agreement(struct world *world, char *why, size_t why_size);
/* Runs until all agree; later than the bound: violated. Returns ms. */
int64_t check_until_agreed(struct world *world, int64_t bound_ms, enum invariant invariant);

/* watch.c */
struct series {
	int64_t *ms; /* owned */
	size_t n, cap;
};
/* Over all runs: one a run, or the first member, each member, and the last one. */
struct samples {
	struct series ms, first, each, all;
	struct series unsuspected, suspected; /* the two parts of `first`, of a death */
};
void series_add(struct series *series, int64_t ms);
int64_t series_percentile(struct series *series, size_t pct); /* it must not be empty */
void series_print(const char *name, struct series *series);   /* and forgets it */
void costs_print(uint64_t n_false_deaths, double member_s, uint64_t n_bytes, uint64_t n_packets);
/* Both run until all know whom it concerns, and add the time of each. Later than the bound: the
 * first violates, the second gives up and adds the bound. */
void watch_gone(struct world *world, size_t gone, int64_t bound_ms, struct samples *samples);
void watch_news(struct world *world, size_t from, int64_t bound_ms, struct samples *samples);

/* scenario_large.c */
void run_succession(struct world *world, struct samples *samples);
void run_rolling(struct world *world, struct samples *samples);
void run_blackout(struct world *world, struct samples *samples);
void run_survey(struct world *world, struct samples *samples);
void scenario_come_to_rest(struct world *world);

/* scenario_rollout.c */
void run_rollout(struct world *world, struct samples *samples);

/* scenario.c */
enum { AGREE_BOUND_MS = 90000 /* after faults have stopped */ };
int64_t scenario_form(struct world *world); /* all start, one after the other, and agree */
struct scenario {
	const char *name;
	const char *what;
	void (*run)(struct world *world, struct samples *samples);
	enum scenario_fit { FITS_ALL, FITS_FLAT, FITS_REGIONS, FITS_BY_NAME } fits;
};
extern const struct scenario scenarios[];
extern const size_t n_scenarios;

/* A view that is built from scratch. */
static inline struct view *groups_view(struct groups *groups, const struct swim *cached)
{
	struct view_cache *cache = view_cache_new();
	struct view *view = cache ? groups_next_view(groups, cached, cache) : NULL;

	view_cache_free(cache);
	return view;
}
