/* SPDX-License-Identifier: Apache-2.0
 *
 * world: the state of one run, which advances a second at a time. Only edge_health.c and
 * probe_health.c know the product's health rules; they must not read the scenario's faults.
 */
#pragma once

/* The tables of routes and cases leave most fields 0. */
#pragma GCC diagnostic ignored "-Wmissing-field-initializers"

#include <math.h>
#include <stdio.h>

#include "cluster/records/rescue_record.h"
#include "daemon/problems/problem.h"
#include "gtm/conf/steering_compile.h"
#include "gtm/policy/planner.h"
#include "gtm/steer/steer.h"
#include "tests/sim/health/scenario.h"

#define SERVICE "web"
#define HOST    "www.test"

enum {
	BEGIN_S = 10,       /* clients start, after the cluster has formed */
	TOO_SLOW_MS = 2500, /* beyond the usual time */
	REACTION_S = 20,    /* failures count from this time plus the TTL */
	FIRST_OCTET = 32,   /* of the first region's clients */
	WHEEL_S = 64,
	WINDOW_S = 20,
};

/* ---- requests ---- */

enum ending { ENDING_ANSWERED, ENDING_GAVE_UP, ENDING_CUT };

enum harm {
	HARM_NONE,
	HARM_AMBIGUOUS, /* a 4xx that is the same at every edge, and so may be intended */
	HARM_CLEAR,
};

struct result {
	enum ending ending;
	unsigned status;      /* 0: no response head */
	unsigned grpc_status; /* in the trailers, unless `is_trailers_only` */
	bool is_trailers_only;
	bool has_no_origin; /* the edge made the response, because it reached no origin */
	int took_ms;
	/* For the scores alone: */
	enum harm harm;
	bool is_exposed; /* a harmful fault applied, even if it spared this request */
};

enum rescue_role {
	RESCUE_NONE,
	RESCUE_OUT,           /* this edge forwarded it without trying an origin */
	RESCUE_AFTER_FAILURE, /* this edge forwarded it after `local_ms`, for lack of an origin */
	RESCUE_IN,            /* another edge forwarded it to this one */
};

struct request {
	uint32_t ip; /* of the client's /24 */
	const char *host, *method;
	char path[32];
	size_t path_len;
	bool is_grpc, is_hit, is_probe;
	float weight; /* how many requests it stands for */
	enum rescue_role rescue;
	int local_ms;
	struct result result; /* an edge knows it only at the end */
	uint64_t note[4];     /* for edge_health.c; zeros at first */
	/* For the world alone: */
	uint64_t dice;
	int at_ms;                     /* within its second */
	int route;                     /* ANY: a scanner's URL, or a probe's health path */
	const struct network *network; /* NULL: a probe */
};

/* ---- clients ---- */

struct network {
	uint32_t ip;
	int home;
	double rps;
	uint64_t dice;
	int overstay; /* it keeps an answer for this many TTLs; 1: it obeys */
	int expires_s;
	int edge, usual_edge, oracle_edge;
};

/* Each request is judged under all three. */
enum policy { STEERED, UNSTEERED, ORACLE, N_POLICIES };

struct loads { /* requests a second */
	double regions[SIM_REGIONS], edges[SIM_EDGES];
};

struct tally { /* of one second, and of the clients of one region that obey the TTL */
	double requests, harmed, clearly_harmed;
	int n_harmed; /* not weighted */
};

struct region {
	char name[8];
	const struct region_spec *spec;
	int first_edge;
	struct network *networks;
	double *cumulative;      /* of the networks' weights */
	int *pollers, n_pollers; /* their networks */
	uint64_t n_polls;
	double route_cumulative[SIM_ROUTES];
	/* The GTM's rescue record, as the region's edges have it. */
	struct rescue_row row;
	uint64_t rescue_hash;
	int targets[RESCUE_MAX_TARGETS];
	double sent[RESCUE_MAX_TARGETS];
	/* Shares of its clients: */
	double away, rescued;
	double allowed_away, allowed_later; /* by the oracle, before and from `allowed_until_s` */
	int allowed_until_s, n_away_s;
	struct tally tallies[WINDOW_S];
};

/* ---- members ---- */

struct member {
	int index, region; /* edges come first */
	char name[16];
	struct member_id id;
	bool is_gtm;
	int side;            /* 1: in the part of a split cluster that has the first region */
	int dead_for_s;      /* 0: it runs */
	unsigned generation; /* changes with each restart */
	struct buf records[N_RECORD_KINDS];
	struct probe_state *probes;
	/* An edge: */
	struct edge_state *health;
	bool is_ejected;
	bool origins_are_down;
	int check_streak_s;
	double forwarded, forwarded_rps; /* net origin requests gained by rescue */
	/* A GTM: */
	struct planner *planner;
	struct steer_table *table;
	unsigned table_generation;
};

struct scores {
	double avoidable_s, away_s;
	double failed[N_POLICIES], failed_s[N_POLICIES], variance;
	int missed_s, silent_s, false_critical_s;
	/* For the named cases; times are from the first fault's start. */
	int last_bad_s, last_away_s, critical_s, reported_s;
	double peak_away, peak_others_away;
	double late_requests, late_failed; /* while the fault lasts, after the reaction time */
	/* State: */
	int exposed_until_s, ok_for_s, settled_for_s;
};

