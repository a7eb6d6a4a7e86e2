/* SPDX-License-Identifier: Apache-2.0
 *
 * groups_priv: internal state, for the files of cluster/groups only. As in cluster/swim, a step
 * applies its event and then calls each `_run` function, which returns its next deadline.
 */
#pragma once

#include "cluster/codec/service_codec.h"
#include "cluster/codec/summary_codec.h"
#include "cluster/groups/groups.h"
#include "core/base/obj.h"
#include "core/base/rng.h"

#define GROUPS_KIND OBJ_KIND('g', 'r', 'p', 's')

enum { GROUPS_SCRATCH_BYTES = 64 * 1024 * 1024 };

/* This member's state in one group. */
struct gossip_group {
	struct swim *swim; /* NULL: not joined */
	mono_t due_at;
	mono_t met_at;    /* first contact with another member; NEVER: none yet */
	bool is_settled;  /* the member list is believed complete */
	mono_t leaves_at; /* when an announced leave completes; NEVER: not leaving */
	mono_t follow_at; /* earliest time to follow the next redirect to it */
	struct swim_watched watched[SWIM_MAX_WATCHED];
	size_t n_watched;
};

/* The load of one edge of this region, or a region's total from its reporter. */
struct load_entry {
	struct member_id from;
	char region[CERTIFICATE_NAME_MAX]; /* the sender's; empty: it is not an edge */
	mono_t at;
	UT_hash_handle hh;
	struct load_fact load;
};

struct groups {
	uint32_t kind;
	const struct groups_conf *conf;
	struct swim_self self; /* with the highest incarnation of both groups */
	char region[CERTIFICATE_NAME_MAX];
	uint32_t region_group;
	struct swim_env region_env; /* admits only the region's edges */
	struct rng rng;
	mono_t now;
	struct gossip_group in[N_LEVELS];
	bool leaving;
	uint64_t past_counters[SWIM_N_COUNTERS];
	struct pb_decoder decoder;
	struct forgotten forgotten;

	/* merged_view.c */
	mono_t view_ends_at;           /* when the last view expires */
	const struct keyring *keyring; /* borrowed; or NULL */

	/* join_redirect.c */
	struct addr seeds[SWIM_MAX_SEEDS];
	size_t n_seeds;
	bool is_newcomer;
	mono_t redirected_at;    /* the first redirect; NEVER: none */
	struct addr remote_peer; /* the member of another region that the reporter named last */
	mono_t join_at;

	/* gateway_role.c */
	enum gossip_role role;
	mono_t review_at, reviewed_at;
	mono_t needed_at, needed_as_reporter_at; /* when the rank last required the role */
	struct member_id first[GROUPS_GATEWAYS]; /* the best-ranked live edges */
	size_t n_first;
	struct swim_claim leave_claim; /* for the WAN group; incarnation 0: none */

	/* region_summary.c */
	bool region_changed;
	mono_t summary_at;
	struct summary_page_state {
		uint64_t sum; /* of the hashes of the page's members */
		uint32_t next_key;
		size_t n_omitted;
	} pages[FACT_SUMMARY_PAGES];
	bool is_sliced; /* the pages carry slices (region_summary_shards.c) */

	/* service_push.c */
	uint32_t pages_to_push; /* one bit for each page of local services */
	mono_t push_at;

	/* view_cache.c */
	struct cached_services *service_cache;

	/* region_load_report.c */
	struct load_fact load; /* this member's */
	struct load_entry *loads, *totals;
	mono_t load_at, sums_from;
	size_t next_recipient;
};

static inline bool groups_due(const struct groups *groups, mono_t at)
{
	return !mono_before(groups->now, at);
}
static inline const struct certificate *member_certificate(const struct groups *groups,
							   const struct member *member)
{
	return groups->conf->certificate(member->key);
}
static inline bool groups_is_evicted(const struct groups *groups, const struct member_id *id)
{
	return groups->conf->is_evicted && groups->conf->is_evicted(groups->conf->arg, id);
}
/* Returns enum forget_cause bits; 0: the member is live, or not forgotten. */
static inline unsigned groups_forget_causes(const struct groups *groups,
					    const struct member *member)
{
	return member_is_live(member->state)
		       ? 0
		       : forgotten_causes(&groups->forgotten, &member->id, member->incarnation);
}
static inline uint32_t region_group_id(const char *region)
{
	return (uint32_t)hash_fixed(span_str(region), 0) | 1; /* never SWIM_WAN */
}
static inline bool is_edge_in_region(const struct certificate *certificate, const char *region)
{
	return (certificate->roles & ROLE_EDGE) && strcmp(certificate->region, region) == 0;
}

