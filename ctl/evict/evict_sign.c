/* SPDX-License-Identifier: Apache-2.0
 *
 * evict_sign: decides what an eviction retires and what stays valid, and signs the list.
 */
#include <time.h>

#include "cluster/identity/issued_keys.h"
#include "core/base/small_file.h"
#include "ctl/evict/evict.h"
#include "daemon/join/token_origin.h"

static void keep_in_draft(struct evict *evict, struct kept_mark mark)
{
	evict->is_partial |= !evictions_keep(&evict->draft, mark);
}

static void retire_in_draft(struct evict *evict, struct member_id id)
{
	evict->is_partial |= !evictions_retire(&evict->draft, &id, time(NULL));
}

/* ---- revisions ---- */

/* An evicted coordinator has no name. */
static bool revision_needs_mark(const struct evict *evict, const json_t *revision)
{
	struct member_id author;

	return !member_id_parse(string_at(revision, "author_id"), &author) ||
	       evictions_has(&evict->draft, &author) ||
	       !json_is_string(json_object_get(revision, "coordinator")) ||
	       has_text(revision, "coordinator", string_at(evict->target, "name"));
}

static void keep_finished_revisions(struct evict *evict, const json_t *history)
{
	CLEANUP(json_drop) json_t *parents = json_object(); /* their children vouch for them */

	JSON_EACH (revision, history) {
		const struct member_id id = evict_id_of(revision);
		bool is_complete = has_text(revision, "state", "complete");
		bool has_failed = has_text(revision, "state", "refused") ||
				  has_text(revision, "state", "rolled_back");
		bool is_ancestor = json_object_get(parents, string_at(revision, "id")) != NULL;

		if ((has_failed || (is_complete && !is_ancestor)) &&
		    revision_needs_mark(evict, revision))
			keep_in_draft(evict,
				      retirement_mark_revision(member_id_number(&id),
							       string_at(revision, "state")));
		if (is_complete)
			json_object_set_new(parents, string_at(revision, "parent"), json_true());
	}
}

/* A GTM whose log is unknown may have completed a rollout of this author. */
static void keep_absent_witnesses(struct evict *evict)
{
	EVICT_EACH (gtm, evict->keys) {
		const struct member_id id = evict_id_of(gtm);

		if (has_text(gtm, "kind", "gtm") && evict_is_remaining(evict, gtm) &&
		    !json_object_get(evict->histories, string_at(gtm, "id")))
			keep_in_draft(evict, retirement_mark_witness(&evict->id, &id));
	}
}

/* ---- tokens ---- */

bool evict_token_is_valid(const json_t *token)
{
	return !flag_at(token, "revoked") && number_at(token, "expires_s") > time(NULL);
}

bool evict_token_ends(const struct evictions *lists, const json_t *token)
{
	struct member_id id;

	return (member_id_parse(string_at(token, "creator_id"), &id) &&
		evictions_has(lists, &id)) ||
	       (token_origin_id(string_at(token, "id"), &id) && evictions_has_retired(lists, &id));
}

/* A GTM sees the tokens that hosts present to it, and a GTM's token yields the new issuer key.
 * Release 0.2.0 recorded neither a token's creator nor its use. An edge's token stays valid,
 * because an autoscaler may share it. */
static void decide_on_token(struct evict *evict, const json_t *token, bool retires_gtm)
{
	bool is_own = has_text(evict->target, "token", string_at(token, "id"));
	bool may_be_seen =
		retires_gtm && (flag_at(token, "used") || !json_object_get(token, "creator"));
	struct kept_mark mark;
	struct member_id id;

	if (!evict_token_is_valid(token) || !token_origin_id(string_at(token, "id"), &id))
		return;
	if ((is_own || may_be_seen) && has_text(token, "role", "gtm") && !evict->keeps_token)
		retire_in_draft(evict, id);
	else if (retires_gtm &&
		 hex_read(span_str(string_at(token, "mark")), mark.bytes, sizeof(mark.bytes)))
		keep_in_draft(evict, mark);
}

/* ---- the issuer ---- */

static int compare_by_last_seen(const void *a, const void *b)
{
	const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
	long long x_s = json_object_get(x, "state") ? INT64_MAX : number_at(x, "seen_s");
	long long y_s = json_object_get(y, "state") ? INT64_MAX : number_at(y, "seen_s");

	return (x_s < y_s) - (x_s > y_s);
}

