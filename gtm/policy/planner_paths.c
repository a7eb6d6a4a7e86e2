/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/policy/planner_paths.h"

#include "cluster/model/thresholds.h"
#include "core/base/release.h"
#include "core/log/log.h"
#include "gtm/policy/planner_priv.h"

static int32_t resolver_refresh_s(const struct steer_conf *conf, const struct view *view)
{
	uint32_t ttl_s = 0, n_gtms = 0;

	for (size_t i = 0; i < conf->n_names; i++) {
		if (steer_is_by_distance(&conf->names[i]))
			ttl_s = MAX(ttl_s, conf->names[i].ttl_s);
	}
	for (size_t i = 0; i < view->n_members; i++)
		n_gtms += view->members[i].roles & ROLE_GTM &&
			  member_is_known_live(&view->members[i]);
	return (int32_t)MIN((uint64_t)ttl_s * MAX(n_gtms, 1u), (uint64_t)PATH_MEMORY_S);
}

static void describe_path_regions(const struct decision *decision, struct path_context *context)
{
	const struct steer_conf *conf = decision->conf;
	const struct unreachable *failed = decision->unreachable;

	for (size_t k = 0; k < conf->n_services; k++) {
		const struct site_status *sites = decision_sites(decision, k);

		EACH_REGION (i, conf->services[k].regions) {
			if (!sites[i].is_up)
				continue;
			context->up |= region_bit(i);
			context->spare |= sites[i].has_headroom ? region_bit(i) : 0;
			context->edges[i] = MAX(context->edges[i], sites[i].n_works);
		}
	}
	for (size_t i = 0; failed && i < failed->n_left_out; i++) {
		size_t region = steer_conf_region(conf, failed->all[i].region);

		if (region < conf->n_regions)
			context->edges[region] += UINT16_MAX;
	}
}

void planner_review_paths(struct planner *planner, const struct view *view,
			  struct sent_clients *sent, struct steer_time moment)
{
	uint16_t now_s = (uint16_t)rtt_clock_s(moment.now);

	if (atomic_exchange_explicit(&sent->now_s, now_s, memory_order_relaxed) == now_s)
		return;
	if (!view || !rtt_store_has_paths(planner->rtts))
		return;
	struct path_context context = {
		.baseline = planner->conf->baseline,
		.sent = sent,
		.now_s = rtt_clock_s(moment.now),
		.wall_s = moment.wall_ms / MS_PER_S,
		.refresh_s = resolver_refresh_s(planner->conf, view),
		.sees_all = !planner->decision->is_cut_off && view_all_run(view, RELEASE(0, 5)),
	};

	describe_path_regions(planner->decision, &context);
	int r = rtt_store_review_paths(planner->rtts, &context);
	if (r < 0)
		LOG_ERROR("steer.map", kv_err(r),
			  kv_str("then", "the previous rankings stay in use"));
}
