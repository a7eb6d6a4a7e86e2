/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_plan: lists what a configuration probes, and divides it into the probes that the GTM
 * requests by gossip and the local ones that it sends itself. Pure; any thread.
 */
#pragma once

#include "cluster/records/region_probe_record.h"
#include "core/base/hash_table.h"
#include "gtm/conf/gtm_conf.h"

struct planned_service {
	UT_hash_handle hh;
	const struct gtm_steer_conf *lead;  /* its first name with a `probe`, or else its first */
	const struct endpoints **endpoints; /* by region; NULL: none there */
	region_set edge_regions;            /* those that it uses without endpoints */
	bool is_mixed;                      /* it has an endpoint that its probe does not test */
	bool has_standby;                   /* see reach_target */
	bool has_plain_endpoint;            /* one without a `probe` key */
	bool is_gossiped;
	struct reach_check check;      /* if it has a `probe` */
	size_t first_entry, n_entries; /* in the request's `endpoints` */
};

struct probe_plan {
	const struct gtm_conf *gtm;
	const struct target_set *targets;
	const struct probe_plan *running; /* only while it is built */
	bool holds_back;
	struct planned_service *services; /* a table, in the configured order */
	struct planned_service **of_name, **gossiped;
	size_t n_gossiped;
	double gossiped_per_s;        /* their HTTP probes, except of edges */
	struct reach_request request; /* with the local probes */
	struct buf packed;            /* its gossiped part; empty: none */
	struct buf packed_http;       /* the HTTP requests of that part */
	bool is_too_large;            /* not even the regions fit in gossip */
	struct buf entries;           /* of struct reach_endpoints */
	struct arena arena;
};

/* Borrows `gtm`, and `targets`, which may be NULL. Errors: -ENOMEM. */
int probe_plan_new(const struct gtm_conf *gtm, const struct target_set *targets,
		   struct probe_plan **ret_plan);
/* The same, but a service on edges gets an HTTPS probe only if it has one in `running`, which may
 * be NULL. Otherwise it keeps the default probe, and `holds_back` is set. */
int probe_plan_new_held(const struct gtm_conf *gtm, const struct target_set *targets,
			const struct probe_plan *running, struct probe_plan **ret_plan);
void probe_plan_free(struct probe_plan *plan); /* accepts NULL */
