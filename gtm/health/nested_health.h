/* SPDX-License-Identifier: Apache-2.0
 *
 * nested_health: the health of steered names that are endpoints of other steered names. The planner
 * evaluates each tree from its leaves up, and publishes an immutable snapshot. Any thread may read.
 */
#pragma once

#include "gtm/policy/steer_conf.h"

enum {
	NESTED_IPV4 = 1 << TARGET_IPV4,
	NESTED_IPV6 = 1 << TARGET_IPV6,
	NESTED_CNAME =
		1 << TARGET_N_FAMILIES, /* to a host name that only clients need to resolve */
};

enum { NO_SHARE = -1 }; /* as a percentage: everything is drained */

struct nested_name {
	uint8_t level;    /* 0: it nests no name; otherwise higher than that of each nested name */
	uint8_t has, up;  /* the families of all its addresses, and of the working ones */
	bool is_enabled;  /* an operator has not taken all of it out */
	bool has_drain;   /* drains of endpoints have taken out one of its regions */
	bool is_fenced;   /* it or a name below it has a geofence */
	bool is_pending;  /* the first lookup of one of its host names has not finished */
	int8_t share_pct; /* of its capacity that works, or NO_SHARE */
	bool has_low_share; /* one of its regions has working addresses, but too few */
};

struct nested_health {
	struct snapshot snapshot;
	struct nested_name names[]; /* by steered name; zero outside trees */
};
/* Both accept NULL, which means that no name is nested. */
struct nested_health *nested_health_ref(struct nested_health *health);
void nested_health_unref(struct nested_health *health);

/* The families that the endpoint's `family` allows. */
static inline uint8_t nested_health_families(const struct endpoint_host *host)
{
	return (host->options.family == ENDPOINT_IPV6 ? 0 : NESTED_IPV4) |
	       (host->options.family == ENDPOINT_IPV4 ? 0 : NESTED_IPV6);
}

/* The index of the steered name that a host name leads to, or -1. */
int32_t nested_health_target(const struct target_set *targets, struct span host);
/* True if one of the endpoints leads to a steered name. `endpoints` may be NULL. */
bool nested_health_applies(const struct endpoints *endpoints, const struct target_set *targets);

/* As endpoint_host_state() for an endpoint of the steered name `parent`, with the health of the
 * name that it leads to. *ret_part is what the endpoint gives its parent. An endpoint that closes a
 * loop is unresolved. */
enum endpoint_state nested_health_of_host(const struct nested_health *health, size_t parent,
					  const struct endpoint_host *host,
					  const struct endpoint_signals *signals,
					  struct nested_name *ret_part);

/* ---- the planner's stages ---- */

struct nested_trees {    /* zero-initialized */
	uint32_t *order; /* the names in trees, by ascending level */
	size_t n;
	size_t n_links; /* the last of the planner's `dependencies`, which only activate parents */
	uint64_t links_hash;
	struct nested_health *draft, *published;
};
void nested_health_fini(struct nested_trees *trees);

struct planner;
struct nested_cursor {
	size_t name, place, host; /* `place` is an index into the name's regions */
};
/* Returns the next steered name among the endpoints of at->name, or -1. */
int32_t nested_health_next(const struct planner *planner, struct nested_cursor *at);
/* Finds the trees, which a change of a zone can alter. Errors: -ENOMEM. */
int nested_health_link(struct planner *planner);
/* The regions of the name that lead to a geofence. */
region_set nested_health_fenced(const struct planner *planner, size_t name);
/* Takes down the sites whose nested names are down. */
void nested_health_apply(struct planner *planner);
/* Replaces `published` if the draft differs. Errors: -ENOMEM. */
int nested_health_publish(struct planner *planner);