/* groups.c. A group that is not joined has no members, and a step in it does nothing. */
const struct member *group_find(const struct groups *groups, enum group_level level,
				const struct member_id *id);
size_t group_n_live(const struct groups *groups, enum group_level level);
void group_step(struct groups *groups, enum group_level level, const struct swim_event *event);
void group_publish(struct groups *groups, enum group_level level, uint32_t key, struct span bytes);
/* Joins the group and republishes the local facts from the other one. False: out of memory. */
bool group_enter(struct groups *groups, enum group_level level);
void group_end(struct groups *groups, enum group_level level); /* sends no leave claim */
void groups_send(struct groups *groups, const struct member_id *to, const struct addr *addr,
		 enum swim_transport via, const struct swim_message *message);
void groups_view_changed(struct groups *groups);

/* join_redirect.c: how a member finds its group. */
void join_set_seeds(struct groups *groups, const struct swim_event *event);
void join_contact_seeds(struct groups *groups, bool as_newcomer);
/* Handles a message for the WAN group. True: it must not be passed to that group. */
bool join_redirect(struct groups *groups, const struct swim_event *event);
void join_follow_redirect(struct groups *groups, const struct swim_message *message);
mono_t join_redirect_run(struct groups *groups);

/* gateway_role.c: selects the region's gateways and reporters. */
uint64_t gateway_rank(const struct member_id *id); /* the lowest comes first */
enum gossip_role gateway_role_of(const struct member *member);
/* Returns the region's best-ranked reporter, or NULL if there is currently none. */
const struct member *gateway_first_reporter(const struct groups *groups);
void gateway_review_soon(struct groups *groups);
mono_t gateway_role_run(struct groups *groups);

/* region_summary.c: publishes the region's summary. */
mono_t summary_run(struct groups *groups);

/* service_push.c. Call service_push_mark() before a fact is published. */
void service_push_mark(struct groups *groups, uint32_t key, struct span bytes);
mono_t service_push_run(struct groups *groups);

/* region_summary_shards.c: service health in the summary of a region with many services. False: out
 * of memory. */
enum { SLICES_MAX_EDGES = 1024 };
/* The slices borrow names from `edges`. `ret_n_truncated`: live edges whose report did not fit. */
bool slices_build(const struct view *edges, struct arena *arena,
		  struct summary_slice ret_slices[FACT_SUMMARY_PAGES], size_t *ret_n_truncated);
/* The slices of one reporter. */
struct slice_index {
	const struct summary_slice *slices[FACT_SUMMARY_PAGES]; /* NULL: not received */
	struct slice_column *columns;                           /* all services, by name */
	size_t n_columns;
	/* The edge that was described last. The next shares its services if it has these groups. */
	const struct view_member *last;
	const struct summary_group *last_groups[FACT_SUMMARY_PAGES];
};
/* Fills `columns` from `slices`, and copies the names into `view`. */
bool slices_index(struct slice_index *index, struct arena *arena, struct view *view);
/* Sets the services of the edge `out->id`. */
bool slices_describe(struct slice_index *index, struct view *view, struct view_member *out);

/* region_load_report.c: the load of a large region. */
void load_report_publish(struct groups *groups, struct span bytes);
void load_report_on_load(struct groups *groups, const struct swim_event *event);
void load_report_on_total(struct groups *groups, const struct swim_event *event);
/* The latest total of the region, borrowed until the next step, or NULL. */
const struct load_fact *load_report_total(const struct groups *groups, const char *region);
void load_report_fini(struct groups *groups);
mono_t load_report_run(struct groups *groups);

/* load_shares.c. False: out of memory. */
bool load_shares_assign(const struct groups *groups, struct view *view);

/* merged_view.c */
mono_t merged_view_run(struct groups *groups);

/* view_cache.c: decodes facts. Invalid facts, and those that the member's role may not publish,
 * are ignored. Strings belong to the view. False: out of memory. */
bool member_view_from_facts(struct groups *groups, const struct member *member, struct view *view,
			    struct view_member *out);
/* `out` must have its roles. */
void member_view_copy_record(const struct member *member, enum record_kind record,
			     struct view *view, struct view_member *out);
struct summary_secrets member_view_secrets(struct groups *groups, const struct member *member);
/* Drops the reports that no view has used since the last sweep, or all. */
void service_cache_sweep(struct groups *groups, bool drop_all);
