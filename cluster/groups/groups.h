/* SPDX-License-Identifier: Apache-2.0
 *
 * groups: two-level gossip, with one cluster/swim for each group. All GTMs and up to five edges per
 * region form the WAN group. A larger region has its own group, which five *gateways* connect to
 * the WAN group. Two of them, the *reporters*, publish a summary of the region, including its other
 * edges, the *local members*. See docs/internals/gossip.md.
 *
 * Like cluster/swim, this is a state machine without I/O, and it takes the same events:
 *
 *     for each event, and with SWIM_TICK whenever next_at is reached:
 *         next_at = groups_step(groups, loop_now(), &event);
 *
 * One thread at a time.
 */
#pragma once

#include "cluster/identity/certificate.h"
#include "cluster/model/forgotten_members.h"
#include "cluster/swim/swim.h"

enum {
	GROUPS_GATEWAYS = 5,
	GROUPS_REPORTERS = 2,
	GROUPS_MAX_WATCHED = 2 * SWIM_MAX_WATCHED,
};

enum group_level { LEVEL_WAN, LEVEL_REGION, N_LEVELS };

struct groups_conf {
	struct swim_conf timing[N_LEVELS];
	const struct swim_env *env;
	/* Returns the parsed certificate behind a key of `env`. */
	const struct certificate *(*certificate)(void *key);
	/* Performs actions, any number of times per step. It may read the state but must not step.
	 * It can ignore `next_at`, and `watched` covers both groups. */
	void (*act)(void *arg, const struct swim_actions *actions);
	bool (*is_evicted)(void *arg, const struct member_id *id); /* NULL: none is */
	void *arg;
	enum member_role role; /* of this process */
};

struct groups;

/* `conf` and the certificate are borrowed until groups_free(). Errors: those of swim_new(). */
int groups_new(const struct groups_conf *conf, const struct swim_self *self, uint64_t seed,
	       struct groups **ret_groups);
void groups_free(struct groups *groups); /* accepts NULL */

/* Never fails. Returns the latest time for the next step. */
mono_t groups_step(struct groups *groups, mono_t now, const struct swim_event *event);

/* Makes `has_secrets` in views refer to this keyring, not to the published one. Borrows it. */
struct keyring;
void groups_set_keyring(struct groups *groups, const struct keyring *keyring);
/* Builds a view from both groups and the reporters' summaries, without evicted members. `cached` is
 * NULL, or a saved WAN group that supplies the members not seen since the start. It decodes only
 * what has changed since the last call with this cache, and shares the rest with earlier views. The
 * caller owns the result, which may outlive the cache. NULL: out of memory. */
struct view_cache;
struct view *groups_next_view(struct groups *groups, const struct swim *cached,
			      struct view_cache *cache);
struct view_cache *view_cache_new(void);        /* NULL: out of memory */
void view_cache_free(struct view_cache *cache); /* accepts NULL */
/* Replaces the members that views and summaries treat as forgotten, by swapping lists with the
 * caller. `list` is sorted. True: it differs, so a step and a new view are due. */
bool groups_set_forgotten(struct groups *groups, struct forgotten *list);
/* Whether the edge's current process has reported its addresses, drain state and services. */
bool groups_edge_has_reported(const struct member *member);

/* Borrowed until the next step. NULL: this member is not in that group, or the id is unknown. */
const struct swim *groups_swim(const struct groups *groups, enum group_level level);
const struct member *const *group_members(const struct groups *groups, enum group_level level,
					  size_t *ret_n);
const struct member *groups_member(const struct groups *groups, const struct member_id *id);
const struct member *groups_me(const struct groups *groups);

enum gossip_role groups_role(const struct groups *groups);
bool groups_alone(const struct groups *groups);
/* Returns how many of the region's edges do not fit the summary that this reporter publishes. */
size_t groups_n_omitted(const struct groups *groups);
/* Sums over all groups, including those that this member has left. */
uint64_t groups_counter(const struct groups *groups, enum swim_counter counter);
