/* SPDX-License-Identifier: Apache-2.0
 *
 * evict_survey: collects what the cluster knows before an eviction.
 */
#include <time.h>

#include "ctl/evict/evict.h"
#include "ctl/lib/eviction_sync.h"

enum { POLL_MS = 100 };

struct member_id evict_id_of(const json_t *key)
{
	struct member_id id = { { 0 } };

	(void)member_id_parse(string_at(key, "id"), &id);
	return id;
}

bool evict_is_remaining(const struct evict *evict, const json_t *key)
{
	const struct member_id id = evict_id_of(key);

	return number_at(key, "role_bits") && key != evict->target && !flag_at(key, "rejected") &&
	       !evictions_has(&evict->lists, &id);
}

const char *evict_at(const struct evict *evict, const json_t *member)
{
	return has_text(member, "id", member_id_text(&evict->self).at) ? NULL
								       : string_at(member, "name");
}

bool evict_is_source(const struct evict *evict, const json_t *member)
{
	return !evict_at(evict, member) ||
	       (has_text(member, "kind", "gtm") && has_live_state(member) &&
		evict_is_remaining(evict, member) && !flag_at(member, "silent"));
}

bool evict_pause(mono_t deadline)
{
	if (!mono_before(mono_read(), deadline))
		return false;
	nanosleep(&(struct timespec){ .tv_nsec = POLL_MS * NS_PER_MS }, NULL);
	return true;
}

json_t *evict_get(struct evict *evict, const json_t *member, const char *path)
{
	const struct api_request request = { .path = path, .at = evict_at(evict, member) };
	struct api_response answer;

	if (request.at && flag_at(member, "silent"))
		return NULL;
	evict->ctl->send(&evict->ctl->api, &request, &answer);
	if (answer.r == -EHOSTUNREACH) /* each further request would wait for its timeout */
		(void)evict_note_key(evict, string_at(member, "id"),
				     json_pack("{s:b}", "silent", true));
	if (answer.r < 0)
		json_decref(TAKE(answer.json));
	return answer.json;
}

json_t *evict_note_key(struct evict *evict, const char *id, json_t *fields)
{
	if (!json_object_get(evict->keys, id))
		json_object_set_new(evict->keys, id, json_pack("{s:s}", "id", id));
	json_t *key = json_object_get(evict->keys, id);

	if (json_object_get(fields, "state")) /* the view is the most recent */
		json_object_update_new(key, fields);
	else
		json_object_update_missing_new(key, fields);
	if (number_at(key, "role_bits"))
		json_object_set_new(
			key, "kind",
			json_string(number_at(key, "role_bits") & ROLE_GTM ? "gtm" : "edge"));
	return key;
}

static void note_all_keys(struct evict *evict, json_t *keys)
{
	const char *id;
	json_t *key;

	json_object_foreach (keys, id, key)
		(void)evict_note_key(evict, id, json_incref(key));
}

static void note_listed_members(struct evict *evict, const json_t *view)
{
	JSON_EACH (member, json_object_get(view, "members")) {
		json_object_set_new(member, "role_bits",
				    json_integer(has_role(member, "edge") * ROLE_EDGE +
						 has_role(member, "gtm") * ROLE_GTM));
		(void)evict_note_key(evict, string_at(member, "id"), json_incref(member));
	}
	if (view)
		evict->is_regional = flag_at(view, "regional");
}

int evict_read_members(struct evict *evict)
{
	CLEANUP(json_drop) json_t *status = NULL;
	CLEANUP(json_drop) json_t *of_gtm = NULL;
	const struct api_request request = command_members_request(NULL);
	int result = command_send(evict->ctl, &request, &status);
	const json_t *view = json_object_get(status, "view");

	(void)member_id_parse(string_at(view, "self"), &evict->self);
	note_listed_members(evict, view);
	if (evict->is_regional)
		of_gtm = command_try_get(evict->ctl, command_members_request("@gtm"));
	note_listed_members(evict, json_object_get(of_gtm, "view"));
	return result;
}

bool evict_is_synced(const struct evict *evict, const json_t *answer)
{
	struct evictions theirs = { .n = 0 };

	(void)eviction_merge_answer(&theirs, evict->ca, answer);
	return evict->lists.len == 0 ||
	       evictions_merge(&theirs, evict->ca, evictions_bytes(&evict->lists)) ==
		       EVICTIONS_KNOWN;
}

/* A source that has missed an eviction would vouch for what the evicted key has signed since, so it
 * gets the lists first. Returns its GET /evictions, or NULL. */