static void keep_known_members(struct evict *evict)
{
	CLEANUP(json_drop) json_t *members = json_array();

	EVICT_EACH (key, evict->keys) {
		if (evict_is_remaining(evict, key))
			json_array_append(members, key);
	}
	CLEANUP(json_drop) json_t *sorted = list_sorted(members, compare_by_last_seen);
	const size_t n = json_array_size(members);
	/* Earlier marks are then mostly of members that are gone. The others are added again. */
	if (evict->draft.n_kept + n > EVICTIONS_MAX_MEMBERS)
		evict->draft.n_kept = 0;
	JSON_EACH (member, sorted) {
		const struct member_id id = evict_id_of(member);

		if (member_i < EVICTIONS_MAX_MEMBERS)
			keep_in_draft(evict, retirement_mark_member(
						     &id, string_at(member, "name"),
						     string_at(member, "region"),
						     (unsigned)number_at(member, "role_bits")));
		else
			evict->is_partial |= has_live_state(member);
	}
	if (n > EVICTIONS_MAX_MEMBERS && !evict->is_partial)
		command_warn(evict->ctl,
			     "warning: the list keeps at most %d members; the %zu that have been "
			     "down longest must join again if they return",
			     EVICTIONS_MAX_MEMBERS, n - EVICTIONS_MAX_MEMBERS);
}

/* The GTM may have held any issuer key. */
static int replace_all_issuers(struct evict *evict)
{
	char error[IDENTITY_ERROR_MAX];
	struct ca_issuer_result issuer;
	bool has_issuer = false;

	EVICT_EACH (key, evict->keys) {
		if (!has_text(key, "kind", "issuer"))
			continue;
		retire_in_draft(evict, evict_id_of(key));
		has_issuer = true;
	}
	if (!has_issuer)
		return COMMAND_OK;
	if (evict->is_regional)
		return command_fail(evict->ctl, COMMAND_FAILED,
				    "this edge knows only its own region; connect to a GTM or a "
				    "gateway to evict a GTM");
	keep_known_members(evict);
	if (evict->is_partial)
		return COMMAND_OK;
	if (ca_create_issuer(evict->dir, time(NULL) + CA_DEFAULT_DAYS * INT64_C(86400), true,
			     &issuer, error) < 0)
		return command_fail(evict->ctl, COMMAND_FAILED, "%s", error);
	evict->draft.n_issuers = 0; /* they are all retired now */
	(void)evictions_add_issuer(&evict->draft, &issuer.id);
	return COMMAND_OK;
}

/* ---- the list ---- */

static int draft_eviction(struct evict *evict)
{
	bool is_new = !evictions_has_retired(&evict->lists, &evict->id);
	/* After evictions on both sides of a partition, it may hold the other side's new key. */
	bool retires_gtm = evict->replaces_issuer || ((is_new || evict->lists.n_issuers > 1) &&
						      has_text(evict->target, "kind", "gtm"));

	evict->draft = evict->lists;
	(void)evictions_add(&evict->draft, &evict->id); /* a full draft cannot be signed */
	retire_in_draft(evict, evict->id);
	int status = retires_gtm ? replace_all_issuers(evict) : COMMAND_OK;
	if (is_new && !number_at(evict->target, "role_bits"))
		keep_absent_witnesses(evict);
	EVICT_EACH (history, evict->histories)
		keep_finished_revisions(evict, history);
	EVICT_EACH (token, evict->tokens)
		decide_on_token(evict, token, retires_gtm);
	EVICT_EACH (key, evict->keys) {
		const struct member_id id = evict_id_of(key);

		if (has_text(key, "kind", "gtm") && evictions_has(&evict->draft, &id))
			keep_in_draft(evict, retirement_mark_gtm_name(string_at(key, "name")));
	}
	return status;
}

int evict_sign(struct evict *evict)
{
	char error[IDENTITY_ERROR_MAX] = "";
	int status = draft_eviction(evict);

	if (status != COMMAND_OK)
		return status;
	int r = evict->is_partial ? -E2BIG
				  : ca_evict(evict->dir, &evict->draft, &evict->lists, error);
	if (r == -E2BIG) { /* members keep the earlier list beside one that has only IDs */
		evict->is_partial = true;
		evict->draft.n_retired = 0;
		r = ca_evict(evict->dir, &evict->draft, &evict->lists, error);
	}
	if (r < 0)
		return command_fail(evict->ctl, COMMAND_FAILED, "%s", error);
	if (json_object_get(evict->target, "name"))
		issued_keys_add(evict->dir, &evict->id, string_at(evict->target, "kind"),
				string_at(evict->target, "name"),
				json_string_value(json_object_get(evict->target, "scopes")));
	return COMMAND_OK;
}
