/* SPDX-License-Identifier: Apache-2.0
 *
 * flow_model: predicts where a service's clients go, given the share that each region admits.
 * Spillover plans with it. It routes classes of clients as gtm/steer/region_select_scope.c routes
 * one client. Pure. One thread at a time.
 *
 * A client's *home* is the first region in its ranking that has the service; elsewhere it is
 * *spillover*. A client that no region admits goes to the first region with the highest `rest`.
 */
#pragma once

#include "gtm/policy/steer_conf.h"
#include "gtm/proximity/region_latency.h"
#include "gtm/proximity/rtt_store.h"

struct admit_shares {
	uint16_t own_permille, spill_permille;
	uint16_t rest; /* priority for clients that no region admits; 0: it is down */
};

/* The measured clients, grouped by their first two regions. */
struct client_mix {
	struct client_class {
		double weight;
		uint32_t heaviest; /* the weight of the network that `order` is from */
		net_key key;       /* of that network; the lowest wins a tie, on every GTM */
		uint8_t order[STEER_MAX_REGIONS];
	} classes[STEER_MAX_REGIONS * STEER_MAX_REGIONS];
	size_t n;
};
void client_mix_count(struct client_mix *mix, const struct geo_baseline *baseline,
		      const struct rtt_store *rtts);

struct flow_model {
	struct flow_class {
		double share; /* of the clients of its home */
		uint8_t order[STEER_MAX_REGIONS];
		size_t n_ranked;
		size_t n_pinned; /* if not 0, the length of a geolocation rule at the start of
				    `order` */
	} classes[2 * STEER_MAX_REGIONS * STEER_MAX_REGIONS]; /* expected, and measured */
	size_t n_classes, n_regions;
	region_set standby; /* of the service's lead name */
};
/* Models a service that has a steered name, in those of its regions that are in `known`. Unless
 * `planned` is NULL, measured clients have the order of flow_planned_order(). */
void flow_init(struct flow_model *flow, const struct steer_conf *conf,
	       const struct steer_service_conf *service, region_set known,
	       const struct client_mix *mix, const struct region_latency *planned);
/* The order of all regions under a spill plan: `ranking` up to the second that is in `regions`,
 * then by their RTT from the first. Unlike a ranking, it does not change when clients that
 * spill over measure a distant region. */
void flow_planned_order(const struct region_latency *latency, region_set regions,
			const uint8_t *ranking, uint8_t *ret_order);
/* The most common ranking among the clients of `home`; empty if the region is not in the model. */
struct span flow_order_of(const struct flow_model *flow, uint8_t home);

/* The regions of weight 0 that get no clients, because another region is fully in service. */
region_set flow_idle_regions(const struct flow_model *flow, const struct admit_shares *admits);

/* Adds each region's share of each home's clients, times `weight`, to shares[home * n_regions +
 * region]. */
void flow_add_shares(const struct flow_model *flow, const struct admit_shares *admits,
		     double weight, double *shares);
/* The load that reaches each region, given the demand of each home. */
void flow_loads(const struct flow_model *flow, const struct admit_shares *admits,
		const double *demand_rps, double *ret_loads_rps);