struct world {
	const struct scenario *scenario;
	bool traces;
	int now_s;
	int n_edges, n_members;
	struct region regions[SIM_REGIONS + 1]; /* and CONTROL, which has only a name */
	struct member members[SIM_MEMBERS];
	struct network scanners[SIM_SCANNERS];
	const struct fault *active[SIM_FAULTS];
	int n_active;
	double loss_harm[SIM_FAULTS]; /* the share of requests that the packet loss makes too slow
				       */
	struct loads loads[N_POLICIES];
	struct buf wheel[WHEEL_S]; /* requests in flight, by the second of their next event */
	struct conf *conf;
	const struct gtm_conf *gtm_conf;
	struct gtm_steering steering;
	struct view *views[2], *regional_views[SIM_REGIONS];
	struct view *before_split;
	int split_for_s;
	uint64_t n_views;
	struct probe_health_shared *probes;
	struct scores scores;
};

static inline mono_t world_time(const struct world *w, int ms)
{
	return mono_add_ms(MONO_ZERO, (1000 + w->now_s) * MS_PER_S + ms);
}

static inline struct steer_time world_moment(const struct world *w)
{
	return (struct steer_time){ world_time(w, MS_PER_S),
				    INT64_C(1798761600000) + w->now_s * MS_PER_S };
}

/* ---- faults.c: what really happens ---- */

enum probe_fate { FATE_OK, FATE_NO_CONNECT, FATE_STALLED, FATE_RESET };
struct connection {
	enum probe_fate fate;
	int connect_ms, total_ms;
	bool is_expired, has_wrong_name; /* the certificate */
};

/* Returns true if the set of active faults has changed. */
bool faults_step(struct world *w);
/* The active fault with this symptom that affects the whole edge, or NULL. */
const struct fault *fault_at(const struct world *w, int edge, enum symptom symptom);
bool faults_cut_link(const struct world *w, int region, int other);
double faults_capacity_rps(const struct world *w, int region);
double faults_edge_capacity_rps(const struct world *w, int edge);
/* The share of a network's requests that would fail at an edge, apart from overload. */
double faults_expected(const struct world *w, const struct network *network, int edge);
/* False: the request fails before the edge sees it. */
bool faults_reach(const struct world *w, const struct request *request, int edge,
		  struct result *ret_result);
struct result faults_serve(const struct world *w, enum policy policy, const struct request *request,
			   int edge);
/* A probe's connection, with a TLS handshake and one response. */
struct connection faults_connect(const struct world *w, const struct member *from, int edge,
				 uint64_t dice);

/* ---- traffic.c ---- */

void traffic_start(struct world *w);
void traffic_step(struct world *w);
void traffic_sum_loads(struct world *w, enum policy policy);
/* Sends an HTTP probe that has reached the edge. */
struct result traffic_probe(struct world *w, int edge, int timeout_ms, uint64_t dice);
void traffic_stop(struct world *w);

/* ---- cluster.c ---- */

void members_start(struct world *w);
void members_step(struct world *w);
/* The latest view as this member has it. It is valid until the next call. */
struct view *cluster_view(const struct world *w, const struct member *member);
/* The edge in a GTM's answer, or ANY. */
int cluster_resolve(const struct world *w, const struct network *network, int *ret_ttl_s);
/* The worst problem that `status` lists. PROBLEM_INFO stands for OK. */
enum problem_severity cluster_status(const struct world *w);
void members_stop(struct world *w);

/* ---- oracle.c and score.c ---- */

void oracle_plan(struct world *w);
void score_request(struct world *w, const struct request *request,
		   const struct result results[N_POLICIES]);
/* Returns false when the run is over. */
bool score_step(struct world *w);
void score_print(const struct world *w);

/* ---- edge_health.c: the rules that judge requests ---- */

enum { NEVER_MS = INT32_MAX, HEALTH_TEXT_MAX = 1024 };
enum forwarding { FORWARD_NOT, FORWARD_TO_NEIGHBOUR /* or else abroad */, FORWARD_ABROAD };

void edge_health_start(struct world *w, struct member *edge);
void edge_health_restart(struct world *w, struct member *edge, bool keeps_disk);
void edge_health_reload(struct world *w, struct member *edge);
void edge_health_stop(struct member *edge);
/* With rescue: whether the edge forwards a request without trying its origins. */
enum forwarding edge_health_forwards(struct world *w, struct member *edge, struct request *request);
bool edge_health_accepts(const struct world *w, const struct member *edge,
			 const struct request *request);
/* Returns the time after which to call edge_health_waiting() if the request has not ended. */
int edge_health_begin(struct member *edge, struct request *request);
void edge_health_waiting(struct member *edge, struct request *request);
void edge_health_end(struct member *edge, struct request *request);
/* Once a second. Other members see the result in the next second's view. */
void edge_health_tick(struct world *w, struct member *edge);
void edge_health_publish(const struct member *edge, struct view *view, struct view_member *to);
/* Turns the reports of a large region's edges into one total. */
void edge_health_merge(struct view *view, struct view_member *edges, size_t n);
enum problem_severity edge_health_status(const struct member *edge);
enum problem_severity gtm_health_status(const struct member *gtm);
/* For the trace: what the GTM says about a region. Empty: nothing. */
void gtm_health_describe(const struct member *gtm, int region, char text[HEALTH_TEXT_MAX]);

/* ---- probe_health.c: probes, address removal and self-checks ---- */

void probe_health_start(struct world *w);
void probe_health_restart(struct world *w, struct member *member, bool keeps_disk);
/* Runs one second's probes and self-checks, and updates the members' records. */
void probe_health_step(struct world *w);
/* Adds the edge's ports, and adjusts its service's health. */
void probe_health_publish(const struct member *edge, struct view_member *to);
/* Before each step of a GTM's planner. */
void probe_health_review(struct world *w, struct member *gtm, const struct view *view);
enum problem_severity probe_health_status(const struct world *w, const struct member *member);
void probe_health_stop(struct world *w);
