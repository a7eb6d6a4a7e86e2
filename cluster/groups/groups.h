/* SPDX-License-Identifier: Apache-2.0
 *
 * groups: the two levels of a cluster. All GTMs and up to five edges of each region gossip in the
 * WAN group. A region with more edges has a group of its own, which five *representatives* tie to
 * the WAN group; two of them, the *speakers*, say there how the others, their *wards*, are. Both
 * groups are a cluster/swim. docs/internals/gossip.md says how it works.
 *
 * As pure as they are, and driven by the same events:
 *
 *     for each event, and whenever next_at has come (an event SWIM_TICK):
 *         next_at = groups_step(groups, loop_now(), &event);
 *
 * One thread at a time.
 */
#pragma once

#include "cluster/identity/certificate.h"
#include "cluster/swim/swim.h"

enum {
	GROUPS_REPRESENTATIVES = 5,
	GROUPS_SPEAKERS = 2,
	GROUPS_MAX_KEPT = 2 * SWIM_MAX_KEPT,
};

enum level { LEVEL_WAN, LEVEL_REGION, N_LEVELS };

struct groups_conf {
	struct swim_conf numbers[N_LEVELS];
	const struct swim_env *env;
	/* What the certificate behind a key of `env` says. */
	const struct certificate *(*certificate)(void *key);
	/* Does what is to be done, any number of times in a step; it may look, but not step.
	 * `next_at` is not its concern, and `keep` are the lines of both groups. */
	void (*act)(void *arg, const struct swim_actions *actions);
	bool (*is_evicted)(void *arg, const struct member_id *id); /* NULL: nobody is */
	void *arg;
	enum member_role role; /* that we run in */
};

struct groups;

/* `conf` and the bytes of our certificate are borrowed for its life. Errors: those of swim_new().
 */
int groups_new(const struct groups_conf *conf, const struct swim_self *self, uint64_t seed,
	       struct groups **ret_groups);
void groups_free(struct groups *groups); /* NULL is fine */

/* Never fails. Returns when to step again, at the latest. */
mono_t groups_step(struct groups *groups, mono_t now, const struct swim_event *event);

/* All that we know, at first hand or from speakers, without the evicted. `past`: a WAN group of an
 * earlier life, for whom nobody has told us of yet; or NULL. Owned by the caller; NULL: out of
 * memory. */
struct view *groups_view(struct groups *groups, const struct swim *past);
/* Whether the edge's current process has reported its addresses, drain state and services. */
bool groups_edge_has_reported(const struct member *member);

/* All borrowed until the next step. NULL: we are not in that group; it is in none of ours. */
const struct swim *groups_swim(const struct groups *groups, enum level level);
const struct member *groups_member(const struct groups *groups, const struct member_id *id);
const struct member *groups_me(const struct groups *groups);

enum member_post groups_post(const struct groups *groups);
bool groups_alone(const struct groups *groups);
/* Edges of the region that we speak for, for which its roster has no room. */
size_t groups_n_untold(const struct groups *groups);
/* Of all groups that we have been in. */
uint64_t groups_counter(const struct groups *groups, enum swim_counter counter);
