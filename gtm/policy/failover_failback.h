/* SPDX-License-Identifier: Apache-2.0
 *
 * failover_failback: failover, failback, slow start and flap damping for one service in one region.
 * A *finding* is what the signals show at one moment. The state follows it down at once, and up
 * slowly. Pure. One thread at a time.
 */
#pragma once

#include "gtm/policy/capacity_signals.h"
#include "gtm/policy/failback.h"
#include "gtm/policy/probe_votes.h"

enum finding {
#define FINDING(name, works, text) FINDING_##name,
#include "gtm/policy/health_findings.def"
#undef FINDING
};
bool finding_works(enum finding finding);
const char *finding_text(enum finding finding);

struct health_signals {
	const struct region_contact *contact;
	struct edge_health edges; /* the last known, if the region is silent */
	struct probe_health probes;
	bool has_static;
};

/* With `failback: manual`; see active_passive.h. The last two are passive. */
enum site_role {
	SITE_NO_ROLE,
	SITE_ACTIVE,
	SITE_STANDBY, /* after the active region in the name's list */
	SITE_HELD,    /* before it */
};
static inline bool site_role_is_passive(enum site_role role)
{
	return role > SITE_ACTIVE;
}

struct standby_state {
	enum site_role role;
	bool has_worked;  /* since this GTM started */
	bool is_warm;     /* it has worked ever since the active region last did */
	bool is_waiting;  /* to take over from the failed active region */
	bool is_unproven; /* it took over for errors, and has not served without them yet */
	mono_t since;     /* when that wait began, or the active region changed */
};

struct region_health { /* zero-initialized */
	enum finding finding;
	bool is_up, was_ever_up, is_flapping;
	uint16_t permille; /* of its clients that it may get */
	mono_t known_since, works_since, starts_until, healthy_at;
	double penalty; /* 1 for each failure, as of penalty_at */
	mono_t penalty_at;
	bool failed_by_silence;
	/* For the last failure. OPEN becomes SHARED if most regions fail at about that time. */
	enum { BLAME_OWN, BLAME_OPEN, BLAME_SHARED } blame;
	mono_t shared_until; /* a shared failure that ends before this costs no delay */
	bool awaits_probe;   /* see probe_hold.h */
	mono_t voted_at;
	struct standby_state standby;
};

struct planner_site;
/* By its finding and the overrides at this moment, whatever its delays or its role. */
bool site_is_healthy(const struct planner_site *site);

/* `is_needed`: most regions are down, so this one returns without delay. */
void health_follow(struct region_health *health, const struct failover_conf *conf,
		   enum finding finding, bool is_needed, mono_t now);
