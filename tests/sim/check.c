/* SPDX-License-Identifier: Apache-2.0
 *
 * check: what must be true after each step, and what must be true in the end. It knows the truth,
 * which no member does: who runs, what each has ever said.
 */
#include "sim.h"

#include <stdarg.h>

#include "core/base/must.h"
#include "core/base/obj.h"

enum {
	/* After something befell a member, what is on its way may still say so for a while. */
	GRACE_MS = 30000,
	AGREEMENT_STEP_MS = 50,
};

const char *invariant_name(enum invariant invariant)
{
	static const char *const names[] = {
		[KEPT] = "kept",
		[FALSE_DEATH] = "false_death",
		[DISAGREEMENT] = "disagreement",
		[WENT_BACK] = "went_back",
		[FORGERY] = "forgery",
		[LATE_DETECTION] = "late_detection",
		[NOT_HEALED] = "not_healed",
		[RISEN] = "risen",
		[OUT_OF_BOUNDS] = "out_of_bounds",
		[LATE_NEWS] = "late_news",
		[LOST_SIGHT] = "lost_sight",
		[WRONG_POSTS] = "wrong_posts",
		[LATE_ROLLOUT] = "late_rollout",
	};

	return names[invariant];
}

void violate(struct world *world, enum invariant invariant, const char *fmt, ...)
{
	va_list args;

	if (world->violated != KEPT)
		return;
	world->violated = invariant;
	va_start(args, fmt);
	vsnprintf(world->why, sizeof(world->why), fmt, args);
	va_end(args);
}

static bool at_peace(const struct world *world, const struct host *host)
{
	return host_up(host) && mono_diff_ms(world->now, host->troubled_at) > GRACE_MS;
}

static void check_change(struct world *world, size_t observer, const struct swim_change *change)
{
	size_t subject = world_host_of(world, &change->id);

	if (world->trace)
		printf("%9.3f host %zu: host %zu %s -> %s\n", (double)world->now.ns / 1e9 - 1000,
		       observer, subject, change->is_new ? "new" : member_state_name(change->from),
		       member_state_name(change->to));
	if (change->to == MEMBER_SUSPECT && !host_up(&world->hosts[subject]) &&
	    world->suspected_at.ns == 0)
		world->suspected_at = world->now;
	if (world->all_know_the_dead && change->to == MEMBER_ALIVE &&
	    !world->hosts[subject].running &&
	    mono_diff_ms(world->now, world->hosts[subject].troubled_at) > GRACE_MS)
		violate(world, RISEN, "host %zu holds host %zu for alive, which is gone", observer,
			subject);
	if (change->to != MEMBER_DEAD || net_apart(world, observer, subject) ||
	    net_apart(world, subject, observer) || !at_peace(world, &world->hosts[subject]) ||
	    !at_peace(world, &world->hosts[observer]))
		return;
	/* Once for all who hear of it. */
	struct host *wronged = &world->hosts[subject];
	uint64_t incarnation = groups_me(wronged->groups)->incarnation;
	world->n_false_deaths += wronged->wronged < incarnation;
	wronged->wronged = incarnation;
	if (world->lossless)
		violate(world, FALSE_DEATH, "host %zu holds host %zu for dead", observer, subject);
}

static void check_facts(struct world *world, size_t observer, const struct member *member,
			size_t owner)
{
	struct seen *seen = &world->hosts[observer].seen[owner];

	for (size_t i = 0; i < member->facts.n; i++) {
		const struct swim_fact *said = &member->facts.all[i]->record;
		uint64_t sequence;

		if (said->key >= N_KEYS)
			break;
		if (!fact_sequence(said->bytes, owner, said->key, &sequence) ||
		    sequence > world->hosts[owner].sequence[said->key]) {
			violate(world, FORGERY, "host %zu believes a false fact of host %zu",
				observer, owner);
			return;
		}
		if (sequence < seen->sequence[said->key] && !world->hosts[owner].lost_disk)
			violate(world, WENT_BACK, "at host %zu fact %u of host %zu went back",
				observer, said->key, owner);
		seen->sequence[said->key] = sequence;
	}
}

static void check_member(struct world *world, size_t observer, const struct member *member)
{
	size_t subject = world_host_of(world, &member->id);
	struct seen *seen = &world->hosts[observer].seen[subject];

	if (member->incarnation > world->hosts[subject].top_incarnation)
		violate(world, FORGERY, "host %zu holds host %zu at an incarnation it never had",
			observer, subject);
	if (member->incarnation < seen->incarnation)
		violate(world, WENT_BACK, "at host %zu the incarnation of host %zu went back",
			observer, subject);
	seen->incarnation = member->incarnation;
	check_facts(world, observer, member, subject);
}

void check_step(struct world *world, size_t host, const struct swim_actions *actions)
{
	const struct swim *home = sight_home(world, host);
	size_t n = 0;
	const struct member *const *members = home ? swim_members(home, &n) : NULL;

	if (n > world->n_hosts)
		violate(world, OUT_OF_BOUNDS, "host %zu knows %zu members", host, n);
	for (size_t i = 0; i < actions->n_changes; i++)
		check_change(world, host, &actions->changes[i]);
	/* Large groups are looked at now and then: a number that went back stays so for a while. */
	if (!actions->view_changed ||
	    (world->n_hosts > 64 && world->n_steps % (world->n_hosts / 2)))
		return;
	for (size_t i = 0; i < n; i++)
		check_member(world, host, members[i]);
}

static const char *what_differs(struct world *world, size_t observer, size_t subject)
{
	const struct host *host = &world->hosts[subject];
	const struct sight sight = sight_of(world, observer, subject);

	if (!host_up(host))
		return member_is_live(sight.state) ? "is gone, and is not known to be" : NULL;
	if (!sight.is_known)
		return "is not known";
	if (groups_me(host->groups)->state == MEMBER_LEFT)
		return member_is_live(sight.state) ? "has left unseen" : NULL;
	/* On a net that loses packets somebody is always suspected, and refutes. */
	if (sight.state != MEMBER_ALIVE && (world->loss <= 0 || sight.state != MEMBER_SUSPECT))
		return "is not held for alive";
	if (world->loss <= 0 && !sight.is_this_incarnation)
		return "is known in another incarnation";
	return sight.is_current[0] && sight.is_current[URGENT_KEY] ? NULL
								   : "has facts that are not known";
}

bool check_agreement(struct world *world, char *why, size_t why_size)
{
	for (size_t o = 0; o < world->n_hosts; o++) {
		if (!host_up(&world->hosts[o]))
			continue;
		for (size_t s = 0; s < world->n_hosts; s++) {
			const char *what =
				sight_reaches(world, o, s) ? what_differs(world, o, s) : NULL;

			if (!what)
				continue;
			snprintf(why, why_size, "at host %zu, host %zu %s", o, s, what);
			return false;
		}
	}
	return true;
}

int64_t check_until_agreed(struct world *world, int64_t bound_ms, enum invariant invariant)
{
	mono_t began_at = world->now;
	char why[128];

	while (world->violated == KEPT && !check_agreement(world, why, sizeof(why))) {
		if (mono_diff_ms(world->now, began_at) >= bound_ms) {
			violate(world, invariant, "after %lld ms: %s", (long long)bound_ms, why);
			break;
		}
		world_run(world, MAX((int64_t)AGREEMENT_STEP_MS, (int64_t)world->n_hosts / 5));
	}
	return mono_diff_ms(world->now, began_at);
}