static json_t *sync_evict_source(struct evict *evict, const json_t *member)
{
	const struct api_request post = { .path = "/evictions",
					  .method = "POST",
					  .body = evictions_bytes(&evict->lists) };
	const mono_t deadline = mono_add_ms(mono_read(), evict->ctl->wait_ms);

	for (bool is_first = true;; is_first = false) {
		json_t *answer = evict_get(evict, member, "/evictions");

		if (!answer || evict_is_synced(evict, answer))
			return answer;
		json_decref(answer);
		CLEANUP(json_drop)
		json_t *posted = is_first ? command_try_get(evict->ctl, post) : NULL;
		if ((is_first && !posted) || !evict_pause(deadline))
			return NULL;
	}
}

static void survey_revisions(struct evict *evict, const json_t *member)
{
	CLEANUP(json_drop) json_t *rollout = evict_get(evict, member, "/rollout?history=1");

	/* A member that is managed by plain files names one that has the log. */
	if (!json_object_get(rollout, "history") &&
	    json_is_string(json_object_get(rollout, "coordinator"))) {
		json_t *other = command_try_get(
			evict->ctl,
			(struct api_request){ .path = "/rollout?history=1",
					      .at = string_at(rollout, "coordinator") });

		json_decref(rollout);
		rollout = other;
	}
	json_object_set(evict->histories, string_at(member, "id"),
			json_object_get(rollout, "history"));
	JSON_EACH (revision, json_object_get(rollout, "history")) {
		if (json_object_get(revision, "author_id"))
			(void)evict_note_key(evict, string_at(revision, "author_id"),
					     json_pack("{s:s, s:s}", "kind", "operator", "name",
						       string_at(revision, "author")));
	}
}

static void survey_tokens(struct evict *evict, const json_t *member)
{
	CLEANUP(json_drop) json_t *answer = evict_get(evict, member, "/tokens");

	JSON_EACH (token, json_object_get(answer, "tokens")) {
		json_object_update_missing(token,
					   json_object_get(evict->tokens, string_at(token, "id")));
		json_object_set(evict->tokens, string_at(token, "id"), token);
	}
}

static void survey_source(struct evict *evict, const json_t *member)
{
	CLEANUP(json_drop) json_t *state = sync_evict_source(evict, member);

	if (!state)
		return;
	CLEANUP(json_drop) json_t *enrolments = evict_get(evict, member, "/enrolments");
	note_all_keys(evict, json_object_get(enrolments, "members"));
	note_all_keys(evict, json_object_get(state, "keys"));
	if (json_object_get(state, "issuer"))
		(void)evict_note_key(evict, string_at(state, "issuer"),
				     json_pack("{s:s}", "kind", "issuer"));
	JSON_EACH (id, json_object_get(state, "evicted"))
		json_object_set_new(json_object_get(evict->keys, json_string_value(id)), "rejected",
				    json_true());
	evict->secrets = evict->secrets ?: evict_get(evict, member, "/secrets");
	survey_revisions(evict, member);
}

int evict_survey(struct evict *evict)
{
	CLEANUP(json_drop) json_t *sources = json_array();

	EVICT_EACH (member, evict->keys) {
		if (!evict_is_source(evict, member))
			continue;
		CLEANUP(json_drop) json_t *state = evict_get(evict, member, "/evictions");
		json_array_append(sources, member);
		if (eviction_merge_answer(&evict->lists, evict->ca, state) == EVICTIONS_INVALID &&
		    !evict_at(evict, member))
			return command_fail(evict->ctl, COMMAND_FAILED,
					    "the cluster's eviction list is not signed by the key "
					    "in %s; check the directory and the address",
					    evict->dir);
	}
	JSON_EACH (member, sources) {
		if (evict_is_source(evict, member))
			survey_source(evict, member);
	}
	JSON_EACH (member, sources) {
		if (!evict_is_source(evict, member))
			continue;
		if (has_text(member, "kind", "gtm"))
			survey_tokens(evict, member);
		/* A source that lacks the lists keeps revoked revisions, so it is the last resort.
		 */
		if (json_object_size(evict->histories) == 0)
			survey_revisions(evict, member);
	}
	/* A list that names too little would revoke valid members and revisions. */
	if (flag_at(json_object_get(evict->keys, member_id_text(&evict->self).at), "silent"))
		return command_fail(evict->ctl, COMMAND_UNREACHABLE,
				    "%s stopped answering, and nothing was evicted; try again",
				    api_address(&evict->ctl->api));
	for (size_t i = 0; i < evict->lists.n_issuers; i++)
		(void)evict_note_key(evict, member_id_text(&evict->lists.issuers[i]).at,
				     json_pack("{s:s}", "kind", "issuer"));
	return COMMAND_OK;
}
