/* SPDX-License-Identifier: Apache-2.0
 *
 * region_limit_share: half of the limit is divided evenly, so that an idle edge can start at once.
 * The other half is divided by recent load, which predicts where requests will arrive.
 */
#include "edge/control/region_limit_share.h"

#include <string.h>

#include "cluster/channel/limit_channel.h"
#include "core/base/obj.h"
#include "edge/guard/rate_bandwidth_limits.h"

static bool is_live_edge_in_region(const struct view_member *member, const char *region)
{
	return (member->roles & ROLE_EDGE) != 0 && member_is_live(member->state) &&
	       strcmp(member->region, region) == 0;
}

uint32_t region_share(const struct view *view)
{
	const struct view_member *self = view ? view_member_by_id(view, &view->self) : NULL;
	uint64_t n = 1, load = self ? self->load_rps : 0;

	if (!self)
		return REGION_SHARE_ALL;
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		if (member == self || !is_live_edge_in_region(member, self->region))
			continue;
		n++;
		load += member->load_rps;
	}
	uint64_t evenly = REGION_SHARE_ALL / n;
	uint64_t by_load = load ? REGION_SHARE_ALL * (uint64_t)self->load_rps / load : evenly;
	return (uint32_t)MAX((evenly + by_load) / 2, 1);
}

/* Without memory, the next second's call tries again. */
static void share_cluster_limits(const struct edge_config *config, struct cluster *cluster)
{
	CLEANUP(buf_fini) struct buf limits;
	struct guard_rule *rule;

	buf_init(&limits, SIZE_MAX);
	for (size_t i = 0; i < config->edge->n_guards; i++) {
		for (size_t at = 0; (rule = guard_rule_at(config->guards[i], at)); at++) {
			const struct cluster_limit *limit = limit_rule_shared(rule);

			if (limit)
				buf_add(&limits, span_of(limit, sizeof(*limit)));
		}
	}
	if (!limits.failed)
		(void)limit_channel_set_limits(cluster, (const void *)limits.at,
					       limits.len / sizeof(struct cluster_limit));
}

/* Runs at the start, once a second, and after a reload. */
void region_share_apply(const struct edge_env *env)
{
	const struct edge_config *config = env->config;
	uint32_t share = region_share(env->daemon->view);

	for (size_t i = 0; i < config->edge->n_guards; i++)
		guard_set_share(config->guards[i], share);
	if (env->daemon->cluster)
		share_cluster_limits(config, env->daemon->cluster);
}
