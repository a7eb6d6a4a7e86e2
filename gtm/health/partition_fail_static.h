/* SPDX-License-Identifier: Apache-2.0
 *
 * partition_fail_static: decides whether silent regions have failed or this GTM is cut off from
 * them. It keeps each region's last intact state, to fail static with. Pure. One thread at a time.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/clock.h"
#include "gtm/policy/steer_conf.h"

/* The edges of one region in one view. Immutable; any thread. */
struct edge_set {
	struct snapshot snapshot;
	struct view *view;  /* a reference; NULL: there is none yet */
	size_t n;           /* edges that count as capacity */
	size_t n_excluded;  /* these follow in `edges`: DNS cannot answer with any of them */
	uint32_t least_rps; /* the lowest capacity that a live edge has set; 0: none has */
	const struct view_member *edges[];
};
struct edge_set *edge_set_ref(struct edge_set *edge_set); /* both accept NULL */
void edge_set_unref(struct edge_set *edge_set);
void edge_set_assign(struct edge_set **place, struct edge_set *edge_set); /* swaps references */
/* For a loop over all edges that has reached the i-th. */
__attribute__((always_inline)) static inline void edge_set_prefetch(const struct edge_set *edge_set,
								    size_t i)
{
	if (i + VIEW_PREFETCH_DISTANCE < edge_set->n)
		view_member_prefetch(edge_set->edges[i + VIEW_PREFETCH_DISTANCE]);
}

/* True if the edge has published its addresses and DNS may answer with none of them. Always false
 * in a region with static addresses, whose edges may be behind a load balancer. */
bool edge_is_excluded(const struct view_member *edge, const struct steer_region_conf *region);

/* Speeds up baseline_region() for the members of one view. Zero-initialized. */
struct region_lookup {
	const char *names[UINT8_MAX + 1];
	uint8_t regions[UINT8_MAX + 1];
};
uint8_t region_lookup_find(struct region_lookup *lookup, const struct steer_conf *conf,
			   const struct view_member *member);

enum contact_state {
	CONTACT_NEVER,
	CONTACT_LIVE,   /* it has a live edge */
	CONTACT_SILENT, /* its edges stopped responding, or are known only from the member cache */
	CONTACT_GONE,   /* its edges have left, or their hosts refuse connections */
};

struct partition {
	struct region_contact {
		struct edge_set *now, *intact; /* references; `intact` is from before any silence */
		enum contact_state state;
		mono_t since;          /* when `state` last changed */
		mono_t first_loss_at;  /* when an edge of `intact` fell silent; or MONO_NEVER */
		bool is_held;          /* silent, most likely because this GTM is cut off */
		bool is_reported_dead; /* by other members, before this process has reached it */
	} regions[PROX_MAX_REGIONS];
	bool has_edge_sets;   /* `now` was built from the present configuration */
	bool had_witness;     /* in the previous step: see has_witness() */
	size_t n_silent_gtms; /* also in the previous step */
	bool is_cut_off;
	mono_t cut_off_at; /* when it was last cut off */
};

/* The struct starts zeroed, for one `conf`. `view` may be NULL. Errors: -ENOMEM, with no change. */
int partition_update(struct partition *partition, const struct steer_conf *conf, struct view *view,
		     mono_t now);
/* True if no edge has fallen silent recently, so no partition can be starting. */
bool partition_is_calm(const struct partition *partition, size_t n_regions, mono_t now);
/* False while a region is answered from its last known state, or no edge is known at all. */
bool partition_is_current(const struct partition *partition, const struct steer_conf *conf);
void partition_fini(struct partition *partition);
