/* SPDX-License-Identifier: Apache-2.0
 *
 * check_poll: only a limited number of members run their checks at once, which bounds the load on
 * shared origins.
 */
#include "daemon/rollout/check_poll.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/json_fields.h"
#include "daemon/rollout/check_runner.h"
#include "daemon/rollout/rollout_priv.h"
#include "daemon/rollout/rollout_yaml.h"

enum { MAX_CHECKING_MEMBERS = 64, MAX_SILENCE_MS = 20000 };

struct checked_member {
	struct check_poll *poll;
	struct member_id id;
	char name[VIEW_NAME_MAX];
	struct rpc_call *call; /* NULL: none is pending */
	int64_t budget_ms;     /* the longest that its round can take */
	mono_t began_at, heard_at;
	bool has_begun, is_done;
};

struct check_poll {
	const struct feature_env *env;
	char target[80];
	struct check_poll_result result;
	size_t n_members;
	struct checked_member members[];
};

static void on_check_round_polled(const struct rpc_response *response, void *arg)
{
	struct checked_member *member = arg;
	struct check_poll_result *result = &member->poll->result;
	char why[160];
	CLEANUP(json_drop)
	json_t *json = json_from(response->body, response->body.len, why, sizeof(why));

	member->call = NULL;
	if (response->status != 200 || !json)
		return;
	member->heard_at = loop_now(member->poll->env->loop);
	if (json_object_get(json, "failure")) {
		snprintf(result->failure, sizeof(result->failure), "%s failed the check at %.420s",
			 member->name, string_at(json, "failure"));
	} else if (flag_at(json, "done")) {
		member->is_done = true;
		result->n_passed += (uint16_t)number_at(json, "passed");
		result->n_skipped += (uint16_t)number_at(json, "skipped");
	}
}

static void poll_checked_member(struct check_poll *poll, struct checked_member *member)
{
	const struct rpc_request request = { .at = member->name,
					     .method = ADMIN_POST,
					     .target = poll->target };
	const struct view *view = *poll->env->view;
	const struct view_member *seen = view_member_by_id(view, &member->id);
	mono_t now = loop_now(poll->env->loop);

	if (!member->has_begun)
		member->began_at = member->heard_at = now;
	member->has_begun = true;
	if (seen ? seen->state == MEMBER_LEFT : !view->is_incomplete)
		member->is_done = true;
	else if (mono_diff_ms(now, member->heard_at) > MAX_SILENCE_MS ||
		 mono_diff_ms(now, member->began_at) > member->budget_ms + MAX_SILENCE_MS)
		snprintf(poll->result.failure, sizeof(poll->result.failure),
			 "%s reported no result for the checks in rollout.yaml; it is unreachable",
			 member->name);
	else if (!member->call) /* after an error, the next step tries again */
		(void)rpc_call_start(poll->env->rpc, &request, on_check_round_polled, member,
				     &member->call);
}

const struct check_poll_result *check_poll_step(struct check_poll *poll)
{
	size_t n_checking = 0;

	for (size_t i = 0; i < poll->n_members && n_checking < MAX_CHECKING_MEMBERS; i++) {
		if (poll->members[i].is_done)
			continue;
		poll_checked_member(poll, &poll->members[i]);
		n_checking++;
	}
	poll->result.is_done = n_checking == 0;
	return &poll->result;
}

static int add_checked_member(struct check_poll *poll, const struct conf *conf,
			      const struct view_member *seen)
{
	const struct check_list *list = rollout_yaml_checks(conf, rollout_member_role(seen));

	if (list->n && conf_n_errors(conf))
		return err_new(-EINVAL);
	if (!check_list_applies_in(list, seen->region))
		return 0;
	struct checked_member *member = &poll->members[poll->n_members++];
	*member = (struct checked_member){ .poll = poll, .id = seen->id };
	snprintf(member->name, sizeof(member->name), "%s", seen->name);
	for (size_t i = 0; i < list->n; i++)
		member->budget_ms +=
			(2 * list->at[i].timeout_ms + CHECK_RETRY_MS) * CHECK_MAX_FAILURES;
	return 0;
}

int check_poll_start(const struct feature_env *env, const struct revision *revision, unsigned round,
		     const struct member_id *ids, size_t n_ids, struct check_poll **ret_poll)
{
	CLEANUP(free_drop)
	struct check_poll *poll = calloc(1, sizeof(*poll) + n_ids * sizeof(poll->members[0]));
	struct conf *conf = NULL;

	if (!poll)
		return err_new(-ENOMEM);
	poll->env = env;
	snprintf(poll->target, sizeof(poll->target),
		 "/rollout/run-checks?id=" REVISION_ID_FMT "&round=%u", revision->id, round);
	int r = rollout_yaml_read_stored(env->state_dir, &revision->bundle, &conf);
	for (size_t i = 0; r == 0 && i < n_ids; i++) {
		const struct view_member *seen = view_member_by_id(*env->view, &ids[i]);

		r = seen ? add_checked_member(poll, conf, seen) : 0;
	}
	conf_free(conf);
	if (r == 0)
		*ret_poll = TAKE(poll);
	return err_pass(r);
}

void check_poll_free(struct check_poll *poll)
{
	for (size_t i = 0; poll && i < poll->n_members; i++)
		rpc_call_cancel(poll->members[i].call);
	free(poll);
}
