/* SPDX-License-Identifier: Apache-2.0
 *
 * catch_up: keeps an edge out of DNS, or holds a GTM's queries, while its revision may be outdated.
 */
#include "daemon/feature/feature_hooks.h"
#include "daemon/rollout/log_bundle_replication.h"
#include "daemon/rollout/rollout_priv.h"

/* A silent GTM is worse than an outdated one if no other answers, so its wait is limited. */
enum { GTM_ALONE_MS = 2000, GTM_CATCH_UP_MS = 10000 };

/* Whether the records of the other members have arrived. */
static bool has_met_cluster(const struct view *view)
{
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (member_is_known_live(member) && !member_id_equal(&member->id, &view->self) &&
		    (member->records[RECORD_ROLLOUT].len > 0 || !view->is_joining))
			return true;
	}
	return false;
}

/* A member that has checked the head took part in its rollout, and is about to load it. */
static bool has_missed_head(const struct rollout *rollout)
{
	const struct rollout_entry *head = rollout_log_head(&rollout->log);
	const struct local_revision *local = &rollout->local;

	return head && !bundle_id_equal(&local->saved, &head->revision.bundle) &&
	       !bundle_id_equal(&local->running, &head->revision.bundle) &&
	       (rollout->is_catching_up || local->checked_head != head->revision.id);
}

void update_catching_up(struct rollout *rollout, const struct view *view)
{
	const struct feature_env *env = rollout->env;
	bool has_met = has_met_cluster(view);
	int64_t waited_ms = mono_diff_ms(rollout_now(rollout), rollout->catching_up_since);

	if ((has_met && replication_is_synced(rollout->replication)) ||
	    (env->role == ROLE_GTM && waited_ms >= (has_met ? GTM_CATCH_UP_MS : GTM_ALONE_MS)))
		rollout->is_starting = false;
	bool is_behind = rollout->is_starting || has_missed_head(rollout);
	if (is_behind && !rollout->is_catching_up) {
		rollout->catching_up_since = rollout_now(rollout);
		waited_ms = 0;
	}
	rollout->is_catching_up = is_behind;
	bool is_held = is_behind && (env->role == ROLE_EDGE ||
				     (waited_ms < GTM_CATCH_UP_MS && !rollout->local.failed_head));
	if (is_held != rollout->is_out_of_dns)
		env->hooks->set_catching_up(env->arg, is_held);
	rollout->is_out_of_dns = is_held;
}
