/* SPDX-License-Identifier: Apache-2.0
 *
 * partition: which regions we hear, and whether those that we do not hear have failed or we are cut
 * off from them. It keeps what each was when we last heard all of it, to fail static with. Pure.
 * One thread at a time.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/clock.h"
#include "gtm/policy/steer_conf.h"

/* The edges of one region in one view. Immutable; any thread. */
struct crew {
	struct snapshot snapshot;
	struct view *view; /* a reference; NULL: there is none yet */
	size_t n;          /* edges that count as capacity */
	size_t n_excluded; /* these follow in `edges`: DNS cannot answer with any of them */
	const struct view_member *edges[];
};
struct crew *crew_ref(struct crew *crew); /* NULL is fine for both */
void crew_unref(struct crew *crew);

/* The version and the addresses arrive in one gossip fact. */
static inline bool edge_has_node_fact(const struct view_member *edge)
{
	return edge->version && edge->version[0];
}
/* True if the edge has published its addresses and DNS may answer with none of them. Always false
 * in a region with static addresses, whose edges may be behind a load balancer. */
bool edge_is_excluded(const struct view_member *edge, const struct steer_region_conf *region);

enum { CONTACT_AT_ONCE_MS = 5 * 60 * 1000 }; /* losses within this count together */

enum hearing {
	HEARING_NEVER,
	HEARING_WELL,   /* an edge of it lives */
	HEARING_SILENT, /* they have stopped answering, or we know them from the disk alone */
	HEARING_GONE,   /* they have left, or their hosts say that nobody listens */
};

struct contact {
	struct contact_with {
		struct crew *now, *whole; /* references; the latter from before any fell silent */
		enum hearing hearing;
		mono_t since;     /* it is that */
		mono_t shaken_at; /* an edge of `whole` is silent since then; or MONO_NEVER */
		bool is_held;     /* silent, and that is most likely our fault */
	} regions[NEAR_MAX_REGIONS];
	bool has_crews;       /* `now` was built from the present configuration */
	bool had_witness;     /* in the previous step: see has_witness() */
	size_t n_silent_gtms; /* likewise */
	bool is_cut_off;
	mono_t cut_off_at; /* when it last was */
};

/* A contact begins as zeros, and serves one `conf`. `view` may be NULL. Errors: -ENOMEM; nothing
 * has changed then. */
int contact_look(struct contact *contact, const struct steer_conf *conf, struct view *view,
		 mono_t now);
/* No edge has fallen silent of late: this is not how a partition begins. */
bool contact_is_calm(const struct contact *contact, size_t n_regions, mono_t now);
void contact_fini(struct contact *contact);
