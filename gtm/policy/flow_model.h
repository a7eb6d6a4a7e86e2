/* SPDX-License-Identifier: Apache-2.0
 *
 * flow_model: where a service's clients end up, given whom each region admits: the model on which
 * the law of room plans. It walks kinds of clients as gtm/steer/region_select.c walks one. Pure.
 * One thread at a time.
 *
 * A client's *home* is the first region in its ranking that has the service; elsewhere it is a
 * *guest*. Whom nobody admits goes to the first that takes the rest.
 */
#pragma once

#include "gtm/policy/steer_conf.h"
#include "gtm/proximity/rtt_store.h"

struct admits {
	uint16_t own_permille, guests_permille;
	uint16_t rest; /* the first with the highest takes the rest; 0: it is down */
};

/* The measured clients, by their first two regions. */
struct clientele {
	struct client_kind {
		double weight;
		uint32_t heaviest; /* the weight of the one that has … */
		uint8_t order[STEER_MAX_REGIONS];
	} kinds[STEER_MAX_REGIONS * STEER_MAX_REGIONS];
	size_t n;
};
void clientele_count(struct clientele *clientele, const struct ground *ground,
		     const struct survey *survey);

struct flow {
	struct flow_kind {
		double share; /* of the clients of its home */
		uint8_t order[STEER_MAX_REGIONS];
		size_t n_ranked;
	} kinds[2 * STEER_MAX_REGIONS * STEER_MAX_REGIONS]; /* expected, and measured */
	size_t n_kinds, n_regions;
};
/* For a service that has a name, in those of its regions that are in `known`. */
void flow_init(struct flow *flow, const struct steer_conf *conf,
	       const struct steer_service_conf *service, region_set known,
	       const struct clientele *clientele);
/* How most clients of a region rank theirs; empty: it is not one of the flow's. */
struct span flow_order_of(const struct flow *flow, uint8_t home);

/* Adds `weight` times the share of each home's clients that comes to each region:
 * shares[home * n_regions + region]. */
void flow_add_shares(const struct flow *flow, const struct admits *admits, double weight,
		     double *shares);
/* What comes to each region, if each home has this demand. */
void flow_loads(const struct flow *flow, const struct admits *admits, const double *demand_rps,
		double *ret_loads_rps);
