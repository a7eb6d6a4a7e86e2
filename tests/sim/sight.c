/* SPDX-License-Identifier: Apache-2.0
 *
 * sight: of those in its own group a host is asked directly; of all others by the view that it
 * would hand to its program.
 */
#include "sim.h"

#include "core/base/must.h"

enum { SMALL_WORLD = 200 }; /* there the representatives' views are looked at, too */

const struct swim *sight_home(const struct world *world, size_t i)
{
	const struct host *host = &world->hosts[i];

	return groups_swim(host->groups,
			   world->n_regions == 0 || is_gtm(host) ? LEVEL_WAN : LEVEL_REGION);
}

bool sight_reaches(const struct world *world, size_t observer, size_t subject)
{
	const struct host *host = &world->hosts[observer];

	if (world->n_regions == 0 || is_gtm(host) || host->region == world->hosts[subject].region)
		return true;
	return world->n_hosts <= SMALL_WORLD && groups_role(host->groups) != GOSSIP_LOCAL;
}

static bool is_current(const struct world *world, struct span bytes, size_t owner, uint32_t key)
{
	uint64_t sequence;

	return fact_sequence(bytes, owner, key, &sequence) &&
	       sequence == world->hosts[owner].sequence[key];
}

static struct sight at_first_hand(const struct world *world, size_t observer, size_t subject)
{
	const struct host *host = &world->hosts[subject];
	const struct member *member = groups_member(world->hosts[observer].groups, &host->id);

	if (!member)
		return (struct sight){ .state = MEMBER_LEFT };
	struct sight sight = {
		.is_known = true,
		.state = member->state,
		.is_this_incarnation =
			host->groups && member->incarnation == groups_me(host->groups)->incarnation,
	};
	for (uint32_t key = 0; key < N_KEYS; key++)
		sight.is_current[key] =
			is_current(world, facts_bytes(&member->facts, key), subject, key);
	return sight;
}

struct sight sight_of(struct world *world, size_t observer, size_t subject)
{
	struct host *host = &world->hosts[observer];

	if (world->n_regions == 0 || host->region == world->hosts[subject].region)
		return at_first_hand(world, observer, subject);
	if (!host->view)
		host->view = groups_view(host->groups, NULL);
	MUST(host->view);
	const struct view_member *member = view_member_by_id(host->view, &world->hosts[subject].id);
	if (!member)
		return (struct sight){ .state = MEMBER_LEFT };
	return (struct sight){
		.is_known = true,
		.state = member->state,
		.is_this_incarnation = true,
		.is_current = { [0] = true,
				[URGENT_KEY] = is_current(world, span_str(member->version), subject,
							  URGENT_KEY) },
	};
}
