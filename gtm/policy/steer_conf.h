/* SPDX-License-Identifier: Apache-2.0
 *
 * steer_conf: what the configuration says of steering (steering.c makes it). Only read: any
 * thread.
 */
#pragma once

#include "core/conf/conf.h"
#include "gtm/proximity/geo_baseline.h"

enum { STEER_MAX_ANSWERS = 8, STEER_MAX_REGIONS = NEAR_MAX_REGIONS };

struct steer_region_conf {
	const char *name;
	uint64_t name_hash;             /* hash_fixed() */
	const struct prefix *addresses; /* what an edge of that region may claim */
	size_t n_addresses;
	/* Of edges that are not in the cluster: up, unless they fail from outside. */
	const struct addr *static_addresses;
	size_t n_static_addresses;
};
enum { STEER_MAX_ALPN = 64 };
/* What its HTTPS record says, besides addresses (RFC 9460). */
struct steer_https_conf {
	struct span alpn; /* in wire form, at most STEER_MAX_ALPN bytes; empty: not said */
	uint16_t port;    /* 0: not said */
};

enum steer_policy {
	STEER_NEAREST,
	STEER_LATENCY,  /* the same, without geography */
	STEER_FAILOVER, /* the first of `regions` that is up */
	STEER_WEIGHTED, /* clients are shared out by `weights` */
	STEER_ALL,      /* the edges of all regions together */
};
struct steer_name_conf {
	const char *name;         /* "api.example.com" */
	const char *service;      /* as edges call it */
	const char *const *needs; /* services without which it is down */
	size_t n_needs;
	enum steer_policy policy;
	bool explores;           /* its clients take part in trials */
	const uint8_t *regions;  /* that it may be answered with, by index */
	const uint32_t *weights; /* of each of these */
	size_t n_regions;
	const struct steer_overrides *overrides; /* NULL: none */
	uint32_t ttl_s;
	uint32_t failover_ttl_s; /* while one of its regions is down */
	unsigned n_answers;
	const struct steer_https_conf *https; /* NULL: the name has no such record by steering */
	const struct addr *fallback;          /* before anything is known */
	size_t n_fallback;
};

static inline bool steer_is_by_distance(const struct steer_name_conf *name)
{
	return name->policy == STEER_NEAREST || name->policy == STEER_LATENCY;
}
static inline region_set steer_name_regions(const struct steer_name_conf *name)
{
	region_set regions = 0;

	for (size_t i = 0; i < name->n_regions; i++)
		regions |= region_bit(name->regions[i]);
	return regions;
}
/* While one of its regions is down, clients shall not keep for long what they were told. */
static inline uint32_t steer_name_ttl_s(const struct steer_name_conf *name, bool any_down)
{
	return any_down && name->failover_ttl_s < name->ttl_s ? name->failover_ttl_s : name->ttl_s;
}

/* Health and room are a service's, whatever names it has. */
struct steer_service_conf {
	const char *name;
	const struct steer_name_conf *lead; /* its widest name; NULL: it is only needed */
	const struct steer_name_conf *leads[STEER_MAX_REGIONS]; /* of those with that region */
	region_set regions;                                     /* of all its names */
};

/* The section `steering`; its tables have what each means. */
struct steer_rules {
	bool default_probe;
	struct verdict_conf {
		uint32_t min_share_pct;
		int64_t return_after_ms, slow_start_ms, flap_half_life_ms;
	} health;
	struct room_conf {
		int64_t period_ms, hold_ms;
		uint32_t high_pct, target_pct, low_pct, step_pct;
		double lag;
	} room;
	struct errors_conf {
		uint32_t threshold_pct, max_capacity_pct;
		int64_t hold_ms, step_ms;
	} errors;
	struct near_conf latency;
	struct steer_pin_conf {
		struct prefix *clients;
		size_t n_clients;
		const char **regions;
		size_t n_regions;
	} * pins;
	size_t n_pins;
};
extern const struct conf_section steer_rules_section;
/* What tables cannot say; adds to conf's errors. */
void steer_rules_check(struct conf *conf, const struct steer_rules *rules);

struct steer_conf { /* borrowed for as long as anything made from it lives */
	const struct steer_region_conf *regions; /* in the configured order */
	size_t n_regions;
	const struct steer_name_conf *names; /* index = what steer_choose() is given */
	size_t n_names;
	const struct steer_service_conf *services; /* by name */
	size_t n_services;
	const struct steer_rules *rules;
	const struct ground *ground;
};
/* From the names, in conf's memory. Errors: -ENOMEM. */
int steer_conf_gather_services(struct conf *conf, struct steer_conf *steer);
/* Its index; n_services: there is none of that name. */
size_t steer_conf_service(const struct steer_conf *conf, const char *name);
