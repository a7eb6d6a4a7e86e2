/* SPDX-License-Identifier: Apache-2.0
 *
 * failover_failback: failover, failback, slow start and flap damping for one service in one region.
 * A *finding* is what the signals show at one moment. The state follows it down at once, and up
 * slowly. Pure. One thread at a time.
 */
#pragma once

#include "gtm/health/capacity_signals.h"
#include "gtm/health/failback.h"

enum finding {
#define FINDING(name, works, text) FINDING_##name,
#include "gtm/health/health_findings.def"
#undef FINDING
};
bool finding_works(enum finding finding);
const char *finding_text(enum finding finding);
static inline bool finding_is_drain(enum finding finding)
{
	return finding == FINDING_DRAINING || finding == FINDING_DRAINED;
}
/* Of a site with endpoints: at least one of them may work. */
static inline bool finding_has_endpoints(enum finding finding)
{
	return finding == FINDING_ENDPOINTS || finding == FINDING_LOW_SHARE;
}

struct health_signals {
	const struct region_contact *contact;
	struct edge_health edges; /* the last known, if the region is silent */
	struct site_votes probes;
	mono_t probes_expire_at; /* if their vantage points have withdrawn them */
	enum finding statics;    /* as from endpoint_share_of_static() */
	int share_pct;           /* of the endpoints or static addresses */
	bool has_static;
	bool allows_ipv6_alone; /* IPv6 may keep the region up once all IPv4 addresses fail */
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
	enum finding cause; /* of the last failure */
	struct failback failback;
	bool is_up, was_ever_up;
	uint16_t permille; /* of its clients that it may get */
	int64_t outage_ms; /* from `left_at` to the end of the last failure */
	mono_t left_at;    /* when it last had all its clients */
	mono_t healthy_at;
	mono_t needed_until; /* it returns at once if it recovers before this */
	struct standby_state standby;
};

struct planner_site;
/* By its finding and the overrides at this moment, whatever its delays or its role. */
bool site_is_healthy(const struct planner_site *site);

/* The flap penalty lengthens `failback_delay`. The slow start is no longer than a short outage. */
struct failback_pace health_pace(const struct failback *failback, int64_t outage_ms,
				 const struct failover_conf *conf, mono_t now);
/* `is_needed`: most regions are down, or one is overloaded by clients that were moved. This one
 * then returns without delay. */
void health_follow(struct region_health *health, const struct failover_conf *conf,
		   enum finding finding, bool is_needed, mono_t now);
