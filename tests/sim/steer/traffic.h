/* SPDX-License-Identifier: Apache-2.0
 *
 * traffic: a world of clients, resolvers and regions, steered by the GTM's own code in virtual
 * time. people.c makes the world, gtms.c shows it to the GTMs, traffic.c lets time pass, errors.c
 * makes requests fail, connections.c has the keep-alive clients, score.c watches, and scenarios.c
 * says what befalls it.
 */
#pragma once

#include <stdio.h>

#include "cluster/latency/rtt_table.h"
#include "core/base/rng.h"
#include "edge/outcome/outcome_windows.h"
#include "gtm/conf/steering_compile.h"
#include "gtm/policy/planner.h"
#include "gtm/steer/moves.h"
#include "tests/sim/rtt.h"

enum {
	N_GTMS = 2,
	PROVIDER_NETS = 10, /* of clients, in its /20; its resolver has the last /24 */
	TTL_S = 30,
	DETECTION_S = 3,
	MAX_SAMPLES = 256,
	HOUR_S = 3600,
	MAX_RTT_MS = 1000,
};
#define DAILY_SWING 0.4
#define ALL_REGIONS (region_bit(N_PLACES) - 1)

enum continent { AMERICA, SOUTH_AMERICA, EUROPE, AFRICA, ASIA, OCEANIA };
struct place {
	const char *name;
	struct geo_place where;
	enum continent continent;
	double people_pct;
};
extern const struct place places[N_PLACES];

struct client {
	double weight; /* requests a second, on the day's average */
	float access_ms;
	int answer; /* the region that its resolver has; -1: nothing */
	int region; /* where its requests go */
	int expires_s, moved_s, sampled_s;
	bool keeps_alive;
	struct connection {
		int opened_s; /* 0: there is none */
		int astray_s; /* when the GTM began to send it elsewhere; 0: it has followed */
		double jitter;
		enum dns_place place; /* as its edge learned at `moves_serial` */
		mono_t since;
		uint64_t moves_serial;
	} conn;
};

struct provider {
	uint32_t ip, resolver_ip; /* the latter 0: its resolver says who asks */
	size_t hub;
	struct geo_place said; /* by the database */
	float rtt_ms[N_PLACES];
	int keeps_s; /* its resolver holds an answer at least so long */
	int jam_region, jam_ends_s;
	struct client clients[PROVIDER_NETS];
};

struct region {
	double capacity_rps, said_rps; /* when all is well */
	double surge;                  /* of the demand around it */
	unsigned works_pct;            /* of its origins */
	bool is_dark;
	int dark_s;                  /* since */
	double demand;               /* around it now, in its averages */
	double load_rps, honest_rps; /* the latter: from resolvers that keep to the TTL */
	double told_rps[2 * TTL_S];  /* by its edge, at each of the last seconds */
	struct rtt_table *rtts;
	uint16_t gossip_rtt_ms[N_PLACES];
	struct dns_move move; /* as its edge knows it */
	mono_t out_since;

	double fault_ratio; /* of its requests that fail, although health checks pass */
	struct outcome_sample samples[MAX_SAMPLES]; /* of this second */
	size_t n_samples;
	struct outcome_windows windows;
	struct error_counts told_errors[2 * TTL_S]; /* as `told_rps`: they travel together */
};

struct gtm {
	struct planner *pilot;
	struct steer_table *table;
	struct moves *moves;
	bool is_new;        /* `table` is from before its start */
	region_set unheard; /* by a partition, which also parts it from the other */
	int unheard_s;      /* since */
	bool remembers;     /* it has started since, and knows them from its disk */
	int stale_s;        /* the loads that it hears are so old */
	int64_t clock_ms;   /* wrong by */
};

enum method { METHOD_MERIDIAN, METHOD_GEO, METHOD_HEALTHY, METHOD_ROUND_ROBIN, METHOD_WEIGHTED };

