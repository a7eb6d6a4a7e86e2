/* SPDX-License-Identifier: Apache-2.0
 *
 * forget_route: the admin route /forget. It resolves names and IDs in this member's view. If one of
 * them is refused, no member is forgotten.
 */
#include <stdio.h>

#include "cluster/channel/forget_channel.h"
#include "core/base/error.h"
#include "core/base/small_file.h"
#include "daemon/feature/feature.h"

enum { MAX_FORGET_NAMES = 100 };

struct forget_selection {
	struct forgotten entries;
	json_t *rows;
};

static void select_forgotten(struct forget_selection *selection, const struct view_member *member,
			     const char *id)
{
	size_t n;
	const struct forgotten_entry *all = forgotten_entries(&selection->entries, &n);

	for (size_t i = 0; i < n; i++) {
		if (member_id_equal(&all[i].id, &member->id))
			return;
	}
	forgotten_add(&selection->entries, &(struct forgotten_entry){
						   .id = member->id,
						   .incarnation = member->incarnation,
					   });
	json_array_append_new(selection->rows,
			      json_pack("{s:s, s:s, s:s, s:s}", "id", id, "name", member->name,
					"region", member->region, "state",
					member_state_name(member->state)));
}

static void refuse_live_member(struct admin_request *request, const struct view_member *member)
{
	char text[256];

	snprintf(text, sizeof(text), "%.63s is %s, and only a dead or departed member can be %s",
		 member->name, member->is_cached ? "unconfirmed" : member_state_name(member->state),
		 member->state == MEMBER_ALIVE && !member->is_cached
			 ? "forgotten; stop it first"
			 : "forgotten; try again when status lists it as dead");
	admin_fail(request, 409, text);
}

/* 421 tells meridianctl to try a GTM. */
static void refuse_unknown_member(struct admin_request *request, const struct view *view,
				  struct span word)
{
	char text[256];

	snprintf(text, sizeof(text), "no member has the name or ID %.*s%s", SPAN_FMT(word),
		 view->is_regional ? " in this edge's region, and it knows no other; run the "
				     "command on a GTM"
				   : "; meridianctl status --all lists the members");
	admin_fail(request, view->is_regional ? 421 : 404, text);
}

/* Repeating a command succeeds. False: the request has been refused. */
static bool select_by_word(struct admin_request *request, const struct view *view, struct span word,
			   struct forget_selection *selection)
{
	const struct view_member *live = NULL;
	bool is_found = false;

	for (size_t i = 0; i < view->n_members + view->n_forgotten; i++) {
		const struct view_member *member = &view->members[i];
		char id[2 * MEMBER_ID_BYTES + 1];

		hex_write(span_of(member->id.bytes, MEMBER_ID_BYTES), id);
		if (!span_eq(word, span_str(member->name)) && !span_ieq(word, span_str(id)))
			continue;
		if (member_is_live(member->state) || member->is_too_old) {
			live = member;
		} else {
			select_forgotten(selection, member, id);
			is_found |= i < view->n_members || !live;
		}
	}
	if (!is_found && live && live->is_too_old)
		admin_failf(request, 409, "%s is refused but still runs; stop or upgrade it",
			    live->name);
	else if (!is_found && live)
		refuse_live_member(request, live);
	else if (!is_found)
		refuse_unknown_member(request, view, word);
	return is_found;
}

static bool forget_list_ok(const char *list)
{
	struct span rest = span_str(list), word;
	size_t n = 0;

	for (; span_cut(&rest, ',', &word); n++) {
		if (word.len == 0 || word.len >= VIEW_NAME_MAX)
			return false;
		for (size_t i = 0; i < word.len; i++) {
			if (word.at[i] <= ' ' || word.at[i] > '~')
				return false;
		}
	}
	return n > 0 && n <= MAX_FORGET_NAMES;
}

static void on_forget_route(struct admin_request *request, void *arg)
{
	const struct feature_env *env = arg;
	const char *list = admin_query(request, "members");
	bool is_accepted = true;

	if (!*env->cluster || !*env->view) {
		admin_fail(request, env->cluster_conf ? 503 : 404,
			   env->cluster_conf ? "this member is still starting; try again"
					     : "this member is in no cluster");
		return;
	}
	if (!list || !forget_list_ok(list)) {
		admin_fail(request, 400,
			   "expected ?members= with 1 to 100 member names or IDs, separated by "
			   "commas");
		return;
	}
	struct forget_selection selection = { .rows = json_array() };
	forgotten_init(&selection.entries);
	for (struct span rest = span_str(list), word; is_accepted && span_cut(&rest, ',', &word);)
		is_accepted = select_by_word(request, *env->view, word, &selection);
	if (is_accepted && cluster_forget(*env->cluster, &selection.entries) < 0)
		admin_fail(request, 500, "out of memory");
	else if (is_accepted)
		admin_reply_json(request, json_pack("{s:O}", "forgotten", selection.rows));
	forgotten_fini(&selection.entries);
	json_decref(selection.rows);
}

static int forget_route_open(const struct feature_env *env, void **ret_state)
{
	struct feature_env *copy = malloc(sizeof(*copy));

	if (!copy)
		return err_new(-ENOMEM);
	*copy = *env;
	*ret_state = copy;
	admin_route_add(env->admin, "/forget", ADMIN_POST | ADMIN_SAVES, on_forget_route, copy,
			"?members=NAME,ID removes dead or departed members on all members");
	admin_route_share(env->admin, "/forget", ROLE_GTM);
	return 0;
}

extern const struct feature forget_feature;
const struct feature forget_feature = { .open = forget_route_open, .close = free };
