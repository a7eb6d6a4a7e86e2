/* SPDX-License-Identifier: Apache-2.0
 *
 * bridge: a GTM's pilot and table in virtual time, and four regions whose edges the test sets. The
 * names www.test and api.test have the services "web" and "api".
 */
#pragma once

#include "gtm/conf/steering_compile.h"
#include "gtm/policy/planner.h"

enum { DUBLIN, PARIS, VIRGINIA, SINGAPORE, N_REGIONS };
enum { SECOND = N_REGIONS }; /* another edge in Dublin, with `has_second` */
enum { MAX_EDGES = SECOND + 4 };
static inline int region_of_edge(int edge)
{
	return edge < N_REGIONS ? edge : DUBLIN;
}
enum { API, WEB, N_SERVICES };
#define IRISH   0xc1010000u /* 193.1.0.0/16 */
#define NOWHERE 0x0a000000u /* 10.0.0.0/8: they have the regions in the order above */

struct bridge {
	struct bridge_edge {
		enum member_state state;
		bool was_refused, is_cached, draining;
		bool has_own_fault; /* a service that is down is not so by its origins */
		enum health_state health[N_SERVICES];
		uint32_t load_rps[N_SERVICES]; /* of 1,000 together */
		bool says_no_capacity;
		uint32_t busy_permille;
		const struct error_report *errors;
		bool load_is_share;
		struct span region_rtts;
	} edges[MAX_EDGES];
	bool has_second;
	size_t n_further; /* edges in Dublin, after the second */
	size_t n_more;    /* idle services that edges have besides: "x000" … */
	bool is_deaf;
	bool forgets_last_edge;
	const struct bridge *peer; /* another GTM that it hears; or NULL */
	struct steer_time moment;

	struct conf *file;
	struct gtm_steering *steering;
	struct planner *pilot;
	struct steer_table *table;
};

/* `top`: more lines for the file. `www`: more keys for that name. All is up, after a first step. */
struct bridge *bridge_new(const char *top, const char *www);
#define GEOGRAPHY "geography: {database: deploy/geo/country.mmdb}\n"
void bridge_reload(struct bridge *bridge, const char *top, const char *www);
/* From its logbook, with a clock that is so much further. */
void bridge_restart(struct bridge *bridge, int64_t later_s);
void bridge_drop(struct bridge **bridge);
#define BRIDGE CLEANUP(bridge_drop) struct bridge *

/* The view of the edges as they are set now. The caller owns it. */
struct view *bridge_view(const struct bridge *bridge);
/* A step each second; of a long time, each minute. */
void bridge_pass(struct bridge *bridge, int seconds);
void bridge_measure(struct bridge *bridge, uint32_t ip, int region, uint32_t rtt_ms,
		    uint32_t n_samples);
/* From now on, "web" passes an HTTP probe in every region. */
void bridge_pass_probes(struct bridge *bridge);
void bridge_order(struct bridge *bridge, struct region_override order);

struct steer_answer bridge_ask(const struct bridge *bridge, size_t service, struct span subnet);
/* Where www.test sends that /24. */
int bridge_region(const struct bridge *bridge, uint32_t ip);
/* The percent of the networks in NOWHERE that are sent there. */
int bridge_share_pct(const struct bridge *bridge, size_t service, int region);
const struct site_status *bridge_standing(const struct bridge *bridge, int region);