struct score {
	double requests, lost, unservable, served, rtt_sum_ms, by_rtt_ms[MAX_RTT_MS], changes;
	int over_s, longest_over_s, over_for_s[N_PLACES];
	int away_s, back_s;
	double usual_rps;   /* of the victim */
	double failed, due; /* of the victim's clients that keep to the TTL */
	double moved_pct,
		removed_pct; /* for errors: the most of one region's clients; of all capacity */
	uint64_t n_compared, n_differing;
	double closures, needless[2]; /* the latter: the client came back; without and with ECS */
	double n_followed, n_late;
};

struct world_traffic {
	const struct scenario *scenario;
	enum method method;
	struct rng rng, weather; /* the latter draws the same under any method */
	struct rng sampling, pacing;
	uint64_t keep_alive_pct; /* of the networks */
	uint64_t moves_serial;   /* incremented when edges should ask the GTMs again */
	int now_s, step_s;
	struct provider *providers;
	size_t n_providers;
	struct region regions[N_PLACES];
	struct gtm gtms[N_GTMS];
	struct conf *conf;
	struct gtm_steering steering;
	struct score score;
	FILE *truth; /* for the oracle; NULL: none */
};

struct scenario {
	const char *name;
	/* Called at each step after the first hour, with the seconds since. */
	void (*befall)(struct world_traffic *traffic, int at_s);
	int lasts_s, step_s;
	int heals_s;      /* the victim is lost until then; 0: there is none */
	double misplaced; /* the share of providers that the database has on another continent */
	int grace_s; /* from then until it heals, the victim's failures count; 0: they do not */
	bool has_probes, has_jams, hides_capacity;
};
extern const struct scenario scenarios[]; /* ends with .name NULL */
enum { VICTIM = 8 };

void people_make(struct world_traffic *traffic, size_t n_nets);
/* Where the database has them, as an MMDB. */
void people_write_places(const struct world_traffic *traffic, FILE *to);
double people_rtt_ms(const struct world_traffic *traffic, const struct provider *provider,
		     const struct client *client, int region);

/* `rules`: the section `steering`. */
void gtms_start(struct world_traffic *traffic, const char *rules);
void gtms_restart(struct world_traffic *traffic, struct gtm *gtm, bool has_disk);
/* It reads the digests of those that it has not heard. */
void gtms_catch_up(struct world_traffic *traffic, struct gtm *gtm);
void gtms_step(struct world_traffic *traffic);
struct steer_answer gtms_ask(const struct steer_table *table, uint32_t ip, bool has_ecs);
void gtms_stop(struct world_traffic *traffic);

static inline uint32_t client_ip(const struct provider *provider, const struct client *client)
{
	return provider->ip + 256 * (uint32_t)(client - provider->clients);
}
static inline mono_t traffic_now(const struct world_traffic *traffic)
{
	return mono_add_ms(MONO_ZERO, (traffic->now_s + 1) * MS_PER_S);
}
/* What it can serve now. */
double region_capacity_rps(const struct region *region);
void region_forget(struct world_traffic *traffic, struct region *region);
void traffic_run(struct world_traffic *traffic);

/* The share of its requests that fail, without those of one path or network. */
double errors_ratio(const struct region *region);
/* After the loads of a step are known. */
void errors_step(struct world_traffic *traffic);
void errors_stop(struct world_traffic *traffic);

/* Notes the connections that a change of the first GTM's table has left in the wrong region. */
void connections_watch(struct world_traffic *traffic, const struct steer_table *before,
		       const struct steer_table *table);
/* The share of those that have not followed within two TTLs plus 10 s. */
double connections_late_pct(const struct world_traffic *traffic);
void connections_ask_gtms(struct world_traffic *traffic);
/* False: the client connects to its resolver's answer in this step. */
bool connection_is_kept(struct world_traffic *traffic, const struct provider *provider,
			struct client *client);

void score_step(struct world_traffic *traffic);
void score_print(const struct world_traffic *traffic);
